/**
 * One attempt at a job in a job queue worker: a single run of the user's handler, from the moment
 * when the worker _claims_ (takes) the job until the outcome is decided. The attempt occupies a
 * _slot_, one unit of the worker's `concurrency`, until it calls `onEnd`.
 *
 * `Attempt` calls the handler, enforces the job's timeout, and implements `job.signal`,
 * `job.finish`, `job.progress` and `job.snooze`. When the handler returns or throws, the attempt
 * decides how it ended, and passes the `Outcome` (`outcome.ts`) to `onEnd`. The worker's claim loop
 * commits it later. The exception is `job.finish`, which completes the job in its own transaction.
 *
 * An attempt passes through these states:
 *
 *     claimed    it occupies a slot, but may have to wait for a job that must run alone
 *     running    the handler has started
 *     stopping   its signal has aborted, and the job's group is waiting for the handler to exit
 *     over       the outcome is decided, and whatever the handler still does is ignored
 */

import { RaftError } from '../../../base/errors.ts';
import { checkOption, optionError } from '../../../base/options/options.ts';
import { currentScope, unscoped } from '../../../base/runtime/scope.ts';
import { assert, refuseInTransaction, type Value } from '../../../for-features.ts';
import { type Cancel, startRealTimer, startTimer } from '../../shared/ambient.ts';
import { moved, reserve } from '../changes.ts';
import { groupGraceMs } from '../groups/grace.ts';
import type { StoredJob } from '../job-store.ts';
import { snoozeOption } from '../options.ts';
import { type JobRecord, without } from '../records.ts';
import { type AttemptEnding, recordAttemptEnd, recordAttemptStart } from '../simulation-hooks.ts';
import type { JobHandler } from '../types/index.ts';
import { type FinishCall, type FinishOwner, FinishTransaction } from './finish.ts';
import type { IsolatedAttempt } from './isolation.ts';
import { type FinishCode, type JobControls, RunningJob } from './job.ts';
import {
  completedOutcome,
  type EndedAttempt,
  emitFinished,
  type Failure,
  failedOutcome,
  type Outcome,
  type OutcomeParts,
  type Returned,
  snoozedOutcome,
  withdrawnOutcome,
} from './outcome.ts';
import { Progress } from './progress.ts';
import { retryUntilDone } from './task.ts';

export interface AttemptParts extends OutcomeParts {
  readonly handler: JobHandler;
  /** The timeout for a `finish` call that does not set its own. */
  readonly callTimeoutMs: number | undefined;
  /** Aborted when the worker starts to close. No job starts after that. */
  readonly closing: AbortSignal;
  /**
   * Called when the attempt releases its slot. `outcome` is `undefined` if there is nothing left to
   * commit.
   */
  readonly onEnd: (attempt: Attempt, outcome: Outcome | undefined) => void;
}

interface FailureOptions extends Failure {
  /** Whether a job in a group keeps its slot until the handler exits or the grace period is over. */
  readonly hasGrace?: boolean;
}

const ignore = (): void => {};

export class Attempt implements IsolatedAttempt, JobControls, FinishOwner, EndedAttempt {
  readonly stored: StoredJob;
  readonly parts: AttemptParts;
  readonly job: RunningJob;
  transaction: FinishTransaction | undefined;
  isCancelled = false;
  #state: 'claimed' | 'running' | 'stopping' | 'over' = 'claimed';
  /** Cuts the grace period short. Set exactly while the state is `stopping`. */
  #endGrace: (() => void) | undefined;
  /**
   * The abort controller of `job.signal`. Like `transaction` and `#progress`, it is created on first
   * use. The controller alone costs more than all the rest.
   */
  #controller: AbortController | undefined;
  #progress: Progress | undefined;
  #cancelTimeout: Cancel | undefined;
  #snoozeMs: number | undefined;
  /**
   * Whether the job's key was found missing. If `finish` was committing at the time, the loss is
   * handled again should that commit fail.
   */
  #isKeyMissing = false;
  /**
   * Whether the job returns to the queue when its handler exits, without the attempt being counted.
   */
  #isWithdrawn = false;

  constructor(stored: StoredJob, parts: AttemptParts) {
    this.stored = stored;
    this.parts = parts;
    this.job = new RunningJob(stored, this);
  }

  get signal(): AbortSignal {
    this.#controller ??= new AbortController();
    return this.#controller.signal;
  }

  get record(): JobRecord {
    const progress = this.#progress?.value;
    return progress ? { ...this.stored.record, progress } : without(this.stored.record, 'progress');
  }

  get hasProgress(): boolean {
    return this.#progress?.isWritten === true;
  }

  get hasBegun(): boolean {
    return this.#state !== 'claimed';
  }

  /** Whether `finish` has completed the job. The handler may still be running. */
  get hasFinished(): boolean {
    return this.transaction?.isDone === true;
  }

