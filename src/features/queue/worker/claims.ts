/**
 * The jobs that a worker has. One commit at a time ends those that are done, and claims as many as
 * there are free slots. So nothing is claimed in advance, and busy workers share their commits.
 *
 * It is level-triggered. An event only changes the state. After each step, `#stepInMs` derives the
 * next one from that state, so a step need not finish all that it was woken for.
 */

import { moved, readReplaced } from '../changes.js';
import type { Handover } from '../groups/handover.js';
import { isOffered } from '../groups/line.js';
import type { Check, JobStore, StoredJob } from '../job-store.js';
import { fencePath } from '../keys.js';
import { readRules } from '../rules.js';
import { Attempt, type AttemptParts, type Outcome } from './attempt.js';
import { Endings } from './endings.js';
import { Exchange } from './exchange.js';
import { type Isolation, isolationOf } from './isolation.js';
import { Limiter } from './limits/limiter.js';
import { Parked } from './limits/parked.js';
import type { Listeners } from './listeners.js';
import type { Presence } from './presence.js';
import type { Slots } from './slots.js';
import { fullStoreRetryMs, Task } from './task.js';
import { Throttle } from './throttle.js';
import type { Turns } from './turns.js';

export interface ClaimParts extends Omit<AttemptParts, 'onEnd'> {
  readonly concurrency: number;
  readonly listeners: Listeners;
  readonly slots: Slots;
  readonly turns: Turns;
  readonly handover: Handover;
}

/** After this time, a worker looks whether the others have claimed the jobs of their tickets. */
const promisedMs = 100;

/** `drain` gives up on a store that fails so often in a row. */
const drainFailuresMax = 3;

