/**
 * Tests what happens to a client's locks and leases when it is silent (disconnected from the nodes
 * by an injected fault), stalled (its thread does not run), or has its leases revoked. The nodes
 * are real and run in virtual time. A lock or lease has an abort signal that fires when it is lost.
 */
import type { Lock } from '../../src/api/store.ts';
import { Prng } from '../../src/base/prng.ts';
import type { SimClient } from '../../src/lab/sim/client.ts';
import { seedsOf } from '../support/seeds.ts';
import { soak, test } from '../support/soak.ts';
import { Simulated } from './simulated.ts';

/** The first client reads shared memory. */
async function open(seed = 1) {
  const world = new Simulated({}, { seed });
  const [a, b] = world.clients;
  const pass = (ms: number) => world.pass(ms);
  const finish = <T>(call: Promise<T>) => world.run(call);
  const cut = (client: SimClient) => {
    const between = { from: client.id, to: 'nodes', bothWays: true };
    const fault = world.link({ between, lossRate: 1 });
    client.setSilent(true);
    return () => {
      fault.release();
      client.setSilent(false);
    };
  };
  const held = async () => (await finish(b.store.locks())).map(({ name }) => name);
  await finish(a.store.set('key', 1));
  return { world, a, b, pass, finish, cut, held };
}

soak('a disconnected client cannot read from shared memory until it is reconnected', async (t) => {
  const { a, finish, cut } = await open();

  const heal = cut(a);

  t.throws(() => a.store.peek('key'), { message: /fault has disconnected this client/ });
  await t.throwsAsync(finish(a.store.get('key')), { code: 'RAFT_TIMEOUT' });
  await t.throwsAsync(finish(a.store.getMany(['key'])), { code: 'RAFT_TIMEOUT' });
  heal();
  t.is(a.store.peek('key'), 1);
});

test("a disconnected client loses each lease after that lease's ttlMs, and its signal aborts on time @slow", async (t) => {
  const { world, a, b, pass, finish, cut } = await open();
  const lock = await finish(a.store.lock('short', { ttlMs: 500 }));
  const lease = await finish(a.store.lease({ ttlMs: 2_000 }));
  await finish(a.store.set('mine', 1, { leaseId: lease.id }));
  // The nodes become quiescent.
  await pass(60_000);
  const sinceMs = world.time.nowMs();
  let lostMs = 0;
  lock.signal.addEventListener('abort', () => (lostMs = world.time.nowMs() - sinceMs));

  cut(a);
  await pass(1_900);

  t.true(lostMs >= 499.9 && lostMs < 502, `${lostMs}`);
  await finish(b.store.lock('short', { timeoutMs: 50 }));
  t.false(lease.signal.aborted);
  t.is(await finish(b.store.get('mine')), 1);
  await pass(300);
  t.true(lease.signal.aborted);
  t.is(await finish(b.store.get('mine')), undefined);
  await finish(lock.release());
});

test('repeated disconnections, each shorter than ttlMs, do not cost a client its lock', async (t) => {
  const { a, pass, finish, cut, held } = await open();
  const lock = await finish(a.store.lock('job', { ttlMs: 500 }));

  for (let round = 0; round < 5; round += 1) {
    const heal = cut(a);
    await pass(499);
    heal();
  }
  await pass(2_000);

  t.false(lock.signal.aborted);
  t.deepEqual(await held(), ['job']);
});

test("a disconnected client loses its place in a lock's wait queue, and lock() rejects with RAFT_LEASE_ENDED", async (t) => {
  const { a, b, pass, finish, cut } = await open();
  await finish(b.store.lock('job'));
  const waiting = a.store.lock('job', { ttlMs: 500 });
  await finish(a.store.set('after', 1));

  cut(a);

  await t.throwsAsync(finish(waiting), { code: 'RAFT_LEASE_ENDED' });
  await pass(200);
  t.like(await finish(b.store.locks()), [{ name: 'job', waiters: 0 }]);
});

