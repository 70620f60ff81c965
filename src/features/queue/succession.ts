/**
 * Decides which of two queued jobs with the same id takes precedence.
 *
 * When `add` is called with `replace` while the job with that id is running, the new job is stored
 * as a _successor_. The successor records the rank (the unique sort key) of the job that it
 * replaces, and takes over the id when the replaced job stops running.
 *
 * A third job can take the id in between. An `add` inside a transaction normally checks for a
 * successor, but a commit that would be too large omits that check (`api/hooks.ts`). The
 * third job is not replaced: it runs first, with all its attempts, and the successor waits for it.
 */
import { isPending, type JobLocation } from './keys.ts';
import type { JobRecord } from './records.ts';

type LocatedJob = JobLocation & { readonly record: JobRecord };

/**
 * Whether `successor` replaces this particular job. False for a job that took the id without seeing
 * the successor.
 *
 * The check compares ranks because revisions are unreliable here: a migration renumbers them, and a
 * stored queue may contain a replaced job that release 0.4.0 rewrote to retry it.
 */
export function isReplacedBy(job: LocatedJob, successor: LocatedJob | undefined): boolean {
  return successor !== undefined && (successor.record.replaces ?? job.rank) === job.rank;
}

/** Whether the id still refers to `job`, so that a successor, if there is one, has to wait. */
export function keepsId(job: LocatedJob | undefined, successor: LocatedJob | undefined): boolean {
  if (job === undefined) return false;
  if (successor === undefined || job.state === 'active') return true;
  return isPending(job) && !isReplacedBy(job, successor);
}
