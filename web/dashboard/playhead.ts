/**
 * The web dashboard's playback position (`at`) within a cluster recording. The playhead either
 * follows a live cluster, plays at some speed, or is paused.
 *
 * Two clocks are involved, both in milliseconds: the recording's, and the browser's (`screenMs`).
 * For a live cluster, the offset between them is estimated from the arrival of events.
 */

/**
 * The page lags this far behind a live cluster, so that all events for the displayed moment have
 * arrived.
 */
const behindMs = 200;

export class Playhead {
  at = 0;
  /** Whether the playhead tracks the latest moment of a live cluster. */
  isFollowing: boolean;
  isPlaying = true;
  /** The playback speed: milliseconds of recording per millisecond of real time. */
  rate = 1;
  /** The browser's time at the last call of `move`. */
  #movedMs: number | undefined;
  /** How far the recording's clock is ahead of the browser's. */
  #ahead = Number.NEGATIVE_INFINITY;

  constructor(isLive: boolean) {
    this.isFollowing = isLive;
  }

  /**
   * Updates the clock offset, given that a live cluster had reached `at` at the browser's time
   * `screenMs`. `isNew` resets the offset, because a new connection may be to a different cluster
   * whose clock started later.
   */
  onEvents(at: number, { screenMs, isNew }: { screenMs: number; isNew: boolean }): void {
    this.#ahead = isNew ? at - screenMs : Math.max(this.#ahead, at - screenMs);
  }

  /** Returns the latest moment of a live cluster that can be shown. */
  now(screenMs: number): number {
    return Math.max(0, this.#ahead + screenMs - behindMs);
  }

  /** Advances the playhead to the browser's time `screenMs`, but not beyond `end`. */
  move(screenMs: number, { end }: { readonly end: number }): void {
    const passed = screenMs - (this.#movedMs ?? screenMs);
    this.#movedMs = screenMs;
    if (this.isFollowing) this.at = end;
    else if (this.isPlaying) this.at = Math.min(end, this.at + passed * this.rate);
  }

  /** Jumps to a moment and pauses there. */
  seek(at: number): void {
    this.at = at;
    this.isFollowing = false;
    this.isPlaying = false;
  }
}
