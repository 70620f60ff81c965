/**
 * Tests the `retry` option on a real cluster and a shared store, and the `retryable` flag of
 * errors. `outstandingMax` and `outstandingBytesMax` limit a client's pending calls. An idempotency
 * record is the stored result of a write that had an idempotency key (`once`).
 */
import { connect, createCluster, errorCodes, openStore, RaftError } from '../../../src/index.ts';
import { machineOf } from '../../sharing/peer/puppet.ts';
import { directoryOf } from '../../support/directory.ts';
import { sized, soak, test, times } from '../../support/soak.ts';
import { until } from '../../support/until.ts';

test.serial(
  'with retry, calls survive an outage, and fail only on their own timeoutMs or abort signal',
  async (t) => {
    await using cluster = await createCluster({ threads: 0, retry: true, requestTimeoutMs: 20 });
    await cluster.set('a', 1);
    await cluster.pause(cluster.nodes);
    const patient = Promise.all([
      cluster.increment('n'),
      cluster.transaction(async (tx) => tx.set('b', await tx.get('a'))),
      cluster.withLock('l', (locked) => locked.increment('m', 1, { once: 'k' })),
      cluster.count({ prefix: 'a' }),
    ]);

    const late = await t.throwsAsync(cluster.increment('late', 1, { timeoutMs: 100 }));
    const keyed = await t.throwsAsync(cluster.set('keyed', 1, { timeoutMs: 1, once: 'key' }));
    await t.throwsAsync(cluster.set('c', 1, { signal: AbortSignal.abort() }), { any: true });
    cluster.resume(cluster.nodes);

    t.deepEqual(await patient, [1, undefined, 1, 1]);
    t.like(late, { code: 'RAFT_TIMEOUT', retryable: false, details: { outcome: 'unknown' } });
    t.like(keyed, { code: 'RAFT_TIMEOUT', retryable: true, details: { outcome: 'unknown' } });
    await until(() => late.settle().then(Boolean, () => false));
    t.is((await late.settle()).done, await cluster.has('late'));
  },
);

test.serial(
  'close() rejects calls that are retrying without a quorum, and does not wait for them',
  async (t) => {
    const cluster = await createCluster({ threads: 0, retry: true, requestTimeoutMs: 20 });
    await cluster.lock('l');
    await cluster.crash(['n1', 'n2'], { restart: false });
    const call = t.throwsAsync(cluster.set('a', 1), { code: 'RAFT_STOPPED' });

    await cluster.close();

    await call;
  },
);

test.serial(
  'with retry, a lock waiter whose lease was revoked rejoins the wait queue',
  async (t) => {
    await using cluster = await createCluster({ threads: 0, requestTimeoutMs: 60_000 });
    await using patient = await connect(await cluster.port(), { id: 'patient', retry: true });
    const first = await cluster.lock('l');
    const second = patient.withLock('l', ({ token }) => token);
    await until(async () => (await cluster.locks())[0].waiters === 1);

    await cluster.endLeases('patient');
    await first.release();

    t.true((await second) > first.token + 1);
  },
);

sized(
  'with retry, calls beyond outstandingMax wait, while calls beyond outstandingBytesMax fail with RAFT_OVERLOADED @slow',
  async (t) => {
    const count = times(3_000, 200_000);
    await using store = await openStore({ retry: true, outstandingMax: times(100, 65_536) });

    await Promise.all(Array.from({ length: count }, (_, at) => store.set(`key/${at}`, at)));

    t.is(await store.count(), count);
    await using small = await openStore({ retry: true, threads: 0, outstandingBytesMax: 4_096 });
    const sets = Array.from({ length: 600 }, (_, at) => small.set(`key/${at}`, 'x'.repeat(100)));
    const { reason } = (await Promise.allSettled(sets)).at(-1);
    t.like(reason, { code: 'RAFT_OVERLOADED', retryable: true });
  },
);

