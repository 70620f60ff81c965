/**
 * Keeps a job queue worker from claiming (taking) a lower-priority job just before a
 * higher-priority one becomes available.
 *
 * The jobs of a group run one at a time. One job _holds_ the group, and the others are `blocked`.
 * Once the group is _free_, meaning that no job holds it, the admission step moves its next job to
 * `waiting` (`admission.ts`). The move takes a separate commit. So does the start of a _successor_,
 * a job that replaces a running job with the same id. A worker that claimed a job before such a
 * commit could start a lower-priority job first.
 *
 * The worker therefore consults `PriorityGate` before such a claim. The gate lets pending successors
 * take over, and waits for the admission of _urgent_ groups, for about a second at most. A group is
 * urgent if its next job has a higher priority than a job that the upcoming claims could take.
 * `PriorityGate` never admits a job itself. It finds the candidate groups in the change markers
 * (`meta/notice/…`), which list the groups that may have a job to admit. A job's priority and group
 * are both encoded in its _rank_, the sort key at the end of its key.
 *
 * A worker learns of jobs with a negative priority only by claiming one, so that queues without
 * them need no reads. `recordClaim` checks that claim afterwards.
 *
 * The public fields say whether a check is needed at all. `worker/policies.ts` tests them.
 */

import { pause } from '../../shared/ambient.ts';
import type { StoredJob } from '../job-store.ts';
import { groupIn, locationOf, priorityIn, priorityPart } from '../keys.ts';
import type { MaintenanceScope } from '../maintenance/scope.ts';
import type { Successors } from '../maintenance/successors.ts';
import { type Change, keepsGroup } from '../writer.ts';
import { freeGroupsAmong } from './admission.ts';
import { readMarkers } from './change-markers.ts';
import { firstBlockedPathOf } from './group-queue.ts';
import type { Hints } from './hints.ts';

interface PriorityGateParts extends Pick<MaintenanceScope, 'jobStore' | 'rotation'> {
  readonly successors: Successors;
  readonly concurrency: number;
}

/**
 * How many times a claim checks whether the admission is done, and the longest wait after each
 * check.
 */
const admissionWait = { checks: 10, ms: 100 } as const;

/**
 * When many groups are free, a worker waits this many times before it reads which of them are
 * urgent. Otherwise every worker would read the first job of every group.
 */
const waitsBeforeReading = 2;

export class PriorityGate {
  /** An upper bound on the priority of the jobs in groups, and at least 0 (`hints.ts`). */
  groupPriorityMax = 0;
  /**
   * Whether a group may have a new job to admit since the last check, because the watch reported a
   * change marker or this worker may have freed a group.
   */
  hasGroupUpdates = false;
  /**
   * Whether the last claimed job had a negative priority. If so, a group with the default priority
   * is urgent, although no hint records that.
   */
  hasNegativePriority = false;
  /** Whether `#awaitAdmissions` reached its limit, so that the next claim may overtake a group. */
  hasGivenUp = false;
  /** The ids of this worker's jobs that finished since the last claim and have a successor. */
  readonly replacedIds: Set<string> = new Set();
  readonly #parts: PriorityGateParts;
  /** Aborted to cut the current pause in `#awaitAdmissions` short. */
  #waiting: AbortController | undefined;

  constructor(parts: PriorityGateParts) {
    this.#parts = parts;
  }

  setHints({ priority }: Hints): void {
    this.groupPriorityMax = priority;
  }

  /**
   * Records a claim, and resolves to the jobs that must be put back. If the claim unexpectedly
   * reached jobs with a negative priority, it may have overtaken a group whose marker the watch has
   * not reported yet.
   */
  async recordClaim(jobs: readonly StoredJob[]): Promise<StoredJob[]> {
    const wasExpected = this.hasNegativePriority || this.hasGivenUp;
    const last = jobs.at(-1);
    this.hasGivenUp = false;
    if (last) this.hasNegativePriority = priorityIn(last.rank) < 0;
    return this.hasNegativePriority && !wasExpected ? await this.#outrankedAmong(jobs) : [];
  }

  /** Makes `recordClaim` check the next claim, because an error may have interrupted the last. */
  forgetLastClaim(): void {
    this.hasNegativePriority = false;
  }

