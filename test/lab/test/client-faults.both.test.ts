/**
 * Tests the faults that a `simulate()` test can inject explicitly, such as `cutOff()`, `pause()`,
 * `crash()` and `loseReply()`, and how they combine with random faults. A client is a named,
 * simulated process whose code runs in `sim.run(name, …)`, while `sim.cluster` is the test's own
 * access to the store.
 */
import { AsyncLocalStorage } from 'node:async_hooks';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Client, Fault, RaftError } from '../../../src/index.ts';
import { type SimCluster, simulate } from '../../../src/lab/test/index.ts';
import { seedsOf } from '../../support/seeds.ts';
import { soak, test } from '../../support/soak.ts';
import { simulateEach } from './many-seeds.ts';
import { byHand, countOnce, persist } from './programs.ts';

test('a client that is cut off cannot read, and loses its lock after ttlMs @slow', async (t) => {
  await byHand(async (sim) => {
    const lock = await sim.run('a', (store) => store.lock('cron', { ttlMs: 500 }));
    const beganMs = performance.now();
    const fault = sim.cutOff('a');

    const next = await sim.run('b', (store) => store.lock('cron'));

    t.true(lock.signal.aborted && next.token > lock.token);
    t.is(Math.floor((performance.now() - beganMs) / 100), 5);
    await t.throwsAsync(
      sim.run('a', (store) => store.get('x')),
      { code: 'RAFT_TIMEOUT' },
    );
    await t.throwsAsync(
      sim.run('a', (store) => store.peek('x')),
      { code: 'RAFT_TRY_GET' },
    );
    fault.release();
    t.is(await sim.run('a', countOnce), 1);
  });
});

test('overlapping faults that are shorter than ttlMs do not cost a client its lock', async (t) => {
  await byHand(async (sim) => {
    const lock = await sim.run('a', (store) => store.lock('cron', { ttlMs: 500 }));
    sim.cutOff('a', { forMs: 300 });
    sim.pause('a', { forMs: 400 });
    sim.pause('a', { forMs: 100 });

    await sleep(10_000);

    t.false(lock.signal.aborted);
    t.is((await sim.cluster.locks()).length, 1);
  });
});

test('a paused client learns that it lost its lock only on resuming, and its pending write arrives late', async (t) => {
  await byHand(async (sim) => {
    const lock = await sim.run('a', (store) => store.lock('cron', { ttlMs: 500 }));
    const late = sim.run('a', (store) => store.set('owner', 'a'));
    let hasRung = false;
    await sim.run('a', () => void setTimeout(() => (hasRung = true), 1));
    const fault = sim.pause('a');

    await sim.run('b', (store) => store.lock('cron').then(() => store.set('owner', 'b')));
    t.false(lock.signal.aborted || hasRung);
    fault.release();
    await late;

    t.true(lock.signal.aborted && hasRung);
    t.is(await sim.cluster.get('owner'), 'a');
  });
});

test('a write whose reply is lost fails with the outcome unknown, and settle() reports that it was applied', async (t) => {
  await byHand(async (sim) => {
    await sim.run('a', async (store) => {
      sim.loseReply('a');
      t.is(await store.get('n'), undefined);

      const error = await t.throwsAsync<RaftError>(store.increment('n', 1, { timeoutMs: 200 }));

      t.is(error.details.outcome, 'unknown');
      t.like(await error.settle(), { done: true });
      t.is(await store.increment('n', 1, { timeoutMs: 200 }), 2);
    });
  });
});

test("endLeases() deletes the leased keys and aborts the lease's signal", async (t) => {
  await byHand(async (sim) => {
    const lease = await sim.run('a', (store) => store.lease());
    await sim.run('a', (store) => store.set('alive', 1, { leaseId: lease.id }));

    sim.endLeases('a');
    await once(lease.signal, 'abort');
    await sleep(100);

    t.is(await sim.cluster.get('alive'), undefined);
  });
});

