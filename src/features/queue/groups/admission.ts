/**
 * Admission control for the job queue's groups. Jobs with the same `group` must run one at a time,
 * in order. This maintenance step, which any worker can run, is the only place that lets a group's
 * next job start.
 *
 * A group's jobs wait under `blocked/GROUP/`, where workers cannot claim them. To _admit_ the first
 * one, the step moves it to `waiting/` and writes its id to `busy/GROUP`. The commit that finishes
 * the job deletes that key, which frees the group.
 *
 * Each commit that blocks a job or frees a group also writes a _change marker_ (`meta/notice/…`)
 * that lists those groups. Writing a marker needs no read, so adds do not conflict, and the step
 * only checks the groups that markers list. A marker is deleted only after reads that began while
 * it existed. If its group was busy then, the commit that frees the group writes a new marker, so
 * no group is forgotten.
 *
 * Two workers that admit the same jobs make each other's commits fail, so one worker leads and the
 * others stand by. Initially the leader is the first in the list of workers. If it stalls, the
 * standby that does its work becomes the leader.
 *
 * The rest of this directory supports the admission step:
 *
 * - `group-queue.ts` finds the first job of a group.
 * - `fairness.ts` chooses an admitted job's place among the waiting jobs.
 * - `priority-gate.ts` and `hints.ts` keep claims from overtaking a job that is about to be admitted.
 * - `grace.ts` and `repair.ts` free groups after a cancellation, or after a 0.4.0 worker ran their
 *   job.
 */

import { assert } from '../../../raft/assert.js';
import { nowMs } from '../../shared/ambient.js';
import {
  type Batch,
  commitAll,
  isStoreFull,
  moved,
  movedAsIs,
  noReserve,
  reserve,
} from '../changes.js';
import type { JobStore, StoredJob } from '../job-store.js';
import { groupIn, markerPath, markerSeparators } from '../keys.js';
import type { MaintenanceScope } from '../maintenance/scope.js';
import type { Successors } from '../maintenance/successors.js';
import { isRetried } from '../records.js';
import { Task } from '../worker/task.js';
import type { Change } from '../writer.js';
import { Fairness } from './fairness.js';
import { firstBlockedPathOf, headsOf, isDisplaced } from './group-queue.js';
import { raiseHints, topPriorityOf } from './hints.js';

/**
 * How long a standby worker waits for the leader to make progress before taking over. A step can
 * take a while under load.
 */
const standbyTimeoutMs = 200;

/**
 * Admitting a job takes space. In a full store, a job is admitted only if it would be among the
 * first `waiting` jobs, and the other groups are retried after `againMs`.
 */
const full = { waiting: 64, againMs: 250 } as const;

/** One page of change markers, with the groups that they list. */
interface MarkerPage {
  readonly keys: string[];
  readonly groups: Set<string>;
  /**
   * `ended` and `retried` are the subsets of `groups` whose marker was written because a job
   * finished, or because a failed job was retried.
   */
  readonly ended: Set<string>;
  readonly retried: Set<string>;
  readonly hasMore: boolean;
}

/**
 * Whether this worker leads the admission. With `listed`, it leads if it is first in the list of
 * workers. It becomes `leader` or `standby` depending on whether its last commit succeeded.
 */
type Role = 'listed' | 'leader' | 'standby';

/**
 * The result of committing admissions:
 *
 * - `won`: all were committed.
 * - `lost`: another writer changed one of the jobs first.
 * - `reserved`: the store is full, but all were committed using its reserved space.
 * - `full`: the store is full, and some were left out.
 *
 * The change markers are deleted only with `won`.
 */
type AdmissionResult = 'won' | 'lost' | 'reserved' | 'full';

export class Admission {
  readonly task: Task;
  readonly #scope: MaintenanceScope;
  readonly #successors: Successors;
  readonly #fairness: Fairness;
  #role: Role = 'listed';
  /**
   * Whether a worker has deleted a change marker since the last step, which shows that it is making
   * progress.
   */
  #hasSeenProgress = false;
  /**
   * A backlog of markers is read alternately from both ends, so that it does not delay the groups
   * with recent changes.
   */
  #isNewestNext = false;
  /** When a full store last left some groups without an admitted job. */
  #fullAtMs = -Infinity;
  /**
   * How many consecutive waits passed without any progress by the leader. `undefined` if there is
   * no backlog of groups.
   */
  #backlogWaits: number | undefined;

