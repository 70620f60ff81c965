/**
 * Lets a job queue worker tell the others about its claim, so that they need not read the store to
 * find out that nothing is left for them.
 *
 * Every worker is notified of every new job and of all freed capacity, and checks for work after
 * its own delay (`rotation.ts`). With many idle workers, each job would thus cost many reads. A
 * claim therefore also writes a _report_ to the key `meta/taken`, which all workers watch. A worker
 * cancels its check if the reports account for everything that woke it.
 *
 * A report is part of the claim's commit, so it never vouches for a worker that has yet to act. It
 * is also optional: a claim without one only makes the other workers read.
 *
 * A `move` may get fewer jobs than it asks for. A commit that was meant to leave no capacity under
 * `activeMax` has then left some, and its worker says so in a second report, the _correction_.
 */

import { reserve } from '../changes.ts';
import type { JobStore } from '../job-store.ts';
import { reportPath } from '../keys.ts';
import type { ClaimLoop } from './claim-loop.ts';
import {
  type Commit,
  type CommitResult,
  type ExhaustedLimits,
  operationsPerClaim,
  sizeOf,
} from './commit.ts';
import type { Presence } from './presence.ts';
import type { Rotation } from './rotation.ts';

/** The value of `meta/taken`. */
export interface ClaimReport extends ExhaustedLimits {
  readonly worker: string;
  /** The worker has claimed at least this many jobs, or else all that were waiting. */
  readonly count: number;
  /** Whether this is a correction: an earlier commit has freed capacity under `activeMax`. */
  readonly hasFreed?: boolean;
}

interface ReportScope {
  readonly jobStore: JobStore;
  readonly presence: Presence;
  readonly rotation: Rotation;
  readonly loop: ClaimLoop;
}

/** With fewer workers, a report costs more than the one read that it can save. */
export const reportingWorkersMin = 3;

/** Sends a commit that claims jobs, with a report if that is useful, and corrects it if needed. */
export async function sendWithReport(
  scope: ReportScope,
  commit: Commit,
  send: () => Promise<CommitResult>,
): Promise<CommitResult> {
  const { jobStore, presence, rotation } = scope;
  const { batch, claim, picked, exhausts } = commit;
  const size = sizeOf(commit);
  const key = jobStore.prefix + reportPath;
  const toValue = (report: Omit<ClaimReport, 'worker'>) =>
    jobStore.records.toValue({ worker: presence.name, ...report });
  // During a backlog, the other workers have jobs to claim whatever this one takes.
  const isUseful = size > 0 && (exhausts !== undefined || !claim.hasBacklog);
  const isReported = isUseful && hasSpareOperation(commit) && rotation.count >= reportingWorkersMin;
  // A `move` stops at a size limit, so it is only certain to take the first job.
  if (isReported) batch.write.set(key, toValue({ count: picked?.length ?? 1, ...exhausts }));
  const result = await send();
  if (result.kind !== 'committed') return result;
  const promised = isReported && exhausts?.fullAsOf ? size : commit.isRefill ? batch.count : 0;
  // The correction is stored before the handlers start, because one of them may block the thread.
  // If that fails, the loop rewrites the worker's key, which wakes the other workers too.
  if (result.claimed.length < promised)
    await jobStore.store
      .atomic()
      .set(key, toValue({ count: 0, hasFreed: true }))
      .commit({ ...reserve, signal: presence.signal })
      .catch(() => scope.loop.invalidate());
  return result;
}

/** Sends a commit that also deletes the latest report, which frees its space in a full store. */
export function sendWithoutReport(
  { jobStore }: ReportScope,
  commit: Commit,
  send: () => Promise<CommitResult>,
): Promise<CommitResult> {
  if (hasSpareOperation(commit)) commit.batch.write.delete(jobStore.prefix + reportPath);
  return send();
}

function hasSpareOperation(commit: Commit): boolean {
  return commit.batch.operationsLeft > sizeOf(commit) * operationsPerClaim;
}
