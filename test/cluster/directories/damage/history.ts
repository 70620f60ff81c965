/**
 * Records a real cluster's files at each step of its membership changes, as a kill would leave
 * them.
 */
import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { type Cluster, type ClusterOptions, createCluster } from '../../../../src/index.ts';

/** The bytes of each file, by its path below the root. */
export type Files = Map<string, Buffer>;

export interface Step {
  readonly files: Files;
  /** How many writes were acknowledged. */
  readonly writes: number;
  /** The nodes that vote before and after the change that is under way. */
  readonly voters: readonly string[];
}

export interface History {
  readonly root: string;
  readonly options: ClusterOptions;
  /** The folder of each node that it has ever had, below the root. */
  readonly folders: Readonly<Record<string, string>>;
  /** The folders that the options name. */
  readonly named: readonly string[];
  readonly steps: readonly Step[];
}

type Change = (cluster: Cluster, root: string) => Promise<unknown>;

interface Script extends Pick<History, 'folders' | 'named'> {
  options(root: string): ClusterOptions;
  readonly changes: readonly Change[];
}

const inData = (...ids: string[]) => Object.fromEntries(ids.map((id) => [id, `data/${id}`]));

export const scripts: Readonly<Record<string, Script>> = {
  'grows from one node, and shrinks': {
    options: (root) => ({ dataDir: join(root, 'data'), size: 1 }),
    folders: inData('n1', 'n2', 'n3', 'n4'),
    named: ['data'],
    changes: [
      (cluster) => cluster.resize(3),
      (cluster) => cluster.replaceNode('n1'),
      (cluster) => cluster.removeNode('n2'),
    ],
  },
  'replaces all initial members, one of them on another disk': {
    options: (root) => ({ dataDir: join(root, 'data') }),
    folders: { ...inData('n1', 'n2', 'n3', 'n4', 'n6'), n5: 'disk/balsa' },
    named: ['data'],
    changes: [
      async () => {},
      (cluster) => cluster.replaceNode('n1'),
      (cluster, root) => cluster.replaceNode('n2', { dataDir: join(root, 'disk/balsa') }),
      (cluster) => cluster.replaceNode('n3'),
    ],
  },
  'has a disk for each node': {
    options: (root) => ({
      nodes: ['a', 'b', 'c'],
      dataDir: { a: join(root, '1/x'), b: join(root, '2/x'), c: join(root, '3/x') },
    }),
    folders: { a: '1/x', b: '2/x', c: '3/x', d: '4/x', e: '5/x' },
    named: ['1/x', '2/x', '3/x'],
    changes: [
      async () => {},
      (cluster, root) => cluster.replaceNode('a', { name: 'd', dataDir: join(root, '4/x') }),
      (cluster, root) => cluster.replaceNode('b', { name: 'e', dataDir: join(root, '5/x') }),
    ],
  },
};

export async function historyOf(script: Script, root: string): Promise<History> {
  const options = { ...script.options(root), threads: 0, requestTimeoutMs: 30_000 };
  const steps: Step[] = [];
  await using cluster = await createCluster(options);
  let writes = 0;
  let [before, seen] = [cluster.nodes, ''];
  const note = (): void => {
    const files = filesIn(root, (name) => name.endsWith('.json'));
    const { configuration } = cluster.status();
    const now =
      JSON.stringify([writes, configuration, ...files].map(String)) + configuration.voters;
    if (now === seen) return;
    seen = now;
    const voters = configuration.voters.filter((id) => before.includes(id));
    steps.push({ files: filesIn(root, () => true, steps.at(-1)?.files), writes, voters });
  };
  for (const change of [async () => {}, ...script.changes]) {
    let isDone = false;
    const changing = change(cluster, root).finally(() => {
      isDone = true;
    });
    for (; !isDone; await setImmediate()) if (writes > 0) note();
    await changing;
    before = cluster.status().configuration.voters;
    writes = await cluster.increment('writes');
    await cluster.waitForConverged({ timeoutMs: 30_000 });
    note();
  }
  return { root, options, folders: script.folders, named: script.named, steps };
}

const nodeFile = /^(?:\d+\.wal|.*\.snapshot|identity\.json|members\.json)$/;

/**
 * Reads the files, sharing the memory of those equal to `earlier`. A file may be deleted
 * concurrently.
 */
function filesIn(root: string, isWanted: (name: string) => boolean, earlier?: Files): Files {
  const files: Files = new Map();
  try {
    for (const entry of readdirSync(root, { recursive: true, withFileTypes: true })) {
      if (!nodeFile.test(entry.name) || !isWanted(entry.name)) continue;
      const path = relative(root, join(entry.parentPath, entry.name));
      const [bytes, old] = [readFileSync(join(root, path)), earlier?.get(path)];
      files.set(path, old?.equals(bytes) ? old : bytes);
    }
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
    return filesIn(root, isWanted, earlier);
  }
  return files;
}

/** Replaces the contents of `root` with exactly these files. */
export function putFiles(root: string, files: Files): void {
  for (const name of readdirSync(root)) rmSync(join(root, name), { recursive: true });
  for (const [path, bytes] of files) {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), bytes);
  }
}
