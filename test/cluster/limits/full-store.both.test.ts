/**
 * Tests that a store at `storeBytesMax` rejects new data with RAFT_OVERLOADED, and can still be
 * emptied. `reserveBytes` lets a write use reserved space beyond the limit.
 *
 * The limit also counts leases and idempotency records, which are the stored results of calls with
 * `once`, kept in the key range `onceRange`. A session is a numbered series of such calls.
 */
import { join } from 'node:path';
import {
  type Cluster,
  type ClusterEvent,
  createCluster,
  onceRange,
  type RaftError,
} from '../../../src/index.ts';
import { directoryOf } from '../../support/directory.ts';
import { soak, test } from '../../support/soak.ts';
import { until } from '../../support/until.ts';

const storeBytesMax = 2 ** 20;
const small = { threads: 0, storeBytesMax, entryBytesMax: 2 ** 16, logBytesMax: 2 ** 21 } as const;
const value = new Uint8Array(10_000);
const full = { code: 'RAFT_OVERLOADED' };

/** Repeats a write until it is rejected. Resolves to the number of writes that succeeded. */
async function untilFull(write: (count: number) => Promise<unknown>): Promise<number> {
  for (let count = 0; count < 20_000; count += 1) {
    try {
      await write(count);
    } catch (error) {
      const { code, details } = error as RaftError;
      if (code === full.code && details.outcome === 'rejected') return count;
      throw error;
    }
  }
  throw new Error('nothing was refused');
}

/** Fills the store until not even a short key fits. */
async function fill(cluster: Cluster): Promise<number> {
  const count = await untilFull((at) => cluster.set(`file/${at}`, value));
  return count + (await untilFull((at) => cluster.set(`file/s${at}`, 0)));
}

soak(
  'a burst of writes is accepted exactly up to the limit, identically on all nodes',
  async (t) => {
    await using cluster = await createCluster(small);

    const writes = Array.from({ length: 1_000 }, (_, at) => cluster.set(`file/${at}`, value));
    const ends = await Promise.allSettled(writes);

    t.is(ends.filter(({ status }) => status === 'fulfilled').length, 104);
    t.true(ends.every((end) => end.status === 'fulfilled' || end.reason.code === full.code));
    t.like(await cluster.waitForConverged(), { keys: 104 });
  },
);

test.serial('a full store rejects every call that adds data @slow', async (t) => {
  await using cluster = await createCluster(small);
  const count = await fill(cluster);

  await t.throwsAsync(cluster.increment('hits of today'), full);
  await t.throwsAsync(cluster.cas('a key that is new', undefined, 1), full);
  await t.throwsAsync(cluster.set('file/0', new Uint8Array(11_000)), full);
  await t.throwsAsync(
    cluster.setMany([
      ['file/0', 0],
      ['a key that is new', 1],
    ]),
    full,
  );
  await t.throwsAsync(cluster.lease(), full);
  await t.throwsAsync(cluster.lock('report'), full);

  t.is(await cluster.count({}), count);
  t.deepEqual(await cluster.get('file/0'), value);
});

test.serial(
  'a full store accepts a write only if its reserveBytes cover the data that it adds',
  async (t) => {
    await using cluster = await createCluster({ ...small, size: 1, storeBytesMax: 2 ** 13 });
    await untilFull((at) => cluster.set(`file/${at}`, 0));
    await cluster.atomic().set('ballast', value).commit({ reserveBytes: 20_000 });
    const finish = (tx) => {
      tx.delete('file/0');
      tx.increment('done');
    };
    const move = (to: string) => cluster.atomic().move({ prefix: 'file/', limit: 2 }, to);

    await t.throwsAsync(cluster.transaction(finish), full);
    await cluster.transaction(finish, { reserveBytes: 0 });
    await move('same/').commit();
    await t.throwsAsync(move('longer/').commit(), full);
    await t.throwsAsync(move('longer/').commit({ reserveBytes: 3 }), full);
    await cluster.withLock(
      'mover',
      (locked) =>
        locked.atomic().move({ prefix: 'file/', limit: 2 }, 'longer/').commit({ reserveBytes: 4 }),
      { reserveBytes: 128 },
    );
    await t.throwsAsync(cluster.lease({ reserveBytes: 127 }), full);
    await cluster.lease({ reserveBytes: 128 });
    const count = (tx) => tx.increment('done');
    await t.throwsAsync(
      cluster.transaction(count, { once: { key: 'x', fingerprint: null }, reserveBytes: 0 }),
      full,
    );
    await cluster.transaction(count, { once: { key: 'x', fingerprint: null }, reserveBytes: 200 });

    t.is(await cluster.get('done'), 2);
    t.is(await cluster.count({ prefix: 'longer/' }), 2);
  },
);

test.serial(
  'a store filled by idempotency records names them in its error, and delete(onceRange) frees it',
  async (t) => {
    await using cluster = await createCluster({ ...small, size: 1, storeBytesMax: 2 ** 13 });
    const write = (at: number) => cluster.set('key', 1, { once: `${at}`.padEnd(500, '.') });
    const count = await untilFull(write);
    await cluster.delete({ prefix: '' });

    for (const call of [() => cluster.set('new', new Uint8Array(1_000)), () => write(count)]) {
      const message = new RegExp(
        `Idempotency records .* account for ${count} of its ${count} keys.*onceRange`,
      );
      const { details } = await t.throwsAsync(call, { ...full, message });
      t.is(details.resource, 'store');
    }
    await until(() => cluster.status().nodes.every((node) => node.onceBytes === node.storeBytes));
    t.like(cluster.status().nodes[0], { onceRecords: count });
    t.regex(
      await cluster.prometheus(),
      new RegExp(`^balsa_node_once_records\\{.*\\} ${count}$`, 'm'),
    );
    t.like(await cluster.delete(onceRange), { deleted: count });
    t.like(await write(count), { succeeded: true });
  },
);

