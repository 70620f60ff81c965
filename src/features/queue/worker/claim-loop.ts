/**
 * The main loop of a job queue worker. `#round` shows the whole life of a job:
 *
 *     claim    a commit moves the job's key from `waiting/` to `active/WORKER/CLAIM/`
 *     run      an `Attempt` calls the handler, and ends with an outcome
 *     finish   a later commit stores the outcome, and the worker emits its event
 *
 * The worker has one _slot_ for each job that it may run concurrently. The loop has one commit in
 * flight at a time. Each commit stores the pending outcomes and claims as many jobs as there are
 * free slots. Nothing is prefetched, and jobs that finish together share a commit.
 *
 * The loop knows nothing about limits, groups, etcd's tickets, poison jobs or a full store. Those
 * are _policies_ (`policies.ts`), which attach _hooks_ to the named points in this file
 * (`hooks.ts`). To follow an ordinary job, skip every line that mentions `hooks`.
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

import type { Change as KeyChange } from '../../../for-features.ts';
import { checkSuccessors, moved, noReserve, openBatchOf, reserve } from '../changes.ts';
import { readHints } from '../groups/hints.ts';
import type { Check, StoredJob } from '../job-store.ts';
import { fencePath } from '../keys.ts';
import { readRules } from '../rules.ts';
import { Attempt, type AttemptParts } from './attempt.ts';
import {
  type Claim,
  type ClaimResult,
  type Commit,
  type CommitResult,
  capacityOf,
  isContended,
} from './commit.ts';
import { Demand, type NewJobs } from './demand.ts';
import { anyApplies, around, type Hooks, hooksOf, type Policy, type PutBack } from './hooks.ts';
import type { Listeners } from './listeners.ts';
import type { Outcome } from './outcome.ts';
import { PendingOutcomes, type SentCommit } from './pending-outcomes.ts';
import type { Rotation } from './rotation.ts';
import type { Slots } from './slots.ts';
import { Task } from './task.ts';

export interface ClaimParts extends Omit<AttemptParts, 'onEnd'> {
  readonly concurrency: number;
  readonly listeners: Listeners;
  readonly slots: Slots;
  readonly rotation: Rotation;
}

/** `drain` gives up after this many consecutive failed steps. */
const drainFailuresMax = 3;

export class ClaimLoop {
  readonly demand: Demand = new Demand();
  readonly outcomes: PendingOutcomes;
  /**
   * The number of the next claim. Each claim has its own key prefix, so the key of an active job is
   * never reused.
   */
  serial = 0;
  /** Whether a commit or the watch failed, so that the state in memory may differ from the store. */
  needsReconcile = false;
  readonly #parts: AttemptParts & ClaimParts;
  readonly #hooks: Hooks;
  readonly #task: Task;
  /** The path prefix of this worker's active jobs. */
  readonly #activePath: string;
  /** The revision of the fence key that commits must check. `undefined` until the rules are read. */
  #fence: Check | undefined;
  /** Set by `drain`. `failures` counts the consecutive steps that failed with no job running. */
  #draining: { readonly resolve: () => void; failures: number } | undefined;

  constructor(parts: ClaimParts, policiesFor: (loop: ClaimLoop) => readonly Policy[]) {
    this.#parts = { ...parts, onEnd: (attempt, outcome) => this.#endAttempt(attempt, outcome) };
    this.outcomes = new PendingOutcomes(parts.jobStore);
    this.#task = new Task(parts.presence, () => this.#step());
    this.#activePath = `active/${parts.presence.name}/`;
    this.#hooks = hooksOf(policiesFor(this));
    parts.slots.onFree = () => this.requestStep();
  }

  /** Makes one commit, which finishes the jobs that have run and claims new ones, and runs those. */
  async #round(): Promise<ClaimResult['kind']> {
    const { jobStore, listeners } = this.#parts;
    const hooks = this.#hooks;
    if (listeners.reacting) await listeners.reacting;
    // A finite delay means that another worker had first pick, so check whether any job is left.
    const delayMs = this.#stepInMs;
    if (delayMs > 0 && delayMs !== Infinity) await this.#checkForJobs();

