/**
 * The background work that every job queue worker does in addition to running handlers.
 *
 * `Maintenance` owns the worker's watch on the queue's `meta/` keys, and routes each change to the
 * claim loop (the worker's main loop, which takes waiting jobs) or to one of these tasks:
 *
 * - Promotion (in this file) moves delayed jobs into the queue when they become due.
 * - `Recovery` takes over the jobs of dead workers.
 * - `Admission` lets the next job of a group start. `GracePeriods` frees the group of a
 *   cancelled job.
 * - `Successors` puts a replacement job in the place of the job that it replaces.
 * - `ScheduleTimer` fires cron schedules.
 * - `Trimming` removes old failed jobs.
 *
 * Any worker may run any task, because each write is conditional on what was read. To avoid wasted
 * commits, workers stagger their tasks by their position in the list of workers
 * (`worker/rotation.ts`).
 */

import { isRaftError } from '../../../base/errors.ts';
import { allSettled } from '../../../base/runtime/promises.ts';
import type { Change as KeyChange } from '../../../for-features.ts';
import { nowMs } from '../../shared/ambient.ts';
import { commitAll, dueStateOf, movedAsIs } from '../changes.ts';
import { isDelta } from '../counters.ts';
import { Admission } from '../groups/admission.ts';
import { GracePeriods } from '../groups/grace.ts';
import { raiseHintsFor } from '../groups/hints.ts';
import * as keys from '../keys.ts';
import { repairGroups } from '../old-layout.ts';
import { totalSlotsOf } from '../rules.ts';
import { currentRevision } from '../simulation-hooks.ts';
import type { ClaimLoop } from '../worker/claim-loop.ts';
import type { EmitEvent } from '../worker/outcome.ts';
import { rotationStepMs } from '../worker/rotation.ts';
import { retryUntilDone, Task } from '../worker/task.ts';
import { Recovery } from './recovery.ts';
import { ScheduleTimer } from './schedule-timer.ts';
import type { MaintenanceScope } from './scope.ts';
import type { Successors } from './successors.ts';
import { type FailedJobLimits, Trimming } from './trimming.ts';

export interface MaintenanceParts extends MaintenanceScope {
  readonly claimLoop: ClaimLoop;
  readonly successors: Successors;
  readonly failed: FailedJobLimits;
  readonly emit: EmitEvent;
}

/**
 * Bulk adds that arrive within this time of each other are assigned whole to the workers in
 * rotation. Splitting them would cost a commit per worker's share.
 */
const streamMs = 20;

export class Maintenance {
  readonly #parts: MaintenanceParts;
  readonly #watchTask: Task;
  readonly #promotion: Task;
  readonly #recovery: Recovery;
  readonly #admission: Admission;
  readonly #gracePeriods: GracePeriods;
  readonly #successors: Successors;
  readonly #scheduleTimer: ScheduleTimer;
  readonly #trimming: Trimming;
  /** The last value that the watch reported for each counter of jobs that entered `waiting`. */
  readonly #entered = new Map<string, number>();
  #lastEventAtMs = 0;
  /** The revision from which the first watch starts. */
  #firstRevision: number | undefined;