soak('expired idempotency records are no longer counted in status()', async (t) => {
  await using cluster = await createCluster(small);
  const recordsOfNodes = () => cluster.status().nodes.map((node) => node.onceRecords);

  await cluster.set('key', 1, { once: { key: 'brief', ttlMs: 1 } });
  await cluster.set('key', 2, { once: 'lasting' });

  await until(async () => (await cluster.count(onceRange)) === 1);
  await cluster.waitForConverged();
  await t.notThrowsAsync(until(() => recordsOfNodes().join() === '1,1,1'));
});

soak('a full store can still release locks and leases, compact, export and delete', async (t) => {
  await using cluster = await createCluster(small);
  const [lease, lock] = [await cluster.lease(), await cluster.lock('report')];
  const count = await fill(cluster);
  const restoreFrom = join(directoryOf(t), 'export');

  // More than the log holds, so the full state must be saved.
  for (let at = 0; at < 500; at += 1) await cluster.set('file/0', value);
  await lock.release();
  await lease.close();
  await cluster.exportSnapshot(restoreFrom);
  await cluster.compact((await cluster.set('file/0', value)).revision);
  await cluster.delete({ prefix: 'file/' });
  await cluster.set('new', value);

  await using copy = await createCluster({ ...small, restoreFrom });
  t.is(await copy.count({}), count);
  t.is(await cluster.count({}), 1);
});

soak('a full store still rejects writes after a leader change', async (t) => {
  await using cluster = await createCluster(small);
  await fill(cluster);

  await cluster.crash(await cluster.waitForLeader());

  await t.throwsAsync(cluster.set('new', value), full);
});

soak(
  'a store reopened with a lower or higher storeBytesMax keeps exactly the same keys',
  async (t) => {
    const options = { threads: 0, dataDir: directoryOf(t) };
    await using first = await createCluster({ ...options, storeBytesMax: 2 ** 18 });
    const count = await fill(first);
    await first.close();

    await using lower = await createCluster({ ...options, storeBytesMax: 4_096 });
    t.is(await lower.count({}), count);
    await t.throwsAsync(lower.set('new', 1), full);
    await lower.delete('file/0');
    await lower.close();

    await using higher = await createCluster(options);
    await higher.set('new', new Uint8Array(100_000));
    t.is(await higher.count({}), count);
  },
);

soak(
  'store-nearly-full is emitted once at 80% of the limit, and the metrics show it',
  async (t) => {
    await using cluster = await createCluster(small);
    const events: ClusterEvent[] = [];
    cluster.on('store-nearly-full', (event) => events.push(event));
    const warned = cluster.once('store-nearly-full');

    for (let at = 0; at < 85; at += 1) await cluster.set(`file/${at}`, value);
    const { resource, usedRatio } = await warned;
    await fill(cluster);

    t.is(resource, 'bytes');
    t.true(usedRatio >= 0.8 && usedRatio < 0.82, `${usedRatio}`);
    t.is(events.length, 1);
    t.regex(await cluster.prometheus(), /^balsa_node_nearly_full\{.*\} 1$/m);
  },
);

soak(
  'the export of a store that uses its reserved space can be restored under the same limit',
  async (t) => {
    const options = { ...small, size: 1, storeBytesMax: 2 ** 16 };
    const restoreFrom = join(directoryOf(t), 'export');
    await using cluster = await createCluster(options);
    const add = (to: Cluster, at: number) =>
      to
        .atomic()
        .set(`k${at}`, value)
        .commit({ reserveBytes: 2 ** 14 });
    const count = await untilFull((at) => add(cluster, at));
    await cluster.exportSnapshot(restoreFrom);

    await using restored = await createCluster({ ...options, restoreFrom });

    t.is(await restored.count({ prefix: 'k' }), count);
    await t.throwsAsync(add(restored, count), full);
  },
);

soak('leases count against the limit, and their space is freed afterwards', async (t) => {
  await using cluster = await createCluster({ ...small, storeBytesMax: 2 ** 14 });
  const leases: AsyncDisposable[] = [];

  const count = await untilFull(async () => leases.push(await cluster.lease()));
  await t.throwsAsync(cluster.set('new', value), full);
  for (const lease of leases) await lease[Symbol.asyncDispose]();

  t.true(count >= 128 && count < 400, `${count} leases`);
  await t.notThrowsAsync(cluster.set('new', value));
});

soak('the responses cached in sessions never fill the log of a small store', async (t) => {
  await using cluster = await createCluster({ ...small, storeBytesMax: 2 ** 14 });
  await cluster.set('key', value);

  for (let at = 0; at < 100; at += 1) {
    await cluster.set('key', 0, { ifRevision: 1, once: { session: `s${at}`, serial: 1 } });
  }

  for (let at = 0; at < 500; at += 1) await cluster.set('key', value);
  t.deepEqual(await cluster.get('key'), value);
});

soak(
  "a custom state machine's state counts toward the limit, and a small command can still clear it",
  async (t) => {
    const stateMachine = new URL('../fixtures/pile-machine.ts', import.meta.url);
    await using cluster = await createCluster({ ...small, stateMachine });

    const count = await untilFull(() => cluster.submit('x'.repeat(10_000)));
    await t.throwsAsync(cluster.set('new', value), full);
    await cluster.submit(null);
    while (cluster.status().nodes.some(({ storeBytes }) => storeBytes > 0)) {
      await cluster.waitForConverged();
    }

    t.true(count >= 100 && count < 300, `${count} commands`);
    await t.notThrowsAsync(cluster.set('new', value));
  },
);
