/**
 * The main loop of a job queue worker: it claims waiting jobs, starts an `Attempt` for each, and
 * commits their outcomes.
 *
 * To claim a job is to move its key from `waiting/` to `active/WORKER/`. The worker has one _slot_
 * for each job that it may run concurrently. The loop has one commit in flight at a time. Each
 * commit stores the outcomes of finished attempts and claims as many jobs as there are free slots.
 * Nothing is prefetched, and jobs that finish together share a commit. This class decides when to
 * commit and how many jobs to request, and `ClaimCommitter` builds the commit.
 *
 * The loop is level-triggered. Events only update its state, and after each step `#stepInMs`
 * derives from that state when the next one is needed. A step therefore does not have to finish
 * everything that it was woken for.
 *
 * A worker must not commit on the basis of outdated state. Every commit is therefore conditional on
 * the worker's key, which disappears with its lease, and on the queue's _fence_ key, which is
 * written when the queue is paused, its limits change, or a running job is cancelled. After a
 * failed commit or watch, the loop re-reads its jobs from the store (`#reconcile`).
 */

import { checkSuccessors, moved } from '../changes.ts';
import { isNewlyAdmitted } from '../groups/group-queue.ts';
import type { PriorityGate } from '../groups/priority-gate.ts';
import type { Check, JobStore, StoredJob } from '../job-store.ts';
import { fencePath } from '../keys.ts';
import { readRules } from '../rules.ts';
import { Attempt, type AttemptParts } from './attempt.ts';
import { ClaimCommitter } from './claim-committer.ts';
import { type Isolation, isolationOf } from './isolation.ts';
import { Limiter } from './limits/limiter.ts';
import { ParkedAnnouncements } from './limits/parked.ts';
import type { Listeners } from './listeners.ts';
import type { Outcome } from './outcome.ts';
import { PendingOutcomes } from './pending-outcomes.ts';
import type { Presence } from './presence.ts';
import type { Rotation } from './rotation.ts';
import type { Slots } from './slots.ts';
import { fullStoreRetryMs, Task } from './task.ts';
import { Throttle } from './throttle.ts';

export interface ClaimParts extends Omit<AttemptParts, 'onEnd'> {
  readonly concurrency: number;
  readonly listeners: Listeners;
  readonly slots: Slots;
  readonly rotation: Rotation;
  readonly priorityGate: PriorityGate;
}

/**
 * On etcd, how long to wait before checking again when the tickets of other workers cover all
 * waiting jobs (`tickets.ts`).
 */
const ticketRecheckMs = 100;

/** `drain` gives up after this many consecutive failed steps. */
const drainFailuresMax = 3;

export class ClaimLoop {
  readonly #parts: AttemptParts & ClaimParts;
  readonly #jobStore: JobStore;
  readonly #presence: Presence;
  readonly #task: Task;
  /** Periodically retries one _parked_ outcome, which a full store had no space for. */
  readonly #unparking: Task;
  readonly #limiter: Limiter;
  readonly #parked: ParkedAnnouncements;
  readonly #isolation: Isolation;
  readonly #slots: Slots;
  readonly #outcomes: PendingOutcomes;
  readonly #committer: ClaimCommitter;
  readonly #throttle: Throttle;
  /**
   * How long to wait before claiming jobs for a free slot. A value above 0 means that another
   * worker has first pick of the new jobs, so this one checks with a read before it commits.
   *
   * Invariant: the value is `Infinity` only if the latest read or claim found no job that may
   * start, or is still in flight, and neither the watch nor the limiter has called `wake` since it
   * began.
   */
  #claimInMs = Infinity;
  /** How many of the new jobs are assigned to this worker. It claims those without waiting. */
  #share = 0;
  /** Whether the last check left a job to another worker, with no claim since then. */
  #hasLeftJob = false;
  /**
   * Whether the last commit failed because of another worker's claim. If so, the pending outcomes
   * are committed without a claim.
   */
  #hasLostRace = false;
  /**
   * Whether a commit or the watch failed, so that the state in memory may differ from the store.
   */
  #needsReconcile = false;
  /**
   * The revision of the fence key that commits must check. `undefined` until the rules are read.
   */
  #fence: Check | undefined;
  #isPaused = false;
  #failures = 0;
  #onDrained: (() => void) | undefined;

