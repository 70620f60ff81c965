/**
 * Promise functions that work even if the application has more than one promise implementation.
 *
 * zone.js and bluebird replace the global `Promise`, while async functions still return native
 * promises. Under Jest, promises from Node.js belong to another realm. `instanceof Promise` is
 * therefore unreliable, and the global `Promise` may have different static methods and timing.
 * Always pass an array to `Promise.all` and similar methods: zone.js treats a set as empty.
 */

/** Whether `await` would wait for the value. */
export function isThenable(value: unknown): value is PromiseLike<unknown> {
  return typeof (value as PromiseLike<unknown> | undefined)?.then === 'function';
}

/** An async function returns a native promise, even if the global `Promise` has been replaced. */
export const NativePromise: PromiseConstructor = (async () => {})()
  .constructor as PromiseConstructor;

/** Calls the native `Promise.withResolvers`, which bluebird does not have. */
export function withResolvers<T = void>(): PromiseWithResolvers<T> {
  return NativePromise.withResolvers<T>();
}

/**
 * Makes the global `Promise` keep the async context, if it is bluebird. By default, bluebird runs
 * the callbacks of all callers in the context of whichever came first, and libraries such as p-limit
 * use it without knowing.
 */
export function keepContextInGlobalPromise(): void {
  (Promise as { config?(options: object): void }).config?.({ asyncHooks: true });
}

type Settled<Given> = { -readonly [At in keyof Given]: PromiseSettledResult<Awaited<Given[At]>> };

/**
 * Behaves like the native `Promise.allSettled`. bluebird's version returns results without a
 * `status` field.
 */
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
 * Runs `callback` in a real microtask. Fake timers may replace `queueMicrotask`, and bluebird's
 * `then` waits for the event loop.
 */
export async function inMicrotask<T>(callback: () => T | Promise<T>): Promise<T> {
  await undefined;
  return callback();
}
