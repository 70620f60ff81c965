/**
 * A worker's place among the living workers. Each waits a little longer than the one before it, so
 * they seldom do the same work. Nobody is elected, and a frozen worker costs the others a moment.
 */

/** The time between the turns of two workers: a few commits. */
export const turnMs = { claim: 5, maintenance: 25 } as const;

export class Turns {
  index = 0;
  count = 1;
  /** Of all workers together. */
  slots = 0;
  /** Another worker understands tickets. */
  hasPeers = false;
  /** The number of jobs of dead workers that stay active because a full store rejects their takeover. */
  orphans = 0;
  readonly #turnsMax: number;

  constructor(turnsMax: number) {
    this.#turnsMax = turnsMax;
  }

  /** Before a step of the upkeep. */
  get waitMs(): number {
    return Math.min(this.index, this.#turnsMax) * turnMs.maintenance;
  }

  /** Before a step that has to run again. Whoever has lost a race leaves the winner some time. */
  againMs(hasWon: boolean): number {
    return hasWon ? 0 : 4 * this.waitMs;
  }

  /** Before a claim of the job with this number. So single jobs go to all workers alike. */
  claimMs(serial: number): number {
    return Math.min((this.index + serial) % this.count, this.#turnsMax) * turnMs.claim;
  }

  /** For how many of the jobs after `from`, up to `to`, this worker comes first. */
  shareOf(from: number, to: number): number {
    const upTo = (serial: number): number => Math.floor((this.index + serial) / this.count);
    return upTo(to) - upTo(from);
  }
}
