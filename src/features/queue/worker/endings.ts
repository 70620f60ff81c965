/** The ends of attempts that a worker has yet to write, and the commits that write them. */

import type { MoveResult } from '../../../api/balsa-store.js';
import { outcomeSaidBy } from '../../../api/write-outcome.js';
import {
  type Batch,
  commitAll,
  grows,
  isFailure,
  isStoreFull,
  lastingReserve,
  noReserve,
  passed,
  readReplaced,
  reserve,
  reserveFor,
} from '../changes.js';
import type { JobStore, StoredJob } from '../job-store.js';
import { observedCommit } from '../observed.js';
import type { Outcome } from './attempt.js';
import { type Detail, fullStoreError, losesResult, reduced } from './full-store.js';
import type { Presence } from './presence.js';

interface EndingEvents {
  /** The job is no longer active. */
  readonly onLeave: (job: StoredJob) => void;
  /** The store has space for parked endings again. */
  readonly onSpace: () => void;
}

export class Endings {
  /** The oldest first. */
  pending: Outcome[] = [];
  /** The reserve has no room for these. Their jobs stay active, and take no slot. */
  parked: Outcome[] = [];
  /** How many commits a full store has refused. */
  refusals = 0;
  /** Endings that are parked from then on are left to the recovery. */
  #isClosing = false;
  readonly #jobStore: JobStore;
  readonly #presence: Presence;
  readonly #events: EndingEvents;
  /** The keys of the jobs that were in a commit whose outcome is unknown. */
  readonly #inDoubt = new Set<string>();
  /** A `bare` commit ends only one job, so that the store counts it as a small call. */
  #detail: Detail = 'whole';
  /** The detail stays `bare` for all jobs of the commit that was rejected. */
  #singlesLeft = 0;
  /** Why the detail is not `whole`. */
  #refusal: unknown;
  /** Endings were parked and reported, and some of them are still unwritten. */
  #isWaitingForSpace = false;

  constructor(jobStore: JobStore, presence: Presence, events: EndingEvents) {
    this.#jobStore = jobStore;
    this.#presence = presence;
    this.#events = events;
  }

  /** How many jobs the next commit may end, and how many it may claim. */
  get limit(): number {
    return this.#detail === 'bare' ? 1 : Infinity;
  }

  /** The number of endings that are waiting for space, including those that are being retried. */
  get waitingForSpace(): number {
    return this.#isWaitingForSpace
      ? this.parked.length + this.pending.filter(needsSpace).length
      : 0;
  }

  /** The first pending ones, as the next commit should write them. */
  next(): Outcome[] {
    // Those that free room must not wait behind one that needs it.
    if (this.#detail === 'bare') this.pending.sort((a, b) => needOf(a) - needOf(b));
    return this.pending.slice(0, this.limit).map((one) => reduced(one, this.#detail));
  }

  /** `changes`: from `next`. Resolves to `undefined` if the store is full, and less may fit. */
  async commit(
    batch: Batch,
    changes: readonly Outcome[],
  ): Promise<Partial<MoveResult> | undefined> {
    const { write, count } = batch;
    let result: Partial<MoveResult>;
    try {
      const commit = write.commit(this.#reserveFor(batch, changes));
      result = await observedCommit(this.#jobStore, { changes, count }, commit);
    } catch (error) {
      if (outcomeSaidBy(error) !== 'rejected') {
        for (const { job } of changes.slice(0, count)) this.#inDoubt.add(job.key);
      }
      this.#reduce(error);
      return undefined;
    }
    if (!result.succeeded) return result;
    const done = this.pending.splice(0, count);
    if (done.some((one) => losesResult(one, this.#detail)))
      this.#presence.report(fullStoreError(this.#jobStore, 'result', this.#refusal));
    if (this.#detail !== 'bare' || --this.#singlesLeft <= 0) this.#detail = 'whole';
    if (this.#isWaitingForSpace) this.#resumeAfter(done);
    for (const { job, onCommit } of done) {
      this.#events.onLeave(job);
      onCommit?.();
    }
    return result;
  }

  /** The next commits retry this many parked endings. If one of them fits, all others follow. */
  unpark(count: number = Infinity): void {
    this.pending.push(...this.parked.splice(0, count));
  }

  becomeClosing(): void {
    this.#isClosing = true;
    this.unpark();
  }

  /** Drops those whose job is not among the `owned` keys, and emits their events. */
  async keepOnly(owned: ReadonlySet<string>, update: (one: Outcome) => Outcome): Promise<void> {
    this.#detail = 'whole';
    const gone = this.pending.filter(({ job }) => !owned.has(job.key));
    this.pending = this.pending.filter(({ job }) => owned.has(job.key)).map(update);
    for (const { job } of gone) this.#events.onLeave(job);
    const events = gone.map(({ job, onGone }) => onGone?.(this.#inDoubt.has(job.key)));
    this.#inDoubt.clear();
    await Promise.all(events);
  }

  /** For a worker that counts as dead. They are still written, unless others were faster. */
  async abandon(): Promise<void> {
    this.unpark();
    const endings = this.pending.splice(0);
    await commitAll(this.#jobStore, endings.map(await readReplaced(this.#jobStore, endings)));
  }

  #reserveFor(batch: Batch, changes: readonly Outcome[]): typeof reserve {
    if (batch.bytes === 0) return reserve;
    if (this.#detail === 'whole') return noReserve;
    if (this.#detail === 'short') return lastingReserve;
    return reserveFor(batch, changes);
  }

  /** Throws the error unless a smaller commit may help. */
  #reduce(error: unknown): void {
    const detail = this.#detail;
    this.#detail = 'whole';
    if (!isStoreFull(error)) throw error;
    this.#refusal = error;
    this.refusals += 1;
    this.#singlesLeft = this.pending.length;
    if (detail === 'bare') this.#park(error);
    else this.#detail = detail === 'whole' ? 'short' : 'bare';
  }

  #park(refusal: unknown): void {
    if (!this.pending.some(needsSpace)) throw refusal;
    if (!this.#isWaitingForSpace)
      this.#presence.report(fullStoreError(this.#jobStore, 'attempts', refusal));
    this.#isWaitingForSpace = true;
    if (this.#isClosing) this.pending = this.pending.map(withoutSnooze);
    this.parked.push(...this.pending.filter(needsSpace));
    this.pending = this.pending.filter((one) => !needsSpace(one));
  }

  #resumeAfter(done: readonly Outcome[]): void {
    if (done.some(needsSpace)) {
      this.unpark();
      this.#events.onSpace();
    }
    this.#isWaitingForSpace = this.parked.length > 0 || this.pending.some(needsSpace);
  }
}

/** Whether even the shortest form of an ending grows the store. */
function needsSpace(outcome: Outcome): boolean {
  return grows(reduced(outcome, 'bare'));
}

/** A snooze must use up no attempt. So its job goes back as it was, and may run early. */
function withoutSnooze(outcome: Outcome): Outcome {
  const isSnooze = needsSpace(outcome) && !isFailure(outcome) && !outcome.isCompleted;
  return isSnooze ? { ...outcome, ...passed(outcome.job, 'waiting') } : outcome;
}

/** Sorts endings that need no space first, and completions before the others of each kind. */
function needOf(outcome: Outcome): number {
  return 2 * Number(needsSpace(outcome)) + Number(!outcome.isCompleted);
}
