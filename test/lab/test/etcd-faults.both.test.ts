/**
 * Tests the four faults with which `simulate()` imitates etcd: clock-skew, connection-loss,
 * late-expiry and slow-call. They are enabled if the application appears to target etcd, or if the
 * test asks for them.
 *
 * slow-call delays one call so that others can overtake it, and late-expiry makes leases last
 * longer than requested. `error.settle()` tries to find out whether a failed write was applied.
 */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Client, connect, openStore, type RaftError } from '../../../src/index.ts';
import { faultNames } from '../../../src/lab/test/faults/names.ts';
import { type SimulateOptions, simulate } from '../../../src/lab/test/index.ts';
import { seedsOf } from '../../support/seeds.ts';
import { sized, test } from '../../support/soak.ts';
import { simulateEach } from './many-seeds.ts';
import { countOnce, failureOf, twoCount } from './programs.ts';

const slow = { faults: ['slow-call'] } as const;
const losses = { faults: ['connection-loss'] } as const;
const seeds = seedsOf('simulated programs', { quick: 12, full: 500 });

const ofEtcd = ['clock-skew', 'connection-loss', 'late-expiry', 'slow-call'];
const withoutLoss = ofEtcd.filter((name) => name !== 'connection-loss');
/**
 * The other faults would only slow the test down. One stays enabled, because some fault must reach
 * a call.
 */
const others = faultNames.filter((name) => !ofEtcd.includes(name) && name !== 'restart');
const own = (store: Client) => store;

type Open = (store: Client) => Client | Promise<Client>;

const occasions: [string, SimulateOptions, Open, string[]][] = [
  ['default options', {}, own, []],
  ['a store in a directory', {}, () => openStore('./etcd', { retry: false }), []],
  ['the default faults plus client-crash', { faults: ['default', 'client-crash'] }, own, []],
  ['an etcd address', {}, () => openStore('etcd://db'), withoutLoss],
  ['an etcd address and a prefix', {}, () => openStore('etcd://db', { prefix: 'a/' }), withoutLoss],
  [
    'an etcd address and exactlyOnce: false',
    {},
    () => openStore('etcd://db', { exactlyOnce: false }),
    ofEtcd,
  ],
  [
    'an etcd address and connection-loss in faults',
    { faults: ['default', 'connection-loss'] },
    () => openStore('etcd://db'),
    withoutLoss,
  ],
  ['exactlyOnce: false in simulate', { exactlyOnce: false }, () => openStore('etcd://db'), ofEtcd],
  ['retry in simulate', { retry: true }, own, withoutLoss],
  ['retry in openStore', {}, () => openStore({ retry: true }), withoutLoss],
  ['retry in connect', {}, () => connect({ retry: true }), withoutLoss],
  ['exactlyOnce', { exactlyOnce: true }, own, withoutLoss],
  ['the etcd group in faults', { faults: ['default', 'etcd'] }, own, withoutLoss],
  ['clock-skew in faults', { faults: ['default', 'clock-skew'] }, own, ['clock-skew']],
  [
    'an etcd address but only cut-off in faults',
    { faults: ['cut-off'] },
    () => openStore('etcd://db'),
    [],
  ],
  [
    'an etcd address but the etcd group in faultsExcept',
    { faultsExcept: ['etcd'] },
    () => openStore('etcd://db'),
    [],
  ],
];

for (const [title, options, open, expected] of occasions) {
  test(`with ${title}, ${expected.length} of the four etcd faults are injected @slow`, async (t) => {
    const faultsExcept = [...others, ...(options.faultsExcept ?? [])];
    const { faults } = await simulate({ ...options, faultsExcept, seeds: 30, size: 1 }, (sim) =>
      sim.run('a', async (given) => {
        const store = await open(given);
        await Promise.allSettled([store.set('a', Date.now(), { ttlMs: 100 }), store.get('b')]);
      }),
    );

    t.deepEqual(
      ofEtcd.filter((name) => name in faults),
      expected,
    );
  });
}

test('slow-call lets another client read between two writes that were started together', async (t) => {
  const error = await failureOf(slow, async (sim) => {
    const sale = sim.run('shop', (store) => Promise.all([store.set('x', 1), store.set('y', 1)]));
    await sim.run('audit', async (store) => {
      for (let look = 0; look < 5; look += 1) {
        const [x, y] = await store.getMany(['x', 'y']);
        assert.equal(x, y);
      }
    });
    await sale;
  });

  t.regex(error.faults.join(), /set\('[xy]'\) from client 'shop' is delayed by/);
});

test('slow-call lets a read overtake a write that was not awaited', async (t) => {
  const error = await failureOf(slow, (sim) =>
    sim.run('a', async (store) => {
      void store.set('x', 1);
      await sleep(40);
      assert.equal(await store.get('x'), 1);
    }),
  );

  t.is(error.cause.code, 'ERR_ASSERTION');
});

