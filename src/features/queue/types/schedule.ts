/** The public types of a job queue's cron schedules. */
import type { Value } from '../../../for-features.ts';
import type { AddCallOptions } from './call-options.ts';
import type { JobOptions } from './new-job.ts';

/** The options of `queue.schedule`, including the options of the jobs that the schedule adds. */
export interface ScheduleOptions<T = Value> extends JobOptions, AddCallOptions {
  /** The IANA time zone of the cron pattern, such as `Europe/Berlin`. Default: `UTC`. */
  readonly timeZone?: string | undefined;
  /**
   * The data of each job that the schedule adds. Without this option, `job.data` is `undefined`.
   */
  readonly data?: T | undefined;
  /**
   * Whether to add a job while the schedule's previous job is still waiting or running. `allow`
   * adds the job anyway, and `skip` omits it. Default: `allow`.
   */
  readonly overlap?: 'allow' | 'skip' | undefined;
}

/** A stored cron schedule, as returned by `queue.schedules`. */
export interface ScheduleInfo {
  /** The name of the schedule. */
  readonly name: string;
  /** The schedule's cron pattern. */
  readonly cron: string;
  /** The IANA time zone of the schedule's cron pattern. */
  readonly timeZone: string;
  /**
   * When the schedule next adds a job, in milliseconds since the Unix epoch. Only workers add
   * scheduled jobs, so the time can be in the past if no worker is running.
   */
  readonly nextAt: number;
  /**
   * Whether the schedule prevents overlapping jobs. With `skip`, it adds no job while its previous
   * job is still waiting or running. The field is absent if the schedule's jobs may overlap.
   */
  readonly overlap?: 'skip';
}
