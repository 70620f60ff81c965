/**
 * One attempt at a job in a job queue worker: a single run of the user's handler, from the claim
 * until the outcome is decided.
 *
 * `Attempt` calls the handler, enforces the job's timeout, and implements `job.signal`,
 * `job.finish`, `job.progress` and `job.snooze`. When the handler returns or throws, the attempt
 * computes an `Outcome` (completed, failed, snoozed or requeued) and passes it to `onEnd`. The
 * worker's claim loop commits it later. The exception is `job.finish`, which completes the job in
 * its own transaction.
 *
 * An attempt passes through these states:
 *
 *     claimed    it occupies a slot, but may have to wait for a job that must run alone
 *     running    the handler has started
 *     stopping   its signal has aborted, and the job's group is waiting for the handler to exit
 *     over       the outcome is decided, and whatever the handler still does is ignored
 */

import type { Value } from '../../../api/store.js';
import { RaftError } from '../../../base/errors.js';
import { checkOption, optionError } from '../../../base/options/options.js';
import { assert } from '../../../raft/assert.js';
import { type Cancel, startRealTimer, startTimer } from '../../shared/ambient.js';
import type { BalsaJobHandler } from '../balsa-queue.js';
import { afterFailure, afterSnooze, backoffOf, moved, movedAsIs, reserve } from '../changes.js';
import { groupGraceMs } from '../groups/grace.js';
import { stateOf } from '../job-info.js';
import type { JobStore, StoredJob } from '../job-store.js';
import { snoozeOption } from '../options.js';
import { isPermanent } from '../permanent-error.js';
import { type JobRecord, jobErrorOf, without } from '../records.js';
import { withResult } from '../results.js';
import { type AttemptEnding, recordAttemptEnd, recordAttemptStart } from '../simulation-hooks.js';
import type { WorkerEvents } from '../types.js';
import type { Change } from '../writer.js';
import { type FinishOwner, FinishTransaction } from './finish.js';
import type { IsolatedAttempt } from './isolation.js';
import { type FinishCode, type JobControls, RunningJob } from './job.js';
import type { Presence } from './presence.js';
import { Progress } from './progress.js';
import { retryUntilDone } from './task.js';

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

export interface AttemptParts {
  readonly jobStore: JobStore;
  readonly presence: Presence;
  readonly handler: BalsaJobHandler;
  /** The timeout for a `finish` call that does not set its own. */
  readonly callTimeoutMs: number | undefined;
  /** Aborted when the worker starts to close. No job starts after that. */
  readonly closing: AbortSignal;
  readonly emit: EmitEvent;
  readonly report: (error: unknown) => void;
  /**
   * Called when the attempt releases its slot. `outcome` is `undefined` if there is nothing left to
   * commit.
   */
  readonly onEnd: (attempt: Attempt, outcome: Outcome | undefined) => void;
}

/** How a handler exited: by returning a value or by throwing. */
type Exit = { readonly value: unknown } | { readonly error: unknown };

interface FailureOptions {
  /** Overrides the backoff before the next attempt. */
  readonly pauseMs?: number;
  /** Whether a job in a group keeps its slot until the handler exits or the grace period is over. */
  readonly hasGrace?: boolean;
  /** How the handler exited, if it did not throw the error itself. */
  readonly exit?: Exit;
}

const ignore = (): void => {};

export class Attempt implements IsolatedAttempt, JobControls, FinishOwner {
  readonly stored: StoredJob;
  #state: 'claimed' | 'running' | 'stopping' | 'over' = 'claimed';
  /** Cuts the grace period short. Set exactly while the state is `stopping`. */
  #endGrace: (() => void) | undefined;
  readonly #parts: AttemptParts;
  readonly #job: RunningJob;
  /**
   * The abort controller of `job.signal`. Like `#finish` and `#progress`, it is created on first
   * use. The controller alone costs more than all the rest.
   */
  #controller: AbortController | undefined;
  #finish: FinishTransaction | undefined;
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
  #isCancelled = false;