    // Decide what to store, and how many jobs to claim. An attempt that ends after this point waits
    // for the next round.
    const outcomes = hooks.beforeStore.find((hook) => hook.when())?.run() ?? this.outcomes.next();
    const freeSlots = this.#freeSlots;
    let wanted = this.demand.nextClaim(freeSlots, { hasOutcomes: outcomes.length > 0 });
    for (const hook of hooks.defersClaim)
      if (wanted > 0 && hook.when(outcomes) && (await hook.run(outcomes))) wanted = 0;
    const { hasBacklog } = this.demand;
    const restMs = this.demand.beginClaim({ wanted, freeSlots });
    const [pending, parked] = [this.outcomes.pending.length, this.outcomes.parked.length];
    const claim: Claim = { outcomes, wanted, pending, parked, hasBacklog };
    for (const hook of hooks.beforeClaim) if (hook.when(claim)) await hook.run(claim);
    if (this.#isEmpty(outcomes.length, claim.wanted)) return 'skipped';

    // Commit, finish the jobs whose outcomes were stored, and run the jobs that were claimed.
    const commit = this.#build(claim);
    const result = await around(hooks.aroundClaim, commit, async () => {
      const sent = await around(hooks.aroundCommit, commit, () => this.#send(commit));
      if (sent.kind !== 'committed') return sent;
      for (const outcome of sent.stored) this.#finish(outcome);
      const jobs = sent.claimed.map((entry) => jobStore.jobOf(entry));
      return { ...sent, started: commit.limit > 0 ? await this.#run(jobs) : 0 };
    });

    if (result.kind === 'outdated') this.invalidate();
    else if (result.kind === 'overtaken') {
      this.demand.recordOvertaken();
      this.wakeInRotation();
    } else if (result.hasMore) this.demand.recordBacklog(restMs);
    return result.kind;
  }

  /** Builds the commit for a claim: the outcomes that fit, and the number of jobs to claim. */
  #build(claim: Claim): Commit {
    const { jobStore, presence } = this.#parts;
    const fences = [presence, this.#fence as Check];
    const isConcurrent = isContended(this.#parts);
    const batch = openBatchOf(jobStore, claim.outcomes, { fences, isConcurrent });
    let allowed = claim.wanted;
    for (const hook of this.#hooks.capsClaim)
      if (hook.when(claim, batch.count)) allowed = Math.min(allowed, hook.run(claim, batch.count));
    const limit = Math.max(0, Math.min(allowed, capacityOf(this.#parts, batch, claim)));
    const to = `${jobStore.prefix}${this.#activePath}${this.serial.toString(36)}/`;
    if (limit > 0) this.serial += 1;
    // A full store must accept claims and removals, but not job records that grow it.
    const options = batch.bytes === 0 ? reserve : noReserve;
    return {
      claim,
      batch,
      mayClaim: allowed > 0,
      limit,
      picked: undefined,
      isRefill: false,
      exhausts: undefined,
      to,
      method: 'move',
      options,
    };
  }

  /** Sends a commit. Its `move` is what claims the first waiting jobs. */
  async #send(commit: Commit): Promise<CommitResult> {
    const { jobStore } = this.#parts;
    const { batch, limit, to, mayClaim } = commit;
    if (this.#isEmpty(batch.count, limit)) return { kind: 'skipped', hasMore: mayClaim };
    batch.writer.flush(commit);
    if (limit > 0 && commit.method !== 'named')
      batch.write.move({ prefix: `${jobStore.prefix}waiting/`, limit }, to);
    let sent: SentCommit;
    try {
      sent = await this.outcomes.commit(commit);
    } catch (error) {
      const hook = this.#hooks.onCommitError.find((one) => one.when(error, commit));
      if (hook === undefined) throw error;
      return hook.run(error, commit);
    }
    const { response, stored } = sent;
    if (!response.succeeded) return { kind: 'outdated', response };
    const { revision = 0, moved: renamed = [] } = response;
    const claimed = commit.picked?.map((entry) => ({ ...entry, revision })) ?? renamed;
    const hasMore = limit > 0 ? response.hasMore === true : mayClaim;
    return { kind: 'committed', revision, stored, claimed, hasMore };
  }

  /**
   * Starts an attempt for each claimed job, and returns to the queue those that must not start.
   * Resolves to the number started.
   */
  async #run(jobs: readonly StoredJob[]): Promise<number> {
    const { listeners, closing, presence, slots } = this.#parts;
    const hooks = this.#hooks;
    const putBack: PutBack = new Map();
    for (const hook of hooks.afterClaim)
      if (hook.when(jobs, putBack)) await hook.run(jobs, putBack);
    if (listeners.reacting) await listeners.reacting;
    let started = 0;
    for (const job of jobs) {
      if (putBack.has(job) || closing.aborted || presence.signal.aborted) {
        this.outcomes.add(moved(job, putBack.get(job) ?? 'waiting'));
        continue;
      }
      started += 1;
      const attempt = new Attempt(job, this.#parts);
      slots.take(attempt);
      around(hooks.aroundStart, attempt, () => attempt.begin());
    }
    return started;
  }

  /**
   * Frees the slot of an attempt, which triggers the round that stores its outcome. There is no
   * outcome if the job was lost, or if `job.finish` has completed it.
   */
  #endAttempt(attempt: Attempt, outcome: Outcome | undefined): void {
    if (outcome) this.outcomes.add(outcome);
    else this.#finish({ job: attempt.stored });
    this.#parts.slots.free(attempt);
    for (const hook of this.#hooks.afterAttempt)
      if (hook.when(attempt, outcome)) hook.run(attempt, outcome);
  }

  /** Handles a job that is no longer active. `onCommit` emits the event of its stored outcome. */
  #finish({ job, onCommit }: Pick<Outcome, 'job' | 'onCommit'>): void {
    for (const hook of this.#hooks.afterFinish) if (hook.when(job)) hook.run(job);
    onCommit?.();
  }

  /** One run of the loop's task: gets up to date, makes a round, and schedules the next step. */
  async #step(): Promise<void> {
    const { slots, presence } = this.#parts;
    try {
      if (this.needsReconcile) await this.#reconcile();
      else if (this.#fence === undefined) await this.#readRules();
      for (const hook of this.#hooks.beforeStep) if (hook.when()) await hook.run();
      // The retries in a full store belong to one step, because each separate step would reset the
      // task's backoff and the count of failures.
      while ((await this.#round()) === 'full')
        if (this.#stepInMs > 0 || this.needsReconcile || presence.signal.aborted) break;
      for (const hook of this.#hooks.afterStep) if (hook.when()) await hook.run();
    } catch (error) {
      this.invalidate();
      const draining = this.#draining;
      if (draining && slots.taken === 0 && ++draining.failures >= drainFailuresMax)
        draining.resolve();
      throw error;
    }
    if (this.#draining) this.#draining.failures = 0;
    const delayMs = this.#stepInMs;
    if (delayMs !== Infinity) this.#task.wake(delayMs);
    else if (slots.taken === 0) this.#draining?.resolve();
  }

  /**
   * How long until the current state needs another step. `Infinity` means not until an attempt
   * finishes or the watch reports a job.
   */
  get #stepInMs(): number {
    if (this.needsReconcile || this.outcomes.pending.length > 0) return 0;
    if (anyApplies(this.#hooks.beforeStep)) return 0;
    return this.#freeSlots > 0 ? this.demand.claimInMs : Infinity;
  }

  get #freeSlots(): number {
    const { closing, concurrency, slots } = this.#parts;
    const isStopped = closing.aborted || anyApplies(this.#hooks.blocksClaims);
    return isStopped ? 0 : concurrency - slots.taken;
  }

  /** Whether a commit with this many outcomes and claims is not worth sending. */
  #isEmpty(outcomes: number, claims: number): boolean {
    return outcomes === 0 && claims === 0 && !anyApplies(this.#hooks.forcesCommit);
  }

  async #checkForJobs(): Promise<void> {
    const count = await this.demand.check(this.#parts.jobStore);
    if (count === 0) return;
    const hook = this.#hooks.onJobsFound.find((one) => one.when(count));
    this.demand.raise(hook ? await hook.run(count) : 0);
  }

  /**
   * Reads the stored state that switches policies on. The fence is read first, so that if that
   * state is outdated, the fence revision is too, and the next commit fails.
   */
  async #readRules(): Promise<void> {
    const { jobStore } = this.#parts;
    const { key, revision } = await jobStore.read(fencePath);
    const [rules, hints] = await Promise.all([readRules(jobStore), readHints(jobStore)]);
    this.#fence = { key, revision };
    for (const hook of this.#hooks.onRules) if (hook.when(rules, hints)) hook.run(rules, hints);
  }

  /**
   * Resynchronizes with the store. Rewriting the worker's key first ensures that no earlier claim
   * can still commit. The worker then aborts attempts whose job is gone, and starts any claimed job
   * that it did not know about.
   */
  async #reconcile(): Promise<void> {
    const { jobStore, presence, slots } = this.#parts;
    this.needsReconcile = false;
    // A step that was in progress may have consumed the wake-up while it still used the old rules.
    this.demand.raise();
    this.outcomes.unpark();
    await presence.renew();
    await this.#readRules();
    const dropReplaced = await checkSuccessors(jobStore, this.outcomes.pending);
    // Collect the known jobs before the read. A job that finishes during the read is still in its
    // result, and must not be started again.
    const known = new Set(slots.attempts.map(({ stored }) => stored.key));
    for (const { job } of this.outcomes.pending) known.add(job.key);
    const jobs = await jobStore.jobs({ prefix: this.#activePath });
    const owned = new Set(jobs.map(({ key }) => key));
    const missing = slots.attempts.filter(({ stored }) => !owned.has(stored.key));
    await Promise.all(missing.map((attempt) => attempt.handleMissingKey()));
    const gone = this.outcomes.keepOnly(owned, dropReplaced);
    for (const { outcome } of gone) this.#finish({ job: outcome.job });
    await Promise.all(gone.map(({ outcome, wasSent }) => outcome.onGone?.(wasSent)));
    for (const hook of this.#hooks.onReconcile) if (hook.when()) await hook.run();
    await this.#run(jobs.filter(({ key }) => !known.has(key)));
  }

  /**
   * Signals that jobs may be waiting. The worker claims its share of the new `jobs` immediately,
   * and tries for more after `delayMs`, which lets other workers go first.
   */
  wake(delayMs = 0, jobs?: NewJobs): void {
    this.demand.raise(delayMs, jobs);
    this.#schedule(jobs?.share ? 0 : delayMs);
  }

  /** Like `wake`, with a delay that differs for each worker, so that they do not claim together. */
  wakeInRotation(turn: number = this.serial): void {
    this.wake(this.#parts.rotation.claimDelayMs(turn));
  }

  /** Signals that another worker has claimed at least `count` jobs, or all that were waiting. */
  lowerDemand(count: number): void {
    this.demand.lower(count);
    if (this.#stepInMs === Infinity) this.#task.cancelDelayedWake();
  }

  /**
   * Signals that claims have been blocked or unblocked, without suggesting that new jobs are
   * waiting. If the worker has jobs to claim, it does so in rotation.
   */
  reschedule(turn: number): void {
    this.#schedule(this.#parts.rotation.claimDelayMs(turn));
  }

  /**
   * Schedules a step, if the current state needs one. If not, the timer of an earlier call is
   * cancelled, because it would cut the next delay short.
   */
  #schedule(delayMs: number): void {
    if (this.#stepInMs === Infinity) this.#task.cancelDelayedWake();
    else this.#task.wake(delayMs);
  }

  /** Whether the worker has read the queue's rules as they were at `revision`, or older ones. */
  hasRulesOf(revision: number): boolean {
    return this.#fence !== undefined && this.#fence.revision < revision;
  }

  /** Makes the loop take a step, without suggesting that new jobs are waiting. */
  requestStep(): void {
    this.#task.wake();
  }

  /**
   * Signals that anything may have changed, including this worker's own jobs. The next step
   * re-reads them.
   */
  invalidate(): void {
    this.needsReconcile = true;
    this.wake();
  }

  /**
   * Handles a change that the worker's watch has reported. A write to the fence key means that a
   * rule changed, or that a running job was cancelled.
   */
  handleKeyChange(path: string, change: KeyChange): void {
    if (path === fencePath && change.revision > (this.#fence?.revision ?? 0)) this.invalidate();
    for (const hook of this.#hooks.onKeyChange) if (hook.when(path, change)) hook.run(path, change);
  }

  /**
   * Winds down a closing worker. Resolves when no job is running and all outcomes are committed,
   * except for those that a full store has no space for.
   */
  drain(): Promise<void> {
    this.outcomes.unpark();
    for (const attempt of this.#parts.slots.attempts) if (!attempt.hasBegun) attempt.requeue();
    return new Promise((resolve) => {
      this.#draining = { resolve, failures: 0 };
      this.#task.wake();
    });
  }

  /**
   * Aborts all attempts after the worker has lost its lease. Pending outcomes are still committed,
   * unless another worker takes their jobs over first.
   */
  async abandon(reason: Error): Promise<void> {
    for (const attempt of this.#parts.slots.attempts) attempt.lose(reason);
    await this.outcomes.abandon();
  }
}
