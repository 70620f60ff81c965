/**
 * The jobs that a worker has. One commit at a time ends those that are done, and claims as many as
 * there are free slots. So nothing is claimed in advance, and busy workers share their commits.
 *
 * It is level-triggered. An event only changes the state. After each step, `#stepInMs` derives the
 * next one from that state, so a step need not finish all that it was woken for.
 */

import type { MoveResult } from '../../api/balsa-store.js';
import { outcomeSaidBy } from '../../api/write-outcome.js';
import {
  type Batch,
  batchOf,
  commitAll,
  isFailure,
  moved,
  readReplaced,
  reserve,
} from '../changes.js';
import { fencePath } from '../keys.js';
import type { Check, Ledger, StoredJob } from '../ledger.js';
import { observedCommit } from '../observed.js';
import { headBytes } from '../records.js';
import { isStoreFull, withoutResult } from '../results.js';
import { readRules } from '../rules.js';
import { Attempt, type AttemptParts, type Outcome } from './attempt.js';
import { type Isolation, isolationOf } from './isolation.js';
import { type Allowance, Limiter } from './limiter.js';
import type { Listeners } from './listeners.js';
import type { Presence } from './presence.js';
import type { Slots } from './slots.js';
import { Task } from './task.js';
import type { Turns } from './turns.js';

export interface ClaimParts extends Omit<AttemptParts, 'onEnd'> {
  readonly concurrency: number;
  readonly listeners: Listeners;
  readonly slots: Slots;
  readonly turns: Turns;
  /** From then on, no job starts. */
  readonly closing: AbortSignal;
  /** The job is no longer active. */
  readonly onLeave: (job: StoredJob) => void;
}

/** On etcd, a claimed job takes two writes of the commit. */
const operationsOfClaim = 2;

/** The key of a job gets longer by less than this when it is claimed. */
const claimBytes = 32;

/** `drain` gives up on a store that fails so often in a row. */
const drainFailuresMax = 3;

export class Claims {
  readonly #parts: AttemptParts & ClaimParts;
  readonly #ledger: Ledger;
  readonly #presence: Presence;
  readonly #task: Task;
  readonly #limiter: Limiter;
  readonly #isolation: Isolation;
  readonly #slots: Slots;
  #endings: Outcome[] = [];
  /** The first so many endings were in a commit whose outcome is unknown. */
  #sentCount = 0;
  #serial = 0;
  /**
   * How long a free slot waits before it claims. Above 0, a job was added in the turn of another
   * worker, so a read comes first.
   *
   * Invariant: it is `Infinity` only if the last read or claim has found no job that may start, or
   * is still under way, and neither the watch nor the limiter has called since that began.
   */
  #claimInMs = Infinity;
  /** So many of the new jobs are for this worker. It claims them without that wait. */
  #share = 0;
  /** The last look has left a job to another worker, and there was no claim since. */
  #hasLeftJob = false;
  /** Another worker's claim has made the last commit fail. The endings now go without a claim. */
  #hasLostRace = false;
  /** A commit or the watch has failed, so the store may disagree with what is kept here. */
  #isUnsure = false;
  /** Absent until the rules are read. */
  #fence: Check | undefined;
  #isPaused = false;
  #failures = 0;
  #onDrained: (() => void) | undefined;