  /** Whether the attempt's outcome has been decided. */
  get #isOver(): boolean {
    return this.#state === 'stopping' || this.#state === 'over';
  }

  begin(): void {
    assert(this.#state === 'claimed', 'A job attempt must not start twice.');
    this.#state = 'running';
    void this.#run();
  }

  /**
   * Writes or deletes the `alone/…` key, which records that no other job is running in this thread.
   * Retries until it succeeds, because a leftover key could get this job blamed for a crash that
   * another job causes.
   */
  setAloneKey(isAlone: boolean): Promise<void> {
    const { jobStore, presence } = this.parts;
    const key = jobStore.companionKeyOf(this.stored, 'alone');
    return retryUntilDone(presence, async () => {
      const write = jobStore.store.atomic();
      if (isAlone) write.check(this.stored).set(key, jobStore.records.toValue(''));
      else write.delete(key);
      if (!(await write.commit(reserve)).succeeded) await this.handleMissingKey();
    });
  }

  /**
   * Aborts the attempt without an outcome, because the job was cancelled or this worker no longer
   * owns it.
   */
  lose(reason: Error): void {
    const isCancelled = Object(reason).code === 'RAFT_JOB_CANCELLED';
    if (this.parts.presence.signal.aborted) this.#endGrace?.();
    if (this.#isOver || this.transaction?.isDone) return;
    this.#end(isCancelled ? 'cancelled' : 'lost', undefined, isCancelled);
    this.#abort(reason);
  }

  /**
   * Handles the discovery that the job's key is gone. The job is lost, unless this attempt's own
   * `finish` may have deleted the key.
   */
  async handleMissingKey(): Promise<void> {
    this.#isKeyMissing = true;
    if (this.#isOver || this.transaction?.mayBeDone) return;
    const reason = await this.parts.presence.explainMissing(this.stored);
    this.isCancelled ||= reason.code === 'RAFT_JOB_CANCELLED';
    this.lose(reason);
  }

  /** Returns the job to the queue. Only for an attempt whose handler has not started. */
  requeue(): void {
    this.#state = 'over';
    this.parts.onEnd(this, moved(this.stored, 'waiting'));
  }

  withdraw(reason: Error): void {
    this.#isWithdrawn = true;
    this.#abort(reason);
  }

  /**
   * Aborts the attempt because a closing worker has stopped waiting for it. The attempt counts as
   * failed, without a backoff, unless `finish` already completed the job.
   */
  interrupt(reason: Error): void {
    this.#endGrace?.();
    if (this.#isOver) return;
    if (this.transaction?.isDone) this.#endFinished(undefined);
    else this.#fail(reason, { pauseMs: 0 });
    this.#abort(reason);
  }

  finish<R>(code: FinishCode<R>, options: unknown): Promise<R> {
    const caller = currentScope();
    return unscoped(() => this.#finish({ code, options, caller }));
  }

  async #finish<R>(call: FinishCall<R>): Promise<R> {
    if (this.transaction?.running || this.transaction?.isDone) {
      throw optionError(
        'finish',
        'job.finish() was already called in this attempt. ' +
          "Make all of the job's writes in a single call.",
      );
    }
    this.checkOwned();
    if (this.#snoozeMs !== undefined) throw finishAndSnoozeError('finish');
    this.transaction ??= new FinishTransaction(this.parts, this);
    try {
      return await this.transaction.run(call);
    } catch (error) {
      if (this.#isKeyMissing) await this.handleMissingKey().catch(ignore);
      throw error;
    }
  }

  /**
   * Implements `job.progress`. The returned promise is marked as handled, so that an unawaited call
   * does not crash the process if the job is lost.
   */
  progress(value: Value): Promise<void> {
    let done: Promise<void>;
    try {
      this.checkOwned('progress');
      // During `finish`, the progress is not written on its own.
      if (!this.transaction?.running)
        refuseInTransaction(this.parts.jobStore.traits.client, 'job.progress');
      const written = unscoped(() => this.#progressOf().report(value));
      if (written === undefined) return Promise.resolve();
      done = written.then(() => this.#controller?.signal.throwIfAborted());
    } catch (error) {
      done = Promise.reject(error);
    }
    done.catch(ignore);
    return done;
  }

  snooze(ms: number): void {
    checkOption(snoozeOption, 'snooze', ms);
    this.checkOwned('snooze');
    if (this.transaction?.running || this.transaction?.isDone) throw finishAndSnoozeError('snooze');
    this.#snoozeMs = Math.ceil(ms);
  }

  /**
   * Throws if the attempt is over: the abort reason if there is one, or else an error that names
   * `method`.
   */
  checkOwned(method = 'finish'): void {
    if (!this.#isOver) return;
    this.signal.throwIfAborted();
    const advice = method === 'finish' ? 'Await' : 'Call';
    throw optionError(
      method,
      `job.${method}() was used after the job's handler had exited. ` +
        `${advice} it inside the handler.`,
    );
  }

  async withoutTimeout(wait: Promise<void>): Promise<void> {
    this.#cancelTimeout?.();
    try {
      await wait;
    } finally {
      if (!this.#isOver) this.#startTimeout();
    }
  }

  #startTimeout(): void {
    const { timeoutMs } = this.stored.record;
    if (timeoutMs !== undefined)
      this.#cancelTimeout = startTimer(timeoutMs, () => this.#timeOut(timeoutMs));
  }

  /** Runs the handler and records its outcome. Never rejects. */
  async #run(): Promise<void> {
    const { jobStore, handler } = this.parts;
    const { data } = this.stored.record;
    this.#startTimeout();
    recordAttemptStart(jobStore, this.stored);
    let value: unknown;
    try {
      value = await handler(Object.assign(this.job, { data: jobStore.records.unpack(data) }));
      // Wait for a `finish` that the handler forgot to await. Otherwise the job would be completed
      // without the transaction's writes.
      if (this.transaction?.running) await this.transaction.running;
    } catch (error) {
      if (this.transaction?.running) await this.transaction.running.catch(ignore);
      return this.#fail(error);
    } finally {
      this.#endGrace?.();
    }
    this.#complete(value);
  }

  #progressOf(): Progress {
    const { jobStore, presence } = this.parts;
    this.#progress ??= new Progress({
      jobStore,
      presence,
      job: this.stored,
      mayWrite: () => !this.#isOver && !this.transaction?.running && !this.transaction?.isDone,
      onMissing: () => this.handleMissingKey(),
    });
    return this.#progress;
  }

  #timeOut(timeoutMs: number): void {
    const message =
      `Job ${this.stored.id} did not finish within ${timeoutMs} ms, so this attempt failed. ` +
      "If the job needs more time, add it with a larger 'timeoutMs'.";
    const reason = new RaftError('RAFT_TIMEOUT', message, { details: { timeoutMs } });
    this.#fail(reason, { hasGrace: true });
    this.#abort(reason);
  }

  #complete(value: unknown): void {
    if (this.#isOver) return;
    if (this.transaction?.isDone) this.#endFinished({ value });
    else if (this.#isWithdrawn) this.#end('withdrawn', withdrawnOutcome(this, { value }));
    else if (this.#snoozeMs !== undefined) {
      this.#end('snoozed', snoozedOutcome(this, this.#snoozeMs, { value }));
    } else if (this.transaction?.failure) {
      // The handler ignored the error, but the job is not done without the writes of `finish`.
      this.#fail(this.transaction.failure.error, { exit: { value } });
    } else this.#end('completed', completedOutcome(this, value));
  }

  #fail(error: unknown, options: FailureOptions = {}): void {
    if (this.#isOver) return;
    if (this.transaction?.isDone) {
      this.#endFinished(undefined);
      // The job stays completed and stores no error, so the worker has to report this one.
      this.parts.report(error);
    } else if (this.#isWithdrawn) this.#end('withdrawn', withdrawnOutcome(this, { error }));
    else this.#end('failed', failedOutcome(this, error, options), options.hasGrace);
  }

  /**
   * Ends an attempt whose job `finish` has completed. For a job with `keepMs`, the slot stays
   * occupied until the result is stored, so that `close` waits for it.
   */
  #endFinished(returned: Returned | undefined): void {
    this.#stop('completed');
    const { onEnd } = this.parts;
    if (this.stored.record.keepMs) {
      void emitFinished(this, returned).then(() => onEnd(this, undefined));
    } else {
      onEnd(this, undefined);
      void emitFinished(this, returned);
    }
  }

  #end(how: AttemptEnding, outcome?: Outcome, hasGrace = false): void {
    const waits = hasGrace && this.#state === 'running' && this.stored.record.group !== undefined;
    this.#stop(how, outcome);
    if (waits) this.#becomeStopping(outcome);
    else this.parts.onEnd(this, outcome);
  }

  #becomeStopping(outcome: Outcome | undefined): void {
    const end = (): void => {
      for (const cancel of timers) cancel();
      this.#state = 'over';
      this.#endGrace = undefined;
      // The job may have been cancelled in the meantime, so the commit has to check its key.
      this.parts.onEnd(this, outcome && { ...outcome, isOwned: false });
    };
    const timers = [startTimer(groupGraceMs, end), startRealTimer(groupGraceMs, end)];
    this.#state = 'stopping';
    this.#endGrace = end;
  }

  #stop(how: AttemptEnding, outcome?: Outcome): void {
    assert(!this.#isOver, 'A job attempt must not finish twice.');
    if (this.hasBegun) recordAttemptEnd(this.parts.jobStore, this.stored, how, outcome);
    this.#state = 'over';
    this.#cancelTimeout?.();
    this.#progress?.stop();
  }

  #abort(reason: Error): void {
    this.#controller ??= new AbortController();
    this.#controller.abort(reason);
  }
}

function finishAndSnoozeError(method: string): RaftError {
  const other = method === 'finish' ? 'snooze' : 'finish';
  return optionError(
    method,
    `job.${method}() cannot be called after job.${other}(). Use only one of the two in an attempt.`,
  );
}
