/**
 * How fast a learner applies the entries that were written while its snapshot came.
 *
 * A new thread runs cold code, so at full speed it takes one core and its compiler another. Nobody
 * depends on a learner yet. So it spreads that work over a part of the time that the transfer took.
 */

const transferShare = 0.4;
const spreadMsMax = 3_000;

export class BacklogPace {
  readonly #tickMs: number;
  /** These three are ticks. */
  #beganAt = 0;
  #askedAt = 0;
  #endsAt = 0;
  #limit = 0;

  constructor(tickMs: number) {
    this.#tickMs = tickMs;
  }

  transferBegan(ticks: number): void {
    this.#beganAt = ticks;
  }

  transferEnded(ticks: number, snapshotIndex: number): void {
    const spread = Math.min(transferShare * (ticks - this.#beganAt), spreadMsMax / this.#tickMs);
    this.#endsAt = ticks + Math.floor(spread);
    this.#askedAt = ticks;
    this.#limit = snapshotIndex;
  }

  isSpreading(ticks: number): boolean {
    return ticks < this.#endsAt;
  }

  /** The last index that may be applied now. Each tick gets an equal share of what is left. */
  limit(ticks: number, commitIndex: number): number {
    if (!this.isSpreading(ticks)) return commitIndex;
    const share = (ticks - this.#askedAt) / (this.#endsAt - this.#askedAt);
    this.#askedAt = ticks;
    this.#limit += Math.ceil(share * (commitIndex - this.#limit));
    return this.#limit;
  }
}
