/**
 * Tests that a key whose TTL has expired is absent for every call, even before the leader has
 * deleted it, and that only calls that touch the key wait for the delete. `reader` reads from
 * shared memory where it can, while `writer` always sends a message.
 *
 * A call is pinned if its `node` option names the node to use. A lease read (`consistency:
 * 'lease'`) is served by the leader without contacting the followers.
 */
import test from 'ava';
import type { ReadOptions } from '../../../src/api/store.ts';
import type { Client } from '../../../src/client/client.ts';
import type { SimNode } from '../../../src/lab/sim/node.ts';
import { listOf } from '../../../src/lab/sim/programs/program.ts';
import { Simulated, usualOptions } from '../simulated.ts';

const ttlMs = 203;
/** Deadlines are rounded up to whole ms. */
const overMs = ttlMs + 1;
/** With such long ticks, the leader's periodic expiry does not run during a test. */
const slow = { tickMs: 500, heartbeatTicks: 1, electionTicksMin: 8, electionTicksMax: 12 };

/** Gives `k` its TTL, early in a tick. */
async function renew(cluster: Simulated): Promise<void> {
  await cluster.pass(slow.tickMs + 17.3 - (cluster.time.nowMs() % slow.tickMs));
  await cluster.run(cluster.writer.set('k', 1, { ttlMs }));
}

/** `a` has no TTL. `k` has just got one. */
async function written(): Promise<Simulated> {
  const cluster = new Simulated({}, slow);
  await cluster.run(cluster.writer.set('a', 1));
  await renew(cluster);
  return cluster;
}

/** Whether a call finds the key `k`. */
type Finds = (store: Client, options?: ReadOptions) => Promise<boolean>;

const reads: Record<string, Finds> = {
  get: async (store, options) => (await store.get('k', options)) === 1,
  has: (store, options) => store.has('k', options),
  ttl: async (store, options) => (await store.ttl('k', options)) !== undefined,
  entry: async (store, options) => (await store.entry('k', options)) !== undefined,
  getMany: async (store, options) => (await store.getMany(['a', 'k'], options))[1] === 1,
  keys: async (store, options) => (await listOf(store.keys({}, options))).includes('k'),
  count: async (store, options) => (await store.count({ prefix: 'k' }, options)) === 1,
};

const others: Record<string, Finds> = {
  'the first read of a transaction': (store) =>
    store.transaction(async (tx) => !!(await tx.get('k'))),
  'a later read of a transaction': (store) =>
    store.transaction(async (tx) => !!(await tx.get('a')) && !!(await tx.get('k'))),
  'a later range of a transaction': (store) =>
    store.transaction(async (tx) => !!(await tx.get('a')) && (await tx.count({ gt: 'a' })) > 0),
  ifAbsent: async (store) => !(await store.set('k', 2, { ifAbsent: true })).succeeded,
  increment: async (store) => (await store.increment('k')) === 2,
  cas: async (store) => (await store.cas('k', 1, 2)).succeeded,
  expire: (store) => store.expire('k', 1_000),
  persist: (store) => store.persist('k'),
};

test('every kind of read and write finds a key just before its TTL expires, and none finds it afterwards @slow', async (t) => {
  using cluster = await written();

  for (const [name, finds] of Object.entries({ ...reads, ...others })) {
    for (const way of ['reader', 'writer'] as const) {
      for (const afterMs of [ttlMs - 2, overMs]) {
        await renew(cluster);
        await cluster.pass(afterMs);

        const isFound = await cluster.run(finds(cluster[way]));
        t.is(isFound, afterMs < ttlMs, `${name} of the ${way} after ${afterMs} ms`);
      }
    }
  }
});

test('neither a read pinned to a node nor a lease read returns an expired key @slow', async (t) => {
  for (const options of [{ node: 'n1' }, { node: 'n2' }, { consistency: 'lease' }] as const) {
    using cluster = await written();

    await cluster.pass(overMs);

    const all = Object.values(reads).map((finds) => finds(cluster.writer, options));
    t.false((await cluster.run(Promise.all(all))).includes(true), JSON.stringify(options));
  }
});

test('ttl() starts at no more than ttlMs, and goes from 1 to undefined without returning 0', async (t) => {
  using cluster = await written();
  const seen = [await cluster.run(cluster.reader.ttl('k'))];

  await cluster.pass(ttlMs - 3);
  while (seen.at(-1) !== undefined) seen.push(await cluster.run(cluster.reader.ttl('k')));

  t.true([ttlMs, ttlMs - 1].includes(seen[0] as number), `${seen[0]}`);
  t.deepEqual(seen.slice(-2), [1, undefined]);
});

test('a later page of a scan omits a key that had expired when the scan began', async (t) => {
  using cluster = await written();
  await cluster.run(
    cluster.writer.setMany(Array.from({ length: 1_001 }, (_, at) => [`b${at}`, 1])),
  );

  await cluster.pass(overMs);

  const keys = cluster.reader.keys({}, { consistency: 'lease' });
  t.is((await cluster.run(listOf(keys))).at(-1), 'b999');
});

