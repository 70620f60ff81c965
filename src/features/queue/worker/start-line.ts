/**
 * The workers of a store start a few at a time. A start makes a dozen requests, and those of a
 * thousand workers would wait for each other until they time out.
 */
import { Semaphore } from '../../../base/time/semaphore.js';
import type { JobStore } from '../job-store.js';

const lines = new WeakMap<object, Semaphore>();

/** Resolves, when it is the worker's turn, to a function that ends the turn. */
export function turnToStart(
  { traits, limits }: JobStore,
  signal: AbortSignal,
): Promise<() => void> {
  const line = lines.get(traits.client) ?? new Semaphore(limits.queuesAtOnce);
  lines.set(traits.client, line);
  return new Promise((resolve, reject) => {
    line.run(() => new Promise<void>(resolve), signal).catch(reject);
  });
}