sized(
  'under slow-call, writes to one key keep their order and the values that they were called with @slow',
  async (t) => {
    const report = await simulateEach({ ...slow, seeds }, (sim) =>
      sim.run('a', async (store) => {
        const value = { n: 1 };
        const write = store.atomic().set('k', 3);
        const calls = [
          store.set('copy', value),
          store.setMany([['copies', value]]),
          store.set('k', 1),
          store.delete({ prefix: 'k' }),
          store.setMany(new Map([['k', 2]])),
          write.commit(),
          store.cas('k', 3, 4),
          store.increment(Buffer.from('k')),
        ];
        value.n = 2;
        write.set('later', 1);
        await Promise.all(calls);

        const values = await store.getMany(['k', 'copy', 'copies', 'later']);
        assert.deepEqual(values, [5, { n: 1 }, { n: 1 }, undefined]);
      }),
    );

    t.true(Number(report.faults['slow-call']) > 0);
  },
);

sized('a delayed move() stays in order with the other writes to its keys @slow', async (t) => {
  const report = await simulateEach({ ...slow, seeds }, (sim) =>
    sim.run('a', async (store) => {
      const [, { moved }] = await Promise.all([
        store.set('a/2', 'before'),
        store.atomic().move({ prefix: 'a/', limit: 8 }, 'b/').commit(),
        store.set('a/1', 'after'),
      ]);

      assert.deepEqual(
        moved.map(({ key }) => key),
        ['b/2'],
      );
    }),
  );

  t.true(Number(report.faults['slow-call']) > 0);
});

test('a signal immediately aborts a delayed call', async (t) => {
  const report = await simulate({ ...slow, seeds: 10 }, (sim) =>
    sim.run('a', async (store) => {
      const controller = new AbortController();
      const beganMs = performance.now();
      const call = store.get('k', { signal: controller.signal });
      controller.abort('mine');
      await assert.rejects(call, (reason) => reason === 'mine');
      assert.equal(performance.now(), beganMs);
    }),
  );

  t.true(Number(report.faults['slow-call']) > 0);
});

test("a write that loses its connection fails with etcd's error codes, and is applied immediately, later or never @slow", async (t) => {
  const seen = new Set<string>();

  await simulate({ ...losses, seeds: 20 }, (sim) =>
    sim.run('a', async (store) => {
      for (const key of ['a', 'b', 'c', 'd', 'e', 'f']) {
        const error: RaftError | undefined = await store.set(key, 1).then(
          () => undefined,
          (thrown) => thrown,
        );
        if (error === undefined) continue;
        assert.equal(error.details.outcome, 'unknown');
        await assert.rejects(error.settle(), /cannot determine whether the write was applied/);
        const now = await store.get(key);
        await sleep(2_000);
        seen.add(error.code).add(`${now} then ${await store.get(key)}`);
      }
    }),
  );

  t.deepEqual([...seen].sort(), [
    '1 then 1',
    'RAFT_NODE_DOWN',
    'RAFT_NO_QUORUM',
    'RAFT_TIMEOUT',
    'undefined then 1',
    'undefined then undefined',
  ]);
});

test('calling settle() in an endless loop after a lost connection fails with advice to use exactlyOnce', async (t) => {
  const ask = (error: RaftError): Promise<unknown> => error.settle().catch(() => ask(error));

  const error = await failureOf({ ...losses, shrink: false }, (sim) =>
    sim.run('a', (store) => store.set('k', 1).catch(ask)),
  );

  t.regex(error.cause.message, /^Client 'a' keeps calling settle\(\).*exactlyOnce/);
});

test('connection-loss is not injected with retry or exactlyOnce, or if it is listed in faultsExcept', async (t) => {
  const count = twoCount((store: Client) => store.increment('n'));
  const ways = [{ retry: true }, { exactlyOnce: true }, { faultsExcept: losses.faults }];
  await failureOf(losses, count);
  const faults = ['connection-loss', 'transfer'] as const;
  const namesOf = async (options, run) =>
    Object.keys((await simulate({ faults, seeds: 4, ...options }, run)).faults);

  for (const way of ways) t.deepEqual(await namesOf(way, count), ['transfer']);
  t.deepEqual(await namesOf({}, twoCount(countOnce)), ['transfer']);
});

test("late-expiry rounds a lease's TTL up to whole seconds, but a key's TTL still expires on time", async (t) => {
  const error = await failureOf({ faults: ['late-expiry'] }, async ({ cluster }) => {
    await cluster.atomic().set('k', 1, { ttlMs: 100 }).commit();
    await sleep(101);
    assert.equal(await cluster.get('k'), undefined, 'the key is late');
    await using lease = await cluster.lease({ ttlMs: 100 });
    assert.equal(lease.ttlMs, 100, 'the lease is long');
  });

  t.regex(error.message, /the lease is long/);
  t.regex(error.faults.join(), /leases and locks are rounded up/);
});
