/**
 * Runs many timeouts of the same duration on a single timer. The cache's `getOrLoad` uses this
 * because creating a timer for each call would cost more than a cache hit.
 *
 * The timer ticks eight times per timeout, so a wait expires up to an eighth late. Time is measured
 * in ticks rather than by the clock, so a blocked event loop does not expire waits whose responses
 * have already arrived.
 */
import { startBackgroundTimer } from '../../shared/ambient.ts';

/** A pending timeout. Waits form a circular doubly linked list, with the oldest after the head. */
export interface Wait {
  previous: Wait;
  next: Wait;
  readonly tick: number;
  /** `undefined` once the wait has expired or been cancelled. */
  onTimeout: (() => void) | undefined;
}

const ticksPerTimeout = 8;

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

  /** Cancels a wait. Returns false if it had already expired or been cancelled. */
  end(wait: Wait): boolean {
    if (wait.onTimeout === undefined) return false;
    wait.onTimeout = undefined;
    wait.previous.next = wait.next;
    wait.next.previous = wait.previous;
    // Drop the links, so that a wait that is still referenced does not keep all later ones in
    // memory.
    wait.previous = wait;
    wait.next = wait;
    return true;
  }

  #schedule(): void {
    this.#isTicking = true;
    // Round up, because timers truncate fractions of a millisecond, which would expire a short wait
    // early.
    startBackgroundTimer(Math.ceil(this.timeoutMs / ticksPerTimeout), () => {
      this.#tick += 1;
      while (this.#tick - this.#head.next.tick > ticksPerTimeout) {
        const { onTimeout } = this.#head.next;
        this.end(this.#head.next);
        onTimeout?.();
      }
      this.#isTicking = false;
      if (this.#head.next !== this.#head) this.#schedule();
    });
  }
}