export class Claims {
  readonly #parts: AttemptParts & ClaimParts;
  readonly #jobStore: JobStore;
  readonly #presence: Presence;
  readonly #task: Task;
  readonly #unparking: Task;
  readonly #limiter: Limiter;
  readonly #parked: Parked;
  readonly #isolation: Isolation;
  readonly #slots: Slots;
  readonly #endings: Endings;
  readonly #exchange: Exchange;
  readonly #throttle: Throttle;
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
    const { jobStore, presence, slots } = parts;
    this.#parts = { ...parts, onEnd: (attempt, outcome) => this.#ended(attempt, outcome) };
    this.#jobStore = jobStore;
    this.#presence = presence;
    this.#slots = slots;
    this.#task = new Task(presence, () => this.#step());
    this.#unparking = new Task(presence, async () => {
      this.#endings.unpark(1);
      this.#task.wake();
    });
    this.#endings = new Endings(jobStore, presence, {
      onLeave: (job) => parts.handover.noteEnd(job),
      onSpace: () => this.wake(),
    });
    this.#throttle = new Throttle({
      concurrency: parts.concurrency,
      signal: presence.signal,
      onDue: () => this.wake(),
    });
    this.#parked = new Parked(jobStore, presence, this.#endings);
    this.#limiter = new Limiter(
      { ...parts, parked: this.#parked },
      {
        onCapacity: () => this.#wakeInTurn(),
        onDue: () => this.#task.wake(),
      },
    );
    this.#exchange = new Exchange({ ...parts, limiter: this.#limiter, endings: this.#endings });
    this.#isolation = isolationOf(jobStore);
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
    this.#parked.mustRead = true;
    this.wake();
  }

  /** A rule has changed, or a running job was cancelled. */
  handleFence(revision: number): void {
    if (this.#fence === undefined || revision > this.#fence.revision) this.invalidate();
  }

  /** Another worker has given starts back. */
  handleRefund(): void {
    if (this.#limiter.isThrottled) this.#wakeInTurn();
  }

  /** A worker has announced active jobs that do not run. */
  handleParked(): void {
    this.#parked.mustRead = true;
    if (this.#limiter.isScarce) this.#wakeInTurn();
  }

  /** For a worker that closes. Resolves when no job runs, and the store knows what has become of each. */
  drain(): Promise<void> {
    this.#endings.becomeClosing();
    for (const attempt of this.#slots.attempts) if (!attempt.hasBegun) attempt.giveBack();
    return new Promise((resolve) => {
      this.#onDrained = resolve;
      this.#task.wake();
    });
  }

  /** The worker counts as dead. What has ended is still written, unless others were faster. */
  async abandon(reason: Error): Promise<void> {
    for (const attempt of this.#slots.attempts) attempt.lose(reason);
    await this.#endings.abandon();
  }

  #wakeInTurn(): void {
    this.wake(this.#parts.turns.claimMs(this.#exchange.serial));
  }

  async #step(): Promise<void> {
    const { handover, closing } = this.#parts;
    try {
      if (this.#isUnsure) await this.#reconcile();
      else if (this.#fence === undefined) await this.#readRules();
      if (handover.stopped.length > 0) await handover.freeStopped();
      await this.#claimWhatFits();
      if (this.#endings.parked.length > 0) await this.#stayParked();
      if (this.#limiter.mustSettle(closing.aborted)) {
        await this.#limiter.settle(!closing.aborted && !this.#isPaused);
      }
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

  async #stayParked(): Promise<void> {
    this.#unparking.wake(fullStoreRetryMs);
    if (this.#isUnsure || !(this.#limiter.isScarce || this.#limiter.isAmple)) return;
    const running = this.#slots.attempts.flatMap((one) => (one.hasFinished ? [] : one.stored));
    await this.#parked.announce(this.#exchange.serial, running);
  }

  /** When the state needs a step. `Infinity`: not before a job ends, or the watch reports one. */
  get #stepInMs(): number {
    if (this.#isUnsure || this.#endings.pending.length > 0) return 0;
    if (this.#parts.handover.stopped.length > 0) return 0;
    if (this.#free <= 0) return Infinity;
    return this.#share > 0 ? 0 : this.#claimInMs;
  }

  get #free(): number {
    const { closing, concurrency } = this.#parts;
    const isStopped = closing.aborted || this.#isPaused || this.#isolation.isHeld;
    return isStopped ? 0 : concurrency - this.#slots.taken;
  }

  /** The smaller commits after a refusal are one step, or each would reset the backoff and `#failures`. */
  async #claimWhatFits(): Promise<void> {
    for (;;) {
      const { refusals } = this.#endings;
      await this.#claim();
      const isOver = this.#stepInMs > 0 || this.#isUnsure || this.#presence.signal.aborted;
      if (isOver || refusals === this.#endings.refusals) return;
    }
  }

  async #claim(): Promise<void> {
    const { listeners } = this.#parts;
    if (listeners.reacting) await listeners.reacting;
    // Only the turn of another worker delays a step.
    const delayMs = this.#stepInMs;
    if (delayMs > 0 && delayMs !== Infinity) await this.#look();
    // Each job that ends from here on frees a slot that `wanted` does not count.
    const endings = this.#endings.next();
    const free = this.#free;
    let wanted = this.#wanted;
    this.#hasLostRace = false;
    const endsFirst = wanted > 0 && this.#parts.handover.mustEndFirst(endings);
    if (endsFirst && (await endsFirst)) wanted = 0;
    // What a share leaves is for the others first.
    const restMs = wanted < free ? this.#claimInMs : 0;
    if (wanted > 0) [this.#claimInMs, this.#share, this.#hasLeftJob] = [Infinity, 0, false];
    const waitingForSpace = this.#endings.waitingForSpace + this.#parts.turns.orphans;
    wanted = Math.min(wanted, this.#throttle.allowance(waitingForSpace));
    const result = await this.#exchange.run({
      endings,
      wanted,
      fence: this.#fence as Check,
      take: (jobs, isUncounted) => this.#take(jobs, isUncounted),
    });
    if (result === 'more') this.#claimInMs = Math.min(this.#claimInMs, restMs);
    else if (result === 'promised') this.#claimInMs = Math.min(this.#claimInMs, promisedMs);
    else if (result === 'outdated') this.invalidate();
    else if (result === 'overtaken') {
      this.#hasLostRace = true;
      this.#wakeInTurn();
    }
  }

  /** Before its turn, a worker claims only its share, unless it needs a commit anyway. */
  get #wanted(): number {
    const hasEndings = this.#endings.pending.length > 0;
    if (this.#claimInMs === Infinity || (hasEndings && this.#hasLostRace)) return 0;
    return this.#claimInMs === 0 || hasEndings ? this.#free : Math.min(this.#free, this.#share);
  }

  /**
   * A read costs less than a commit that finds nothing. If the watch reports a job meanwhile, the
   * read mostly finds that one, which another worker is about to claim. So a single job is then
   * left to the next look. It may be an older one after all, so the next look leaves none.
   */
  async #look(): Promise<void> {
    this.#claimInMs = Infinity;
    const { length } = await this.#jobStore.paths({ prefix: 'waiting/', limit: 2 });
    this.#hasLeftJob = length === 1 && this.#claimInMs !== Infinity && !this.#hasLeftJob;
    if (length === 0 || this.#hasLeftJob) return;
    const delayMs = (await this.#exchange.isAllPromised(length)) ? promisedMs : 0;
    this.#claimInMs = Math.min(this.#claimInMs, delayMs);
  }

  /** The fence is read first. So it is outdated if the rules are. */
  async #readRules(): Promise<void> {
    const { key, revision } = await this.#jobStore.read(fencePath);
    const [rules] = await Promise.all([
      readRules(this.#jobStore),
      this.#parts.handover.readHints(),
    ]);
    this.#fence = { key, revision };
    this.#isPaused = rules.isPaused === true;
    this.#limiter.setRules(rules);
  }

  /** Makes sure that no earlier claim can still commit, and then believes the store. */
  async #reconcile(): Promise<void> {
    this.#isUnsure = false;
    // A step that was under way may have used up the wake-up, and judged by the old rules.
    this.#claimInMs = 0;
    this.#endings.unpark();
    await this.#presence.renew();
    await this.#readRules();
    const dropReplaced = await readReplaced(this.#jobStore, this.#endings.pending);
    // A job that finishes during the read is in its result, and must not start again.
    const known = new Set(this.#slots.attempts.map(({ stored }) => stored.key));
    for (const { job } of this.#endings.pending) known.add(job.key);
    const jobs = await this.#jobStore.jobs({ prefix: this.#exchange.path });
    const owned = new Set(jobs.map(({ key }) => key));
    const missing = this.#slots.attempts.filter(({ stored }) => !owned.has(stored.key));
    await Promise.all(missing.map((attempt) => attempt.missing()));
    await this.#endings.keepOnly(owned, dropReplaced);
    await this.#parts.handover.readStopping();
    await this.#take(
      jobs.filter(({ key }) => !known.has(key)),
      this.#exchange.wasUncounted,
    );
  }

  /**
   * Starts the jobs of a claim, and gives back those that must not begin. Resolves to the number
   * that it has started. `isUncounted`: the claim has relied on an ample `activeMax`.
   */
  async #take(jobs: readonly StoredJob[], isUncounted: boolean): Promise<number> {
    const { listeners, closing } = this.#parts;
    this.#parts.handover.noteClaim(jobs);
    const hasCapacity = !isUncounted || jobs.length === 0 || (await this.#limiter.mayBegin());
    const isPassed = jobs.some(isOffered) ? await this.#parts.handover.passedAmong(jobs) : [];
    if (listeners.reacting) await listeners.reacting;
    let count = 0;
    for (const [at, job] of jobs.entries()) {
      if (isPassed[at] || !hasCapacity || closing.aborted || this.#presence.signal.aborted) {
        this.#endings.pending.push(moved(job, isPassed[at] ? 'blocked' : 'waiting'));
        continue;
      }
      count += 1;
      const attempt = new Attempt(job, this.#parts);
      this.#slots.take(attempt);
      this.#isolation.enter(attempt);
    }
    this.#throttle.noteStarts(count);
    return count;
  }

  #ended(attempt: Attempt, outcome: Outcome | undefined): void {
    this.#isolation.leave(attempt);
    if (outcome) this.#endings.pending.push(outcome);
    else this.#parts.handover.noteEnd(attempt.stored);
    // The commit that makes room under a limit also takes it.
    if (this.#limiter.isScarce) this.#claimInMs = 0;
    const isRemoved =
      (outcome?.isCompleted || attempt.hasFinished) && !attempt.stored.record.keepMs;
    if (isRemoved && this.#throttle.noteFreedSpace()) this.#claimInMs = 0;
    this.#slots.free(attempt);
  }
}