  constructor(parts: ClaimParts) {
    const { ledger, presence, slots, turns } = parts;
    this.#parts = { ...parts, onEnd: (attempt, outcome) => this.#ended(attempt, outcome) };
    this.#ledger = ledger;
    this.#presence = presence;
    this.#slots = slots;
    this.#task = new Task(presence, () => this.#step());
    this.#limiter = new Limiter(ledger, presence, () => this.wake(turns.claimMs(this.#serial)));
    this.#isolation = isolationOf(ledger);
    const onFree = (): void => this.#task.wake();
    slots.onFree = onFree;
    this.#isolation.listeners.add(onFree);
    presence.signal.addEventListener('abort', () => this.#isolation.listeners.delete(onFree));
  }

  /** Jobs may wait. Unless it is this worker's turn, it lets the others try first. */
  wake(delayMs = 0, share = 0): void {
    this.#claimInMs = Math.min(this.#claimInMs, delayMs);
    this.#share += share;
    this.#task.wake(share > 0 ? 0 : delayMs);
  }

  /** Anything may have changed, even the jobs of this worker. The next step reads them again. */
  invalidate(): void {
    this.#isUnsure = true;
    this.wake();
  }

  /** A rule has changed, or a running job was cancelled. */
  hearFence(revision: number): void {
    if (this.#fence === undefined || revision > this.#fence.revision) this.invalidate();
  }

  /** For a worker that closes. Resolves when no job runs, and the store knows what has become of each. */
  drain(): Promise<void> {
    for (const attempt of this.#slots.attempts) if (!attempt.hasBegun) attempt.giveBack();
    return new Promise((resolve) => {
      this.#onDrained = resolve;
      this.#task.wake();
    });
  }

  /** The worker counts as dead. What has ended is still written, unless others were faster. */
  async abandon(reason: Error): Promise<void> {
    for (const attempt of this.#slots.attempts) attempt.lose(reason);
    const endings = this.#endings.splice(0);
    await commitAll(this.#ledger, endings.map(await readReplaced(this.#ledger, endings)));
  }

  async #step(): Promise<void> {
    try {
      if (this.#isUnsure) await this.#reconcile();
      else if (this.#fence === undefined) await this.#readRules();
      await this.#exchange();
      this.#failures = 0;
    } catch (error) {
      this.invalidate();
      if (this.#onDrained && this.#slots.taken === 0) this.#failures += 1;
      if (this.#failures >= drainFailuresMax) this.#onDrained?.();
      throw error;
    }
    const delayMs = this.#stepInMs;
    if (delayMs !== Infinity) this.#task.wake(delayMs);
    else if (this.#slots.taken === 0) this.#onDrained?.();
  }

  /** When the state needs a step. `Infinity`: not before a job ends, or the watch reports one. */
  get #stepInMs(): number {
    if (this.#isUnsure || this.#endings.length > 0) return 0;
    if (this.#free <= 0) return Infinity;
    return this.#share > 0 ? 0 : this.#claimInMs;
  }

  get #free(): number {
    const { closing, concurrency } = this.#parts;
    const isStopped = closing.aborted || this.#isPaused || this.#isolation.isHeld;
    return isStopped ? 0 : concurrency - this.#slots.taken;
  }

  async #exchange(): Promise<void> {
    const { listeners } = this.#parts;
    if (listeners.reacting) await listeners.reacting;
    // Only the turn of another worker delays a step.
    const delayMs = this.#stepInMs;
    if (delayMs > 0 && delayMs !== Infinity) await this.#look();
    const wanted = this.#wanted;
    this.#hasLostRace = false;
    if (wanted === 0 && this.#endings.length === 0) return;
    // What a share leaves is for the others first.
    const restMs = wanted < this.#free ? this.#claimInMs : 0;
    if (wanted > 0) [this.#claimInMs, this.#share, this.#hasLeftJob] = [Infinity, 0, false];
    const isLimited = wanted > 0 && this.#limiter.hasLimits;
    const allowance = isLimited ? await this.#limiter.allowance(wanted) : undefined;
    const batch = batchOf(this.#ledger, this.#endings, [this.#presence, this.#fence as Check]);
    const room = this.#roomIn(batch);
    const allowed = allowance ? Math.min(allowance.starts, allowance.slots + batch.count) : wanted;
    const limit = Math.min(allowed, room);
    if (limit <= 0 && batch.count > 0) await this.#commit(batch);
    const hasMore = limit > 0 ? await this.#claim(batch, limit, allowance) : allowed > 0;
    if (hasMore) this.#claimInMs = Math.min(this.#claimInMs, restMs);
  }

  /** Before its turn, a worker claims only its share, unless it needs a commit anyway. */
  get #wanted(): number {
    const hasEndings = this.#endings.length > 0;
    if (this.#claimInMs === Infinity || (hasEndings && this.#hasLostRace)) return 0;
    return this.#claimInMs === 0 || hasEndings ? this.#free : Math.min(this.#free, this.#share);
  }

  /** No key may be written below the prefix of a move, and on etcd a claim sends records, too. */
  #roomIn({ count, bytes, operationsLeft }: Batch): number {
    if (bytes > 0) {
      const { records, limits } = this.#ledger;
      const endings = this.#endings.slice(0, count);
      // Claim nothing yet: a `failed` listener may remove the next job, or exit the process.
      if (this.#parts.listeners.has('failed') && endings.some(isFailure)) return 0;
      const isWaiting = endings.some(({ to }) => to?.state === 'waiting');
      if (isWaiting || bytes > Math.min(records.spareBytes, limits.commitBytesMax / 2)) return 0;
    }
    return Math.floor(operationsLeft / operationsOfClaim);
  }

  /**
   * Resolves to whether jobs are left. Each claim has a prefix of its own, so no key of an active
   * job is ever used again.
   */
  async #claim(batch: Batch, limit: number, allowance?: Allowance): Promise<boolean> {
    const { prefix } = this.#ledger;
    const atMs = allowance && this.#limiter.note(batch.write, allowance, limit);
    const to = `${prefix}${this.#path}${(this.#serial++).toString(36)}/`;
    batch.write.move({ prefix: `${prefix}waiting/`, limit }, to);
    const result = await this.#commit(batch, allowance);
    if (result === undefined) return false;
    const { moved: entries = [], hasMore = false } = result;
    const { listeners } = this.#parts;
    if (listeners.reacting) await listeners.reacting;
    this.#take(entries.map((entry) => this.#ledger.jobOf(entry)));
    if (atMs !== undefined) await this.#limiter.correct({ atMs, count: limit }, entries.length);
    return hasMore;
  }

  /** Resolves to `undefined` if it has not succeeded. The next step then tries again. */
  async #commit(
    { write, count }: Batch,
    allowance?: Allowance,
  ): Promise<Partial<MoveResult> | undefined> {
    const changes = this.#endings;
    // Results may not take a full store further beyond its limit.
    const hasResults = changes.slice(0, count).some(({ to }) => to?.record.result);
    const grownBytes = count * headBytes + this.#parts.concurrency * claimBytes;
    const reserveBytes = Math.min(reserve.reserveBytes, grownBytes);
    let result: Partial<MoveResult>;
    try {
      const commit = write.commit(hasResults ? { reserveBytes } : reserve);
      result = await observedCommit(this.#ledger, { changes, count }, commit);
    } catch (error) {
      if (outcomeSaidBy(error) !== 'rejected') this.#sentCount = Math.max(this.#sentCount, count);
      if (hasResults && isStoreFull(error)) this.#dropResults(count, error);
      throw error;
    }
    if (result.succeeded) {
      for (const ending of this.#endings.splice(0, count)) this.#left(ending);
      return result;
    }
    // The commit checks the limiter's key last, so the last entry belongs to that key.
    this.#hasLostRace =
      !!allowance && (result.entries?.at(-1)?.revision ?? 0) !== allowance.revision;
    if (this.#hasLostRace) this.wake(this.#parts.turns.claimMs(this.#serial));
    else this.invalidate();
    return undefined;
  }

  #dropResults(count: number, error: unknown): void {
    this.#endings = this.#endings.map((ending, at) => {
      const { to } = ending;
      if (at >= count || to?.record.result === undefined) return ending;
      return { ...ending, to: { ...to, record: withoutResult(to.record, error) } };
    });
  }

  #left({ job, onCommit }: Outcome): void {
    this.#parts.onLeave(job);
    onCommit?.();
  }

  /**
   * A read costs less than a commit that finds nothing. If the watch reports a job meanwhile, the
   * read mostly finds that one, which another worker is about to claim. So a single job is then
   * left to the next look. It may be an older one after all, so the next look leaves none.
   */
  async #look(): Promise<void> {
    this.#claimInMs = Infinity;
    const { length } = await this.#ledger.paths({ prefix: 'waiting/', limit: 2 });
    this.#hasLeftJob = length === 1 && this.#claimInMs !== Infinity && !this.#hasLeftJob;
    if (length > 0 && !this.#hasLeftJob) this.#claimInMs = 0;
  }

  get #path(): string {
    return `active/${this.#presence.name}/`;
  }

  /** The fence is read first. So it is outdated if the rules are. */
  async #readRules(): Promise<void> {
    const { key, revision } = await this.#ledger.read(fencePath);
    const rules = await readRules(this.#ledger);
    this.#fence = { key, revision };
    this.#isPaused = rules.isPaused === true;
    this.#limiter.setRules(rules);
  }

  /** Makes sure that no earlier claim can still commit, and then believes the store. */
  async #reconcile(): Promise<void> {
    this.#isUnsure = false;
    await this.#presence.renew();
    await this.#readRules();
    const dropReplaced = await readReplaced(this.#ledger, this.#endings);
    // A job that finishes during the read is in its result, and must not start again.
    const known = new Set(this.#slots.attempts.map(({ stored }) => stored.key));
    for (const { job } of this.#endings) known.add(job.key);
    const jobs = await this.#ledger.jobs({ prefix: this.#path });
    const owned = new Set(jobs.map(({ key }) => key));
    const missing = this.#slots.attempts.filter(({ stored }) => !owned.has(stored.key));
    await Promise.all(missing.map((attempt) => attempt.missing()));
    const gone = this.#endings.filter(({ job }) => !owned.has(job.key));
    const sent = new Set(this.#endings.slice(0, this.#sentCount));
    this.#endings = this.#endings.filter(({ job }) => owned.has(job.key)).map(dropReplaced);
    this.#sentCount = 0;
    for (const { job } of gone) this.#parts.onLeave(job);
    await Promise.all(gone.map((ending) => ending.onGone?.(sent.has(ending))));
    await this.#parts.listeners.reacting;
    this.#take(jobs.filter(({ key }) => !known.has(key)));
  }

  #take(jobs: readonly StoredJob[]): void {
    for (const job of jobs) {
      if (this.#parts.closing.aborted || this.#presence.signal.aborted) {
        this.#endings.push(moved(job, 'waiting'));
        continue;
      }
      const attempt = new Attempt(job, this.#parts);
      this.#slots.take(attempt);
      this.#isolation.enter(attempt);
    }
  }

  #ended(attempt: Attempt, outcome: Outcome | undefined): void {
    this.#isolation.leave(attempt);
    if (outcome) this.#endings.push(outcome);
    else this.#parts.onLeave(attempt.stored);
    // The commit that makes room under a limit also takes it.
    if (this.#limiter.hasLimits) this.#claimInMs = 0;
    this.#slots.free(attempt);
  }
}
