/** Tests `balsa snapshot export` while an application is running the cluster. */
import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdirSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import type { ExecutionContext } from 'ava';
import { exportRunning } from '../../../src/cli/running-export.ts';
import { type Operator, openAsOperator } from '../../../src/cluster/shared/operator.ts';
import { type Cluster, createCluster } from '../../../src/index.ts';
import { soak } from '../../support/soak.ts';
import { balsa, type Ended } from '../balsa.ts';
import { balsaHere } from '../in-process.ts';
import { patient, placeOf, runningCluster, startProgram } from './running.ts';

const limit = { timeoutMs: 60_000, signal: new AbortController().signal };

function exportTo(file: string, dataDir: string, ...flags: string[]): Promise<Ended> {
  return balsaHere(['snapshot', 'export', file, '--data-dir', dataDir, ...patient, ...flags]);
}

async function restore(t: ExecutionContext, file: string, options = {}): Promise<Cluster> {
  const given = { size: 1, threads: 0, restoreFrom: file, requestTimeoutMs: 60_000, ...options };
  const cluster = await createCluster(given);
  t.teardown(() => cluster.close());
  return cluster;
}

/** Writes 12 MB, which is more than a node buffers ahead of the export's reader. */
async function fill(cluster: Cluster): Promise<void> {
  for (let at = 0; at < 40; at += 1) await cluster.set(`large/${at}`, randomBytes(300_000));
}

/**
 * Opens a CLI connection that calls `meanwhile` with the exporting node's id before it reads the
 * second chunk of an export.
 */
async function interrupted(
  t: ExecutionContext,
  dataDir: string,
  meanwhile: (node: string) => Promise<unknown>,
): Promise<Operator> {
  const operator = await openAsOperator(dataDir, { mayHost: false, timeoutMs: 60_000 });
  t.teardown(() => operator.close());
  let [node, reads] = ['', 0];
  const call: Operator['call'] = async (method, args = [], options = {}) => {
    if (method === 'beginExport') node = String(args[0]);
    if (method === 'readExport' && ++reads === 2) await meanwhile(node);
    return await operator.call(method, args, options);
  };
  return { store: operator.store, call } as Operator;
}

soak(
  "an export contains every acknowledged write, even while the application's main thread is blocked",
  async (t) => {
    const { directory, dataDir } = placeOf(t);
    const program = await startProgram(t, dataDir, 'block');

    const words = ['snapshot', 'export', 'backup', '--data-dir', 'data', ...patient];
    const { exitCode, stdout, stderr } = await balsa(words, { cwd: directory });

    t.is(exitCode, 0, stderr);
    t.is(stdout, 'Exported data to backup. The backup includes every acknowledged write.\n');
    t.deepEqual(readdirSync(directory).sort(), ['backup', 'data']);
    t.is(statSync(join(directory, 'backup')).mode & 0o777, 0o600);
    const restored = await restore(t, join(directory, 'backup'));
    t.is(await restored.get('greeting'), `from ${program.pid}`);
  },
);

soak(
  'concurrent exports during writes each contain every write acknowledged before they started',
  async (t) => {
    const { cluster, directory, dataDir } = await runningCluster(t);
    await fill(cluster);
    let [acknowledged, isWriting] = [await cluster.increment('count'), true];
    const writing = (async () => {
      while (isWriting) acknowledged = await cluster.increment('count');
    })();

    const exports = await Promise.all(
      ['a', 'b', 'c'].map(async (name) => {
        const before = acknowledged;
        return { before, name, ...(await exportTo(join(directory, name), dataDir)) };
      }),
    );
    isWriting = false;
    await writing;

    for (const { before, name, exitCode, stderr } of exports) {
      t.is(exitCode, 0, stderr);
      await using restored = await restore(t, join(directory, name));
      t.true(((await restored.get<number>('count')) ?? 0) >= before);
      const [own, copy] = [
        await cluster.get<Buffer>('large/39'),
        await restored.get<Buffer>('large/39'),
      ];
      t.is(Buffer.compare(own as Buffer, copy as Buffer), 0);
    }
  },
);

