/**
 * Tests `systemClock`, which provides the monotonic time and timers, and `sleep()`. A "pitfall" is
 * a numbered category of bugs, listed in docs/internals/mutation-tests.md.
 */
import { getEventListeners } from 'node:events';
import { Worker } from 'node:worker_threads';
import test from 'ava';
import { sleep, systemClock } from '../../../src/base/time/clock.ts';

function fireAfter(delayMs: number): Promise<number> {
  const start = systemClock.nowMs();
  return new Promise((resolve) => {
    systemClock.setTimer(delayMs, () => resolve(systemClock.nowMs() - start));
  });
}

test('a timer never fires before its delay has elapsed, even if the delay is fractional', async (t) => {
  for (const delayMs of [0, 0.4, 1, 2.5, 7.9]) {
    const tookMs = await fireAfter(delayMs);
    t.true(tookMs >= delayMs, `${delayMs} ms took ${tookMs}`);
  }
});

test('a timer that is set just before a millisecond boundary does not fire early', async (t) => {
  for (let round = 0; round < 30; round++) {
    while (systemClock.nowMs() % 1 < 0.9);

    const tookMs = await fireAfter(2);
    t.true(tookMs >= 2, `${tookMs} ms`);
  }
});

test('a disposed timer does not fire, and disposing it again is harmless', async (t) => {
  const timer = systemClock.setTimer(1, () => t.fail());
  timer[Symbol.dispose]();
  timer[Symbol.dispose]();

  await fireAfter(5);
  t.pass();
});

test('a timer with a delay above 2^31 ms does not fire immediately (pitfall 32)', async (t) => {
  const fail = (): void => t.fail();
  process.on('warning', fail);
  const timer = systemClock.setTimer(2 ** 31 + 1_000, fail);

  await fireAfter(5);
  timer[Symbol.dispose]();
  process.off('warning', fail);
  t.pass();
});

test('setTimer() throws a RangeError for a negative or NaN delay', (t) => {
  for (const delayMs of [-1, Number.NaN]) {
    t.throws(() => systemClock.setTimer(delayMs, () => {}), { instanceOf: RangeError });
  }
});

// This test uses a worker thread so that it can observe whether the thread exits.
test('a timer keeps its thread alive, unless keepsAlive is false', async (t) => {
  const clock = new URL('../../../src/base/time/clock.ts', import.meta.url).href;
  const run = (delayMs: number, options: string): Promise<number> => {
    const program = `import(${JSON.stringify(clock)}).then(({ systemClock }) => {
      systemClock.setTimer(${delayMs}, () => process.exit(7), ${options});
    });`;
    const worker = new Worker(program, { eval: true });
    return new Promise((resolve) => worker.once('exit', resolve));
  };

  t.is(await run(30, '{}'), 7);
  t.is(await run(86_400_000, '{ keepsAlive: false }'), 0);
});

// This test uses a worker thread, in which performance.now() would start at 0.
test('timestamps from different threads are comparable', async (t) => {
  const clock = new URL('../../../src/base/time/clock.ts', import.meta.url).href;
  const program = `import(${JSON.stringify(clock)}).then(({ systemClock }) => {
    require('node:worker_threads').parentPort.postMessage(systemClock.nowMs());
  });`;
  const before = systemClock.nowMs();

  const worker = new Worker(program, { eval: true });
  const between = await new Promise<number>((resolve) => worker.once('message', resolve));

  t.true(before <= between && between <= systemClock.nowMs());
});

test('many sleep() calls share one abort listener on their signal, and remove it when it is aborted', async (t) => {
  const controller = new AbortController();
  const { signal } = controller;
  const sleeps = Array.from({ length: 20 }, () => sleep(systemClock, 1e6, { signal }));
  const count = getEventListeners(signal, 'abort').length;

  controller.abort();

  t.deepEqual(await Promise.all(sleeps), Array(20).fill(false));
  t.false(await sleep(systemClock, 1e6, { signal }));
  t.deepEqual([count, getEventListeners(signal, 'abort').length], [1, 0]);
});