test('after compact(), a watch from an earlier revision fails with RAFT_COMPACTED', async (t) => {
  await byHand(async (sim) => {
    await sim.compact();
    const { revision } = await sim.cluster.set('x', 1);
    for (const value of [2, 3, 4]) await sim.cluster.set('x', value);

    await sim.compact();
    await sim.compact();

    const watching = sim.run('a', (store) => store.watch('x', { since: revision }).next());
    await t.throwsAsync(watching, { code: 'RAFT_COMPACTED' });
  });
});

test('a crashed client runs no finally blocks, and can be started again under the same name', async (t) => {
  await byHand(async (sim) => {
    const running = sim.run('a', async (store) => {
      await store.lock('cron', { ttlMs: 500 });
      await sleep(1_000).finally(() => t.fail());
    });
    await sleep(200);

    sim.crash('a');
    await sleep(1);

    await t.throwsAsync(running, { code: 'RAFT_STOPPED' });
    t.is((await sim.cluster.locks()).length, 1);
    await sim.run('a', (store) => store.lock('cron'));
    await sleep(2_000);
  });
});

test('a client stays cut off after a crash, and a sim.run() that is delayed by a pause keeps its async context', async (t) => {
  await byHand(async (sim) => {
    await sim.run('a', countOnce);
    const cut = sim.cutOff('a');
    sim.crash('a');
    const peek = () => sim.run('a', (store) => store.peek('n'));

    await t.throwsAsync(peek, { message: /cut this client off/ });
    cut.release();
    t.is(await peek(), 1);

    const context = new AsyncLocalStorage();
    sim.pause('a', { forMs: 10 });
    t.is(await context.run('outer', () => sim.run('a', () => context.getStore())), 'outer');
  });
});

test("random faults also affect a client's store that is used after sim.run() has returned @slow", async (t) => {
  const { faults } = await simulate({ seeds: 10, faults: ['lost-reply'] }, async (sim) => {
    await countOnce(await sim.run('a', (store) => store));
  });

  t.true(Number(faults['lost-reply']) > 0);
});

soak(
  'transactions with range reads and increments give correct results when replies are lost',
  async (t) => {
    const book = (guest: string) => (store: Client) => {
      const code = async (tx) => {
        if ((await tx.count({ prefix: 'seat/' })) < 2) tx.set(`seat/${guest}`, true);
        tx.increment('requests');
      };
      return persist(() => store.transaction(code, { once: { key: guest, fingerprint: null } }));
    };

    await simulate({ seeds: 3, faults: ['lost-reply'] }, async ({ run }) => {
      await Promise.all(['a', 'b', 'c'].map((guest) => run(guest, book(guest))));

      const look = (tx) => Promise.all([tx.count({ prefix: 'seat/' }), tx.get('requests')]);
      t.deepEqual(await run('d', (store) => persist(() => store.transaction(look))), [2, 3]);
    });
  },
);

test('random faults do not revive a node that the test has crashed or paused @slow', async (t) => {
  for (const [kind, state] of [
    ['crash', 'down'],
    ['pause', 'paused'],
  ] as const) {
    await simulate(
      { seeds: 12, faults: ['crash', 'restart', 'pause'] },
      async ({ run, cluster }) => {
        await cluster[kind]('n1', { restart: false });
        await run('a', countOnce);
        await sleep(2_000);

        t.is(cluster.status().nodes[0].state, state);
      },
    );
  }
});

test("faults: ['client-crash'] crashes clients at random, and the report counts the crashes @slow", async (t) => {
  let crashes = 0;
  const options = { seeds: 20, faults: ['client-crash'], checkRepeat: false } as const;
  const report = await simulate(options, async (sim) => {
    await sim.run('a', countOnce).catch(() => (crashes += 1));
  });

  t.true(crashes > 0);
  t.deepEqual(report.faults, { 'client-crash': crashes });
});