  constructor(parts: MaintenanceParts) {
    this.#parts = parts;
    this.#watchTask = new Task(parts.presence, () => this.#watch());
    this.#promotion = new Task(parts.presence, () => this.#promote(1));
    this.#recovery = new Recovery(parts, parts.emit, (involvesOrphans) => {
      this.#successors.checkAll();
      // Orphans are jobs of dead workers that stay active because the store is full. They do not
      // count against `activeMax`, but they throttle this worker (`worker/throttle.ts`), so wake
      // the claim loop when their number may have changed.
      if (involvesOrphans) parts.claimLoop.wake();
    });
    this.#admission = new Admission(parts, parts.successors);
    this.#gracePeriods = new GracePeriods(parts);
    this.#successors = parts.successors;
    this.#scheduleTimer = new ScheduleTimer(parts, () => this.#recovery.sinceMs);
    this.#trimming = new Trimming(parts, parts.failed);
  }

  /**
   * Runs the first step of recovery, promotion and admission, and then starts the watch, which
   * triggers the first claim. The tasks are woken only after these steps finish, because a late
   * step would cancel their timers.
   */
  async start(): Promise<void> {
    const { jobStore, presence } = this.#parts;
    const { report, revision, signal } = presence;
    const recovering = this.#recovery.step();
    const steps = await allSettled([
      recovering,
      this.#promote(jobStore.limits.firstPages),
      this.#admission.step(recovering),
    ]);
    const failure = steps.find((step) => step.status === 'rejected');
    if (failure && !signal.aborted) report(failure.reason);
    if (failure) for (const task of this.#firstTasks) task.wake();
    this.#firstRevision = revision;
    this.#watchTask.wake();
    if (!signal.aborted) void retryUntilDone(presence, () => repairGroups(jobStore));
  }

  /** The tasks whose first step runs before the first claim. */
  get #firstTasks(): Task[] {
    return [this.#recovery.task, this.#promotion, this.#admission.task];
  }

  /**
   * Starts the watch: wakes every task once, and then dispatches each change. Runs again whenever
   * the watch fails.
   */
  async #watch(): Promise<void> {
    const { jobStore, claimLoop, presence } = this.#parts;
    const { store, prefix } = jobStore;
    const { signal } = presence;
    const since = this.#firstRevision ?? (await currentRevision(jobStore, signal));
    const isFirst = this.#firstRevision !== undefined;
    this.#firstRevision = undefined;
    this.#entered.clear();
    // A watch also stops if the store is restored, after which finished jobs may be active again.
    // After any restart of the watch, the worker therefore re-reads its jobs.
    if (isFirst) claimLoop.wake();
    else claimLoop.invalidate();
    await Promise.all([
      this.#scheduleTimer.read(),
      this.#successors.read(),
      this.#gracePeriods.read(),
    ]);
    this.#successors.revision = since;
    this.#successors.checkAll();
    const others = [this.#scheduleTimer.task, this.#trimming.task];
    for (const task of isFirst ? others : [...this.#firstTasks, ...others]) task.wake();
    // This leaves out the counters of jobs that leave a state, which sort first.
    const range = { prefix: `${prefix}meta/`, gte: `${prefix}meta/entered/` };
    try {
      for await (const { changes, revision } of store.watch(range, { since, signal })) {
        for (const change of changes) this.#handleChange(change);
        this.#successors.revision = revision;
      }
    } catch (error) {
      if (!isRaftError(error, 'RAFT_COMPACTED')) throw error;
      this.#watchTask.wake();
    }
  }

  /** Dispatches one changed key. */
  #handleChange(change: KeyChange): void {
    const { jobStore, claimLoop, presence, rotation } = this.#parts;
    const path = jobStore.pathOf(change.key);
    const isDeleted = change.type === 'delete';
    if (path.startsWith('meta/entered/waiting')) this.#handleJobChange(change);
    else if (path.startsWith(keys.markerPath)) this.#admission.handleMarker(isDeleted);
    else if (path.startsWith(keys.stoppingPath)) this.#gracePeriods.handle(change);
    else if (path.startsWith('meta/entered/delayed'))
      this.#promotion.wake(rotation.maintenanceDelayMs);
    else if (path.startsWith('meta/entered/failed')) this.#trimming.handleJobFailure();
    else if (path.startsWith(keys.schedulePath)) this.#scheduleTimer.handleChange(change);
    else if (path.startsWith(keys.successorPath)) this.#successors.handleChange(change);
    else if (change.key === presence.key && isDeleted) presence.lose();
    else if (path.startsWith(keys.workerPath)) this.#handleWorkerChange(change);
    claimLoop.handleKeyChange(path, change);
  }

  /**
   * Handles a worker joining or leaving. A new worker's slots (its concurrency) are added to the
   * total immediately, because enforcing `activeMax` depends on them. Overcounting is safe until
   * the list of workers is read again.
   */
  #handleWorkerChange(change: KeyChange): void {
    const { jobStore, rotation } = this.#parts;
    if (change.type === 'delete') this.#admission.handleWorkerDeparture();
    else if (change.version === 1)
      rotation.slots += totalSlotsOf([jobStore.records.fromValue(change.value)]);
    this.#recovery.task.wake(rotation.maintenanceDelayMs);
  }

  /**
   * Wakes the claim loop when jobs enter `waiting`. The counter gives each job a number, and the
   * numbers are assigned to the workers round-robin. This worker claims its share immediately, and
   * tries for the rest after a delay.
   */
  #handleJobChange(change: KeyChange): void {
    const { jobStore, claimLoop, rotation } = this.#parts;
    if (change.type === 'delete') return;
    const { key, version } = change;
    const value = jobStore.records.fromValue<number>(change.value);
    const known = version === 1 ? 0 : this.#entered.get(key);
    const before = known ?? value - 1;
    // On etcd, a commit may write its own counter key (a delta), which counts from 0. The end of
    // its name serves as an offset, so that such jobs are still spread across the workers.
    const offset = isDelta(key) ? Number.parseInt(key.slice(-6), 16) : 0;
    if (!isDelta(key)) this.#entered.set(key, value);
    const count = value - before;
    const share = rotation.shareOf(offset + before, offset + value);
    const delayMs = rotation.claimDelayMs(offset + value);
    const isInStream = nowMs() - this.#lastEventAtMs < streamMs;
    this.#lastEventAtMs = nowMs();
    const jobs = { count: known === undefined ? Infinity : count, share: 0 };
    if (isInStream && count > 1) claimLoop.wake(rotation.claimDelayMs(offset + version), jobs);
    else if (share >= count) claimLoop.wake(0, jobs);
    else claimLoop.wake(Math.max(delayMs, rotationStepMs.claim), { ...jobs, share });
  }

  /** Moves up to `pages` pages of due jobs out of `delayed/`, and schedules the next run. */
  async #promote(pages: number): Promise<void> {
    const { jobStore, presence, rotation } = this.#parts;
    const task = this.#promotion;
    for (let page = 0; page < pages; page += 1) {
      const [first] = await jobStore.paths({ prefix: 'delayed/', limit: 1 });
      const dueAt = first === undefined ? Infinity : keys.timeIn(keys.locationOf(first));
      if (dueAt > nowMs()) return task.wakeAt(dueAt + rotation.maintenanceDelayMs);
      const lt = `delayed/${keys.timePart(nowMs() + 1)}`;
      const jobs = await jobStore.jobs({ prefix: 'delayed/', lt, limit: jobStore.limits.pageJobs });
      presence.signal.throwIfAborted();
      const changes = jobs.map((job) => movedAsIs(job, dueStateOf(job)));
      await raiseHintsFor(jobStore, changes);
      const hasWon = await commitAll(jobStore, changes);
      if (!hasWon) return task.wake(rotation.retryDelayMs(false));
    }
    task.wake();
  }
}
