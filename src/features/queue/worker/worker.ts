/** The life of a worker: it joins the queue, joins again if it loses its lease, and closes. */

import { AsyncResource } from 'node:async_hooks';
import { EventEmitter } from 'node:events';
import { callClock } from '../../../api/bounds/call-limit.js';
import { isRaftError, RaftError } from '../../../base/errors.js';
import { checkOptions } from '../../../base/options/options.js';
import { CallDeadline } from '../../../base/time/call-deadline.js';
import { onAbort } from '../../../base/time/on-abort.js';
import { timedOut } from '../../../base/time/waiting.js';
import { keepAlive, nowMs, pause } from '../../shared/ambient.js';
import { callOptions } from '../../shared/arguments.js';
import type { Adder } from '../adder.js';
import type { BalsaJobHandler } from '../balsa-queue.js';
import { reserve } from '../changes.js';
import { Handover } from '../groups/handover.js';
import type { JobStore } from '../job-store.js';
import { Maintenance } from '../maintenance/maintenance.js';
import { Successors } from '../maintenance/successors.js';
import type { FailedBounds } from '../maintenance/trimming.js';
import { observer, unobserved } from '../observed.js';
import type { CloseOptions, Worker } from '../types.js';
import type { Tell } from './attempt.js';
import { Claims } from './claims.js';
import { Listeners } from './listeners.js';
import { Presence } from './presence.js';
import { Slots } from './slots.js';
import { turnToStart } from './start-line.js';
import { Retries } from './task.js';
import { Turns } from './turns.js';
import { Warnings } from './warnings.js';

export interface WorkerParts {
  readonly jobStore: JobStore;
  readonly adder: Adder;
  readonly failed: FailedBounds;
  readonly handler: BalsaJobHandler;
  readonly concurrency: number;
  readonly leaseTtlMs: number;
  readonly callTimeoutMs: number | undefined;
}

/** For its last writes, a worker that has to stop waits so long. */
const graceMs = 1_000;

export class QueueWorker<T> extends EventEmitter implements Worker<T> {
  readonly #parts: WorkerParts;
  /** Aborted by `close`, or because the store is closed. */
  readonly #closing = new AbortController();
  /** Aborted when `close` waits no longer for the handlers. */
  readonly #hurry = new AbortController();
  readonly #warnings: Warnings;
  readonly #slots = new Slots();
  readonly #listeners = new Listeners(this);
  readonly #ended: Promise<void>;
  #presence: Presence | undefined;
  #isStoreClosed = false;
  #hasInterrupted = false;

  constructor(parts: WorkerParts) {
    super();
    this.#parts = { ...parts, handler: inOwnContext(parts.handler) };
    this.#warnings = new Warnings(parts.jobStore.name);
    this.#ended = this.#run().finally(keepAlive());
    observer()?.methods(this, 'worker', ['close']);
  }

