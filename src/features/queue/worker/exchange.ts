/** One commit of a worker: it ends jobs, and claims others. `claims.ts` says when, and how many. */
import type { MoveResult } from '../../../api/balsa-store.js';
import { type Batch, batchOf, isFailure } from '../changes.js';
import type { Handover } from '../groups/handover.js';
import type { Check, StoredJob } from '../job-store.js';
import type { MaintenanceScope } from '../maintenance/scope.js';
import type { Outcome } from './attempt.js';
import type { Endings } from './endings.js';
import type { Booking, Limiter } from './limits/limiter.js';
import type { Listeners } from './listeners.js';
import { type Share, Tickets } from './tickets.js';

interface ExchangeParts extends Omit<MaintenanceScope, 'adder'> {
  readonly endings: Endings;
  readonly handover: Handover;
  readonly limiter: Limiter;
  readonly listeners: Listeners;
}

interface Request {
  readonly endings: readonly Outcome[];
  readonly wanted: number;
  readonly fence: Check;
  /** Starts claimed jobs, and resolves to how many. */
  readonly take: (jobs: readonly StoredJob[], isUncounted: boolean) => Promise<number>;
}

/**
 * Which jobs are left to claim, or why the commit has failed. `overtaken`: by the claim of another
 * worker. `outdated`: the rules or the jobs of this worker have changed.
 */
type Result = Share['rest'] | 'overtaken' | 'outdated';

/** On etcd, a claimed job takes two writes of the commit. */
const operationsOfClaim = 2;

/** After so many wrong guesses in a row, the endings wait no longer for a claim. */
const guesses = 3;

export class Exchange {
  /** Of the next claim. Each has a prefix of its own, so no key of an active job is used again. */
  serial = 0;
  /** The last claim has relied on an ample `activeMax`. */
  wasUncounted = false;
  /** Of the jobs of this worker. */
  readonly path: string;
  readonly #parts: ExchangeParts;
  readonly #tickets: Tickets;
  #wrongGuesses = 0;

  constructor(parts: ExchangeParts) {
    this.#parts = parts;
    this.#tickets = new Tickets(parts.jobStore, parts.presence);
    this.path = `active/${parts.presence.name}/`;
  }

  /** Whether the tickets of other workers cover all waiting jobs, of which there are at least `count`. */
  async isAllPromised(count: number): Promise<boolean> {
    const promised = this.#isContended ? await this.#tickets.promised() : 0;
    if (promised < count || count === 1) return promised >= count;
    const paths = await this.#parts.jobStore.paths({ prefix: 'waiting/', limit: promised + 1 });
    return paths.length <= promised;
  }

