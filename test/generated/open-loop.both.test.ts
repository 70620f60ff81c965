/**
 * Tests that open-loop clients, which keep calling at a given rate whatever happens, recover from
 * outages and from overload. The tests run on an embedded store in virtual time.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { simulate } from '../../src/lab/test/index.ts';
import { hangMs } from '../support/hang.ts';
import { OpenLoop, type WorkloadName, workloads } from '../support/open-loop.ts';
import { seedsOf } from '../support/seeds.ts';
import { sized, soak, test } from '../support/soak.ts';
import { drawPlan, type OpenLoopPlan, runOpenLoop } from './open-loop.ts';

const writes = { workload: 'writes of many keys', gapMs: 12, requestTimeoutMs: 400 } as const;
const examples: Record<string, OpenLoopPlan> = {
  'a write that has given up does not block later writes': { ...writes, outage: 'majority down' },
  'a client that starts during an outage opens its session although its oldest write is about to time out @slow':
    { ...writes, outage: 'majority down', startsInOutage: true, nodeDelayMs: 15 },
  'after a lost write, a client with several writes in flight gets back in order @slow': {
    ...writes,
    outage: 'client briefly cut off',
    requestTimeoutMs: 5_000,
    clientDelayMs: 15,
  },
};
for (const [title, plan] of Object.entries(examples)) {
  test.serial(title, (t) => t.notThrowsAsync(runOpenLoop(1, plan)));
}

for (const workload of Object.keys(workloads) as WorkloadName[]) {
  const register = workload === 'increments' ? sized : soak;
  register(`an open-loop client recovers from a random outage: ${workload} @slow`, async (t) => {
    for (const seed of seedsOf('open-loop clients', { quick: 1, full: 100 })) {
      t.timeout(hangMs);
      await t.notThrowsAsync(runOpenLoop(seed, drawPlan(seed, workload)));
    }
  });
}

/** A link of 50,000 bytes per second carries about 45 calls per second with this value. */
const value = 'x'.repeat(1_000);
const bottlenecks = {
  'the link between the nodes': { call: (store) => store.set('key', value) },
  'the link to the nodes': {
    between: { from: 'web', to: 'nodes' },
    call: (store) => store.set('key', value),
  },
  'the link from the nodes': {
    between: { from: 'nodes', to: 'web' },
    call: (store) => store.get('key'),
  },
};
for (const [name, { between, call }] of Object.entries(bottlenecks)) {
  test.serial(`latency returns to normal after an overload of ${name} @slow`, async (t) => {
    const options = { seed: 1, faults: 'none', requestTimeoutMs: 2_000, checkRepeat: false };
    await simulate({ ...options, shrink: false }, async ({ cluster, run }) => {
      await run('web', (store) => store.set('key', value));
      cluster.link({ ...(between && { between }), bytesPerSecond: 50_000 });
      // Offer almost three times the capacity for four timeouts, and then less than half of it.
      const loop = await run('web', (store) => new OpenLoop({ call: () => call(store) }, () => 8));
      await sleep(8_000);
      loop.gapMs = () => 50;
      const easedMs = performance.now();
      await sleep(10_000);
      const { pendingCalls, awaited } = await run('web', (store) => store.counters);
      await run('web', () => loop.stop());

      t.true(loop.calls.some(({ error }) => error));
      // The recovery may take four timeouts. One call needs about 22 ms on the link.
      t.true(loop.lastTroubleMs(50) < easedMs + 8_000, `${loop.lastTroubleMs(50) - easedMs} ms`);
      t.true(pendingCalls <= 1 && awaited <= 1);
    });
  });
}

for (const end of ['timeout', 'abort signal']) {
  test.serial(
    `transactions on one key work off their backlog although its head always ends by ${end} @slow`,
    async (t) => {
      const options = { seed: 1, faults: 'none', shrink: false, checkRepeat: false };
      await simulate(options, async ({ cluster, run }) => {
        const limit = () =>
          end === 'timeout' ? { timeoutMs: 500 } : { signal: AbortSignal.timeout(500) };
        const addOne = async (tx) => tx.set('key', ((await tx.get('key')) ?? 0) + 1);
        // A commit takes 10 ms. The calls leave time for one commit each, but not for two.
        cluster.link({ delayMs: 5 });
        for (const gapMs of [15, 18]) {
          const call = (store) => store.transaction(addOne, limit());
          const loop = await run(
            'web',
            (store) => new OpenLoop({ call: () => call(store) }, () => gapMs),
          );
          const down = await cluster.crash('majority', { restart: false });
          await sleep(1_000);
          await cluster.restart(down);
          const healedMs = performance.now();
          await sleep(3_000);
          await run('web', () => loop.stop());

          t.true(loop.lastTroubleMs() < healedMs + 1_500, `one call per ${gapMs} ms`);
        }
      });
    },
  );
}

test.serial(
  'transactions that read several keys recover although their head has no time for all reads @slow',
  async (t) => {
    const options = { seed: 1, faults: 'none', requestTimeoutMs: 1_000, checkRepeat: false };
    await simulate({ ...options, shrink: false }, async ({ cluster, run }) => {
      const keys = ['a', 'b', 'c', 'd'];
      async function addOne(tx) {
        for (const key of keys) tx.set(key, ((await tx.get(key)) ?? 0) + 1);
      }
      // A read or a commit takes 10 ms. The calls leave time for two of them each.
      cluster.link({ delayMs: 5 });
      const start = (store) => new OpenLoop({ call: () => store.transaction(addOne) }, () => 25);
      const loop = await run('web', start);
      const down = await cluster.crash('majority', { restart: false });
      await sleep(2_000);
      await cluster.restart(down);
      const healedMs = performance.now();
      await sleep(3_000);
      await run('web', () => loop.stop());

      t.true(loop.lastTroubleMs() < healedMs + 1_500, `${loop.lastTroubleMs() - healedMs} ms`);
      t.is(new Set(await cluster.getMany(keys)).size, 1);
    });
  },
);