sized(
  'a burst of writes inside withLock keeps its order and does not lose the lock @slow',
  async (t) => {
    const count = times(1_200, 30_000);
    await using store = await openStore({ retry: true });

    const results = await store.withLock('import', (locked) =>
      Promise.all(
        Array.from({ length: count }, (_, at) =>
          locked.set(`key/${at % 7}`, at, { once: `${at}` }),
        ),
      ),
    );

    t.true(results.every(({ revision }, at) => revision > (results[at - 7]?.revision ?? 0)));
    t.is(await store.get(`key/${(count - 1) % 7}`), count - 1);
  },
);

test.serial(
  'a write to a full store fails instead of being retried, because the error does not clear on its own',
  async (t) => {
    await using store = await openStore({ retry: true, threads: 0, storeBytesMax: 2 ** 20 });
    await store.set('a', Buffer.alloc(500_000));
    await store.set('b', Buffer.alloc(500_000));

    const error = await t.throwsAsync(store.set('c', Buffer.alloc(500_000), { once: 'c' }));

    t.like(error, { code: 'RAFT_OVERLOADED', retryable: false });
    await store.withLock('cleaner', (locked) => locked.deleteMany(['a']));
    t.true((await store.set('c', Buffer.alloc(500_000), { once: 'c' })).succeeded);
  },
);

test('retryable is true only for transient errors whose write was rejected or has an idempotency key', (t) => {
  const retryable = (details) =>
    errorCodes.filter((code) => new RaftError(code, '', { details }).retryable === true);

  t.true(retryable({ outcome: 'rejected' }).includes('RAFT_TIMEOUT'));
  t.false(retryable({ outcome: 'rejected' }).includes('RAFT_INVALID_OPTION'));
  t.deepEqual(retryable({ outcome: 'unknown' }), []);
  t.deepEqual(retryable({ outcome: 'unknown', once: 'k' }), retryable({ outcome: 'rejected' }));
  const sent = new RaftError('RAFT_OVERLOADED', '', { details: { resource: 'disk' } }).toJSON();
  t.is(RaftError.fromJSON(sent).retryable, false);
});

soak('writes keep their order and are applied once while host processes are killed', async (t) => {
  const machine = machineOf(t, { retry: true, requestTimeoutMs: 50 });
  const hosts = [await machine.fork(), await machine.fork()];
  const store = await machine.open();
  const sums: Promise<number>[] = [];

  for (const host of hosts) {
    for (let count = 1; count <= 3_000; count += 1) {
      sums.push(store.increment('n', 1, count % 100 === 0 ? { once: `${sums.length}` } : {}));
      if (count % 10 === 0) await new Promise(setImmediate);
      if (count === 1_500) void host.kill();
    }
  }

  t.deepEqual(
    await Promise.all(sums),
    sums.map((_, at) => at + 1),
  );
});

test.serial(
  'an idempotency key still works after the store is reopened with different options @slow',
  async (t) => {
    const dataDir = directoryOf(t);
    const sums = [];

    for (const options of [{ threads: 0 }, { threads: 0, shared: true, sessionsMax: 1 }]) {
      await using store = await openStore(dataDir, options);
      sums.push(await store.increment('n', 1, { once: 'k' }), await store.increment('n'));
    }

    t.deepEqual(sums, [1, 2, 1, 3]);
  },
);

test.serial(
  'keys that sort on either side of the internal idempotency records are scanned and deleted normally',
  async (t) => {
    await using store = await openStore({ threads: 0 });
    const [low, high] = [Buffer.alloc(3, 0xff), Buffer.alloc(1_024, 0xff)];
    await store.setMany(
      [
        [low, 1],
        [high, 2],
      ],
      { once: 'k' },
    );
    const values = async (reverse) => {
      const found = [];
      for await (const { value } of store.entries({ prefix: low }, { reverse })) found.push(value);
      return found;
    };

    t.deepEqual(
      [await values(false), await values(true)],
      [
        [1, 2],
        [2, 1],
      ],
    );
    t.is((await store.delete({ prefix: '' })).deleted, 2);
  },
);
