/**
 * Many waits with the same timeout, on one timer. A timer for each would cost more than a hit.
 *
 * A wait ends between its timeout and an eighth more. The timer counts ticks, so a blocked event
 * loop does not end the waits whose answers are already there.
 */
import { afterInBackground } from '../../shared/ambient.js';

/** A node of a ring, whose oldest wait follows the head. */
export interface Wait {
  previous: Wait;
  next: Wait;
  readonly tick: number;
  /** `undefined` once the wait has ended. */
  onTimeout: (() => void) | undefined;
}

const ticksOfTimeout = 8;

export class Timeouts {
  readonly timeoutMs: number;
  readonly #head = { tick: Infinity } as Wait;
  #tick = 0;
  #isTicking = false;

  constructor(timeoutMs: number) {
    this.timeoutMs = timeoutMs;
    this.#head.previous = this.#head;
    this.#head.next = this.#head;
  }

  begin(onTimeout: () => void): Wait {
    const next = this.#head;
    const wait = { previous: next.previous, next, tick: this.#tick, onTimeout };
    wait.previous.next = wait;
    next.previous = wait;
    if (!this.#isTicking) this.#schedule();
    return wait;
  }

  /** False if it has ended before, as by its timeout. */
  end(wait: Wait): boolean {
    if (wait.onTimeout === undefined) return false;
    wait.onTimeout = undefined;
    wait.previous.next = wait.next;
    wait.next.previous = wait.previous;
    // A wait that is kept must not keep all later ones.
    wait.previous = wait;
    wait.next = wait;
    return true;
  }

  #schedule(): void {
    this.#isTicking = true;
    // A timer drops the fraction of a millisecond, which would end a short wait early.
    afterInBackground(Math.ceil(this.timeoutMs / ticksOfTimeout), () => {
      this.#tick += 1;
      while (this.#tick - this.#head.next.tick > ticksOfTimeout) {
        const { onTimeout } = this.#head.next;
        this.end(this.#head.next);
        onTimeout?.();
      }
      this.#isTicking = false;
      if (this.#head.next !== this.#head) this.#schedule();
    });
  }
}
