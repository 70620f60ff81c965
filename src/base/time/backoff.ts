/**
 * Exponential backoff: computes the delays between retries of an operation that keeps failing. The
 * caller does the waiting.
 */

/** The initial and the maximum delay, in milliseconds. */
export interface PauseRange {
  readonly min: number;
  readonly max: number;
}

/** A sequence of delays that starts at `min` and doubles each time, up to `max`. */
export class ExponentialBackoff {
  readonly #range: PauseRange;
  #pauseMs: number;

  constructor(range: PauseRange) {
    this.#range = range;
    this.#pauseMs = range.min;
  }

  /** The current delay in milliseconds. */
  get pauseMs(): number {
    return this.#pauseMs;
  }

  /** Returns the current delay, and doubles it for the next call. */
  next(): number {
    const pauseMs = this.#pauseMs;
    this.#pauseMs = Math.min(this.#range.max, 2 * pauseMs);
    return pauseMs;
  }

  reset(): void {
    this.#pauseMs = this.#range.min;
  }
}
