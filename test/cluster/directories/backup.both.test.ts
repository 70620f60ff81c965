/**
 * Tests `exportSnapshot()`, which backs up a running cluster, and `restoreFrom`, which creates a
 * new cluster from such a backup.
 */
import { once } from 'node:events';
import { existsSync, mkdirSync, readdirSync, readFileSync, watch, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import {
  type Cluster,
  type ClusterOptions,
  connect,
  createCluster,
  type RaftError,
} from '../../../src/index.ts';
import { markedName } from '../../../src/storage/directory/process-mark.ts';
import { directoryOf } from '../../support/directory.ts';
import { hangMs } from '../../support/hang.ts';
import { soak, test } from '../../support/soak.ts';

const small = { entryBytesMax: 64 * 1024, logBytesMax: 2 ** 21, checkpointBytes: 128 * 1024 };

async function fill(cluster: Cluster, name: string, keys = 200): Promise<void> {
  const entries = Array.from({ length: keys }, (_, i) => [`${name}${i}`, `value ${i}`] as const);
  await Promise.all(entries.map(([key, value]) => cluster.set(key, value)));
}

/** Increments a counter with cas, one acknowledged step at a time, until the signal aborts. */
async function countUp(cluster: Cluster, signal: AbortSignal): Promise<number> {
  await using client = await connect(await cluster.port());
  let count = 0;
  while (!signal.aborted) {
    const { succeeded } = await client.cas('counter', count, count + 1);
    if (!succeeded) break;
    count += 1;
  }
  return count;
}

for (const kind of ['memory', 'disk'] as const) {
  const register = kind === 'memory' ? test.serial : soak;
  register(
    `a cluster under load is exported and restored into one of a different size (${kind})`,
    async (t) => {
      const directory = directoryOf(t);
      const file = join(directory, 'backup');
      const durability = (name: string) =>
        kind === 'disk' ? { dataDir: join(directory, name) } : {};
      let exported = 0;
      {
        await using cluster = await createCluster({ ...small, ...durability('one') });
        await fill(cluster, 'k');
        const writing = new AbortController();
        await cluster.set('counter', 0);
        const counted = countUp(cluster, writing.signal);
        await cluster.waitForApplied(20);
        const written = await cluster.set('acknowledged', 'before the export');

        const { index, byteLength } = await cluster.exportSnapshot(file);

        t.true(index >= written.index && byteLength > 200 * 20);
        exported = index;
        await cluster.set('k0', 'after the export');
        writing.abort();
        t.true((await counted) > 0);
        t.deepEqual(
          readdirSync(directory).filter((name) => name.includes('part')),
          [],
        );
      }
      const options = { ...small, ...durability('other') };
      {
        await using heir = await createCluster({ ...options, size: 5, restoreFrom: file });
        t.deepEqual(await heir.getMany(['k0', 'k199', 'acknowledged']), [
          'value 0',
          'value 199',
          'before the export',
        ]);
        const { index } = await heir.set('k0', 'of its own');
        t.true(index > exported, 'the log goes on after the entry that the file ends with');
        await heir.waitForApplied(index, { nodes: heir.nodes });
        t.truthy((await heir.waitForConverged()).digest);
      }
      if (kind === 'memory') return;
      await using again = await createCluster({ ...options, size: 5 });
      t.deepEqual(await again.getMany(['k0', 'k199']), ['of its own', 'value 199']);
    },
  );
}

test.serial(
  'an export right after a leader change contains every acknowledged write',
  async (t) => {
    await using cluster = await createCluster({ ...small, threads: 0 });
    const leader = await cluster.waitForLeader();
    const next = cluster.nodes.find((id) => id !== leader) as string;
    const written = await cluster.set('k', 'v');
    await cluster.transferLeadership(next);

    const { index } = await cluster.exportSnapshot(join(directoryOf(t), 'backup'));

    t.true(index >= written.index, `${index} after ${written.index}`);
  },
);

soak(
  "new writes in a restored cluster are not mistaken for duplicates from the backup's clients",
  async (t) => {
    const file = join(directoryOf(t), 'backup');
    {
      await using cluster = await createCluster(small);
      await fill(cluster, 'k');
      await cluster.exportSnapshot(file);
    }
    await using heir = await createCluster({ ...small, restoreFrom: file });

    // The first clients of both clusters number their writes alike.
    await fill(heir, 'other');

    t.deepEqual(await heir.getMany(['k199', 'other0', 'other199']), [
      'value 199',
      'value 0',
      'value 199',
    ]);
  },
);

soak(
  'restoreFrom rejects a file that is damaged, is not a backup or has a newer format, and creates no directory',
  async (t) => {
    const directory = directoryOf(t);
    const file = join(directory, 'backup');
    {
      await using cluster = await createCluster({ ...small, size: 1 });
      await fill(cluster, 'k');
      await cluster.set('far above the least limit', 'x'.repeat(20_000));
      await cluster.exportSnapshot(file);
    }
    const sound = readFileSync(file);
    const dataDir = join(directory, 'data');
    const codeOf = async (bytes: Uint8Array, options: ClusterOptions = {}): Promise<string> => {
      writeFileSync(file, bytes);
      const error = await t.throwsAsync<RaftError>(
        createCluster({ ...small, ...options, dataDir, restoreFrom: file }),
      );
      return error?.code ?? '';
    };
    const changed = (at: number): Buffer => {
      const bytes = Buffer.from(sound);
      bytes.writeUInt8(bytes.readUInt8(at) ^ 0x40, at);
      return bytes;
    };

    t.is(await codeOf(changed(0)), 'RAFT_SNAPSHOT_FOREIGN');
    t.is(await codeOf(Buffer.from('text')), 'RAFT_SNAPSHOT_FOREIGN');
    t.is(await codeOf(changed(9)), 'RAFT_SNAPSHOT_NEWER');
    for (const at of [16, 33, 41, 50, 60, 100, 1000, sound.length - 5]) {
      t.is(await codeOf(changed(at)), 'RAFT_STORAGE_CORRUPT', `at ${at}`);
    }
    for (const length of [20, 47, 60, 1000, sound.length - 1]) {
      t.is(await codeOf(sound.subarray(0, length)), 'RAFT_STORAGE_CORRUPT', `cut at ${length}`);
    }
    t.is(await codeOf(sound, { storeBytesMax: 4096 }), 'RAFT_INVALID_OPTION');
    const missing = createCluster({ dataDir, restoreFrom: join(directory, 'missing') });
    await t.throwsAsync(missing, {
      code: 'RAFT_INVALID_OPTION',
      message: /Cannot read the backup .*missing: ENOENT/,
    });

    t.deepEqual(readdirSync(directory), ['backup']);
  },
);

soak(
  "restoreFrom is rejected if a node's directory already contains data, and the data is kept",
  async (t) => {
    const directory = directoryOf(t);
    const [dataDir, restoreFrom] = [join(directory, 'data'), join(directory, 'backup')];
    {
      await using cluster = await createCluster({ nodes: ['n3'], dataDir });
      await cluster.set('k', 'of the cluster');
      await cluster.exportSnapshot(restoreFrom);
    }

    const refused = createCluster({ dataDir, restoreFrom });

    await t.throwsAsync(refused, {
      code: 'RAFT_INVALID_OPTION',
      message: /n3, because it already contains data\. Use a new directory/,
    });
    t.deepEqual(readdirSync(dataDir), ['n3'], 'no other directory was made');
    await using cluster = await createCluster({ nodes: ['n3'], dataDir });
    t.is(await cluster.get('k'), 'of the cluster');
  },
);

soak('an export that is aborted while it is written leaves no file', async (t) => {
  const directory = directoryOf(t);
  await using cluster = await createCluster({ size: 1 });
  const value = 'v'.repeat(100);
  for (let first = 0; first < 100_000; first += 1_000) {
    await cluster.setMany(Array.from({ length: 1_000 }, (_, at) => [`k${first + at}`, value]));
  }
  const reason = new Error('no longer wanted');
  const stop = new AbortController();
  const watcher = watch(directory);
  t.teardown(() => watcher.close());
  const begun = once(watcher, 'change');

  const exporting = cluster.exportSnapshot(join(directory, 'backup'), { signal: stop.signal });
  await begun;
  stop.abort(reason);

  t.is(await t.throwsAsync(exporting), reason);
  t.deepEqual(readdirSync(directory), []);
  await cluster.exportSnapshot(join(directory, 'again'));
  t.deepEqual(readdirSync(directory), ['again']);
});

soak('an export times out if the leader hangs, and its partial file is removed', async (t) => {
  t.timeout(hangMs);
  const directory = directoryOf(t);
  const goOn = join(directoryOf(t), 'go-on');
  const source = `
    import { existsSync } from 'node:fs';
    const word = new Int32Array(new SharedArrayBuffer(4));
    export function createStateMachine() {
      return {
        apply() {},
        query() {},
        snapshot() {
          while (!existsSync(${JSON.stringify(goOn)})) Atomics.wait(word, 0, 0, 10);
          return new Uint8Array();
        },
        restore() {},
      };
    }`;
  const stateMachine = new URL(`data:text/javascript,${encodeURIComponent(source)}`);
  await using cluster = await createCluster({ size: 1, stateMachine });
  const file = join(directory, 'backup');

  const late = cluster.exportSnapshot(file, { timeoutMs: 2_000 });
  await t.throwsAsync(late, { code: 'RAFT_TIMEOUT' });

  writeFileSync(goOn, '');
  // The cancellation reaches the node on a different channel than submitted commands.
  do await cluster.submit(1, { timeoutMs: 60_000 });
  while (readdirSync(directory).length > 0);
  await cluster.exportSnapshot(file);
  t.deepEqual(readdirSync(directory), ['backup']);
});

soak(
  'an export deletes the partial files that killed processes left in its directory, but no other files',
  async (t) => {
    const directory = directoryOf(t);
    await using cluster = await createCluster({ ...small, size: 1 });
    // A process id above the system's maximum, so that no such process exists.
    const left = markedName('backup.part').replace(/~\d+~/, '~4194305~');
    const [underWay, other] = [markedName('backup.part'), 'backup.part'];
    for (const name of [left, underWay, other]) writeFileSync(join(directory, name), '');

    await cluster.exportSnapshot(join(directory, 'backup'));

    t.deepEqual(readdirSync(directory).sort(), ['backup', other, underWay].sort());
  },
);

soak(
  'an export to an invalid path fails without affecting the node, and a later export succeeds',
  async (t) => {
    const directory = directoryOf(t);
    await using cluster = await createCluster(small);
    await fill(cluster, 'k');

    const nowhere = cluster.exportSnapshot(join(directory, 'missing', 'backup'));

    await t.throwsAsync(nowhere, { code: 'RAFT_STORAGE_FAILED' });
    t.deepEqual(readdirSync(directory), []);
    await t.throwsAsync(cluster.exportSnapshot('x', { timeoutMs: 0 }), {
      code: 'RAFT_INVALID_OPTION',
    });
    await t.throwsAsync(cluster.exportSnapshot(''), { code: 'RAFT_INVALID_OPTION' });
    await t.throwsAsync(cluster.exportSnapshot(undefined as never), {
      code: 'RAFT_INVALID_OPTION',
    });
    await cluster.exportSnapshot(join(directory, 'backup'));
    t.true(existsSync(join(directory, 'backup')));
  },
);

soak('an export works when no node can write its own snapshot', async (t) => {
  const restoreFrom = join(directoryOf(t), 'backup');
  const dataDir = directoryOf(t);
  await using cluster = await createCluster({ dataDir });
  await cluster.set('k', 1);
  // As on a full disk, the open log still works, but a new snapshot file fails.
  for (const id of cluster.nodes) mkdirSync(join(dataDir, id, 'unfinished.snapshot-part'));

  await cluster.exportSnapshot(restoreFrom, { timeoutMs: 30_000 });

  for (const { state } of cluster.status().nodes) t.is(state, 'running');
  await using restored = await createCluster({ restoreFrom, size: 1 });
  t.is(await restored.get('k'), 1);
});

soak(
  "a custom state machine's state is restored from a backup, and restoring without that state machine fails",
  async (t) => {
    const file = join(directoryOf(t), 'backup');
    const stateMachine = new URL('../fixtures/ledger-machine.ts', import.meta.url);
    const add = { kind: 'add', by: 1 } as const;
    {
      await using cluster = await createCluster({ stateMachine });
      await cluster.submit(add);
      await cluster.submit(add);
      await cluster.exportSnapshot(file);
    }
    await using cluster = await createCluster({ stateMachine, restoreFrom: file });

    t.like((await cluster.submit(add)).result, { total: 3 });
    await t.throwsAsync(createCluster({ restoreFrom: file }), { code: 'RAFT_WRONG_MACHINE' });
  },
);
