/**
 * `QueueWorker`, the job queue worker that `queue.work` returns. This file manages its lifecycle.
 *
 * The worker acquires a lease, registers a key under it (`Presence`), and serves the queue until it
 * is closed or loses the lease. After a lost lease, it aborts its jobs and rejoins under a new
 * name. The worker has `concurrency` _slots_, each for one job, and _claims_ a waiting job by
 * moving the job's key under the worker's name. For each lease, `#serve` assembles these parts:
 *
 * - `Maintenance` watches the queue, wakes the claim loop, and runs the background tasks.
 * - `ClaimLoop` claims jobs for the free `Slots`, runs the handler in one `Attempt` per job, and
 *   stores the outcomes. To see how a job is processed, start there (`claim-loop.ts`).
 * - The _policies_ attach everything optional to that loop, such as limits and groups
 *   (`policies.ts`).
 * - `Rotation` is the worker's position among the live workers, by which they stagger their work.
 * - `Successors` puts jobs that were added with `replace` into effect.
 *
 * `close` stops claiming and waits for the running handlers. If its timeout or signal fires first,
 * the handlers are aborted and their attempts count as failed. Closing the store aborts them
 * immediately. Either way, every handler has exited or been aborted before the `close` event.
 */

import { AsyncResource } from 'node:async_hooks';
import { EventEmitter } from 'node:events';
import { isRaftError, RaftError } from '../../../base/errors.ts';
import { checkOptions, optionError } from '../../../base/options/options.ts';
import { inNewScope, unscoped } from '../../../base/runtime/scope.ts';
import { CallDeadline } from '../../../base/time/call-deadline.ts';
import { onAbort } from '../../../base/time/on-abort.ts';
import { timedOut } from '../../../base/time/waiting.ts';
import {
  type Activity,
  type CallLimitOptions,
  callClock,
  enclosing,
  orRejected,
} from '../../../for-features.ts';
import { keepAlive, nowMs, pause } from '../../shared/ambient.ts';
import { callOptions } from '../../shared/arguments.ts';
import type { Adder } from '../adder.ts';
import { reserve } from '../changes.ts';
import type { JobStore } from '../job-store.ts';
import { Maintenance } from '../maintenance/maintenance.ts';
import { Successors } from '../maintenance/successors.ts';
import type { FailedJobLimits } from '../maintenance/trimming.ts';
import { observer, unobserved } from '../simulation-hooks.ts';
import type { CloseOptions, JobHandler, Worker } from '../types/index.ts';
import { ClaimLoop } from './claim-loop.ts';
import { Listeners } from './listeners.ts';
import type { EmitEvent } from './outcome.ts';
import { policiesOf } from './policies.ts';
import { Presence } from './presence.ts';
import { Rotation } from './rotation.ts';
import { Slots } from './slots.ts';
import { acquireStartPermit } from './startup-limit.ts';
import { Retries } from './task.ts';
import { Warnings } from './warnings.ts';

export interface WorkerParts {
  readonly jobStore: JobStore;
  readonly adder: Adder;
  readonly failed: FailedJobLimits;
  readonly handler: JobHandler;
  readonly concurrency: number;
  readonly leaseTtlMs: number;
  readonly callTimeoutMs: number | undefined;
}

/** How long a stopping worker waits for its last writes. */
const graceMs = 1_000;

/** How often a closing worker without a lease checks whether its store has been closed. */
const storeCheckMs = 250;

export class QueueWorker<T> extends EventEmitter implements Worker<T> {
  readonly #parts: WorkerParts;
  /** Aborted by `close`, or because the store is closed. */
  readonly #closing = new AbortController();
  /** Aborted when `close` stops waiting for the handlers, or because the store is closed. */
  readonly #stopWaiting = new AbortController();
  readonly #warnings: Warnings;
  readonly #slots: Slots;
  readonly #listeners = new Listeners(this);
  readonly #ended: Promise<void>;
  #presence: Presence | undefined;
  /** The error that stopped the worker, once it has found its store closed. */
  #storeClosed: RaftError | undefined;
  #hasInterrupted = false;

  constructor(parts: WorkerParts) {
    super();
    this.#parts = { ...parts, handler: inOwnContext(parts.handler, this) };
    this.#slots = new Slots(parts.jobStore);
    this.#warnings = new Warnings(parts.jobStore.name);
    this.#ended = this.#run().finally(keepAlive());
    observer()?.methods(this, 'worker', ['close']);
  }

