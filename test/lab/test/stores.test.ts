/**
 * Tests opening several stores inside `simulate()`. Two stores must share their data if and only if
 * they would in production. A client is a named, simulated process whose code runs in
 * `sim.run(name, …)`.
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import test from 'ava';
import { openQueue } from '../../../src/features/queue/index.ts';
import { connect, createCluster, openStore, type Store } from '../../../src/index.ts';
import { simulate } from '../../../src/lab/test/index.ts';
import { byHand, failureOf } from './programs.ts';

type Open = () => Promise<Store>;

const shared = (dataDir: string) => () => openStore(dataDir, { shared: true });
const etcd =
  (address: string, prefix = '') =>
  () =>
    openStore(`etcd://${address}`, { prefix });
const one = { seeds: 1 };

const pairs: [title: string, first: Open, second: Open, isShared: boolean][] = [
  ['two stores in memory', () => openStore(), () => openStore(':memory:'), false],
  ['two clusters with the same name', ...Array(2).fill(() => createCluster({ name: 'x' })), false],
  ['a store in memory and one in a directory', () => openStore(), shared('a'), false],
  ['two directories', shared('a'), shared('b'), false],
  ['a directory and etcd', shared('a'), etcd('a'), false],
  ['two etcd addresses', etcd('a'), etcd('a:2380'), false],
  ['two etcd prefixes', etcd('a', 'x/'), etcd('a', 'y/'), false],
  [
    'two connect() calls with different names',
    () => connect({ name: 'x' }),
    () => connect({ name: 'y' }),
    false,
  ],
  ['two spellings of a directory', shared('a'), shared('./b/../a/'), true],
  ['etcd addresses with a common member', etcd('a,b', 'x/'), etcd('c,b:2379', 'x/'), true],
  ['etcd at localhost and at 127.0.0.1', etcd('localhost'), etcd('127.0.0.1'), true],
  ['a cluster and a later connect()', () => createCluster(), () => connect(), true],
  [
    'connect() and a later cluster',
    () => connect({ name: 'x' }),
    () => createCluster({ name: 'x' }),
    true,
  ],
] as never;

for (const [title, first, second, isShared] of pairs) {
  test(`${title} share ${isShared ? 'everything' : 'nothing'}`, async (t) => {
    await byHand(async (sim) => {
      const [a, b] = [await sim.run('a', first), await sim.run('b', second)];
      const watch = b.watch('k');
      await a.set('k', 'a');
      await a.lock('x');
      await a.increment('n', 1, { once: 'id' });
      await sim.run('a', () => openQueue(a, 'jobs').add(1));
      await b.set('k', 'b');

      const found = {
        change: (await watch.next()).value.changes[0].value === 'a',
        key: await b.has('n'),
        lock: (await b.locks()).length === 1,
        once: await b.increment('other', 1, { once: 'id' }).then(
          () => false,
          () => true,
        ),
        job: (await openQueue(b, 'jobs').counts()).waiting === 1,
      };

      t.deepEqual(Object.values(found), Array(5).fill(isShared), JSON.stringify(found));
    }, one);
  });
}

test('a store in a directory keeps its data after a close or a crash, but a store in memory does not', async (t) => {
  const countsIn = async (target: string) => {
    const counts: number[] = [];
    await byHand(async (sim) => {
      const count = async (isClosed: boolean) => {
        const store = await openStore(target);
        counts.push(await store.increment('n'));
        if (isClosed) await store.close();
      };
      await sim.run('a', () => count(true));
      await sim.run('b', () => count(false));
      sim.crash('b');
      await sim.run('b', () => count(false));
    }, one);
    return counts;
  };

  t.deepEqual(await countsIn('./never-made'), [1, 2, 3]);
  t.deepEqual(await countsIn(':memory:'), [1, 1, 1]);
});

test('opening a directory that is in use fails with RAFT_STORAGE_LOCKED unless both sides pass shared: true', async (t) => {
  const alone = () => openStore('a');
  const cases = [
    [alone, alone],
    [alone, shared('a')],
    [shared('a'), () => createCluster({ dataDir: 'a' })],
  ];

  for (const [first, second] of cases) {
    await byHand(async (sim) => {
      await sim.run('a', first);
      const refusal = { code: 'RAFT_STORAGE_LOCKED', message: /is in use by client 'a'/ };
      await t.throwsAsync(sim.run('b', second), refusal);
      await t.throwsAsync(sim.run('a', second), refusal);
    }, one);
  }
});

test('invalid, ambiguous or overlapping store locations are rejected with RAFT_INVALID_OPTION', async (t) => {
  await byHand(async () => {
    await Promise.all([createCluster(), createCluster(), etcd('a', 'x/')()]);
    const cases: [Open, RegExp][] = [
      [() => openStore({ shared: true }), /needs a 'dataDir'/],
      [() => createCluster({ dataDir: 'a', shared: true } as never), /does not support 'shared'/],
      [() => openStore({ dataDir: 5 as never }), /'dataDir' must be/],
      [() => openStore('etcd://no such host'), /a URL such as/],
      [() => openStore('etcd://a', { shared: true }), /shared/],
      [() => connect(), /found 2 matching clusters/],
      [etcd('a', 'x/y/'), /overlap/],
      [() => openStore('etcd://a', { prefix: 'x/', separateLocks: true }), /separateLocks/],
    ];
    for (const [open, message] of cases)
      await t.throwsAsync(open, { code: 'RAFT_INVALID_OPTION', message });
  }, one);
});

test("connect() prefers the client's own cluster, and its calls fail once the cluster's owner has crashed", async (t) => {
  await byHand(async (sim) => {
    await sim.run('a', async () => (await createCluster({ name: 'x' })).set('whose', 'a'));
    const guest = await sim.run('guest', () => connect());
    await sim.run('b', async () => (await createCluster({ name: 'x' })).set('whose', 'b'));

    t.is(await sim.run('b', async () => (await connect({ name: 'x' })).get('whose')), 'b');
    t.is(await guest.get('whose'), 'a');
    sim.crash('a');
    await t.throwsAsync(guest.get('whose'), { code: 'RAFT_STOPPED' });
  }, one);
});

test('sim.cluster and the store passed by sim.run() refer to the first store that the test opens', async (t) => {
  for (const open of [() => openStore(), shared('a'), etcd('a'), () => connect({ name: 'x' })]) {
    await byHand(async (sim) => {
      await sim.cluster.set('n', 1);
      await sim.run('a', async () => {
        await using store = await open();
        await store.increment('n');
        await (await openStore()).increment('n');
      });

      t.is(await sim.run('b', (store) => store.increment('n')), 3);
    }, one);
  }
});

test('if a test opens a store in memory and one in a directory, sim.cluster refers to the directory', async (t) => {
  const report = await byHand(
    async (sim) => {
      await sim.cluster.set('n', 1);
      await sim.run('a', async () => {
        await (await openStore()).increment('n', 10);
        await (await openStore('./data')).increment('n');
      });
      assert.equal(await sim.cluster.get('n'), 2);
    },
    { checkRepeat: true },
  );

  t.is(report.seeds, 3);
});

test('client faults also affect a second store, even one that is opened during the fault', async (t) => {
  await byHand(async (sim) => {
    await shared('first')();
    const open = (name: string) => sim.run(name, shared('second'));
    await sim.run('a', () => {});
    const cut = sim.cutOff('a');
    const [a, b] = [await open('a'), await open('b')];
    await t.throwsAsync(a.get('k'), { code: 'RAFT_TIMEOUT' });
    cut.release();

    sim.loseReply('a');
    await t.throwsAsync(a.set('k', 1), { code: 'RAFT_TIMEOUT' });
    t.is(await b.get('k'), 1);
    t.is(b.peek('k'), 1);

    const revoked = await a.lock('x');
    sim.endLeases('a');
    await once(revoked.signal, 'abort');

    await b.set('k', 2);
    await sim.compact();
    await t.throwsAsync(b.get('k', { revision: 1 }), { code: 'RAFT_COMPACTED' });

    await a.lock('paused', { ttlMs: 60_000 });
    const pause = sim.pause('a');
    await b.lock('paused');
    pause.release();

    await a.lock('crashed', { ttlMs: 60_000 });
    sim.crash('a');
    await b.lock('crashed');
  });
});

test('the fault methods of a second cluster affect only that cluster', async (t) => {
  await byHand(async (sim) => {
    const [, second] = [await createCluster(), await createCluster()];
    await second.waitForLeader();
    await second.crash(['n1', 'n2'], { restart: false });
    await sim.cluster.set('k', 1);
    const isDown = ({ state }) => state === 'down';

    t.is(second.status().nodes.filter(isDown).length, 2);
    t.is(sim.cluster.status().nodes.filter(isDown).length, 0);
  }, one);
});

test('a deadlock in a second store names the holder of the lock', async (t) => {
  const error = await failureOf({ faults: 'none', ...one }, async (sim) => {
    await sim.run('other', async () => (await shared('first')()).lock('x'));
    for (const name of 'ab') await sim.run(name, async () => (await shared('second')()).lock('x'));
  });

  t.regex(error.message, /Client 'b' is waiting for lock\('x'\).*client 'a' has not released/);
});

test('a correct program with two stores passes under random faults', async (t) => {
  const report = await simulate({ seeds: 10, retry: true }, async (sim) => {
    const count = async () => {
      for (const open of [shared('a'), shared('b')]) await (await open()).increment('n');
      await sleep(10);
    };
    await Promise.all([sim.run('a', count), sim.run('b', count)]);
    for (const name of 'ab') assert.equal(await (await shared(name)()).get('n'), 2);
  });

  t.is(report.seeds, 10);
});

test('opening more than 100 stores in one seed fails with RAFT_OVERLOADED', async (t) => {
  await byHand(
    async () => {
      for (let count = 0; count < 100; count += 1) await openStore();
      await t.throwsAsync(openStore(), { code: 'RAFT_OVERLOADED' });
    },
    { seeds: 1, size: 1 },
  );
});
