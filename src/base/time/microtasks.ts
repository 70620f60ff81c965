/**
 * Waits until the microtask queue is empty, that is, until every promise chain that can make
 * progress has done so. Node.js drains that queue before it runs a `nextTick` callback that a
 * microtask has queued.
 */
import { nextTick } from './real-timers.ts';

/** The wait that has yet to queue its tick. All callers until then share it. */
let nextDrain: Promise<void> | undefined;
/** The number of waits whose callers have not resumed yet. */
let waiting = 0;

/** Resolves when no microtask is left. */
export function microtasksDrained(): Promise<void> {
  nextDrain ??= drain();
  return nextDrain;
}

async function drain(): Promise<void> {
  waiting += 1;
  // A tick that is queued outside a microtask would run before the microtasks.
  await undefined;
  nextDrain = undefined;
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