  close(options: CloseOptions = {}): Promise<void> {
    return orRejected(() => {
      const bounds = checkOptions(callOptions, options);
      const closed = unscoped(() => this.#close(bounds));
      const isOwnHandler = enclosing().some((one) => one.kind === 'handler' && one.worker === this);
      return isOwnHandler ? refusedWait() : closed;
    });
  }

  async #close({ signal, timeoutMs }: CallLimitOptions): Promise<void> {
    this.#closing.abort(new RaftError('RAFT_STOPPED', 'The queue worker was closed.'));
    using _ = new CallDeadline({
      clock: callClock,
      signals: [signal],
      timeoutMs,
      late: () => timedOut('the running jobs to finish', timeoutMs ?? 0),
      onReach: (reason) => this.#stopWaiting.abort(reason),
    });
    await this.#ended;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #run(): Promise<void> {
    const { jobStore, concurrency, leaseTtlMs: ttlMs } = this.#parts;
    const { signal } = this.#closing;
    const retries = new Retries();
    const report = (error: unknown): void => this.#handleStoreError(error);
    const startedAt = nowMs();
    // Yield once, so that the application can add its listeners first.
    await undefined;
    while (!signal.aborted) {
      this.#presence = undefined;
      let releasePermit: (() => void) | undefined;
      try {
        releasePermit = await acquireStartPermit(jobStore, signal);
        const lease = await unobserved(() => jobStore.store.lease({ ...reserve, ttlMs, signal }));
        const presence = new Presence(jobStore, lease, { report, startedAt, concurrency });
        this.#presence = presence;
        await Promise.race([presence.renew(), aborted(signal, presence.signal)]);
        retries.reset();
        if (!signal.aborted) await this.#serve(presence, releasePermit);
      } catch (error) {
        if (retries.recordFailure(error) && !signal.aborted) this.#handleStoreError(error);
      }
      releasePermit?.();
      if (this.#presence) await waitBriefly(this.#presence.close());
      await retries.pause(signal);
    }
    if (this.#slots.taken > 0 && !this.#hasInterrupted) await this.#waitForFinishedHandlers();
    this.#listeners.emit('close');
  }

  /** Waits for the handlers that called `finish`, and still run after the last lease was lost. */
  async #waitForFinishedHandlers(): Promise<void> {
    const emptied = this.#slots.whenEmpty();
    const waited = new AbortController();
    void this.#stopWhenStoreCloses(waited.signal);
    await Promise.race([emptied, aborted(this.#stopWaiting.signal)]);
    waited.abort();
    await this.#interrupt(emptied);
  }

  /**
   * Polls until `signal` aborts to find out whether the store has been closed. The worker normally
   * learns that from its lease, but no longer has one.
   */
  async #stopWhenStoreCloses(signal: AbortSignal): Promise<void> {
    while (!signal.aborted && !this.#storeClosed) {
      const error = await this.#closedStoreError();
      if (error && !signal.aborted) this.#handleStoreError(error);
      await pause(storeCheckMs, signal);
    }
  }

  /** Resolves to `RAFT_STOPPED` if the store is closed, which it tests by making a cheap call. */
  async #closedStoreError(): Promise<unknown> {
    const { store, prefix } = this.#parts.jobStore;
    const result = await store.has(prefix, { timeoutMs: 50 }).catch((error) => error);
    return isRaftError(result, 'RAFT_STOPPED') ? result : undefined;
  }

  /** Runs jobs under one lease. Returns when the worker is closed or loses the lease. */
  async #serve(presence: Presence, onStart: () => void): Promise<void> {
    const { jobStore } = this.#parts;
    const report = (error: unknown): void => this.#report(error);
    const listeners = this.#listeners;
    const emit: EmitEvent = (event, ...args) => listeners.emit(event, ...args);
    const closing = this.#closing.signal;
    const rotation = new Rotation(jobStore.limits.turnsMax);
    const parts = { ...this.#parts, presence, emit, listeners, rotation, slots: this.#slots };
    const successors = new Successors(parts);
    const loopParts = { ...parts, closing, report, successors };
    const claimLoop = new ClaimLoop(loopParts, (loop) => policiesOf(loopParts, loop));
    const maintenance = new Maintenance({ ...parts, claimLoop, successors });
    void maintenance.start().then(onStart);
    const isLost = aborted(presence.signal);
    await aborted(presence.signal, closing);
    const drained = Promise.race([
      claimLoop.drain().then(() => waitBriefly(successors.finish())),
      isLost,
    ]);
    await Promise.race([drained, aborted(presence.signal, this.#stopWaiting.signal)]);
    if (presence.signal.aborted) {
      const { reason } = presence.signal;
      const written = claimLoop.abandon(reason).catch(() => {});
      // Closing the store also ends the lease, so the two have to be told apart.
      this.#handleStoreError((await this.#closedStoreError()) ?? reason);
      await waitBriefly(written);
    } else if (this.#stopWaiting.signal.aborted) await this.#interrupt(drained);
  }

  /**
   * Aborts the handlers that are still running, and waits up to `graceMs` for their outcomes to be
   * written.
   */
  #interrupt(written: Promise<void>): Promise<void> {
    this.#hasInterrupted = true;
    const why = 'The worker was closed before the job finished.';
    const cause = this.#stopWaiting.signal.reason;
    const reason = this.#storeClosed ?? new RaftError('RAFT_STOPPED', why, { cause });
    for (const attempt of this.#slots.attempts) attempt.interrupt(reason);
    return waitBriefly(written);
  }

  /**
   * Handles an error from the store. A closed store never reopens, so that stops the worker. Any
   * other error may be transient, so the worker reports it and retries.
   */
  #handleStoreError(error: unknown): void {
    if (this.#storeClosed) return;
    if (isRaftError(error, 'RAFT_STOPPED')) this.#stop(error);
    else this.#report(error);
  }

  #stop(cause: unknown): void {
    const queue = JSON.stringify(this.#parts.jobStore.name);
    const why =
      `A worker of queue ${queue} stopped because its store was closed. ` +
      'Close the worker before you close the store.';
    const reason = new RaftError('RAFT_STOPPED', why, { cause });
    this.#storeClosed = reason;
    this.#closing.abort(reason);
    this.#stopWaiting.abort(reason);
    this.#presence?.end(reason);
    this.#report(reason);
  }

  /**
   * Emits `error`, or a process warning if there is no listener. An unhandled `error` event would
   * crash the process.
   */
  #report(error: unknown): void {
    if (this.#listeners.has('error')) this.#listeners.emit('error', error);
    else this.#warnings.emit(error);
  }
}

/**
 * Wraps the handler so that each job starts with the `AsyncLocalStorage` context of the `work`
 * call. Otherwise a job would inherit the context of the previous job, whose completion triggered
 * its claim.
 */
function inOwnContext(handler: JobHandler, worker: object): JobHandler {
  const origin = new AsyncResource('BalsaWorker');
  const activity: Activity = { kind: 'handler', worker };
  const run: JobHandler = (job) => inNewScope(activity, () => handler(job));
  return (job) =>
    origin.runInAsyncScope(() =>
      new AsyncResource('BalsaJob').runInAsyncScope(run, undefined, job),
    );
}

/** A handler may close its worker without waiting, so the rejection counts as handled. */
function refusedWait(): Promise<never> {
  const refusal = Promise.reject(
    optionError(
      'close',
      'A handler cannot wait for its own worker to close, because the worker waits for the ' +
        'handler. The worker is closing. Write void worker.close(), or to continue afterwards, ' +
        'void outside(() => worker.close()).then(…).',
    ),
  );
  refusal.catch(() => undefined);
  return refusal;
}

/** Resolves when any of the signals aborts, and then removes its listeners from the others. */
function aborted(...signals: AbortSignal[]): Promise<void> {
  const listeners = new DisposableStack();
  return new Promise<void>((resolve) => {
    for (const signal of signals) listeners.use(onAbort(signal, resolve));
  }).then(() => listeners.dispose());
}

/** Waits up to `graceMs` for `step`, which must never reject. The step itself is not cancelled. */
async function waitBriefly(step: Promise<unknown>): Promise<void> {
  const done = new AbortController();
  void step.then(() => done.abort());
  await pause(graceMs, done.signal);
}
