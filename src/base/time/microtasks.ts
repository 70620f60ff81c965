/**
 * Waits until the microtask queue is empty, that is, until every promise chain that can make
 * progress has done so. Node.js drains that queue before it runs a `nextTick` callback that a
 * microtask has queued.
 */
import { nextTick } from './real-timers.js';

/** The number of callers of `microtasksDrained` that have not resumed yet. */
let waiting = 0;

/** Resolves when no microtask is left. Call it from a microtask, for example after an `await`. */
export async function microtasksDrained(): Promise<void> {
  waiting += 1;
  await new Promise<void>(nextTick);
  waiting -= 1;
}

/**
 * Like `microtasksDrained`, but also outlasts the callers of that function and the code that they
 * resume. A simulation waits for this before it advances virtual time.
 */
export async function untilSettled(): Promise<void> {
  while (await new Promise((resolve) => nextTick(() => resolve(waiting > 0))));
}
