/** Exponential backoff: the pauses between the attempts at something that keeps failing. */

/** The first pause and the longest one, in ms. */
export interface PauseRange {
  readonly min: number;
  readonly max: number;
}

/** Each pause is twice the one before, up to the longest. */
export class ExponentialBackoff {
  readonly #range: PauseRange;
  #pauseMs: number;

  constructor(range: PauseRange) {
    this.#range = range;
    this.#pauseMs = range.min;
  }

  /** The pause that is due now. */
  get pauseMs(): number {
    return this.#pauseMs;
  }

  /** Returns the pause that is due now, and doubles the next one. */
  next(): number {
    const pauseMs = this.#pauseMs;
    this.#pauseMs = Math.min(this.#range.max, 2 * pauseMs);
    return pauseMs;
  }

  reset(): void {
    this.#pauseMs = this.#range.min;
  }
}
