/**
 * Tests verifying and rebuilding a node's data directory (`balsa log verify` and `balsa log
 * rebuild`), including while it is being written or when its files are missing or belong to another
 * node. A rebuild replaces a node's files with data from other nodes' directories (its sources).
 */
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { directoryIdOf, writeIdentity } from '../../src/storage/directory/identity.ts';
import { nodeFileSystem, readOnlyFileSystem } from '../../src/storage/file-system/file-system.ts';
import {
  inspectLog,
  openFileStorage,
  rebuildDirectory,
  verifyLog,
} from '../../src/storage/index.ts';
import { saveSnapshot } from '../../src/storage/storage.ts';
import { balsa } from '../cli/balsa.ts';
import { directoryOf } from '../support/directory.ts';
import { soak, test } from '../support/soak.ts';
import { makeEntry } from './model.ts';

const nodes = ['n1', 'n2', 'n3'];

/** Creates a node's directory with a log of several small segments. */
function nodeIn(root: string, nodeId: string, clusterId = 'abc'): string {
  const directory = join(root, nodeId);
  mkdirSync(directory);
  writeIdentity(nodeFileSystem, directory, {
    format: 1,
    clusterId,
    nodeId,
    nodes,
    state: 'founded',
  });
  const storage = openFileStorage({
    directory,
    directoryId: directoryIdOf(clusterId, nodeId),
    segmentBytes: 4_096,
    entryBytesMax: 256,
  });
  for (let index = 1; index <= 100; index += 1) storage.append([makeEntry(index, 1, 200)]);
  saveSnapshot(storage, { index: 60, term: 1, bytes: new Uint8Array(100) });
  storage.close();
  return directory;
}

test('a log that starts new files and deletes old ones while it is being verified is not reported as corrupt @slow', (t) => {
  const directory = nodeIn(directoryOf(t), 'n1');
  const storage = openFileStorage({
    directory,
    directoryId: directoryIdOf('abc', 'n1'),
    segmentBytes: 4_096,
    entryBytesMax: 256,
  });
  let index = storage.log.lastIndex;
  let steps = 0;
  /** Appends, snapshots and trims like a running node, each time the reader opens a file. */
  const goOn = (): void => {
    steps += 1;
    if (steps > 60) return;
    for (let count = 0; count < 8; count += 1) {
      index += 1;
      storage.append([makeEntry(index, 1, 200)]);
    }
    if (steps % 5 === 0) {
      saveSnapshot(storage, { index: index - 5, term: 1, bytes: new Uint8Array(100) });
      storage.trim(index - 5);
    }
    storage.sync(() => {});
  };
  const busy = {
    ...readOnlyFileSystem,
    open: (path: string) => {
      goOn();
      return readOnlyFileSystem.open(path, 'existing');
    },
  };
  const seen: number[] = [];

  const summary = verifyLog(directory, busy);
  t.is(summary?.nodeId, 'n1');
  steps = 0;
  inspectLog(
    directory,
    ({ type, fields }) => type === 'entry' && seen.push(fields['index'] as number),
    busy,
  );

  t.true(steps > 6, `${steps} opens`);
  t.true(seen.length > 20);
  t.deepEqual(
    seen,
    [...seen].sort((a, b) => a - b),
  );
  t.is(new Set(seen).size, seen.length);
  storage.close();
});

soak(
  "balsa log verify exits with 0 for a valid log, 1 for a missing log or another node's log, and 2 for an invalid directory",
  async (t) => {
    const root = directoryOf(t);
    const [n1, n2, n3] = nodes.map((node) => nodeIn(root, node)) as [string, string, string];
    const codeOf = async (path: string): Promise<[number | null, string]> => {
      const { exitCode, stderr } = await balsa(['log', 'verify', path]);
      return [exitCode, /RAFT_\w+/.exec(stderr)?.[0] ?? ''];
    };
    t.deepEqual(await codeOf(n1), [0, '']);

    for (const name of nodeFileSystem.list(n2)) {
      if (name.endsWith('.wal')) rmSync(join(n2, name));
    }
    const strange = nodeFileSystem.list(n1).filter((name) => /^\d+\.(wal)$/.test(name));
    for (const name of nodeFileSystem.list(n3)) if (name.endsWith('.wal')) rmSync(join(n3, name));
    for (const name of strange) nodeFileSystem.rename(join(n1, name), join(n3, name));

    t.deepEqual(await codeOf(n2), [1, 'RAFT_STORAGE_LOST']);
    t.deepEqual(await codeOf(n3), [1, 'RAFT_STORAGE_CORRUPT']);
    t.deepEqual(await codeOf(join(root, 'nowhere')), [2, 'RAFT_INVALID_OPTION']);
    writeFileSync(join(root, 'file'), '');
    t.deepEqual(await codeOf(join(root, 'file')), [2, 'RAFT_INVALID_OPTION']);
    mkdirSync(join(root, 'empty'));
    t.deepEqual(await codeOf(join(root, 'empty')), [2, 'RAFT_INVALID_OPTION']);
  },
);

test('opening a log that belongs to another node throws RAFT_STORAGE_CORRUPT', (t) => {
  const directory = nodeIn(directoryOf(t), 'n1');

  const open = (): unknown =>
    openFileStorage({ directory, directoryId: directoryIdOf('abc', 'n2'), entryBytesMax: 256 });

  t.throws(open, {
    code: 'RAFT_STORAGE_CORRUPT',
    message: /belongs to a different node or cluster/,
  });
});

test('a rebuild is rejected if its target is also a source, or if a directory belongs to another cluster', async (t) => {
  const root = directoryOf(t);
  const [n1, n2, n3] = nodes.map((node) => nodeIn(root, node)) as [string, string, string];
  const foreign = join(root, 'foreign');
  mkdirSync(foreign);
  const other = nodeIn(foreign, 'n2', 'another');

  for (const [directory, others] of [
    [n3, [n1, n3]],
    [n1, [n1, n3]],
    [n3, [n1, n2, n3]],
    [other, [n1, n3]],
    [n2, [n1, join(foreign, 'n2')]],
  ] as const) {
    const refused = { code: 'RAFT_INVALID_OPTION' };
    await t.throwsAsync(rebuildDirectory(directory, others), refused);
  }
  for (const directory of [n1, n2, n3, other]) t.is(verifyLog(directory)?.bounds.lastIndex, 100);
});