test('a lock() whose response is delayed beyond its ttlMs still gets a valid lock', async (t) => {
  const { world, a, b, pass, finish } = await open();
  const fault = world.wiring.network.install({
    between: { from: 'nodes', to: a.id },
    effect: { kind: 'hold' },
  });
  a.setSilent(true);
  const calls = [a.store.lock('job', { ttlMs: 200 }), a.store.lease({ ttlMs: 200 })] as const;
  await pass(400);

  fault.release();
  a.setSilent(false);

  const [lock, lease] = await finish(Promise.all(calls));
  await pass(3_000);
  t.like(await finish(b.store.locks()), [{ token: lock.token, waiters: 0 }]);
  await finish(a.store.set('mine', 1, { leaseId: lease.id }));
  t.false(lock.signal.aborted || lease.signal.aborted);
});

test("a stalled client loses its lock, and the lock's signal aborts when the client resumes", async (t) => {
  const { world, a, b, finish } = await open();
  const lock = await finish(a.store.lock('job', { ttlMs: 500 }));

  a.setSilent(true);
  a.stall();
  world.restart([world.leaderId]);
  await finish(b.store.lock('job'));

  t.false(lock.signal.aborted);
  a.resume();
  a.setSilent(false);
  t.true(lock.signal.aborted);
});

test('a client detects a disconnection that began and ended while its thread was busy', async (t) => {
  const { a, pass, finish, cut } = await open();
  const short = await finish(a.store.lease({ ttlMs: 500 }));
  const long = await finish(a.store.lease({ ttlMs: 700 }));
  a.stall();
  const heal = cut(a);
  await pass(600);
  heal();
  await pass(600);

  a.resume();

  t.deepEqual([short.signal.aborted, long.signal.aborted], [true, false]);
});

test("when a client's leases are revoked, its lock is free before the client is notified, and its later locks are unaffected", async (t) => {
  const { a, b, pass, finish, held } = await open();
  const lock = await finish(a.store.lock('job'));

  a.revokeLeases();
  await finish(b.store.lock('job'));

  t.false(lock.signal.aborted);
  await pass(200);
  t.true(lock.signal.aborted);
  const later = await finish(a.store.lock('later'));
  await pass(20_000);
  t.false(later.signal.aborted);
  t.deepEqual(await held(), ['job', 'later']);
});

soak(
  'the holder and the nodes agree on whether a lease expired, even if it reconnects right at the deadline',
  async (t) => {
    const ends = new Set<boolean>();
    for (const seed of seedsOf('silent holders', { quick: 12, full: 300 })) {
      const { world, a, b, pass, finish, cut, held } = await open(seed);
      const prng = new Prng(seed);
      const lock = await finish(a.store.lock('job', { ttlMs: 500 }));
      const lease = await finish(a.store.lease({ ttlMs: 500 }));
      await finish(a.store.set('mine', 1, { leaseId: lease.id }));
      const isStalled = prng.chance(0.5);

      const heal = cut(a);
      // A stalled thread may miss both the start and the end of the disconnection.
      if (isStalled) a.stall();
      await pass(400);
      if (prng.chance(0.3)) world.restart([world.leaderId]);
      await pass(prng.int(50, 200));
      heal();
      await pass(prng.int(0, 100));
      a.resume();
      await pass(10_000);

      t.deepEqual(await held(), lock.signal.aborted ? [] : ['job'], `seed ${seed}`);
      t.is(await finish(b.store.get('mine')), lease.signal.aborted ? undefined : 1, `seed ${seed}`);
      ends.add(lock.signal.aborted);
      world.discard();
    }
    t.is(ends.size, 2);
  },
);

soak(
  'if a client with 10,000 locks is disconnected and never runs again, all of its locks are released',
  async (t) => {
    const { a, pass, finish, held } = await open();
    const locks: Lock[] = [];
    while (locks.length < 10_000) {
      const names = Array.from({ length: 100 }, (_, at) => `job ${locks.length + at}`);
      locks.push(...(await finish(Promise.all(names.map((name) => a.store.lock(name))))));
    }

    a.setSilent(true);
    a.stall();
    await pass(15_000);

    t.deepEqual(await held(), []);
  },
);
