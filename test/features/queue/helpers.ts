/** Provides the setup, waits and spies that the queue tests share. */

import { setTimeout as sleep } from 'node:timers/promises';
import { openQueue, type Queue } from '../../../src/features/queue/index.ts';
import { simulate } from '../../../src/lab/test/index.ts';
import { until } from '../../support/until.ts';
import { allKeys } from '../../support/whole-store.ts';

export const none = { waiting: 0, delayed: 0, active: 0, failed: 0 };

/** A promise with its `resolve`. */
export function gate<T = void>(): Promise<T> & { open: (value: T) => void } {
  const { promise, resolve: open } = Promise.withResolvers<T>();
  return Object.assign(promise, { open });
}

/** Resolves when only failed jobs are left. */
export function drained(queue: Queue): Promise<void> {
  return until(async () => {
    const { waiting, delayed, active } = await queue.counts();
    return waiting + delayed + active === 0;
  });
}

/** Like `drained`, for virtual time, where each poll uses up simulation steps. */
export async function drainedSoon(queue: Queue, everyMs = 500): Promise<void> {
  for (;;) {
    const { waiting, delayed, active } = await queue.counts();
    if (waiting + delayed + active === 0) return;
    await sleep(everyMs);
  }
}

/**
 * Runs a test in virtual time, without random faults. `on` runs code as a named process that has
 * its own queue handle.
 */
export async function virtually(run, options = {}): Promise<void> {
  await simulate({ seed: 1, faults: 'none', shrink: false, ...options }, (sim) => {
    const on = (name: string, work) => sim.run(name, (store) => work(openQueue(store, 'q'), store));
    return run({ sim, on, store: sim.cluster, queue: openQueue(sim.cluster, 'q') });
  });
}

/** A handler that runs until its job is aborted. */
export function untilAbort({ signal }): Promise<never> {
  return new Promise((_, reject) => signal.addEventListener('abort', () => reject(signal.reason)));
}

/** Resolves to the promise's error code, or to `undefined` if the promise resolves. */
export function codeOf(promise: Promise<unknown>): Promise<string | undefined> {
  return promise.then(
    () => undefined,
    (error) => error.code,
  );
}

/** Returns all keys except those that an empty queue keeps. */
export async function otherKeysOf(store): Promise<string[]> {
  const keys = [];
  for await (const key of allKeys(store)) keys.push(key);
  return keys.filter((key) => !/\/meta\/(?!next|notice)/.test(key));
}

/** Opens a queue that records its store calls. `beforeKeys` runs before each read of keys. */
export function noting(store, options = {}) {
  const spy = { calls: [] as string[], beforeKeys: async () => {} };
  const noted = { lease: (call) => store.lease(call) };
  const names = ['atomic', 'count', 'entries', 'entry', 'get', 'getMany', 'has', 'keys', 'watch'];
  async function* keys(range) {
    await spy.beforeKeys();
    yield* store.keys(range);
  }
  for (const name of names) {
    noted[name] = (...args) => {
      spy.calls.push(name);
      return name === 'keys' ? keys(args[0]) : store[name](...args);
    };
  }
  const queue = openQueue(noted, 'q', options);
  spy.calls = [];
  return Object.assign(spy, { queue });
}
