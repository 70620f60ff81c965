/**
 * The outcomes of an attempt at a job: what a job queue worker has to commit once the attempt is
 * over, and which events it emits afterwards.
 *
 * An attempt is one run of the user's handler. `Attempt` decides how an attempt ends, and calls one
 * of the functions here to build its `Outcome`. The worker's main loop (`claim-loop.ts`) later
 * commits several outcomes together.
 */

import { afterFailure, afterSnooze, backoffOf, moved, movedAsIs } from '../changes.ts';
import { stateOf } from '../job-info.ts';
import type { JobStore, StoredJob } from '../job-store.ts';
import { isPermanent } from '../permanent-error.ts';
import { type JobRecord, jobErrorOf } from '../records.ts';
import { withResult } from '../results.ts';
import type { Job, WorkerEvents } from '../types/index.ts';
import type { Change } from '../writer.ts';
import type { FinishTransaction } from './finish.ts';
import type { Presence } from './presence.ts';
import { retryUntilDone } from './task.ts';

/** Emits an event on the worker. */
export type EmitEvent = (event: 'completed' | 'failed', ...args: unknown[]) => void;

/** The state change that results from an attempt, and that the worker has yet to commit. */
export interface Outcome extends Change {
  /**
   * Called if the job turns out to be gone before this change is known to be committed. `wasSent`
   * means that a commit with this change was sent and may have been applied.
   */
  readonly onGone?: (wasSent: boolean) => Promise<void>;
}

/** How a handler exited: by returning a value or by throwing. */
export type Exit = Returned | { readonly error: unknown };
export type Returned = { readonly value: unknown };

export interface OutcomeParts {
  readonly jobStore: JobStore;
  readonly presence: Presence;
  readonly emit: EmitEvent;
  readonly report: (error: unknown) => void;
}

/** The part of an `Attempt` from which its outcome is built. */
export interface EndedAttempt {
  readonly parts: OutcomeParts;
  readonly stored: StoredJob;
  /** The job's record, including the attempt's progress. */
  readonly record: JobRecord;
  readonly hasProgress: boolean;
  /** The object that the handler received, and that the event listeners receive. */
  readonly job: Job;
  /** Set once the handler has called `job.finish`. */
  readonly transaction: FinishTransaction | undefined;
  readonly isCancelled: boolean;
}

export interface Failure {
  /** Overrides the backoff before the next attempt. */
  readonly pauseMs?: number;
  /** How the handler exited, if it did not throw the error itself. */
  readonly exit?: Exit;
}

const noEvent = (): void => {};

/**
 * Builds the outcome for a handler that returned `value`. The job is removed, or kept with its
 * result.
 */
export function completedOutcome(attempt: EndedAttempt, value: unknown): Outcome {
  const { stored: job, record, parts } = attempt;
  const kept = record.keepMs ? withResult(parts.jobStore, record, value) : undefined;
  const to = kept && moved(job, 'completed', kept.record).to;
  const onCommit = (): void => {
    if (kept?.rejection) parts.report(kept.rejection);
    parts.emit('completed', attempt.job, value);
  };
  return outcomeOf(attempt, { job, to, isCompleted: true }, onCommit, { value });
}

/** Builds the outcome for a failed attempt. The job is retried if it has attempts left. */
export function failedOutcome(
  attempt: EndedAttempt,
  error: unknown,
  { pauseMs, exit = { error } }: Failure,
): Outcome {
  const { stored, record, parts } = attempt;
  const delayMs = pauseMs ?? (isPermanent(error) ? Infinity : backoffOf(record));
  const change = afterFailure(stored, record, jobErrorOf(error), delayMs);
  const state = change.to && (stateOf(change.to) as WorkerEvents['failed'][2]);
  return outcomeOf(attempt, change, () => parts.emit('failed', attempt.job, error, state), exit);
}

/** Builds the outcome for a handler that called `job.snooze`. The job is due after `snoozeMs`. */
export function snoozedOutcome(attempt: EndedAttempt, snoozeMs: number, exit: Exit): Outcome {
  return outcomeOf(attempt, afterSnooze(attempt.stored, attempt.record, snoozeMs), noEvent, exit);
}

/** Builds the outcome that returns the job to the queue without counting the attempt. */
export function withdrawnOutcome(attempt: EndedAttempt, exit: Exit): Outcome {
  return outcomeOf(attempt, movedAsIs(attempt.stored, 'waiting'), noEvent, exit);
}

/**
 * Stores the result of a job that `job.finish` has completed, and emits `completed`. If the handler
 * has not returned a value, the result is that of the transaction.
 */
export async function emitFinished(
  attempt: EndedAttempt,
  returned: Returned | undefined,
): Promise<void> {
  const finish = attempt.transaction as FinishTransaction;
  const { value } = returned ?? finish;
  if (attempt.stored.record.keepMs) await finish.storeResult(value);
  attempt.parts.emit('completed', attempt.job, value);
}

/**
 * Builds the outcome for a change. `isOwned` lets the commit skip its check of the job's key, and
 * is false once `finish` has been called, which may have deleted that key.
 */
function outcomeOf(
  attempt: EndedAttempt,
  { job, to, isCompleted = false }: Change,
  onCommit: () => void,
  exit: Exit,
): Outcome {
  const isOwned = attempt.transaction === undefined;
  const onGone = (wasSent: boolean): Promise<void> =>
    retryUntilDone(attempt.parts.presence, () => handleGone(attempt, wasSent && onCommit, exit));
  return { job, to, isCompleted, isOwned, hasProgress: attempt.hasProgress, onCommit, onGone };
}

/**
 * Emits the right events for an outcome whose job is gone. While the worker is alive, three things
 * can have removed the job: `cancel`, the attempt's `finish`, or the worker's own commit of the
 * outcome.
 */
async function handleGone(
  attempt: EndedAttempt,
  onCommit: (() => void) | false,
  exit: Exit,
): Promise<void> {
  const { stored } = attempt;
  const { jobStore, presence, report } = attempt.parts;
  const mayBeFinished = attempt.transaction?.mayBeDone;
  const returned = 'value' in exit ? exit : undefined;
  const job = mayBeFinished ? await jobStore.find(stored.id) : undefined;
  const { code } = await presence.explainMissing(stored);
  if (attempt.isCancelled || code === 'RAFT_JOB_CANCELLED') return;
  const own = job?.rank === stored.rank ? job : undefined;
  if (mayBeFinished && (!own || own.state === 'completed')) {
    void emitFinished(attempt, returned);
    if ('error' in exit) report(exit.error);
  } else if (onCommit) onCommit();
}
