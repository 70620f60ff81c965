/** Which of two jobs with one id comes first: the one that has the id, or its successor. */
import { isPending, type Place } from './keys.js';
import type { JobRecord } from './records.js';

type PlacedJob = Place & { readonly record: JobRecord };

/**
 * False for a job that has taken the id without seeing the successor (docs/internals/queue.md).
 * Revisions cannot tell: a migration renumbers them, and a worker of 0.4.0 retries a replaced job.
 */
export function isReplacedBy(job: PlacedJob, successor: PlacedJob | undefined): boolean {
  return successor !== undefined && (successor.record.replaces ?? job.rank) === job.rank;
}

/** Whether the id stands for the job, and a successor has to wait. */
export function keepsId(job: PlacedJob | undefined, successor: PlacedJob | undefined): boolean {
  if (job === undefined) return false;
  if (successor === undefined || job.state === 'active') return true;
  return isPending(job) && !isReplacedBy(job, successor);
}
