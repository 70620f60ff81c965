/**
 * What a job queue worker knows about the waiting jobs, and therefore when it should claim and how
 * many jobs it should ask for.
 *
 * Every worker is notified of every new job. So that they do not all compete for it, each worker
 * has a _share_ of the new jobs, which it claims immediately. It tries for the others after a delay
 * (`rotation.ts`), and checks with a read first, which is cheaper than a commit that finds nothing.
 * It skips that read too if the others report that they have claimed all the new jobs
 * (`claim-reports.ts`).
 */

import type { JobStore } from '../job-store.ts';

/** Jobs that have just entered `waiting`. */
export interface NewJobs {
  /** How many there are, or `Infinity` if that is unknown. */
  readonly count: number;
  /** How many of them this worker claims without a delay. */
  readonly share: number;
}

export class Demand {
  /** Whether the latest claim left jobs waiting, with no check since then. */
  hasBacklog = false;
  /**
   * How long to wait before claiming jobs for a free slot. A value above 0 means that another
   * worker has first pick of the new jobs.
   *
   * Invariant: the value is `Infinity` only if the latest read or claim found no job that may
   * start, or is still in flight, and other workers have claimed all jobs that `raise` has
   * announced since it began.
   */
  #delayMs = Infinity;
  /** An upper bound on the number of those announced jobs that are still waiting. */
  #unclaimed = 0;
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

  /** Records that jobs may be waiting, which the worker should try to claim after `delayMs`. */
  raise(delayMs = 0, jobs?: NewJobs): void {
    this.#delayMs = Math.min(this.#delayMs, delayMs);
    this.#share += jobs?.share ?? 0;
    this.#unclaimed += jobs?.count ?? Infinity;
  }

  /**
   * Records that another worker has claimed at least `count` jobs, or else all that were waiting.
   * The calls must be in the order of the commits, relative to the announcements of new jobs.
   */
  lower(count: number): void {
    this.#unclaimed = Math.max(0, this.#unclaimed - count);
    if (this.#unclaimed === 0) this.#clear();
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
      this.#clear();
      this.#hasLeftJob = false;
      this.hasBacklog = false;
    }
    return restMs;
  }

  /** Records that a claim left jobs waiting. `restMs` is the result of its `beginClaim`. */
  recordBacklog(restMs: number): void {
    this.raise(restMs);
    this.hasBacklog = true;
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
    this.#unclaimed = 0;
    this.hasBacklog = false;
    const { length } = await jobStore.paths({ prefix: 'waiting/', limit: 2 });
    this.#hasLeftJob = length === 1 && this.#delayMs !== Infinity && !this.#hasLeftJob;
    if (!this.#hasLeftJob) return length;
    this.#unclaimed = Infinity;
    return 0;
  }

  #clear(): void {
    this.#delayMs = Infinity;
    this.#share = 0;
    this.#unclaimed = 0;
  }
}
