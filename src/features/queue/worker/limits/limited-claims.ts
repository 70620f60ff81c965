/**
 * Applies a job queue's limits (`limiter.ts`) to one claim of a worker, the commit in which it takes
 * waiting jobs.
 *
 * The claim loop calls `readAllowance`, `cap` and `charge` in this order for each claim, and has
 * only one claim in progress at a time.
 */

import { type Claim, type ClaimResult, type Commit, hasFailedAny } from '../commit.ts';
import type { PendingOutcomes } from '../pending-outcomes.ts';
import type { Allowance, Limiter } from './limiter.ts';

export class LimitedClaims {
  readonly #limiter: Limiter;
  readonly #outcomes: PendingOutcomes;
  /** What the limits allow for the claim in progress. */
  #allowance: Allowance = { starts: 0, slots: 0, isPrepaid: false };

  constructor(limiter: Limiter, outcomes: PendingOutcomes) {
    this.#limiter = limiter;
    this.#outcomes = outcomes;
  }

  /**
   * Reads what the limits allow. Resolves to whether the claim is about to take capacity under
   * `activeMax` that other workers compete for.
   */
  async readAllowance({ wanted, pending, parked, hasBacklog }: Claim): Promise<boolean> {
    const limiter = this.#limiter;
    const mayRefill = hasBacklog && parked === 0;
    this.#allowance = await limiter.allowance({ wanted, ending: pending, mayRefill });
    const { starts, slots } = this.#allowance;
    return limiter.isScarce && starts > 0 && slots > 0;
  }

  /**
   * Returns the maximum number of jobs for a commit that also stores `stored` outcomes. Those jobs
   * and the parked ones count as active in the store, but they are not running.
   */
  cap({ parked }: Claim, stored: number): number {
    const { starts, slots } = this.#allowance;
    return Math.min(starts, slots + stored + parked);
  }

  /** Charges a commit's jobs to the limits. `send` sends the commit and starts those jobs. */
  async charge(commit: Commit, send: () => Promise<ClaimResult>): Promise<ClaimResult> {
    const limiter = this.#limiter;
    if (commit.limit === 0) return this.#afterEmptyClaim(commit, await send());
    const booking = limiter.book(commit.batch, this.#allowance, commit.limit);
    // The guard is the shared key that enforces the limits.
    const { guard } = booking;
    if (guard) commit.method = 'exclusive-move';
    commit.exhausts = booking.exhausts;
    let result: ClaimResult;
    try {
      result = await send();
    } catch (error) {
      // The claim may have committed despite the error. Its jobs then start once the worker finds
      // them, so count them against the rate limit.
      if (booking.isPrepaid) await limiter.correct(booking, commit.limit);
      throw error;
    }
    if (result.kind === 'committed') await limiter.correct(booking, result.started);
    const isOvertaken =
      result.kind === 'outdated' && guard && hasFailedAny(result.response, [guard]);
    return isOvertaken ? { kind: 'overtaken' } : result;
  }

  /** Jobs that a commit has parked free up capacity under `activeMax`, and no watch reports that. */
  #afterEmptyClaim({ claim }: Commit, result: ClaimResult): ClaimResult {
    const hasParked = result.kind === 'full' && this.#outcomes.parked.length > claim.parked;
    return hasParked ? { ...result, hasMore: true } : result;
  }
}
