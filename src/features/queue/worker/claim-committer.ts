/**
 * Builds and sends one commit of a job queue worker. The commit stores the outcomes of finished
 * attempts and claims waiting jobs in the same atomic write. `claim-loop.ts` decides when to commit
 * and how many jobs it wants. To _claim_ a job is to take it for this worker, by moving its key
 * from `waiting/` to `active/`.
 *
 * `ClaimCommitter.run` reduces that number to what the queue's limits allow and what fits into the
 * commit. It normally claims with the store's `move`, which renames the first keys under `waiting/`
 * to `active/WORKER/CLAIM/`. When several workers compete on etcd, each first writes a _ticket_
 * that says how many jobs it wants, so that they pick different jobs (`tickets.ts`).
 *
 * A worker must not commit on the basis of outdated state. The commit therefore requires two keys
 * to be unchanged: the worker's own key, which disappears if the worker loses its lease, and the
 * queue's _fence_ key, which is written, for example, when the queue is paused, its limits change,
 * or a running job is cancelled.
 */
import type { MoveResult } from '../../../for-features.ts';
import { type Batch, batchOf, isFailure } from '../changes.ts';
import type { PriorityGate } from '../groups/priority-gate.ts';
import type { Check, StoredJob } from '../job-store.ts';
import type { MaintenanceScope } from '../maintenance/scope.ts';
import type { Booking, Limiter } from './limits/limiter.ts';
import type { Listeners } from './listeners.ts';
import type { Outcome } from './outcome.ts';
import type { PendingOutcomes } from './pending-outcomes.ts';
import { type Share, Tickets } from './tickets.ts';

interface ExchangeParts extends Omit<MaintenanceScope, 'adder'> {
  readonly outcomes: PendingOutcomes;
  readonly priorityGate: PriorityGate;
  readonly limiter: Limiter;
  readonly listeners: Listeners;
}

interface ClaimRequest {
  readonly outcomes: readonly Outcome[];
  readonly wanted: number;
  readonly fence: Check;
  /** Starts the claimed jobs, and resolves to the number started. */
  readonly startJobs: (jobs: readonly StoredJob[]) => Promise<number>;
}

/**
 * Whether jobs are left to claim (`none`, `promised` to other workers, or `more`), or why the
 * commit failed:
 *
 * - `overtaken`: another worker's claim came first.
 * - `outdated`: the queue's rules or this worker's jobs have changed.
 */
type ClaimResult = Share['rest'] | 'overtaken' | 'outdated';

/** The number of writes that claiming one job takes on etcd. */
const operationsPerClaim = 2;

/**
 * After this many consecutive ticket claims lose their jobs to other workers, the outcomes are
 * committed without waiting for a claim.
 */
const wrongGuessLimit = 3;

export class ClaimCommitter {
  /**
   * The number of the next claim. Each claim has its own key prefix, so the key of an active job is
   * never reused.
   */
  serial = 0;
  /** The path prefix of this worker's active jobs. */
  readonly path: string;
  readonly #parts: ExchangeParts;
  readonly #tickets: Tickets;
  #wrongGuesses = 0;

  constructor(parts: ExchangeParts) {
    this.#parts = parts;
    this.#tickets = new Tickets(parts.jobStore, parts.presence);
    this.path = `active/${parts.presence.name}/`;
  }

  /**
   * Whether the tickets of other workers cover all waiting jobs. `count` is a lower bound on the
   * number of those jobs.
   */
  async isAllPromised(count: number): Promise<boolean> {
    const promised = this.#isContended ? await this.#tickets.promised() : 0;
    if (promised < count || count === 1) return promised >= count;
    const paths = await this.#parts.jobStore.paths({ prefix: 'waiting/', limit: promised + 1 });
    return paths.length <= promised;
  }