  constructor(stored: StoredJob, parts: AttemptParts) {
    this.stored = stored;
    this.#parts = parts;
    this.#job = new RunningJob(stored, this);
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
    return this.#finish?.isDone === true;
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
    const { jobStore, presence } = this.#parts;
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
    if (this.#parts.presence.signal.aborted) this.#endGrace?.();
    if (this.#isOver || this.#finish?.isDone) return;
    this.#end(isCancelled ? 'cancelled' : 'lost', undefined, isCancelled);
    this.#abort(reason);
  }

  /**
   * Handles the discovery that the job's key is gone. The job is lost, unless this attempt's own
   * `finish` may have deleted the key.
   */
  async handleMissingKey(): Promise<void> {
    this.#isKeyMissing = true;
    if (this.#isOver || this.#finish?.mayBeDone) return;
    const reason = await this.#parts.presence.explainMissing(this.stored);
    this.#isCancelled ||= reason.code === 'RAFT_JOB_CANCELLED';
    this.lose(reason);
  }

  /** Returns the job to the queue. Only for an attempt whose handler has not started. */
  requeue(): void {
    this.#state = 'over';
    this.#parts.onEnd(this, moved(this.stored, 'waiting'));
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
    if (this.#finish?.isDone) this.#endFinished(undefined);
    else this.#fail(reason, { pauseMs: 0 });
    this.#abort(reason);
  }

  async finish<R>(code: FinishCode<R>, options: unknown): Promise<R> {
    if (this.#finish?.running || this.#finish?.isDone) {
      throw optionError(
        'finish',
        'job.finish() was already called in this attempt. ' +
          "Make all of the job's writes in a single call.",
      );
    }
    this.checkOwned();
    if (this.#snoozeMs !== undefined) throw finishAndSnoozeError('finish');
    this.#finish ??= new FinishTransaction(this.#parts, this);
    try {
      return await this.#finish.run(code, options);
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
      const written = this.#progressOf().report(value);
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
    if (this.#finish?.running || this.#finish?.isDone) throw finishAndSnoozeError('snooze');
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
    const { jobStore, handler } = this.#parts;
    const { data } = this.stored.record;
    this.#startTimeout();
    recordAttemptStart(jobStore, this.stored);
    let value: unknown;
    try {
      value = await handler(Object.assign(this.#job, { data: jobStore.records.unpack(data) }));
      // Wait for a `finish` that the handler forgot to await. Otherwise the job would be completed
      // without the transaction's writes.
      if (this.#finish?.running) await this.#finish.running;
    } catch (error) {
      if (this.#finish?.running) await this.#finish.running.catch(ignore);
      return this.#fail(error);
    } finally {
      this.#endGrace?.();
    }
    this.#complete(value);
  }

  #progressOf(): Progress {
    const { jobStore, presence } = this.#parts;
    this.#progress ??= new Progress({
      jobStore,
      presence,
      job: this.stored,
      mayWrite: () => !this.#isOver && !this.#finish?.running && !this.#finish?.isDone,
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
    const { stored: job, record } = this;
    const { jobStore, report, emit } = this.#parts;
    if (this.#finish?.isDone) this.#endFinished({ value });
    else if (this.#isWithdrawn) this.#endWithdrawn({ value });
    else if (this.#snoozeMs !== undefined) {
      const change = afterSnooze(job, record, this.#snoozeMs);
      this.#end('snoozed', this.#outcomeOf(change, ignore, { value }));
    } else if (this.#finish?.failure) {
      // The handler ignored the error, but the job is not done without the writes of `finish`.
      this.#fail(this.#finish.failure.error, { exit: { value } });
    } else {
      const kept = record.keepMs ? withResult(jobStore, record, value) : undefined;
      const to = kept && moved(job, 'completed', kept.record).to;
      const onCommit = (): void => {
        if (kept?.rejection) report(kept.rejection);
        emit('completed', this.#job, value);
      };
      this.#end('completed', this.#outcomeOf({ job, to, isCompleted: true }, onCommit, { value }));
    }
  }

  #fail(error: unknown, { pauseMs, hasGrace, exit = { error } }: FailureOptions = {}): void {
    if (this.#isOver) return;
    const { emit, report } = this.#parts;
    if (this.#finish?.isDone) {
      this.#endFinished(undefined);
      // The job stays completed and stores no error, so the worker has to report this one.
      report(error);
      return;
    }
    if (this.#isWithdrawn) {
      this.#endWithdrawn({ error });
      return;
    }
    const { stored, record } = this;
    const delayMs = pauseMs ?? (isPermanent(error) ? Infinity : backoffOf(record));
    const change = afterFailure(stored, record, jobErrorOf(error), delayMs);
    const state = change.to && (stateOf(change.to) as WorkerEvents['failed'][2]);
    const onCommit = (): void => emit('failed', this.#job, error, state);
    this.#end('failed', this.#outcomeOf(change, onCommit, exit), hasGrace);
  }

  #endWithdrawn(exit: Exit): void {
    this.#end('withdrawn', this.#outcomeOf(movedAsIs(this.stored, 'waiting'), ignore, exit));
  }

  /**
   * Builds the outcome for a change. `isOwned` lets the commit skip its check of the job's key, and
   * is false once `finish` has been called, which may have deleted that key.
   */
  #outcomeOf({ job, to, isCompleted = false }: Change, onCommit: () => void, exit: Exit): Outcome {
    const isOwned = this.#finish === undefined;
    const onGone = (wasSent: boolean): Promise<void> =>
      retryUntilDone(this.#parts.presence, () => this.#handleGone(wasSent && onCommit, exit));
    return { job, to, isCompleted, isOwned, hasProgress: this.hasProgress, onCommit, onGone };
  }

  /**
   * Emits the right events for an outcome whose job is gone. While the worker is alive, three
   * things can have removed the job: `cancel`, the attempt's `finish`, or the worker's own commit
   * of the outcome.
   */
  async #handleGone(onCommit: (() => void) | false, exit: Exit): Promise<void> {
    const { jobStore, presence, report } = this.#parts;
    const mayBeFinished = this.#finish?.mayBeDone;
    const returned = 'value' in exit ? exit : undefined;
    const job = mayBeFinished ? await jobStore.find(this.stored.id) : undefined;
    const { code } = await presence.explainMissing(this.stored);
    if (this.#isCancelled || code === 'RAFT_JOB_CANCELLED') return;
    const own = job?.rank === this.stored.rank ? job : undefined;
    if (mayBeFinished && (!own || own.state === 'completed')) {
      void this.#emitFinished(returned);
      if ('error' in exit) report(exit.error);
    } else if (onCommit) onCommit();
  }

  /**
   * Ends an attempt whose job `finish` has completed. For a job with `keepMs`, the slot stays
   * occupied until the result is stored, so that `close` waits for it.
   */
  #endFinished(returned: { readonly value: unknown } | undefined): void {
    this.#stop('completed');
    const { onEnd } = this.#parts;
    if (this.stored.record.keepMs) {
      void this.#emitFinished(returned).then(() => onEnd(this, undefined));
    } else {
      onEnd(this, undefined);
      void this.#emitFinished(returned);
    }
  }

  async #emitFinished(returned: { readonly value: unknown } | undefined): Promise<void> {
    const finish = this.#finish as FinishTransaction;
    const { value } = returned ?? finish;
    if (this.stored.record.keepMs) await finish.storeResult(value);
    this.#parts.emit('completed', this.#job, value);
  }

  #end(how: AttemptEnding, outcome?: Outcome, hasGrace = false): void {
    const waits = hasGrace && this.#state === 'running' && this.stored.record.group !== undefined;
    this.#stop(how, outcome);
    if (waits) this.#becomeStopping(outcome);
    else this.#parts.onEnd(this, outcome);
  }

  #becomeStopping(outcome: Outcome | undefined): void {
    const end = (): void => {
      for (const cancel of timers) cancel();
      this.#state = 'over';
      this.#endGrace = undefined;
      // The job may have been cancelled in the meantime, so the commit has to check its key.
      this.#parts.onEnd(this, outcome && { ...outcome, isOwned: false });
    };
    const timers = [startTimer(groupGraceMs, end), startRealTimer(groupGraceMs, end)];
    this.#state = 'stopping';
    this.#endGrace = end;
  }

  #stop(how: AttemptEnding, outcome?: Outcome): void {
    assert(!this.#isOver, 'A job attempt must not finish twice.');
    if (this.hasBegun) recordAttemptEnd(this.#parts.jobStore, this.stored, how, outcome);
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
