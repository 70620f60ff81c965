/**
 * Admission control for the job queue's groups. Jobs with the same `group` must run one at a time,
 * in order. This maintenance step, which any worker can run, is the only place that lets a group's
 * next job start.
 *
 * A group's jobs wait under `blocked/GROUP/`, where workers cannot claim (take) them. To _admit_
 * the first one, the step moves it to `waiting/` and writes its id to `busy/GROUP`. The commit that
 * finishes the job deletes that key, which frees the group.
 *
 * Checking every group in each step would be too slow. Each commit that blocks a job or frees a
 * group therefore also writes a _change marker_ that lists those groups, and the step checks only
 * the listed groups.
 *
 * The rest of this directory supports the admission step:
 *
 * - `admission-leadership.ts` decides which worker runs the step, and how long the others wait.
 * - `change-markers.ts` reads and deletes the markers.
 * - `admission-committer.ts` commits the admissions, and rations them if the store is full.
 * - `group-queue.ts` finds the first job of a group.
 * - `fairness.ts` chooses an admitted job's place among the waiting jobs.
 * - `priority-gate.ts` and `hints.ts` keep claims from overtaking a job that is about to be
 *   admitted.
 * - `grace.ts` frees a group after a cancellation.
 */

import { assert } from '../../../for-features.ts';
import { commitAll, moved, movedAsIs } from '../changes.ts';
import type { JobStore, StoredJob } from '../job-store.ts';
import { groupIn } from '../keys.ts';
import type { MaintenanceScope } from '../maintenance/scope.ts';
import type { Successors } from '../maintenance/successors.ts';
import { isRetried } from '../records.ts';
import { Task } from '../worker/task.ts';
import type { Change } from '../writer.ts';
import {
  AdmissionCommitter,
  type AdmissionResult,
  fullStoreDelayMs,
} from './admission-committer.ts';
import { AdmissionLeadership } from './admission-leadership.ts';
import {
  deleteMarkers,
  deleteMarkersInLastBatch,
  type MarkerEnd,
  type MarkerPage,
  nextEndAfter,
  readMarkers,
} from './change-markers.ts';
import { Fairness } from './fairness.ts';
import { firstBlockedPathOf, headsOf, isDisplaced } from './group-queue.ts';
import { raiseHints, topPriorityOf } from './hints.ts';

export class Admission {
  readonly task: Task;
  readonly #scope: MaintenanceScope;
  readonly #successors: Successors;
  readonly #fairness: Fairness;
  readonly #leadership: AdmissionLeadership;
  readonly #committer: AdmissionCommitter;
  /** The end of the markers that the next step reads. */
  #markerEnd: MarkerEnd = 'oldest';

  constructor(scope: MaintenanceScope, successors: Successors) {
    this.#successors = successors;
    this.#scope = scope;
    this.#fairness = new Fairness(scope.jobStore);
    this.#leadership = new AdmissionLeadership(scope);
    this.#committer = new AdmissionCommitter(scope.jobStore);
    this.task = new Task(scope.presence, () => this.step());
  }

  handleMarker(isDeleted: boolean): void {
    if (isDeleted) this.#leadership.recordProgress();
    else this.#scheduleStep();
  }

  handleWorkerDeparture(): void {
    this.#leadership.resetRole();
  }