  /**
   * Returns the claimed jobs with a negative priority that is lower than that of a free
   * group's next job, or of a job that has been admitted since the claim.
   */
  async #outrankedAmong(jobs: readonly StoredJob[]): Promise<StoredJob[]> {
    const { jobStore } = this.#parts;
    const { groups } = await readMarkers(jobStore, 'newest');
    const free = await freeGroupsAmong(jobStore, [...groups]);
    const heads = await Promise.all(free.map((group) => firstBlockedPathOf(jobStore, group)));
    // Read the waiting jobs last, so that a job that is admitted in the meantime is not missed.
    const waiting = await jobStore.paths({ prefix: 'waiting/', limit: 1 });
    const priorities = [...heads, ...waiting].flatMap((path) =>
      path === undefined ? [] : priorityIn(locationOf(path).rank),
    );
    const top = Math.min(0, Math.max(...priorities));
    return jobs.filter(({ rank }) => priorityIn(rank) < top);
  }

  /** Records that this worker may have freed a group. */
  recordFreedGroup(): void {
    this.hasGroupUpdates = true;
  }

  /**
   * Handles a change marker being written or deleted. An admission step deletes its markers last,
   * so a deletion wakes a claim that is waiting for it.
   */
  handleMarker(isDeleted: boolean): void {
    if (isDeleted) this.#waiting?.abort();
    else this.hasGroupUpdates = true;
  }

  /**
   * Whether these outcomes free an urgent group, so that they must be committed without claiming new
   * jobs. A job that will run again (`waiting` or `delayed`) keeps its group.
   */
  async releasesUrgentGroup(outcomes: readonly Change[]): Promise<boolean> {
    const last = outcomes.filter(
      ({ job, to }) => job.record.group !== undefined && !keepsGroup(to),
    );
    const groups = last.map(({ job }) => groupIn(job.rank) as string);
    return groups.length > 0 && (await this.#hasUrgent(groups));
  }

  /**
   * Lets pending successors take over, and then waits until the urgent groups in the change markers
   * have had a job admitted.
   */
  async awaitUrgentJobs(): Promise<void> {
    const { jobStore, successors } = this.#parts;
    const ids = [...this.replacedIds];
    const hadUpdates = this.hasGroupUpdates;
    this.replacedIds.clear();
    this.hasGroupUpdates = false;
    await Promise.all(ids.map((id) => successors.replace(id)));
    // Start with the read that is more likely to allow an early return. If no update was seen,
    // there is rarely a marker.
    const mayOvertake = async (): Promise<boolean> =>
      this.hasNegativePriority || (await this.#mayBeOvertaken(this.groupPriorityMax));
    if (hadUpdates && !(await mayOvertake())) return;
    const markedGroups = [...(await readMarkers(jobStore, 'newest')).groups];
    if (markedGroups.length === 0 || (!hadUpdates && !(await mayOvertake()))) return;
    await this.#awaitAdmissions(await freeGroupsAmong(jobStore, markedGroups));
  }

  /**
   * Waits until the urgent ones among these free groups have had a job admitted, or the wait limit
   * is reached.
   */
  async #awaitAdmissions(candidates: string[]): Promise<void> {
    const { jobStore, concurrency } = this.#parts;
    const areMany = candidates.length > 2 * concurrency;
    let groups = areMany ? candidates : await this.#urgentAmong(candidates);
    for (let round = 0; groups.length > 0 && round < admissionWait.checks; round += 1) {
      this.#waiting = new AbortController();
      const [free, markers] = await Promise.all([
        freeGroupsAmong(jobStore, groups),
        readMarkers(jobStore, 'newest'),
      ]);
      groups = free.filter((group) => markers.hasMore || markers.groups.has(group));
      if (areMany && round === waitsBeforeReading) groups = await this.#urgentAmong(groups);
      if (groups.length > 0) await pause(admissionWait.ms, this.#waiting.signal);
    }
    this.hasGivenUp = groups.length > 0;
  }

  /** Whether any of these groups is urgent. */
  async #hasUrgent(groups: readonly string[]): Promise<boolean> {
    // If even the highest priority in any group cannot be overtaken, the markers seen so far need
    // no further check, and the flag stays cleared. Otherwise it is set, so that `awaitUrgentJobs`
    // checks them before the next claim.
    this.hasGroupUpdates = false;
    if (!(await this.#mayBeOvertaken(this.groupPriorityMax))) return false;
    this.hasGroupUpdates = true;
    return (await this.#urgentAmong(groups)).length > 0;
  }

  /**
   * Returns the groups whose next job has a higher priority than a job that the upcoming claims may
   * take.
   */
  async #urgentAmong(groups: readonly string[]): Promise<string[]> {
    const results = new Map<number, Promise<boolean>>();
    const reads = groups.map(async (group) => {
      const next = await firstBlockedPathOf(this.#parts.jobStore, group);
      if (next === undefined) return [];
      const priority = priorityIn(locationOf(next).rank);
      const isUrgent = results.getOrInsertComputed(priority, () => this.#mayBeOvertaken(priority));
      return (await isUrgent) ? [group] : [];
    });
    return (await Promise.all(reads)).flat();
  }

  /**
   * Whether the next claims of all workers could reach a waiting job with a lower priority than
   * `priority`. That is so if there is such a job, and too few jobs are ahead of it to occupy every
   * worker.
   */
  async #mayBeOvertaken(priority: number): Promise<boolean> {
    const { jobStore, rotation, concurrency } = this.#parts;
    const prefix = 'waiting/';
    // Higher priorities sort first, and `~` sorts after every character of a rank. The paths above
    // `end` are therefore exactly those with a lower priority.
    const end = `${prefix}${priorityPart(priority)}~`;
    if ((await jobStore.paths({ prefix, gt: end, limit: 1 })).length === 0) return false;
    // `rotation.count` is the number of live workers. Assume that all have this one's concurrency.
    const limit = concurrency * rotation.count;
    return (await jobStore.paths({ prefix, lt: end, limit })).length < limit;
  }
}
