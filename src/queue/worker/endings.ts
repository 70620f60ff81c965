/** The ends of attempts that a worker has yet to write, and the commits that write them. */

import type { MoveResult } from '../../api/balsa-store.js';
import { outcomeSaidBy } from '../../api/write-outcome.js';
import {
  type Batch,
  commitAll,
  grows,
  isFailure,
  isStoreFull,
  noReserve,
  passed,
  readReplaced,
  reserveFor,
} from '../changes.js';
import type { Ledger, StoredJob } from '../ledger.js';
import { observedCommit } from '../observed.js';
import type { Outcome } from './attempt.js';
import { evict } from './eviction.js';
import { type Detail, lessThan, losesResult, reduced } from './full-store.js';
import type { Presence } from './presence.js';

export class Endings {
  /** The oldest first. */
  pending: Outcome[] = [];
  /** The reserve has no room for these. Their jobs stay active, and take no slot. */
  parked: Outcome[] = [];
  /** How many commits a full store has refused. */
  refusals = 0;
  /** What is parked from then on is left to the recovery, which counts it as a failed attempt. */
  #isClosing = false;
  readonly #ledger: Ledger;
  readonly #presence: Presence;
  readonly #onLeave: (job: StoredJob) => void;
  /** The keys of the jobs that were in a commit whose outcome is unknown. */
  readonly #inDoubt = new Set<string>();
  /** `single`: as `bare`, but with one job a commit, which the store counts as a small call. */
  #state: Detail | 'single' = 'whole';
  /** The state stays `single` for all jobs of the commit that was refused. */
  #singlesLeft = 0;
  /** Why the state is not `whole`. */
  #refusal: unknown;

  /** `onLeave`: the job is no longer active. */
  constructor(ledger: Ledger, presence: Presence, onLeave: (job: StoredJob) => void) {
    this.#ledger = ledger;
    this.#presence = presence;
    this.#onLeave = onLeave;
  }

  /** How many jobs the next commit may end, and how many it may claim. */
  get limit(): number {
    return this.#state === 'single' ? 1 : Infinity;
  }

  get #detail(): Detail {
    return this.#state === 'single' ? 'bare' : this.#state;
  }

  /** The first pending ones, as the next commit should write them. */
  next(): Outcome[] {
    // Those that free room must not wait behind one that needs it.
    if (this.#state === 'single') this.pending.sort((a, b) => needOf(a) - needOf(b));
    return this.pending.slice(0, this.limit).map((one) => reduced(one, this.#detail));
  }

  /** `changes`: from `next`. Resolves to `undefined` if the store is full, and less may fit. */
  async commit(
    batch: Batch,
    changes: readonly Outcome[],
  ): Promise<Partial<MoveResult> | undefined> {
    const { write, count, bytes } = batch;
    let result: Partial<MoveResult>;
    try {
      const share = reserveFor(batch, changes);
      const commit = write.commit(this.#state === 'whole' && bytes > 0 ? noReserve : share);
      result = await observedCommit(this.#ledger, { changes, count }, commit);
    } catch (error) {
      if (outcomeSaidBy(error) !== 'rejected') {
        for (const { job } of changes.slice(0, count)) this.#inDoubt.add(job.key);
      }
      await this.#reduce(error);
      return undefined;
    }
    if (!result.succeeded) return result;
    const done = this.pending.splice(0, count);
    if (done.some((one) => losesResult(one, this.#detail))) this.#presence.report(this.#refusal);
    if (this.#state !== 'single' || --this.#singlesLeft <= 0) this.#state = 'whole';
    for (const { job, onCommit } of done) {
      this.#onLeave(job);
      onCommit?.();
    }
    return result;
  }

  /** The next commits try the parked ones again. */
  unpark(): void {
    this.pending.push(...this.parked.splice(0));
  }

  becomeClosing(): void {
    this.#isClosing = true;
    this.unpark();
  }

  /** Drops those whose job is not among the `owned` keys, and emits their events. */
  async keepOnly(owned: ReadonlySet<string>, update: (one: Outcome) => Outcome): Promise<void> {
    this.#state = 'whole';
    const gone = this.pending.filter(({ job }) => !owned.has(job.key));
    this.pending = this.pending.filter(({ job }) => owned.has(job.key)).map(update);
    for (const { job } of gone) this.#onLeave(job);
    const events = gone.map(({ job, onGone }) => onGone?.(this.#inDoubt.has(job.key)));
    this.#inDoubt.clear();
    await Promise.all(events);
  }

  /** For a worker that counts as dead. They are still written, unless others were faster. */
  async abandon(): Promise<void> {
    this.unpark();
    const endings = this.pending.splice(0);
    await commitAll(this.#ledger, endings.map(await readReplaced(this.#ledger, endings)));
  }

  /** Throws the error unless a smaller commit may help. */
  async #reduce(error: unknown): Promise<void> {
    const state = this.#state;
    this.#state = 'whole';
    if (!isStoreFull(error)) throw error;
    this.#refusal = error;
    this.refusals += 1;
    if (state === 'single') return this.#park(error);
    const [ledger, presence] = [this.#ledger, this.#presence];
    const next = state === 'bare' ? state : await lessThan(state, ledger, presence);
    const { length } = this.pending.filter((one) => grows(one) || one.to?.state === 'failed');
    const hasEvicted = next === 'bare' && length > 0 && (await evict(ledger, presence, length));
    this.#state = state === 'bare' && !hasEvicted ? 'single' : next;
    this.#singlesLeft = this.pending.length;
  }

  #park(refusal: unknown): void {
    if (!this.pending.some(grows)) throw refusal;
    if (this.parked.length === 0) this.#presence.report(refusal);
    if (this.#isClosing) this.pending = this.pending.map(withoutSnooze);
    this.parked.push(...this.pending.filter(grows));
    this.pending = this.pending.filter((one) => !grows(one));
  }
}

/** A snooze must use up no attempt. So its job goes back as it was, and may run early. */
function withoutSnooze(outcome: Outcome): Outcome {
  const isSnooze = grows(outcome) && !isFailure(outcome);
  return isSnooze ? { ...outcome, ...passed(outcome.job, 'waiting') } : outcome;
}

function needOf(outcome: Outcome): number {
  return outcome.isCompleted ? 0 : 1 + Number(grows(outcome));
}
