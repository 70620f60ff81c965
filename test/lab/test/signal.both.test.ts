/**
 * Tests the `signal` option of `simulate()`, which aborts a simulation and must have no other
 * effect on it. Shrinking is the phase after a failure in which `simulate()` reruns the seed with
 * fewer faults.
 */
import assert from 'node:assert/strict';
import { getEventListeners, once } from 'node:events';
import { readFile } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { systemClock } from '../../../src/base/time/clock.ts';
import { simulations } from '../../../src/base/time/real-timers.ts';
import { simulate } from '../../../src/lab/test/index.ts';
import { test } from '../../support/soak.ts';
import { globals } from './ambient/cases.ts';
import { countBlindly, failureOf, twoCount } from './programs.ts';

const plain = { seed: 1, faults: 'none' } as const;
const reason = new Error('time is up');

/** Blocks for long enough that a simulation with a signal yields to the event loop. */
function compute(): void {
  for (const endMs = systemClock.nowMs() + 25; systemClock.nowMs() < endMs;);
}

test.serial(
  'a signal aborted by a real timer stops an endless seed, and the globals are restored',
  async (t) => {
    const before = globals();
    const controller = new AbortController();
    const { signal } = controller;
    let rounds = 0;
    const timer = setInterval(() => rounds > 0 && controller.abort(reason), 1);
    t.teardown(() => clearInterval(timer));

    const running = simulate({ signal, stepsMax: Number.MAX_SAFE_INTEGER }, (sim) =>
      sim.run('a', async (store) => {
        for (; ; rounds += 1) await store.increment('n').catch(() => {});
      }),
    );

    await t.throwsAsync(running, { is: reason });
    const roundsAtEnd = rounds;
    await sleep(1);
    t.is(rounds, roundsAtEnd);
    t.deepEqual(globals(), before);
    t.is(simulations(), undefined);
  },
);

test.serial(
  'after an abort, no further step runs and simulate() rejects with the abort reason',
  async (t) => {
    const controller = new AbortController();
    const { signal } = controller;
    const seen: string[] = [];

    const running = simulate({ signal, faults: 'none' }, async ({ seed }) => {
      seen.push(`seed ${seed}`);
      if (seed < 2) return;
      setImmediate(() => seen.push('step'));
      controller.abort(reason);
      await sleep(1, undefined, { signal });
    });

    await t.throwsAsync(running, { is: reason });
    t.deepEqual(seen, ['seed 1', 'seed 1', 'seed 2']);
  },
);

test.serial('no seed runs if the signal is already aborted or is not an AbortSignal', async (t) => {
  const never = (): void => t.fail();

  await t.throwsAsync(simulate({ signal: AbortSignal.abort(reason) }, never), { is: reason });
  await t.throwsAsync(simulate({ signal: new AbortController() as never }, never), {
    code: 'RAFT_INVALID_OPTION',
  });
});

test.serial('an abort during shrinking emits a warning that names the failed seed', async (t) => {
  const controller = new AbortController();
  const warned = once(process, 'warning');
  let failedSeed: number | undefined;

  const running = simulate({ signal: controller.signal }, async (sim) => {
    if (failedSeed !== undefined) controller.abort(reason);
    await twoCount(countBlindly)(sim).catch((error) => {
      failedSeed = sim.seed;
      throw error;
    });
  });

  await t.throwsAsync(running, { is: reason });
  const [{ code, message }] = await warned;
  t.is(code, 'BALSA_SEED_FAILED');
  t.regex(
    message,
    new RegExp(`before it could report that seed ${failedSeed} failed: Expected values`),
  );
});

test.serial(
  'passing a signal, which makes simulate() yield to the event loop, does not change what the test observes',
  async (t) => {
    const { signal } = new AbortController();
    const run = async (options: object): Promise<unknown[]> => {
      const seen: unknown[] = [];
      await simulate({ ...plain, ...options }, async ({ cluster }) => {
        await sleep(1);
        const late = Promise.reject(new Error('gets its handler later'));
        const first = new Promise((resolve) => setImmediate(resolve));
        const cleared = setImmediate(() => seen.push('cleared'));
        setImmediate(() => seen.push('kept'));
        compute();
        await first;
        clearImmediate(cleared);
        seen.push(await cluster.increment('n'), Math.random(), new Date());
        await assert.rejects(late);
      });
      return seen;
    };

    t.deepEqual(await run({ signal }), await run({}));
    t.deepEqual(getEventListeners(signal, 'abort'), []);
  },
);

test.serial(
  'with a signal, an unhandled rejection or real file I/O still fails the seed',
  async (t) => {
    const options = { ...plain, signal: new AbortController().signal };

    const lost = await failureOf(options, async () => {
      void Promise.reject(new Error('lost'));
      compute();
      await sleep(1);
    });
    const outside = await failureOf({ ...options, stepsMax: Number.MAX_SAFE_INTEGER }, async () => {
      let isRead = false;
      void readFile(new URL(import.meta.url)).then(() => (isRead = true));
      while (!isRead) await sleep(1);
      for (const _ of [1, 2]) await sleep(1).then(compute);
    });

    t.is(lost.cause.message, 'lost');
    t.regex(outside.cause.message, /outside the simulation: file I\/O/);
  },
);
