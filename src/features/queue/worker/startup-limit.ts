/**
 * Limits how many job queue workers start up concurrently on one store client, using a semaphore.
 * Starting a worker takes about a dozen requests. If a thousand workers started together, their
 * requests would queue up behind each other and time out.
 */
import { Semaphore } from '../../../base/time/semaphore.ts';
import type { JobStore } from '../job-store.ts';

const semaphores = new WeakMap<object, Semaphore>();

/**
 * Waits for permission to start. Resolves to a function that the worker must call when its startup
 * is over, to release the permit.
 */
export function acquireStartPermit(
  { traits, limits }: JobStore,
  signal: AbortSignal,
): Promise<() => void> {
  const create = (): Semaphore => new Semaphore(limits.queuesAtOnce);
  const semaphore = semaphores.getOrInsertComputed(traits.client, create);
  return new Promise((resolve, reject) => {
    semaphore.run(() => new Promise<void>(resolve), signal).catch(reject);
  });
}
