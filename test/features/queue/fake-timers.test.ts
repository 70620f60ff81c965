/** Tests the timers of a queue worker when a test installs and removes fake timers. */
import test from 'ava';
import { Task } from '../../../src/features/queue/worker/task.ts';
import { startTimer } from '../../../src/features/shared/ambient.ts';
import { gate } from './helpers.ts';

/** Runs code with fake global timers that never fire. */
function withFakes<T>(run: () => T): T {
  const { setTimeout, clearTimeout } = globalThis;
  Object.assign(globalThis, { setTimeout: () => 0, clearTimeout: () => {} });
  try {
    return run();
  } finally {
    Object.assign(globalThis, { setTimeout, clearTimeout });
  }
}

test('a real timer can be canceled under fake timers, and a wait that starts under fake timers still fires', async (t) => {
  const fired = [];
  withFakes(startTimer(1, () => fired.push('cancelled')));
  const woken = gate();
  const task = new Task({ signal: new AbortController().signal }, async () => woken.open());
  withFakes(() => task.wakeAt(Date.now() + 5));
  await woken;

  t.deepEqual(fired, []);
});
