/** The next time of each schedule. The watch keeps it up to date, so only due ones are read. */

import type { Change as KeyChange } from '../../../api/store.js';
import { nowMs } from '../../shared/ambient.js';
import { fire, readSchedules, scheduleOf } from '../schedules.js';
import { Task } from '../worker/task.js';
import { turnMs } from '../worker/turns.js';
import type { MaintenanceScope } from './scope.js';

export class Timetable {
  readonly task: Task;
  readonly #scope: MaintenanceScope;
  readonly #sinceMs: () => number;
  /** By the key of the schedule. */
  #times = new Map<string, number>();

  /** `sinceMs`: what was due before that was missed in a downtime. */
  constructor(scope: MaintenanceScope, sinceMs: () => number) {
    this.#scope = scope;
    this.#sinceMs = sinceMs;
    this.task = new Task(scope.presence, () => this.#step());
  }

  /** For a new watch, which then tells each change. */
  async read(): Promise<void> {
    const schedules = await readSchedules(this.#scope.jobStore);
    this.#times = new Map(schedules.map(({ key, record }) => [key, record.nextAt]));
  }

  hear(change: KeyChange): void {
    const { jobStore, turns } = this.#scope;
    if (change.type === 'delete') this.#times.delete(change.key);
    else this.#times.set(change.key, scheduleOf(jobStore, change).record.nextAt);
    // Many declarations share one step.
    this.task.wake(turns.waitMs + turnMs.maintenance);
  }

  /** The watch reports each commit of a schedule, and so wakes this again. */
  async #step(): Promise<void> {
    const { jobStore, presence, turns } = this.#scope;
    const atMs = nowMs();
    const keys: string[] = [];
    let nextAt = Infinity;
    for (const [key, time] of this.#times) {
      if (time <= atMs) keys.push(key);
      else nextAt = Math.min(nextAt, time);
    }
    this.task.wakeAt(nextAt + turns.waitMs);
    const due = [];
    for (let at = 0; at < keys.length; at += jobStore.limits.pageJobs) {
      const page = keys.slice(at, at + jobStore.limits.pageJobs);
      for (const entry of await Promise.all(page.map((key) => jobStore.store.entry(key)))) {
        const schedule = entry && scheduleOf(jobStore, entry);
        if (schedule && schedule.record.nextAt <= atMs) due.push(schedule);
      }
    }
    presence.signal.throwIfAborted();
    if (due.length > 0 && !(await fire(this.#scope, due, this.#sinceMs()))) {
      this.task.wake(turns.againMs(false));
    }
  }
}