  constructor(parts: ClaimParts) {
    const { jobStore, presence, slots } = parts;
    this.#parts = {
      ...parts,
      onEnd: (attempt, outcome) => this.#handleAttemptEnd(attempt, outcome),
    };
    this.#jobStore = jobStore;
    this.#presence = presence;
    this.#slots = slots;
    this.#task = new Task(presence, () => this.#step());
    this.#unparking = new Task(presence, async () => {
      this.#outcomes.unpark(1);
      this.#task.wake();
    });
    this.#outcomes = new PendingOutcomes(jobStore, presence, {
      onLeave: (job) => parts.priorityGate.recordJobEnd(job),
      onSpace: () => this.wake(),
    });
    this.#throttle = new Throttle({
      concurrency: parts.concurrency,
      signal: presence.signal,
      onDue: () => this.wake(),
    });
    this.#parked = new ParkedAnnouncements(jobStore, presence, this.#outcomes);
    this.#limiter = new Limiter(
      { ...parts, parked: this.#parked },
      {
        onCapacity: () => this.#wakeInRotation(),
        onDue: () => this.#task.wake(),
      },
    );
    this.#committer = new ClaimCommitter({
      ...parts,
      limiter: this.#limiter,
      outcomes: this.#outcomes,
    });
    this.#isolation = isolationOf(jobStore);
    const onFree = (): void => this.#task.wake();
    slots.onFree = onFree;
    this.#isolation.listeners.add(onFree);
    presence.signal.addEventListener('abort', () => this.#isolation.listeners.delete(onFree));
  }

  /**
   * Signals that jobs may be waiting. The worker claims `share` of them immediately, and tries for
   * more after `delayMs`, which lets other workers go first.
   */
  wake(delayMs = 0, share = 0): void {
    this.#claimInMs = Math.min(this.#claimInMs, delayMs);
    this.#share += share;
    this.#task.wake(share > 0 ? 0 : delayMs);
  }

  /**
   * Signals that anything may have changed, including this worker's own jobs. The next step
   * re-reads them.
   */
  invalidate(): void {
    this.#needsReconcile = true;
    this.#parked.mustRead = true;
    this.wake();
  }

  /** Handles a write to the fence key: a rule changed, or a running job was cancelled. */
  handleFence(revision: number): void {
    if (this.#fence === undefined || revision > this.#fence.revision) this.invalidate();
  }

  /** Handles another worker returning unused starts to the rate limit. */
  handleRefund(): void {
    if (this.#limiter.isThrottled) this.#wakeInRotation();
  }

  /**
   * Handles a worker announcing that some of its active jobs are not running (`limits/parked.ts`).
   */
  handleParked(): void {
    this.#parked.mustRead = true;
    if (this.#limiter.isScarce) this.#wakeInRotation();
  }

  /**
   * Winds down a closing worker. Resolves when no job is running and all outcomes are committed,
   * except for those that a full store has no space for.
   */
  drain(): Promise<void> {
    this.#outcomes.beginClosing();
    for (const attempt of this.#slots.attempts) if (!attempt.hasBegun) attempt.requeue();
    return new Promise((resolve) => {
      this.#onDrained = resolve;
      this.#task.wake();
    });
  }

  /**
   * Aborts all attempts after the worker has lost its lease. Pending outcomes are still committed,
   * unless another worker takes their jobs over first.
   */
  async abandon(reason: Error): Promise<void> {
    for (const attempt of this.#slots.attempts) attempt.lose(reason);
    await this.#outcomes.abandon();
  }

  /**
   * Wakes the loop after a delay that differs for each worker, so that they do not all claim
   * together.
   */
  #wakeInRotation(): void {
    this.wake(this.#parts.rotation.claimDelayMs(this.#committer.serial));
  }

  async #step(): Promise<void> {
    const { priorityGate, closing } = this.#parts;
    try {
      if (this.#needsReconcile) await this.#reconcile();
      else if (this.#fence === undefined) await this.#readRules();
      if (priorityGate.stopped.length > 0) await priorityGate.freeStopped();
      await this.#claimWhatFits();
      if (this.#outcomes.parked.length > 0) await this.#handleParkedOutcomes();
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

  /**
   * Handles outcomes that a full store has no space for: schedules a retry and, under `activeMax`,
   * tells the other workers that those jobs are not running.
   */
  async #handleParkedOutcomes(): Promise<void> {
    this.#unparking.wake(fullStoreRetryMs);
    if (this.#needsReconcile || !(this.#limiter.isScarce || this.#limiter.isAmple)) return;
    const running = this.#slots.attempts.flatMap((one) => (one.hasFinished ? [] : one.stored));
    await this.#parked.announce(this.#committer.serial, running);
  }

  /**
   * How long until the current state needs another step. `Infinity` means not until an attempt
   * finishes or the watch reports a job.
   */
  get #stepInMs(): number {
    if (this.#needsReconcile || this.#outcomes.pending.length > 0) return 0;
    if (this.#parts.priorityGate.stopped.length > 0) return 0;
    if (this.#freeSlots <= 0) return Infinity;
    return this.#share > 0 ? 0 : this.#claimInMs;
  }

  get #freeSlots(): number {
    const { closing, concurrency } = this.#parts;
    const isStopped = closing.aborted || this.#isPaused || this.#isolation.isHeld;
    return isStopped ? 0 : concurrency - this.#slots.taken;
  }

  /**
   * Commits, and immediately retries with a smaller commit each time a full store rejects it. The
   * retries belong to one step, because each separate step would reset the backoff and `#failures`.
   */
  async #claimWhatFits(): Promise<void> {
    for (;;) {
      const { rejections } = this.#outcomes;
      await this.#claim();
      const isOver = this.#stepInMs > 0 || this.#needsReconcile || this.#presence.signal.aborted;
      if (isOver || rejections === this.#outcomes.rejections) return;
    }
  }

  async #claim(): Promise<void> {
    const { listeners } = this.#parts;
    if (listeners.reacting) await listeners.reacting;
    // A finite delay means that another worker had first pick, so check whether any job is left.
    const delayMs = this.#stepInMs;
    if (delayMs > 0 && delayMs !== Infinity) await this.#checkForJobs();
    // An attempt that finishes after this point frees a slot that `wanted` does not include.
    const outcomes = this.#outcomes.next();
    const free = this.#freeSlots;
    let wanted = this.#wanted;
    this.#hasLostRace = false;
    const commitsFirst = wanted > 0 && this.#parts.priorityGate.mustCommitBeforeClaim(outcomes);
    if (commitsFirst && (await commitsFirst)) wanted = 0;
    // If this worker claims only its share, the other workers get first pick of the remaining jobs.
    const restMs = wanted < free ? this.#claimInMs : 0;
    if (wanted > 0) [this.#claimInMs, this.#share, this.#hasLeftJob] = [Infinity, 0, false];
    const waitingForSpace = this.#outcomes.waitingForSpace + this.#parts.rotation.orphans;
    wanted = Math.min(wanted, this.#throttle.allowance(waitingForSpace));
    const result = await this.#committer.run({
      outcomes,
      wanted,
      fence: this.#fence as Check,
      startJobs: (jobs) => this.#startClaimed(jobs),
    });
    if (result === 'more') this.#claimInMs = Math.min(this.#claimInMs, restMs);
    else if (result === 'promised') this.#claimInMs = Math.min(this.#claimInMs, ticketRecheckMs);
    else if (result === 'outdated') this.invalidate();
    else if (result === 'overtaken') {
      this.#hasLostRace = true;
      this.#wakeInRotation();
    }
  }

  /**
   * How many jobs to claim now. While other workers have first pick, this one claims only its
   * share, unless it has outcomes to commit anyway.
   */
  get #wanted(): number {
    const hasEndings = this.#outcomes.pending.length > 0;
    if (this.#claimInMs === Infinity || (hasEndings && this.#hasLostRace)) return 0;
    return this.#claimInMs === 0 || hasEndings
      ? this.#freeSlots
      : Math.min(this.#freeSlots, this.#share);
  }

  /**
   * Checks with a read whether any job is waiting, which is cheaper than a commit that finds
   * nothing.
   *
   * If the watch reports a new job during the read, a single result is probably that job, which
   * another worker is about to claim. It is therefore left for the next check. It may be an older
   * job after all, so the next check never leaves one.
   */
  async #checkForJobs(): Promise<void> {
    this.#claimInMs = Infinity;
    const { length } = await this.#jobStore.paths({ prefix: 'waiting/', limit: 2 });
    this.#hasLeftJob = length === 1 && this.#claimInMs !== Infinity && !this.#hasLeftJob;
    if (length === 0 || this.#hasLeftJob) return;
    const delayMs = (await this.#committer.isAllPromised(length)) ? ticketRecheckMs : 0;
    this.#claimInMs = Math.min(this.#claimInMs, delayMs);
  }

  /**
   * Reads the paused state, the limits, and the hints that tell `PriorityGate` which checks it can
   * skip. The fence is read first, so that if they are outdated, the fence revision is too, and the
   * next commit fails.
   */
  async #readRules(): Promise<void> {
    const { key, revision } = await this.#jobStore.read(fencePath);
    const [rules] = await Promise.all([
      readRules(this.#jobStore),
      this.#parts.priorityGate.readHints(),
    ]);
    this.#fence = { key, revision };
    this.#isPaused = rules.isPaused === true;
    this.#limiter.setRules(rules);
  }

  /**
   * Resynchronizes with the store. Rewriting the worker's key first ensures that no earlier claim
   * can still commit. The worker then aborts attempts whose job is gone, and starts any claimed job
   * that it did not know about.
   */
  async #reconcile(): Promise<void> {
    this.#needsReconcile = false;
    // A step that was in progress may have consumed the wake-up while it still used the old rules.
    this.#claimInMs = 0;
    this.#outcomes.unpark();
    await this.#presence.renew();
    await this.#readRules();
    const dropReplaced = await checkSuccessors(this.#jobStore, this.#outcomes.pending);
    // Collect the known jobs before the read. A job that finishes during the read is still in its
    // result, and must not be started again.
    const known = new Set(this.#slots.attempts.map(({ stored }) => stored.key));
    for (const { job } of this.#outcomes.pending) known.add(job.key);
    const jobs = await this.#jobStore.jobs({ prefix: this.#committer.path });
    const owned = new Set(jobs.map(({ key }) => key));
    const missing = this.#slots.attempts.filter(({ stored }) => !owned.has(stored.key));
    await Promise.all(missing.map((attempt) => attempt.handleMissingKey()));
    await this.#outcomes.keepOnly(owned, dropReplaced);
    await this.#parts.priorityGate.readStopping();
    this.#parts.priorityGate.forgetLastClaim();
    await this.#startClaimed(jobs.filter(({ key }) => !known.has(key)));
  }

  /**
   * Starts an attempt for each claimed job, and returns to the queue those that must not start.
   * Resolves to the number started.
   */
  async #startClaimed(jobs: readonly StoredJob[]): Promise<number> {
    const { listeners, closing } = this.#parts;
    const checking = this.#parts.priorityGate.recordClaim(jobs);
    const isOutrankedAt = checking ? await checking : [];
    const isDisplacedAt = jobs.some(isNewlyAdmitted)
      ? await this.#parts.priorityGate.displacedAmong(jobs)
      : [];
    if (listeners.reacting) await listeners.reacting;
    let count = 0;
    for (const [at, job] of jobs.entries()) {
      const mustYield = isDisplacedAt[at] || isOutrankedAt[at];
      if (mustYield || closing.aborted || this.#presence.signal.aborted) {
        this.#outcomes.pending.push(moved(job, isDisplacedAt[at] ? 'blocked' : 'waiting'));
        continue;
      }
      count += 1;
      const attempt = new Attempt(job, this.#parts);
      this.#slots.take(attempt);
      this.#isolation.enter(attempt);
    }
    this.#throttle.recordStarts(count);
    return count;
  }

  #handleAttemptEnd(attempt: Attempt, outcome: Outcome | undefined): void {
    this.#isolation.leave(attempt);
    if (outcome) this.#outcomes.pending.push(outcome);
    else this.#parts.priorityGate.recordJobEnd(attempt.stored);
    // When workers compete for `activeMax`, claim immediately, so that the commit that frees
    // capacity also uses it.
    if (this.#limiter.isScarce) this.#claimInMs = 0;
    const isRemoved =
      (outcome?.isCompleted || attempt.hasFinished) && !attempt.stored.record.keepMs;
    if (isRemoved && this.#throttle.recordFreedSpace()) this.#claimInMs = 0;
    this.#slots.free(attempt);
  }
}