soak(
  'an export preserves the custom state machine and the codec, even with the smallest entryBytesMax',
  async (t) => {
    const stateMachine = new URL('../../cluster/fixtures/ledger-machine.ts', import.meta.url);
    const options = { stateMachine, codec: 'json', entryBytesMax: 4_096 } as const;
    const { cluster, directory, dataDir } = await runningCluster(t, { size: 1, ...options });
    await cluster.submit({ kind: 'add', by: 7 });
    for (let at = 0; at < 50; at += 1) await cluster.set(`k${at}`, 'v'.repeat(1_000));
    const file = join(directory, 'backup');

    const { stdout } = await exportTo(file, dataDir);

    t.regex(stdout, /includes every acknowledged write/);
    const restored = await restore(t, file, { stateMachine });
    t.like((await restored.submit({ kind: 'add', by: 1 })).result, { total: 8 });
    t.is(restored.options.codec, 'json');
    t.is(await restored.count({ prefix: 'k' }), 50);
  },
);

soak('if the exporting node crashes, another node completes the export', async (t) => {
  const { cluster, directory, dataDir } = await runningCluster(t);
  await fill(cluster);
  const file = join(directory, 'backup');
  const operator = await interrupted(t, dataDir, (id) => cluster.crash(id, { restart: false }));

  await exportRunning(operator, { file, codec: undefined }, limit);

  t.is(await (await restore(t, file)).count({ prefix: 'large/' }), 40);
  t.deepEqual(readdirSync(directory).sort(), ['backup', 'data']);
});

soak(
  'if the cluster closes during an export, the previous backup is intact and no temporary file remains',
  async (t) => {
    const { cluster, directory, dataDir } = await runningCluster(t, { size: 1 });
    const file = join(directory, 'backup');
    await exportTo(file, dataDir);
    const older = readFileSync(file);
    await fill(cluster);
    const operator = await interrupted(t, dataDir, () => cluster.close());

    await t.throwsAsync(
      exportRunning(operator, { file, codec: undefined }, { ...limit, timeoutMs: 3_000 }),
    );

    t.true(readFileSync(file).equals(older));
    t.deepEqual(readdirSync(directory).sort(), ['backup', 'data']);
  },
);

soak('exports abandoned by their readers do not block the next export', async (t) => {
  const { cluster, directory, dataDir } = await runningCluster(t, { size: 1 });
  await fill(cluster);

  for (let count = 0; count < 10; count += 1) {
    await using operator = await openAsOperator(dataDir, { mayHost: false, timeoutMs: 60_000 });
    await operator.call('beginExport', ['n1', 1], limit);
    await operator.call('readExport', [], limit);
  }

  t.like(await exportTo(join(directory, 'backup'), dataDir), { exitCode: 0, stderr: '' });
});

soak(
  'without a quorum, the export fails with RAFT_SNAPSHOT_STALE unless --allow-stale is given',
  async (t) => {
    const { cluster, directory, dataDir } = await runningCluster(t);
    await cluster.set('k', 'v');
    const followers = cluster.nodes.filter((id) => id !== cluster.leaderId);
    await cluster.crash(followers, { restart: false });
    const file = join(directory, 'backup');

    t.regex((await exportTo(file, dataDir)).stderr, /RAFT_SNAPSHOT_STALE: .* has no quorum/);
    t.deepEqual(readdirSync(directory), ['data']);
    const { exitCode, stdout } = await exportTo(file, dataDir, '--allow-stale');

    t.is(exitCode, 0);
    t.regex(
      stdout,
      /up to log index \d+ .* Later writes are not included, because .* has no quorum/,
    );
    t.is(await (await restore(t, file)).get('k'), 'v');
  },
);

soak(
  'exporting to a FIFO, a directory or a missing directory gives one error and changes nothing',
  async (t) => {
    const { directory, dataDir } = await runningCluster(t, { size: 1 });
    execFileSync('mkfifo', [join(directory, 'fifo')]);
    mkdirSync(join(directory, 'folder'));

    for (const name of ['fifo', 'folder', 'missing/backup']) {
      const { exitCode, stderr } = await exportTo(join(directory, name), dataDir);
      t.not(exitCode, 0);
      t.regex(stderr, /^balsa: RAFT_\w+: .*\n$/);
    }
    t.true(statSync(join(directory, 'fifo')).isFIFO());
    t.deepEqual(readdirSync(directory).sort(), ['data', 'fifo', 'folder']);
  },
);