  /**
   * Reads one page of change markers, admits the first job of each free group that they list, and
   * deletes the markers. Schedules another step if work remains.
   *
   * A worker that is starting passes `listing`, which resolves once it knows its position in the
   * list of workers.
   */
  async step(listing?: Promise<unknown>): Promise<void> {
    const { jobStore } = this.#scope;
    const leadership = this.#leadership;
    if (leadership.keepsWaiting()) return this.#scheduleStep();
    if (await this.#committer.shouldPostpone()) return this.#scheduleStep(fullStoreDelayMs);

    this.#fairness.beginStep();
    const markers = await readMarkers(jobStore, this.#markerEnd);
    this.#markerEnd = nextEndAfter(markers, this.#markerEnd);
    if (markers.groups.size <= jobStore.limits.pageJobs) leadership.endBacklog();
    else if (!leadership.hasBacklog) {
      await listing;
      leadership.beginBacklog();
      if (!leadership.isLeader) return this.#scheduleStep();
    }
    if (markers.keys.length === 0) return;

    await Promise.all([...markers.retried].map((group) => this.#revokeAdmission(group)));
    const free = await freeGroupsAmong(jobStore, [...markers.groups]);

    const { result, count } = await this.#admit(free, markers);
    if (result !== 'committed') this.#fairness.reset();
    else if (markers.keys.length > 0) await deleteMarkers(jobStore, markers);
    if (count > 0) leadership.recordResult(result);

    if (result === 'rationed') this.#scheduleStep(fullStoreDelayMs);
    else if (result !== 'committed' || markers.hasMore) this.#scheduleStep();
  }

  /**
   * Admits the first job of each of the `free` groups, a batch at a time. Stops at the first batch
   * that is not `committed`. Resolves to the result of the last batch, and to the number of
   * admissions that were attempted.
   */
  async #admit(
    free: string[],
    markers: MarkerPage,
  ): Promise<{ result: AdmissionResult; count: number }> {
    let admissions = await this.#prepareAdmissions(free, markers);
    let count = 0;
    for (;;) {
      this.#scope.presence.signal.throwIfAborted();
      const isLast = free.length === 0;
      count += admissions.length;
      // Read the next batch while the commit of this one is in flight.
      const [next, result] = await Promise.all([
        this.#prepareAdmissions(free, markers),
        this.#committer.commit(admissions, isLast ? deleteMarkersInLastBatch(markers) : undefined),
      ]);
      if (isLast || result !== 'committed') return { result, count };
      admissions = next;
    }
  }

  /** Schedules a step after `delayMs`. A standby worker also waits for its timeout. */
  #scheduleStep(delayMs = 0): void {
    this.task.wake(this.#leadership.waitMs + delayMs);
  }

  /**
   * Removes about one commit's worth of groups from `groups`, and returns the changes that admit
   * their first jobs.
   */
  async #prepareAdmissions(groups: string[], { ended }: MarkerPage): Promise<Change[]> {
    const { jobStore } = this.#scope;
    const heads = await headsOf(
      jobStore,
      this.#successors,
      groups.splice(0, Math.ceil(0.8 * jobStore.limits.pageJobs)),
    );
    // The priority hint, a stored upper bound on the priority of the jobs in groups, may be too
    // low, because schedules add jobs without raising it.
    await raiseHints(jobStore, { priority: topPriorityOf(heads) });
    // A follower is admitted because the previous job of its group (its `section`) finished. It
    // lets another waiting job go first, whereas the other jobs keep their original place.
    const follows = (job: StoredJob): boolean => ended.has(job.section) && !isRetried(job.record);
    const followers = heads.filter(follows);
    const first = heads.filter((job) => !follows(job));
    const admissions = [
      ...first.map((job) => movedAsIs(job, 'waiting')),
      ...(await this.#fairness.place(followers)),
    ];
    assert(
      admissions.length === heads.length,
      'Each idle job group must release exactly one job to workers.',
    );
    return admissions;
  }

  /**
   * Blocks the group's admitted job again if a retried job now comes before it. If a worker claims
   * the job first, that worker puts it back.
   */
  async #revokeAdmission(group: string): Promise<void> {
    const { jobStore } = this.#scope;
    const { value: id } = await jobStore.read<string>(`busy/${group}`);
    const job = id === undefined ? undefined : await jobStore.find(id);
    if (job?.state !== 'waiting' || groupIn(job.rank) !== group) return;
    if (isDisplaced(job, await firstBlockedPathOf(jobStore, group)))
      await commitAll(jobStore, [moved(job, 'blocked')]);
  }
}

/** Returns those of `groups` that no job currently holds. */
export async function freeGroupsAmong(
  jobStore: JobStore,
  groups: readonly string[],
): Promise<string[]> {
  if (groups.length === 0) return [];
  const busy = await jobStore.store.getMany(groups.map((one) => `${jobStore.prefix}busy/${one}`));
  return groups.filter((_, at) => busy[at] === undefined);
}
