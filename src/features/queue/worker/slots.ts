/**
 * Counts the attempts that a job queue worker is running or is about to start. A worker has
 * `concurrency` _slots_, and each attempt (one run of the handler) occupies one. The worker's main
 * loop (`claim-loop.ts`) takes only as many new jobs as there are free slots.
 *
 * The slots belong to the worker and outlive its lease. A handler that has called `job.finish`
 * keeps running when the lease is lost, and must still count against `concurrency` after the worker
 * rejoins.
 */

import type { JobStore } from '../job-store.ts';
import type { Attempt } from './attempt.ts';

const attemptsByClient = new WeakMap<object, Set<Attempt>>();

export class Slots {
  /** The attempts of all workers that use the same store in this thread. */
  readonly inThread: Set<Attempt>;
  /** Called when a slot becomes free. Set by the claim loop of the current lease. */
  onFree: () => void = () => {};
  readonly #attempts = new Set<Attempt>();

  constructor({ traits }: JobStore) {
    this.inThread = attemptsByClient.getOrInsertComputed(traits.client, () => new Set());
  }

  get taken(): number {
    return this.#attempts.size;
  }

  /** A copy of the attempts, so that they can finish while the caller iterates. */
  get attempts(): Attempt[] {
    return [...this.#attempts];
  }

  take(attempt: Attempt): void {
    this.#attempts.add(attempt);
    this.inThread.add(attempt);
  }

  free(attempt: Attempt): void {
    this.#attempts.delete(attempt);
    this.inThread.delete(attempt);
    this.onFree();
  }

  /**
   * Resolves when all slots are free. Replaces `onFree`, so it is only for a worker that has
   * stopped claiming.
   */
  whenEmpty(): Promise<void> {
    return new Promise((resolve) => {
      this.onFree = () => this.taken === 0 && resolve();
      this.onFree();
    });
  }
}
