/**
 * Which moment of a recording is shown. Times of the recording and of the screen are both in ms.
 */

/** The page is this far behind a live cluster, so that it has all events of the moment it shows. */
const behindMs = 200;

export class Playhead {
  at = 0;
  /** Whether it stays with the newest moment of a live cluster. */
  isFollowing: boolean;
  isPlaying = true;
  /** How much of the recording passes while one ms passes on the screen. */
  rate = 1;
  /** The time of the screen at the last move. */
  #movedMs: number | undefined;
  /** How far the clock of the recording is ahead of that of the screen. */
  #ahead = Number.NEGATIVE_INFINITY;

  constructor(isLive: boolean) {
    this.isFollowing = isLive;
  }

  /**
   * A live cluster was as far as `at` when the screen's clock said `screenMs`. With `isNew` it may
   * be another cluster, whose clock began later.
   */
  onEvents(at: number, { screenMs, isNew }: { screenMs: number; isNew: boolean }): void {
    this.#ahead = isNew ? at - screenMs : Math.max(this.#ahead, at - screenMs);
  }

  /** The newest moment that can be shown of a live cluster. */
  now(screenMs: number): number {
    return Math.max(0, this.#ahead + screenMs - behindMs);
  }

  /** Moves on to this time of the screen. */
  move(screenMs: number, { end }: { readonly end: number }): void {
    const passed = screenMs - (this.#movedMs ?? screenMs);
    this.#movedMs = screenMs;
    if (this.isFollowing) this.at = end;
    else if (this.isPlaying) this.at = Math.min(end, this.at + passed * this.rate);
  }

  /** Shows another moment, and stays there. */
  seek(at: number): void {
    this.at = at;
    this.isFollowing = false;
    this.isPlaying = false;
  }
}
