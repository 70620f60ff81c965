/**
 * The job queue's maintenance task that enforces the retention limits on failed jobs. Permanently
 * failed jobs stay in the store for inspection. This task removes the oldest ones when they exceed
 * the limit on their number (`failedMax`), total size (`failedBytesMax`) or age (`failedKeepMs`).
 * No limit is set by default. Every worker with a limit runs the task, after each failure and when
 * the oldest job expires.
 */

import { nowMs } from '../../shared/ambient.ts';
import { trimFailed } from '../changes.ts';
import { locationOf, timeIn } from '../keys.ts';
import { Task } from '../worker/task.ts';
import type { MaintenanceScope } from './scope.ts';

export interface FailedJobLimits {
  readonly failedMax?: number | undefined;
  readonly failedBytesMax?: number | undefined;
  readonly failedKeepMs?: number | undefined;
}

/**
 * The overhead that the store counts for each key, in addition to the bytes of the key and its
 * value.
 */
const keyOverheadBytes = 32;

/** Checking the size limit lists all failed jobs, so failures within this time share one step. */
const listDelayMs = 100;

export class Trimming {
  readonly task: Task;
  readonly #scope: MaintenanceScope;
  readonly #failedLimits: FailedJobLimits;
  /**
   * The cached size of each failed job, by path. Only a new id can change it, by a few bytes, so
   * each job is read only once.
   */
  #sizes = new Map<string, number>();

  constructor(scope: MaintenanceScope, failedLimits: FailedJobLimits) {
    this.#scope = scope;
    this.#failedLimits = failedLimits;
    this.task = new Task(scope.presence, () => this.#step());
  }

  handleJobFailure(): void {
    const delayMs = this.#failedLimits.failedBytesMax === undefined ? 0 : listDelayMs;
    this.task.wake(this.#scope.rotation.maintenanceDelayMs + delayMs);
  }

  /**
   * Removes up to one page of excess jobs. The excess is computed again after the jobs are read, so
   * this step never removes a job that a faster worker has kept.
   */
  async #step(): Promise<void> {
    const { jobStore, presence, rotation } = this.#scope;
    if (Object.values(this.#failedLimits).every((limit) => limit === undefined)) return;
    const limit = Math.min(await this.#excess(), jobStore.limits.pageJobs);
    if (limit <= 0) return;
    const [oldest, departures] = await Promise.all([
      jobStore.jobs({ prefix: 'failed/', limit }),
      Promise.all(
        jobStore.counters.failedDepartureKeys.map((key) => jobStore.read(jobStore.pathOf(key))),
      ),
    ]);
    const jobs = oldest.slice(0, await this.#excess());
    if (jobs.length === 0) return;
    presence.signal.throwIfAborted();
    this.task.wake(rotation.retryDelayMs(await trimFailed(jobStore, jobs, departures)));
  }

  /** How many of the oldest failed jobs must be removed to meet all three limits. */
  async #excess(): Promise<number> {
    const [{ failed }, ...others] = await Promise.all([
      this.#scope.jobStore.counters.totals(),
      this.#tooOld(),
      this.#tooLarge(),
    ]);
    return Math.max(0, failed - (this.#failedLimits.failedMax ?? Infinity), ...others);
  }

  /**
   * Counts the jobs that are older than `failedKeepMs`, and sets a timer for the next one to
   * expire.
   */
  async #tooOld(): Promise<number> {
    const { jobStore, rotation } = this.#scope;
    const { failedKeepMs } = this.#failedLimits;
    if (failedKeepMs === undefined) return 0;
    const paths = await jobStore.paths({ prefix: 'failed/', limit: jobStore.limits.pageJobs });
    const ends = paths.map((path) => timeIn(locationOf(path)) + failedKeepMs);
    const atMs = nowMs();
    this.task.wakeAt((ends.find((end) => end > atMs) ?? Infinity) + rotation.maintenanceDelayMs);
    return ends.filter((end) => end <= atMs).length;
  }

  /** Counts the oldest jobs that must be removed for the rest to fit into `failedBytesMax`. */
  async #tooLarge(): Promise<number> {
    const { jobStore } = this.#scope;
    const { failedBytesMax } = this.#failedLimits;
    if (failedBytesMax === undefined) return 0;
    const paths = await jobStore.paths({ prefix: 'failed/' });
    const sizes = this.#sizes;
    const gte = paths.find((path) => !sizes.has(path));
    for await (const entry of gte ? jobStore.entries({ prefix: 'failed/', gte }) : []) {
      const { key, id, record } = jobStore.jobOf(entry);
      // Count the key twice, because the job's `id/` key stores its path as the value.
      const keys = 2 * (Buffer.byteLength(key) + keyOverheadBytes) + Buffer.byteLength(id);
      sizes.set(jobStore.pathOf(key), keys + jobStore.records.sizeOf(record));
    }
    this.#sizes = new Map(paths.map((path) => [path, sizes.get(path) ?? 0]));
    let bytes = 0;
    for (let count = paths.length; count > 0; count -= 1) {
      bytes += sizes.get(paths[count - 1] as string) ?? 0;
      if (bytes > failedBytesMax) return count;
    }
    return 0;
  }
}