  async close(options: CloseOptions = {}): Promise<void> {
    const { signal, timeoutMs } = checkOptions(callOptions, options);
    this.#closing.abort(new RaftError('RAFT_STOPPED', 'the worker is closed'));
    using _ = new CallDeadline({
      clock: callClock,
      signals: [signal],
      timeoutMs,
      late: () => timedOut('the running jobs', timeoutMs ?? 0),
      onReach: (reason) => this.#hurry.abort(reason),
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
    const report = (error: unknown): void => this.#storeFailed(error);
    const startedAt = nowMs();
    // The program adds its listeners first.
    await undefined;
    while (!signal.aborted) {
      this.#presence = undefined;
      let endTurn: (() => void) | undefined;
      try {
        endTurn = await turnToStart(jobStore, signal);
        const lease = await unobserved(() => jobStore.store.lease({ ...reserve, ttlMs, signal }));
        const presence = new Presence(jobStore, lease, { report, startedAt, concurrency });
        this.#presence = presence;
        await Promise.race([presence.renew(), aborted(signal, presence.signal)]);
        retries.reset();
        if (!signal.aborted) await this.#serve(presence, endTurn);
      } catch (error) {
        if (retries.noteFailure(error) && !signal.aborted) this.#storeFailed(error);
      }
      endTurn?.();
      if (this.#presence) await briefly(this.#presence.close());
      await retries.pause(signal);
    }
    if (this.#slots.taken > 0 && !this.#isStoreClosed && !this.#hasInterrupted) {
      // These handlers have called `finish`, and have outlasted the last lease.
      const emptied = this.#slots.emptied();
      await Promise.race([emptied, aborted(this.#hurry.signal)]);
      await this.#interrupt(emptied);
    }
    this.#listeners.tell('close');
  }

  /** Returns when the worker is closed, or has lost its lease. */
  async #serve(presence: Presence, onStart: () => void): Promise<void> {
    const { jobStore } = this.#parts;
    const report = (error: unknown): void => this.#report(error);
    const listeners = this.#listeners;
    const tell: Tell = (event, ...args) => listeners.tell(event, ...args);
    const closing = this.#closing.signal;
    const turns = new Turns(jobStore.limits.turnsMax);
    const parts = { ...this.#parts, presence, tell, listeners, turns, slots: this.#slots };
    const successors = new Successors(parts);
    const handover = new Handover({ ...parts, successors });
    const claims = new Claims({ ...parts, closing, report, handover });
    const maintenance = new Maintenance({ ...parts, claims, handover, successors });
    void maintenance.start().then(onStart);
    const isLost = aborted(presence.signal);
    await aborted(presence.signal, closing);
    const drained = Promise.race([claims.drain().then(() => briefly(successors.finish())), isLost]);
    await Promise.race([drained, aborted(presence.signal, this.#hurry.signal)]);
    if (presence.signal.aborted) {
      const { reason } = presence.signal;
      const written = claims.abandon(reason).catch(() => {});
      // The lease also ends when the store is closed. Then a call rejects at once.
      const asked = await jobStore.store
        .has(presence.key, { timeoutMs: 50 })
        .catch((error) => error);
      this.#storeFailed(isRaftError(asked, 'RAFT_STOPPED') ? asked : reason);
      await briefly(written);
    } else if (this.#hurry.signal.aborted) await this.#interrupt(drained);
  }

  /** Aborts the handlers that still run, and gives their last writes the grace. */
  #interrupt(written: Promise<void>): Promise<void> {
    this.#hasInterrupted = true;
    const why = 'the worker was closed before the job had ended';
    const reason = new RaftError('RAFT_STOPPED', why, { cause: this.#hurry.signal.reason });
    for (const attempt of this.#slots.attempts) attempt.interrupt(reason);
    return briefly(written);
  }

  /** A store that is closed stays so. All else may pass, and the worker tries again. */
  #storeFailed(error: unknown): void {
    if (this.#isStoreClosed) return;
    if (isRaftError(error, 'RAFT_STOPPED')) this.#stop(error);
    else this.#report(error);
  }

  #stop(cause: unknown): void {
    this.#isStoreClosed = true;
    const queue = JSON.stringify(this.#parts.jobStore.name);
    const why = `the store of a worker of the queue ${queue} is closed; close the worker first`;
    const reason = new RaftError('RAFT_STOPPED', why, { cause });
    this.#closing.abort(reason);
    this.#presence?.end(reason);
    this.#report(reason);
  }

  /** An event `error` without a listener would end the process. */
  #report(error: unknown): void {
    if (this.#listeners.has('error')) this.#listeners.tell('error', error);
    else this.#warnings.emit(error);
  }
}

/**
 * Each job begins with the `AsyncLocalStorage` of the call of `work`. It would else inherit that of
 * the job before it, whose end has caused its claim.
 */
function inOwnContext(handler: BalsaJobHandler): BalsaJobHandler {
  const origin = new AsyncResource('BalsaWorker');
  return (job) =>
    origin.runInAsyncScope(() =>
      new AsyncResource('BalsaJob').runInAsyncScope(handler, undefined, job),
    );
}

/** Resolves when one of the signals is aborted. Then it leaves no listener on the others. */
function aborted(...signals: AbortSignal[]): Promise<void> {
  const listeners: Disposable[] = [];
  return new Promise<void>((resolve) => {
    for (const signal of signals) listeners.push(onAbort(signal, resolve));
  }).then(() => {
    for (const listener of listeners) listener[Symbol.dispose]();
  });
}

/** Waits for a step that never rejects, but not beyond the grace. The step goes on. */
async function briefly(step: Promise<unknown>): Promise<void> {
  const done = new AbortController();
  void step.then(() => done.abort());
  await pause(graceMs, done.signal);
}
