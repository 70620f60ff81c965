/**
 * The dependencies that the maintenance tasks of a job queue worker share. One scope lasts as long
 * as one lease of the worker. Maintenance is the worker's background work, such as recovering the
 * jobs of dead workers and firing schedules.
 */
import type { Adder } from '../adder.ts';
import type { JobStore } from '../job-store.ts';
import type { Presence } from '../worker/presence.ts';
import type { Rotation } from '../worker/rotation.ts';

export interface MaintenanceScope {
  /** Reads the queue's keys. */
  readonly jobStore: JobStore;
  /** Writes the jobs that schedules add. */
  readonly adder: Adder;
  /**
   * The worker's key and lease. Its signal stops all tasks when the lease is lost or the worker
   * closes.
   */
  readonly presence: Presence;
  /**
   * The worker's position among the live workers, which determines how long it delays each task.
   */
  readonly rotation: Rotation;
}
