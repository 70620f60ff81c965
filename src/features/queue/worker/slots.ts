/**
 * The attempts that take a worker's slots. They belong to the worker, and not to its lease: a
 * handler that has called `finish` goes on when the lease is lost, and keeps its slot.
 */

import type { Attempt } from './attempt.js';

export class Slots {
  /** Called when a slot becomes free. The claims of the newest lease set it. */
  onFree: () => void = () => {};
  readonly #attempts = new Set<Attempt>();

  get taken(): number {
    return this.#attempts.size;
  }

  /** A copy, so that attempts may end during a loop. */
  get attempts(): Attempt[] {
    return [...this.#attempts];
  }

  take(attempt: Attempt): void {
    this.#attempts.add(attempt);
  }

  free(attempt: Attempt): void {
    this.#attempts.delete(attempt);
    this.onFree();
  }

  /** For a worker that claims no more. Resolves when all slots are free. */
  emptied(): Promise<void> {
    return new Promise((resolve) => {
      this.onFree = () => this.taken === 0 && resolve();
      this.onFree();
    });
  }
}
