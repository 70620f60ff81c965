/**
 * Promises in a host that has several kinds of them.
 *
 * zone.js and bluebird replace the global `Promise`, while async functions still return the native
 * one. Under Jest, the promises of Node.js are of another realm. So the class of a promise says
 * nothing, and the global one may have other static methods and other timing.
 */

/** Whether `await` would wait for the value. */
export function isThenable(value: unknown): value is PromiseLike<unknown> {
  return typeof (value as PromiseLike<unknown> | undefined)?.then === 'function';
}

type Settled<Given> = { -readonly [At in keyof Given]: PromiseSettledResult<Awaited<Given[At]>> };

/** As the native `Promise.allSettled`. The results of bluebird's have no `status`. */
export function allSettled<const Given extends readonly unknown[]>(
  promises: Given,
): Promise<Settled<Given>> {
  return Promise.all(promises.map(settled)) as Promise<Settled<Given>>;
}

async function settled(promise: unknown): Promise<PromiseSettledResult<unknown>> {
  try {
    return { status: 'fulfilled', value: await promise };
  } catch (reason) {
    return { status: 'rejected', reason };
  }
}

/**
 * Calls back in a real microtask. Fake timers may replace `queueMicrotask`, and bluebird's `then`
 * waits for the event loop.
 */
export async function inMicrotask<T>(callback: () => T | Promise<T>): Promise<T> {
  await undefined;
  return callback();
}
