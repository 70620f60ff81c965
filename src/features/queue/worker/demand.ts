/**
 * What a job queue worker knows about the waiting jobs, and therefore when it should claim and how
 * many jobs it should ask for.
 *
 * Every worker is notified of every new job. So that they do not all compete for it, each worker
 * has a _share_ of the new jobs, which it claims immediately. It tries for the others after a delay
 * (`rotation.ts`), and checks with a read first, which is cheaper than a commit that finds nothing.
 */

import type { JobStore } from '../job-store.ts';

export class Demand {
  /**
   * How long to wait before claiming jobs for a free slot. A value above 0 means that another
   * worker has first pick of the new jobs.
   *
   * Invariant: the value is `Infinity` only if the latest read or claim found no job that may
   * start, or is still in flight, and `raise` has not been called since it began.
   */
  #delayMs = Infinity;
  /** How many of the new jobs are assigned to this worker. It claims those without waiting. */
  #share = 0;
  /** Whether the last check left a job to another worker, with no claim since then. */
  #hasLeftJob = false;
  /** Whether the last commit failed because of another worker's claim. */
  #wasOvertaken = false;

  /** How long until the worker should claim, if it has a free slot. */
  get claimInMs(): number {
    return this.#share > 0 ? 0 : this.#delayMs;
  }

  /** Records that jobs may be waiting: `share` to claim immediately, and more after `delayMs`. */
  raise(delayMs = 0, share = 0): void {
    this.#delayMs = Math.min(this.#delayMs, delayMs);
    this.#share += share;
  }

  /** Makes the next commit store its outcomes without a claim, which could make it fail again. */
  recordOvertaken(): void {
    this.#wasOvertaken = true;
  }

  /**
   * Returns how many jobs the next commit should claim. While other workers have first pick, this
   * one claims only its share, unless it has outcomes to commit anyway.
   */
  nextClaim(freeSlots: number, { hasOutcomes }: { readonly hasOutcomes: boolean }): number {
    const wasOvertaken = this.#wasOvertaken;
    this.#wasOvertaken = false;
    if (this.#delayMs === Infinity || (hasOutcomes && wasOvertaken)) return 0;
    return this.#delayMs === 0 || hasOutcomes ? freeSlots : Math.min(freeSlots, this.#share);
  }

  /**
   * Records that a claim of `wanted` jobs begins. Returns the delay to `raise` if the claim leaves
   * jobs behind: a worker that claims only its share gives the others first pick of the rest.
   */
  beginClaim({
    wanted,
    freeSlots,
  }: {
    readonly wanted: number;
    readonly freeSlots: number;
  }): number {
    const restMs = wanted < freeSlots ? this.#delayMs : 0;
    if (wanted > 0) {
      this.#delayMs = Infinity;
      this.#share = 0;
      this.#hasLeftJob = false;
    }
    return restMs;
  }

  /**
   * Reads whether the other workers have left any job. Resolves to a lower bound on the number of
   * jobs to claim. If that is above 0, the caller must `raise` the demand.
   *
   * If the watch reports a new job during the read, a single result is probably that job, which
   * another worker is about to claim. It is therefore left for the next check. It may be an older
   * job after all, so the next check never leaves one.
   */
  async check(jobStore: JobStore): Promise<number> {
    this.#delayMs = Infinity;
    const { length } = await jobStore.paths({ prefix: 'waiting/', limit: 2 });
    this.#hasLeftJob = length === 1 && this.#delayMs !== Infinity && !this.#hasLeftJob;
    return this.#hasLeftJob ? 0 : length;
  }
}