  constructor(scope: MaintenanceScope, successors: Successors) {
    this.#successors = successors;
    this.#scope = scope;
    this.#fairness = new Fairness(scope.jobStore);
    this.task = new Task(scope.presence, () => this.step());
  }

  handleMarker(isDeleted: boolean): void {
    if (isDeleted) this.#hasSeenProgress = true;
    else this.task.wake(this.#waitMs);
  }

  /** Resets the role, because the worker that left may have been the leader. */
  handleWorkerDeparture(): void {
    this.#role = 'listed';
  }

  get #waitMs(): number {
    const { index, maintenanceDelayMs } = this.#scope.rotation;
    const leads = this.#role === 'listed' ? index === 0 : this.#role === 'leader';
    return leads ? 0 : standbyTimeoutMs + maintenanceDelayMs;
  }

  /**
   * Reads one page of change markers, admits the first job of each free group that they list, and
   * deletes the markers. Schedules another step if work remains.
   *
   * A worker that is starting passes `listing`, which resolves once it knows its position in the
   * list of workers.
   */
  async step(listing?: Promise<unknown>): Promise<void> {
    const { jobStore, presence, rotation } = this.#scope;
    if (this.#keepsWaiting()) return this.task.wake(this.#waitMs);
    if (await this.#hasEnoughAdmitted()) return this.task.wake(this.#waitMs + full.againMs);
    this.#fairness.beginStep();
    const markers = await readMarkers(jobStore, this.#isNewestNext);
    const { keys, hasMore } = markers;
    this.#isNewestNext = hasMore && !this.#isNewestNext;
    if (markers.groups.size <= jobStore.limits.pageJobs) this.#backlogWaits = undefined;
    else if (this.#backlogWaits === undefined) {
      await listing;
      this.#backlogWaits = 0;
      if (this.#waitMs > 0) return this.task.wake(this.#waitMs);
    }
    if (keys.length === 0) return;
    await Promise.all([...markers.retried].map((group) => this.#revokeAdmission(group)));
    const free = await freeGroupsAmong(jobStore, [...markers.groups]);
    const deleteMarkers = ({ write, operationsLeft }: Batch, isLast: boolean): void => {
      if (!isLast || keys.length > operationsLeft) return;
      for (const key of keys.splice(0)) write.delete(key);
    };
    let outcome: AdmissionResult = 'won';
    let hasTried = false;
    // Pipeline the work: read the next groups while the commit for the current ones is in flight.
    for (
      let reading = this.#prepareAdmissions(free, markers), isLast = false;
      outcome === 'won' && !isLast;
    ) {
      const changes = await reading;
      presence.signal.throwIfAborted();
      isLast = free.length === 0;
      reading = this.#prepareAdmissions(free, markers);
      hasTried ||= changes.length > 0;
      [outcome] = await Promise.all([
        this.#commitAdmissions(changes, isLast ? deleteMarkers : undefined),
        reading,
      ]);
    }
    const hasWon = outcome === 'won';
    if (!hasWon) this.#fairness.reset();
    if (outcome === 'reserved') return this.task.wake(this.#waitMs);
    if (outcome === 'full') {
      this.#fullAtMs = nowMs();
      return this.task.wake(this.#waitMs + full.againMs);
    }
    if (hasWon && keys.length > 0) {
      await keys.reduce((write, key) => write.delete(key), jobStore.store.atomic()).commit(reserve);
    }
    // A sole worker can also lose a race, against `cancel` or `remove`, but it remains the leader.
    if (hasTried) this.#role = hasWon || rotation.count === 1 ? 'leader' : 'standby';
    if (!hasWon || hasMore) this.task.wake(this.#waitMs);
  }

  /**
   * Whether a standby worker should skip this step and wait again, which it does while the leader
   * makes progress.
   *
   * With a backlog of groups, one step can outlast the standby timeout, and if all workers then
   * joined in, none would finish. In that case each standby waits one timeout for every worker
   * ahead of it in the list.
   */
  #keepsWaiting(): boolean {
    const { jobStore, rotation } = this.#scope;
    const hasSeenProgress = this.#hasSeenProgress;
    this.#hasSeenProgress = false;
    if (this.#waitMs === 0) return false;
    if (this.#backlogWaits === undefined) return hasSeenProgress;
    this.#backlogWaits = hasSeenProgress ? 0 : this.#backlogWaits + 1;
    return (
      hasSeenProgress || this.#backlogWaits < Math.min(rotation.index, jobStore.limits.turnsMax)
    );
  }

  /**
   * Whether to postpone the step because the store is full and enough admitted jobs are still
   * waiting. A step reads hundreds of groups, so in a full store it runs only when most admitted
   * jobs have been claimed, or after a delay.
   */
  async #hasEnoughAdmitted(): Promise<boolean> {
    if (Math.abs(nowMs() - this.#fullAtMs) >= full.againMs) return false;
    const first = await this.#scope.jobStore.paths({ prefix: 'waiting/', limit: full.waiting });
    return first.filter((path) => groupIn(path) !== undefined).length > full.waiting / 4;
  }

  /** Commits admissions. If the store is full, commits only those that are needed soonest. */
  async #commitAdmissions(
    changes: Change[],
    complete: Parameters<typeof commitAll>[2],
  ): Promise<AdmissionResult> {
    const { jobStore } = this.#scope;
    let done = 0;
    const counted = changes.map((change) => ({ ...change, onCommit: () => void done++ }));
    try {
      return (await commitAll(jobStore, counted, complete, noReserve)) ? 'won' : 'lost';
    } catch (error) {
      if (!isStoreFull(error)) throw error;
    }
    const some = await soonestAmong(jobStore, changes.slice(done));
    if (!(await commitAll(jobStore, some))) return 'lost';
    return done + some.length === changes.length ? 'reserved' : 'full';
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
    // The hint may be too low, because schedules and release 0.5.0 add jobs without raising it.
    await raiseHints(jobStore, { priority: topPriorityOf(heads) });
    const follows = (job: StoredJob): boolean => ended.has(job.section) && !isRetried(job.record);
    const [followers, first] = [heads.filter(follows), heads.filter((job) => !follows(job))];
    const admissions = [
      ...first.map((job) => movedAsIs(job, 'waiting')),
      ...(await this.#fairness.place(followers)),
    ];
    assert(admissions.length === heads.length, 'each free group with a first job gets one offer');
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

/**
 * Selects the admissions to commit in a full store: those whose job would be near the front of the
 * queue. Previously admitted jobs count even if the new one would sort before them, which limits
 * their total number.
 */
async function soonestAmong(jobStore: JobStore, admissions: readonly Change[]): Promise<Change[]> {
  const first = await jobStore.paths({ prefix: 'waiting/', limit: full.waiting });
  const pathOf = ({ job, to }: Change): string => `waiting/${to?.order ?? job.rank}`;
  const countBefore = (path: string): number =>
    first.filter((other) => other < path || groupIn(other) !== undefined).length;
  return [...admissions]
    .sort((a, b) => (pathOf(a) < pathOf(b) ? -1 : 1))
    .filter((admission, at) => at + countBefore(pathOf(admission)) < full.waiting);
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

/** Reads one page of change markers: the oldest, or with `reverse` the newest. */
export async function readMarkers(jobStore: JobStore, reverse: boolean): Promise<MarkerPage> {
  const { pageNotices: limit, pageJobs } = jobStore.limits;
  const keys: string[] = [];
  const [groups, ended, retried] = [new Set<string>(), new Set<string>(), new Set<string>()];
  const isFull = (): boolean => keys.length === limit || groups.size >= 4 * pageJobs;
  for await (const { key, value } of jobStore.entries({ prefix: markerPath, limit, reverse })) {
    const path = jobStore.pathOf(key);
    keys.push(key);
    for (const group of jobStore.records.fromValue<string[]>(value)) {
      groups.add(group);
      if (path.includes(markerSeparators.ended)) ended.add(group);
      if (path.includes(markerSeparators.retried)) retried.add(group);
    }
    if (isFull()) break;
  }
  return { keys, groups, ended, retried, hasMore: isFull() };
}
