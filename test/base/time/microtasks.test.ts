/** Tests that `microtasksDrained` outlasts every promise chain, wherever it is called from. */
import test from 'ava';
import { microtasksDrained } from '../../../src/base/time/microtasks.ts';

/** Starts a wait and a long promise chain, and resolves to whether the chain ended first. */
async function outlastsChain() {
  let hasEnded = false;
  const verdict = microtasksDrained().then(() => hasEnded);
  for (let step = 0; step < 100; step += 1) await undefined;
  hasEnded = true;
  return await verdict;
}

const schedulers = { setTimeout, setImmediate, queueMicrotask, nextTick: process.nextTick };

for (const [name, schedule] of Object.entries(schedulers)) {
  test.serial(`waits that begin in ${name} callbacks outlast a promise chain`, async (t) => {
    const begin = () => new Promise((resolve) => schedule(() => resolve(outlastsChain())));

    t.deepEqual(await Promise.all([begin(), begin()]), [true, true]);
  });
}

test.serial(
  'a wait that begins just before the tick of another does not end with it',
  async (t) => {
    await undefined;
    const late = new Promise((resolve) => process.nextTick(() => resolve(outlastsChain())));

    t.deepEqual(await Promise.all([outlastsChain(), late]), [true, true]);
  },
);
