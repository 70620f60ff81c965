/**
 * The job queue's maintenance task that puts replacement jobs into effect.
 *
 * If `add` with `replace` finds that the job with its id is running, it stores the new job as a
 * blocked _successor_, which the key `meta/next/ID` points to. Once the old job stops running, this
 * task removes what is left of it and makes the successor an ordinary job. That is called a
 * _succession_.
 *
 * The commit that finishes a job does not do the succession itself, so jobs without a successor pay
 * nothing for the feature. Instead, each worker tracks the `meta/next/` keys through its watch, and
 * checks an id whenever its job may have finished.
 */

import { allSettled } from '../../../base/runtime/promises.ts';
import type { Change as KeyChange } from '../../../for-features.ts';
import { nowMs } from '../../shared/ambient.ts';
import { moved } from '../changes.ts';
import { type Edit, edit, type JobsWithId, removalsOf } from '../edits.ts';
import type { StoredJob } from '../job-store.ts';
import { groupIn, successorPath } from '../keys.ts';
import { without } from '../records.ts';
import { keepsId } from '../succession.ts';
import { Task } from '../worker/task.ts';
import { initialStateOf } from '../writer.ts';
import type { MaintenanceScope } from './scope.ts';

export class Successors {
  /** The watch has reported all successors up to this revision. */
  revision = 0;
  /** The ids that have a successor, each with the successor's group, if any. */
  groupsById: Map<string, string | undefined> = new Map();
  readonly #scope: MaintenanceScope;
  readonly #task: Task;
  /** The successions in progress, by id. */
  readonly #running = new Map<string, Promise<unknown>>();
  /** The ids to check in the next step, because their job may have finished. */
  readonly #toCheck = new Set<string>();

  constructor(scope: MaintenanceScope) {
    this.#scope = scope;
    this.#task = new Task(scope.presence, () => this.#step());
  }

  /** Loads all successors. Called when a new watch starts, which then reports later changes. */
  async read(): Promise<void> {
    const { jobStore } = this.#scope;
    const ids = new Map<string, string | undefined>();
    for await (const { key, value } of jobStore.entries({ prefix: successorPath })) {
      ids.set(this.#idIn(key), groupIn(jobStore.records.fromValue<string>(value)));
    }
    this.groupsById = ids;
  }

  /**
   * Whether a successor might be queued ahead of one of these jobs in its group. Also true for a
   * job that is newer than the watch, because an earlier successor may not have been reported yet.
   */
  mayPrecede(jobs: readonly StoredJob[]): boolean {
    const groups = new Set(this.groupsById.values());
    return jobs.some(({ revision, rank }) => revision > this.revision || groups.has(groupIn(rank)));
  }

  /** Handles a change to a `meta/next/ID` key. */
  handleChange(change: KeyChange): void {
    const { jobStore, rotation } = this.#scope;
    const id = this.#idIn(change.key);
    if (change.type === 'delete') this.groupsById.delete(id);
    else this.groupsById.set(id, groupIn(jobStore.records.fromValue<string>(change.value)));
    this.check(id, rotation.maintenanceDelayMs);
  }

  /**
   * Lets the successor take over if its job has finished. Calls for the same id run one at a time.
   */
  replace(id: string): Promise<unknown> {
    const run = async (): Promise<boolean> =>
      this.groupsById.has(id) && (await edit(this.#scope.jobStore, id, succession));
    const running: Promise<unknown> = (this.#running.get(id)?.then(run, run) ?? run()).finally(
      () => this.#running.get(id) === running && this.#running.delete(id),
    );
    this.#running.set(id, running);
    return running;
  }

  /** Schedules a background `replace` for this id, if it has a successor. */
  check(id: string, delayMs = 0): void {
    if (!this.groupsById.has(id)) return;
    this.#toCheck.add(id);
    this.#task.wake(delayMs);
  }

  checkAll(): void {
    for (const id of this.groupsById.keys())
      this.check(id, this.#scope.rotation.maintenanceDelayMs);
  }

  /**
   * Completes the pending successions of a closing worker. There may be no other worker to do them
   * until the next one starts.
   */
  async finish(): Promise<void> {
    const ids = [...this.#toCheck].slice(0, this.#scope.jobStore.limits.pageJobs);
    await allSettled([...this.#running.values(), ...ids.map((id) => this.replace(id))]);
  }

  #idIn(key: string): string {
    return this.#scope.jobStore.pathOf(key).slice(successorPath.length);
  }

  async #step(): Promise<void> {
    const { jobStore } = this.#scope;
    const ids = [...this.#toCheck].slice(0, jobStore.limits.pageJobs);
    for (const id of ids) this.#toCheck.delete(id);
    try {
      await Promise.all(ids.map((id) => this.replace(id)));
    } catch (error) {
      for (const id of ids) this.#toCheck.add(id);
      throw error;
    }
    if (this.#toCheck.size > 0) this.#task.wake();
  }
}

/**
 * Returns the edit that removes the old job and queues its successor, or `undefined` if the
 * successor still has to wait.
 */
function succession({ job, successor }: JobsWithId): Edit | undefined {
  if (successor === undefined || keepsId(job, successor)) return undefined;
  const isDelayed = (successor.record.dueAt ?? 0) > nowMs();
  const record = without(successor.record, 'replaces');
  const change = moved(successor, isDelayed ? 'delayed' : initialStateOf(successor.rank), record);
  return { changes: [...removalsOf(job), change] };
}