test('a read that yields to the event loop partway does not return an expired key @slow', async (t) => {
  using cluster = await written();
  const { reader } = cluster;
  const keys = [...Array(7_000).fill('a'), 'k'];
  const singly = (): Promise<unknown[]> => Promise.all(keys.map((key) => reader.get(key)));

  for (const read of [() => reader.getMany(keys), singly]) {
    await renew(cluster);
    await cluster.pass(overMs);

    t.is((await cluster.run(read())).at(-1), undefined);
  }
});

test('an idempotency key suppresses a duplicate write only until its ttlMs expires', async (t) => {
  for (const afterMs of [ttlMs - 2, overMs]) {
    using cluster = await written();
    const add = (): Promise<number> =>
      cluster.run(cluster.writer.increment('n', 1, { once: { key: 'order', ttlMs } }));
    await add();

    await cluster.pass(afterMs);

    t.is(await add(), afterMs < ttlMs ? 1 : 2);
  }
});

test('a key never appears expired if a write that extends its TTL is still being replicated when the old TTL runs out', async (t) => {
  using cluster = await written();
  await cluster.pass(ttlMs - 10);
  cluster.link({ between: { from: 'nodes', to: 'nodes' }, delayMs: 30 });
  const extended = cluster.writer.set('k', 1, { ttlMs: 10_000 });

  await cluster.pass(20);

  t.true(await cluster.run(cluster.reader.has('k')));
  await cluster.run(extended);
});

test('a transaction still sees a key that expires while it runs', async (t) => {
  for (const way of ['reader', 'writer'] as const) {
    using cluster = await written();

    const found = cluster[way].transaction(async (tx) => {
      await tx.get('a');
      await new Promise<void>((resolve) => cluster.time.setTimer(2 * ttlMs, resolve));
      return await tx.get('k');
    });

    t.is(await cluster.run(found), 1);
  }
});

test('while an expired key cannot be deleted, reads that touch it wait, and other reads are served', async (t) => {
  using cluster = await written();
  const { reader, writer } = cluster;
  const { revision } = await cluster.run(writer.set('z', 1, { once: { key: 'order', ttlMs: 1 } }));
  await cluster.run(writer.set('z', 1, { once: { key: 'next', ttlMs: 100 } }));
  await cluster.pass(50);
  cluster.link({ between: { from: 'nodes', to: 'nodes' }, lossRate: 1 });
  const lease = { consistency: 'lease', timeoutMs: 10 } as const;

  await cluster.pass(overMs);

  for (const store of [reader, writer]) {
    t.is(await cluster.run(store.get('a', lease)), 1);
    t.is(await cluster.run(store.count({ lt: 'k' }, lease)), 1);
    t.is(await cluster.run(store.count({ gt: 'k' }, lease)), 1);
    t.is(await cluster.run(store.get('k', { ...lease, revision })), 1);
    t.is(await cluster.run(store.get('k', { consistency: 'stale' })), 1);
    await t.throwsAsync(cluster.run(store.get('k', lease)), { code: 'RAFT_TIMEOUT' });
  }
  t.throws(() => reader.peek('k'), { code: 'RAFT_TRY_GET' });
});

test("an isolated node times out a read that waits for an expired key's delete, and keeps no pending state", async (t) => {
  using cluster = new Simulated();
  await cluster.run(cluster.writer.set('k', 1, { ttlMs: 120 }));
  await cluster.pass(100);
  cluster.link({ between: { from: 'nodes', to: 'nodes' }, lossRate: 1 });
  await cluster.pass(21);

  const read = cluster.writer.get('k', { consistency: 'lease', timeoutMs: 100 });
  await t.throwsAsync(cluster.run(read), { code: 'RAFT_TIMEOUT' });
  await cluster.pass(2_000);

  const pending = cluster.nodes.map(({ booted }) => booted?.replica.gauges.pending);
  t.deepEqual(pending, [0, 0, 0]);
});

test('if the log stays too full to delete an expired key, reads time out at first and then return the key @slow', async (t) => {
  using cluster = new Simulated();
  await cluster.run(cluster.writer.set('k', 1, { ttlMs: 20 }));
  const { storage } = cluster.nodes.find(({ id }) => id === cluster.leaderId) as SimNode;
  const usage = { ...storage?.usage, logBytesMax: 0 };
  Object.defineProperty(storage, 'usage', { value: usage, configurable: true });
  await cluster.pass(21);

  await t.throwsAsync(cluster.run(cluster.reader.count({}, { timeoutMs: 100 })));
  t.is(await cluster.run(cluster.reader.count({})), 1);
  usage.logBytesMax = usualOptions.logBytesMax;

  t.is(await cluster.run(cluster.reader.count({})), 0);
});
