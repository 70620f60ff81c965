/**
 * The job queue's maintenance task that fires cron schedules when they are due.
 *
 * Each worker keeps the next due time of every schedule in memory, and updates it from its watch. A
 * step therefore reads only the schedules that are due, adds their jobs with `fireSchedules`, and
 * sets a timer for the next due time. If several workers fire the same schedule, only one commit
 * succeeds.
 */

import type { Change as KeyChange } from '../../../for-features.ts';
import { nowMs } from '../../shared/ambient.ts';
import { fireSchedules, readSchedules, scheduleOf } from '../schedules.ts';
import { rotationStepMs } from '../worker/rotation.ts';
import { Task } from '../worker/task.ts';
import type { MaintenanceScope } from './scope.ts';

export class ScheduleTimer {
  readonly task: Task;
  readonly #scope: MaintenanceScope;
  readonly #sinceMs: () => number;
  /** The next due time of each schedule, by key. */
  #times = new Map<string, number>();

  /**
   * `sinceMs` returns when the oldest live worker started. Due times before that were missed during
   * downtime.
   */
  constructor(scope: MaintenanceScope, sinceMs: () => number) {
    this.#scope = scope;
    this.#sinceMs = sinceMs;
    this.task = new Task(scope.presence, () => this.#step());
  }

  /** Loads all due times. Called when a new watch starts, which then reports later changes. */
  async read(): Promise<void> {
    const schedules = await readSchedules(this.#scope.jobStore);
    this.#times = new Map(schedules.map(({ key, record }) => [key, record.nextAt]));
  }

  handleChange(change: KeyChange): void {
    const { jobStore, rotation } = this.#scope;
    if (change.type === 'delete') this.#times.delete(change.key);
    else this.#times.set(change.key, scheduleOf(jobStore, change).record.nextAt);
    // Delay the step, so that many schedule changes share one.
    this.task.wake(rotation.maintenanceDelayMs + rotationStepMs.maintenance);
  }

  /**
   * Fires the due schedules. The watch reports the resulting commits, which wakes the task again
   * for their next due times.
   */
  async #step(): Promise<void> {
    const { jobStore, presence, rotation } = this.#scope;
    const atMs = nowMs();
    const keys: string[] = [];
    let nextAt = Infinity;
    for (const [key, time] of this.#times) {
      if (time <= atMs) keys.push(key);
      else nextAt = Math.min(nextAt, time);
    }
    this.task.wakeAt(nextAt + rotation.maintenanceDelayMs);
    const due = [];
    for (let at = 0; at < keys.length; at += jobStore.limits.pageJobs) {
      const page = keys.slice(at, at + jobStore.limits.pageJobs);
      for (const entry of await Promise.all(page.map((key) => jobStore.store.entry(key)))) {
        const schedule = entry && scheduleOf(jobStore, entry);
        if (schedule && schedule.record.nextAt <= atMs) due.push(schedule);
      }
    }
    presence.signal.throwIfAborted();
    if (due.length > 0 && !(await fireSchedules(this.#scope, due, this.#sinceMs()))) {
      this.task.wake(rotation.retryDelayMs(false));
    }
  }
}