  /**
   * Commits as many outcomes as fit, claims up to `wanted` jobs in the same commit, and starts
   * them.
   */
  async run(request: ClaimRequest): Promise<ClaimResult> {
    const { jobStore, presence, limiter, priorityGate } = this.#parts;
    const { outcomes, wanted, fence } = request;
    if (wanted === 0 && outcomes.length === 0 && !this.#tickets.isHeld) return 'none';
    const { length: pending } = this.#parts.outcomes.pending;
    // Parked jobs, whose outcome is waiting for space, count as active in the store but are not
    // running.
    const { length: parked } = this.#parts.outcomes.parked;
    if (wanted > 0 && priorityGate.mayHaveUrgentJobs) await priorityGate.awaitUrgentJobs();
    const allowance =
      wanted > 0 && limiter.hasLimits
        ? await limiter.allowance({ wanted, ending: pending })
        : undefined;
    if (allowance?.starts && limiter.isScarce && allowance.slots > 0)
      await priorityGate.awaitUrgentJobs();
    const fences = [presence, fence];
    const batch = batchOf(jobStore, outcomes, { fences, isConcurrent: this.#isContended });
    const allowed = allowance
      ? Math.min(allowance.starts, allowance.slots + batch.count + parked)
      : wanted;
    // A slot is capacity for one job in this worker. Outcomes that do not fit into this commit keep
    // their slots. Otherwise they could pile up in memory, and the worker would have more active
    // jobs than slots, which would break the `activeMax` fast path (`limits/limiter.ts`).
    const free = wanted - (pending - batch.count);
    const limit = Math.min(allowed, free, this.#capacityIn(batch, outcomes));
    if (limit > 0) {
      const booking = allowance && limiter.book(batch, allowance, limit);
      return await this.#claim(request, { batch, limit, booking });
    }
    const isEmpty = batch.count === 0 && !this.#tickets.isHeld;
    this.#tickets.invalidate();
    if (!isEmpty && (await this.#commit(batch, outcomes))?.succeeded === false) return 'outdated';
    // Jobs that this commit parked free up capacity under `activeMax`, and no watch reports that.
    const hasParked = wanted > 0 && this.#parts.outcomes.parked.length > parked;
    return allowed > 0 || hasParked ? 'more' : 'none';
  }

  /** Whether other workers compete for the same waiting jobs on etcd. */
  get #isContended(): boolean {
    return this.#parts.jobStore.traits.isEtcd && this.#parts.rotation.hasPeers;
  }

  /**
   * How many jobs a commit with these outcomes can also claim. A commit cannot write under
   * `waiting/` and `move` keys from there too. And on etcd a claim sends the job records, so it
   * needs space for them.
   */
  #capacityIn({ count, bytes, operationsLeft }: Batch, all: readonly Outcome[]): number {
    if (bytes > 0) {
      const { records, limits } = this.#parts.jobStore;
      const outcomes = all.slice(0, count);
      // Claim nothing yet, because a `failed` listener may remove the next job or exit the process.
      if (this.#parts.listeners.has('failed') && outcomes.some(isFailure)) return 0;
      const isWaiting = outcomes.some(({ to }) => to?.state === 'waiting');
      if (isWaiting || bytes > Math.min(records.spareBytes, limits.commitBytesMax / 2)) return 0;
    }
    return Math.min(Math.floor(operationsLeft / operationsPerClaim), this.#parts.outcomes.limit);
  }

  async #claim(
    { outcomes, startJobs }: ClaimRequest,
    { batch, limit, booking }: { batch: Batch; limit: number; booking: Booking | undefined },
  ): Promise<ClaimResult> {
    const { jobStore, limiter } = this.#parts;
    const to = `${jobStore.prefix}${this.path}${(this.serial++).toString(36)}/`;
    let share: Share | undefined;
    let result: Partial<MoveResult> | undefined;
    let count: number;
    try {
      // A claim with a guard, the shared key that enforces the queue's limits, conflicts with every
      // other such claim. They thus run one at a time, which makes tickets unnecessary.
      if (this.#isContended && !booking?.guard) share = await this.#tickets.claim(batch, limit, to);
      else batch.write.move({ prefix: `${jobStore.prefix}waiting/`, limit }, to);
      result = await this.#commit(batch, outcomes);
      if (!result?.succeeded) return this.#failureOf(result, share, booking?.guard);

      const { revision = 0, moved = [] } = result;
      const entries = share?.entries.map((entry) => ({ ...entry, revision })) ?? moved;
      count = await startJobs(entries.map((entry) => jobStore.jobOf(entry)));
    } catch (error) {
      this.#tickets.invalidate();
      // The claim may have committed despite the error. Its jobs then start once the worker finds
      // them, so count them against the rate limit.
      if (booking?.isPrepaid) await limiter.correct(booking, limit);
      throw error;
    }
    if (booking) await limiter.correct(booking, count);
    return share?.rest ?? (result.hasMore ? 'more' : 'none');
  }

  async #commit(
    batch: Batch,
    outcomes: readonly Outcome[],
  ): Promise<Partial<MoveResult> | undefined> {
    this.#tickets.deleteWith(batch);
    const result = await this.#parts.outcomes.commit(batch, outcomes);
    if (result?.succeeded) {
      this.#tickets.markDeleted();
      this.#wrongGuesses = 0;
    }
    return result;
  }

  /**
   * Classifies a claim that did not commit. The checks of the guard key or of the ticket's jobs are
   * added last, so the last entries of the result belong to them.
   */
  #failureOf(result: Partial<MoveResult> | undefined, share?: Share, guard?: Check): ClaimResult {
    const { entries = [], revision = 0 } = result ?? {};
    const checks = guard ? [guard] : (share?.entries ?? []);
    const isOvertaken = checks.some(
      (check, at) => (entries.at(at - checks.length)?.revision ?? 0) !== check.revision,
    );
    if (result && share && isOvertaken && ++this.#wrongGuesses < wrongGuessLimit) {
      this.#tickets.readAgainAt(revision);
      return 'more';
    }
    this.#tickets.invalidate();
    if (result === undefined) return 'more';
    return isOvertaken ? 'overtaken' : 'outdated';
  }
}