  async run(request: Request): Promise<Result> {
    const { jobStore, presence, limiter, handover } = this.#parts;
    const { endings, wanted, fence } = request;
    if (wanted === 0 && endings.length === 0 && !this.#tickets.isHeld) return 'none';
    const { length: pending } = this.#parts.endings.pending;
    // These count as active in the store, but do not run.
    const { length: parked } = this.#parts.endings.parked;
    if (wanted > 0 && handover.isOpen) await handover.settle();
    const allowance =
      wanted > 0 && limiter.hasLimits
        ? await limiter.allowance({ wanted, ending: pending })
        : undefined;
    if (allowance?.starts && limiter.isScarce && allowance.slots > 0) await handover.settle();
    const fences = [presence, fence];
    const batch = batchOf(jobStore, endings, { fences, isConcurrent: this.#isContended });
    const allowed = allowance
      ? Math.min(allowance.starts, allowance.slots + batch.count + parked)
      : wanted;
    // Endings that do not fit into this commit keep their slots. Otherwise they could pile up in
    // memory, and a worker would have more active jobs than an ample limit assumes.
    const free = wanted - (pending - batch.count);
    const limit = Math.min(allowed, free, this.#capacityIn(batch, endings));
    if (limit > 0) {
      const booking = allowance && limiter.book(batch, allowance, limit);
      return await this.#claim(request, { batch, limit, booking });
    }
    const isEmpty = batch.count === 0 && !this.#tickets.isHeld;
    this.#tickets.becomeVoid();
    if (!isEmpty && (await this.#commit(batch, endings))?.succeeded === false) return 'outdated';
    // Jobs that this commit has parked make room under `activeMax`, and no watch tells of that.
    const hasParked = wanted > 0 && this.#parts.endings.parked.length > parked;
    return allowed > 0 || hasParked ? 'more' : 'none';
  }

  get #isContended(): boolean {
    return this.#parts.jobStore.traits.isEtcd && this.#parts.turns.hasPeers;
  }

  /** No key may be written below the prefix of a move, and on etcd a claim sends records, too. */
  #capacityIn({ count, bytes, operationsLeft }: Batch, all: readonly Outcome[]): number {
    if (bytes > 0) {
      const { records, limits } = this.#parts.jobStore;
      const endings = all.slice(0, count);
      // Claim nothing yet: a `failed` listener may remove the next job, or exit the process.
      if (this.#parts.listeners.has('failed') && endings.some(isFailure)) return 0;
      const isWaiting = endings.some(({ to }) => to?.state === 'waiting');
      if (isWaiting || bytes > Math.min(records.spareBytes, limits.commitBytesMax / 2)) return 0;
    }
    return Math.min(Math.floor(operationsLeft / operationsOfClaim), this.#parts.endings.limit);
  }

  async #claim(
    { endings, take }: Request,
    { batch, limit, booking }: { batch: Batch; limit: number; booking: Booking | undefined },
  ): Promise<Result> {
    const { jobStore, limiter } = this.#parts;
    const to = `${jobStore.prefix}${this.path}${(this.serial++).toString(36)}/`;
    this.wasUncounted = limiter.isAmple && limit > batch.count;
    let share: Share | undefined;
    let result: Partial<MoveResult> | undefined;
    let count: number;
    try {
      // Guarded claims come one after the other anyway.
      if (this.#isContended && !booking?.guard) share = await this.#tickets.claim(batch, limit, to);
      else batch.write.move({ prefix: `${jobStore.prefix}waiting/`, limit }, to);
      result = await this.#commit(batch, endings);
      if (!result?.succeeded) return this.#failureOf(result, share, booking?.guard);

      const { revision = 0, moved = [] } = result;
      const entries = share?.entries.map((entry) => ({ ...entry, revision })) ?? moved;
      count = await take(
        entries.map((entry) => jobStore.jobOf(entry)),
        this.wasUncounted,
      );
    } catch (error) {
      this.#tickets.becomeVoid();
      // The jobs may be claimed all the same, and start when the worker has found them.
      if (booking?.isPrepaid) await limiter.correct(booking, limit);
      throw error;
    }
    if (booking) await limiter.correct(booking, count);
    return share?.rest ?? (result.hasMore ? 'more' : 'none');
  }

  async #commit(
    batch: Batch,
    endings: readonly Outcome[],
  ): Promise<Partial<MoveResult> | undefined> {
    this.#tickets.handIn(batch);
    const result = await this.#parts.endings.commit(batch, endings);
    if (result?.succeeded) {
      this.#tickets.becomeNone();
      this.#wrongGuesses = 0;
    }
    return result;
  }

  /** The commit checks the guard or the jobs of the share last, so the last entries are theirs. */
  #failureOf(result: Partial<MoveResult> | undefined, share?: Share, guard?: Check): Result {
    const { entries = [], revision = 0 } = result ?? {};
    const checks = guard ? [guard] : (share?.entries ?? []);
    const isOvertaken = checks.some(
      (check, at) => (entries.at(at - checks.length)?.revision ?? 0) !== check.revision,
    );
    if (result && share && isOvertaken && ++this.#wrongGuesses < guesses) {
      this.#tickets.readAgainAt(revision);
      return 'more';
    }
    this.#tickets.becomeVoid();
    if (result === undefined) return 'more';
    return isOvertaken ? 'overtaken' : 'outdated';
  }
}
