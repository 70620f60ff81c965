/** A worker beside fake timers that come and go. */
import test from 'ava';
import { Task } from '../../../src/features/queue/worker/task.js';
import { startTimer } from '../../../src/features/shared/ambient.js';
import { gate } from './helpers.js';

/** Runs code while the timers of the program never fire. */
function withFakes<T>(run: () => T): T {
  const { setTimeout, clearTimeout } = globalThis;
  Object.assign(globalThis, { setTimeout: () => 0, clearTimeout: () => {} });
  try {
    return run();
  } finally {
    Object.assign(globalThis, { setTimeout, clearTimeout });
  }
}

test('a real timer is cancelled under fakes, and a wait outlasts the fakes of its start', async (t) => {
  const fired = [];
  withFakes(startTimer(1, () => fired.push('cancelled')));
  const woken = gate();
  const task = new Task({ signal: new AbortController().signal }, async () => woken.open());
  withFakes(() => task.wakeAt(Date.now() + 5));
  await woken;

  t.deepEqual(fired, []);
});