soak(
  'calls and watches on sim.cluster never fail, whichever random faults are injected',
  async (t) => {
    const seeds = seedsOf('simulated programs', { quick: 3, full: 150 });
    await simulateEach({ seeds }, async ({ run, cluster }) => {
      const changes = cluster.watch('own');
      const work = run('a', async (store) => {
        for (let serial = 1; serial <= 10; serial += 1) await countOnce(store, serial);
      });
      for (let round = 1; round <= 10; round += 1) {
        await cluster.transaction(async (tx) =>
          tx.set('own', ((await tx.get<number>('own')) ?? 0) + 1),
        );
        t.is(await cluster.get('own'), round);
        t.false((await changes.next()).done);
      }
      await work;
    });
  },
);

test('a test that never calls sim.run() gets only faults on nodes', async (t) => {
  const { faults } = await simulate(
    { seeds: 8, faults: ['crash', 'cut-off'] },
    async ({ cluster }) => {
      for (const count of [1, 2, 3]) t.is(await cluster.increment('n'), count);
    },
  );

  t.deepEqual(Object.keys(faults), ['crash']);
});

test("crash('leader') and pause('leader') wait for a leader, and calls wait until a majority is back @slow", async (t) => {
  await byHand(async ({ cluster }) => {
    await cluster.set('n', 0);
    await cluster.crash('all');
    const [first] = await cluster.crash('leader', { restart: false });
    const [second] = await cluster.pause('leader');
    const counting = cluster.increment('n');
    await sleep(20_000);

    t.not(first, second);
    t.deepEqual(
      cluster
        .status()
        .nodes.map(({ state }) => state)
        .sort(),
      ['down', 'paused', 'running'],
    );
    cluster.resume('all');
    t.is(await counting, 1);
    await cluster.restart('all');
    t.true(cluster.nodes.includes(await cluster.waitForLeader()));
  });
});

test('isolate(), partition(), link() and rule() accept client names, and a client that they cut off loses its lock', async (t) => {
  const cuts: ((cluster: SimCluster, leader: string, a: Client) => Fault)[] = [
    (cluster) => cluster.isolate('a'),
    (cluster, _, a) => cluster.isolate(a),
    (cluster, leader) => cluster.partition({ kind: 'symmetric', groups: [[leader, 'a']] }),
    (cluster) => cluster.link({ between: { from: 'a', to: 'nodes' }, lossRate: 1 }),
    (cluster) => cluster.rule({ between: { from: 'nodes', to: 'a' }, effect: { kind: 'drop' } }),
  ];
  for (const cut of cuts) {
    await byHand(
      async ({ run, cluster }) => {
        const a = await run('a', (store) => store);
        const lock = await a.lock('cron', { ttlMs: 500 });

        const fault = cut(cluster, await cluster.waitForLeader(), a);
        await cluster.lock('cron');
        cluster.heal();

        t.true(lock.signal.aborted && !fault.isInstalled, `${cut}`);
        t.is(await countOnce(a), 1);
        t.throws(() => cluster.isolate('nobody'), { code: 'RAFT_UNKNOWN_NODE' });
      },
      { seeds: 1 },
    );
  }
});

test('a network rule can inspect the content of messages', async (t) => {
  await byHand(async ({ cluster }) => {
    const kinds = new Set();
    const content = (message: unknown) => !kinds.add((message as { kind: string }).kind);
    cluster.rule({ content, effect: { kind: 'drop' } });

    await cluster.set('x', 1);

    t.true(kinds.has('append-entries'));
  });
});

soak(
  'no lock remains held after clients have acquired and released many locks under faults',
  async (t) => {
    await simulate({ seeds: 20 }, async (sim) => {
      const work = (name: string) =>
        sim.run(name, async (store) => {
          for (let round = 0; round < 25; round += 1) {
            const lock = await persist(() => store.lock('x', { ttlMs: 300 })).catch(
              () => undefined,
            );
            await lock?.release().catch(() => undefined);
          }
        });
      await Promise.all(['a', 'b', 'c'].map(work));
      await sleep(30_000);

      t.deepEqual(await sim.cluster.locks(), []);
    });
  },
);
