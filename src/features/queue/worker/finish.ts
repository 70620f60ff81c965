/**
 * Implements the job queue's `job.finish`, which runs the user's code in a transaction that also
 * completes the job. An attempt creates one `FinishTransaction` on first use.
 *
 * A worker can lose its job to another worker without noticing, so two attempts may both call
 * `finish`. To let only one commit, the transaction reads and deletes the job's key under
 * `active/`. Each time a worker claims (takes) a job, that key gets a new name, so the key exists
 * only while this attempt owns the job. The user's writes therefore take effect at most once across
 * all attempts.
 *
 * A job with `keepMs` (a _kept_ job) also stores a result, but its handler has not returned yet
 * when the transaction commits. The transaction writes a provisional record that names this worker,
 * and `storeResult` later replaces it with the final one.
 *
 * If the store is full, the transaction is retried without the result, or waits for space.
 * `finish-retries.ts` has the rules for retries and their timeouts.
 */

import { callback, checkOption } from '../../../base/options/options.ts';
import { runInScope, type Scope } from '../../../base/runtime/scope.ts';
import { onAbort } from '../../../base/time/on-abort.ts';
import {
  asJoined,
  outcomeClaimedBy,
  pendingCallsOf,
  type Transaction,
} from '../../../for-features.ts';
import { nowMs, startRealTimer } from '../../shared/ambient.ts';
import { checkCallOptions } from '../../shared/arguments.ts';
import { isStoreFull, moved, noReserve, reserve, shrinkToFit } from '../changes.ts';
import type { JobStore, StoredJob } from '../job-store.ts';
import { timeIn } from '../keys.ts';
import {
  type JobRecord,
  jobErrorOf,
  jobLostError,
  recordOverheadBytes,
  shortenError,
} from '../records.ts';
import { withResult } from '../results.ts';
import { observedCall } from '../simulation-hooks.ts';
import { JobWriter, type Target } from '../writer.ts';
import {
  FinishDeadline,
  hasOwnWrites,
  type Retry,
  retryIfTooLarge,
  retryInFullStore,
} from './finish-retries.ts';
import { fullStoreError, probeReserve, waitForReserve, withoutResult } from './full-store.ts';
import type { FinishCode } from './job.ts';
import { type Presence, takenOverError } from './presence.ts';
import { retryUntilDone } from './task.ts';

interface FinishParts {
  readonly jobStore: JobStore;
  readonly presence: Presence;
  readonly closing: AbortSignal;
  readonly callTimeoutMs: number | undefined;
}

/** A call of `job.finish`. Its transaction belongs to the scope of the `caller`. */
export interface FinishCall<R> {
  readonly code: FinishCode<R>;
  readonly options: unknown;
  readonly caller: Scope | undefined;
}

type CopiedResult = ReturnType<typeof withResult> & { readonly hasValue: boolean };

/** The part of an `Attempt` that `FinishTransaction` needs. */
export interface FinishOwner {
  readonly stored: StoredJob;
  /** The job's record, including the attempt's progress. */
  readonly record: JobRecord;
  readonly hasProgress: boolean;
  readonly signal: AbortSignal;
  /** Throws if the attempt is over. */
  checkOwned(): void;
  /** Reports that the job's key is gone. */
  handleMissingKey(): Promise<void>;
  /** Stops the attempt's timeout during `wait`, and then restarts it from the beginning. */
  withoutTimeout(wait: Promise<void>): Promise<void>;
  /** Aborts the handler. When it exits, the job returns to the queue without losing an attempt. */
  withdraw(reason: Error): void;
  /** Writes or deletes the key that records that the job is running alone (`isolation.ts`). */
  setAloneKey(isAlone: boolean): Promise<void>;
}

/**
 * Limits for the provisional record. Its result is small, so that no result can make the
 * transaction fail. The record lives for at least `ttlMs`, while the handler continues.
 */
const provisional = { resultBytes: 1_024, ttlMs: 60_000 } as const;

export class FinishTransaction {
  /** The transaction in progress, if any. */
  running: Promise<unknown> | undefined;
  isDone = false;
  /** The error of the latest call that failed. It is irrelevant once `isDone` is true. */
  failure: { readonly error: unknown } | undefined;
  /** The return value of the transaction's code. */
  value: unknown;
  readonly #jobStore: JobStore;
  readonly #presence: Presence;
  readonly #closing: AbortSignal;
  readonly #callTimeoutMs: number | undefined;
  readonly #owner: FinishOwner;
  #isCommitting = false;
  /** Whether an earlier commit had an unknown outcome, and so may have completed the job. */
  #isInDoubt = false;
  /** `short` leaves the result out of the provisional record, for a retry in a full store. */
  #detail: 'whole' | 'short' = 'whole';
  /**
   * The keys that the completed job may have. Each commit with an unknown outcome adds another
   * candidate.
   */
  readonly #keys = new Set<string>();

  constructor({ jobStore, presence, closing, callTimeoutMs }: FinishParts, owner: FinishOwner) {
    this.#jobStore = jobStore;
    this.#presence = presence;
    this.#closing = closing;
    this.#callTimeoutMs = callTimeoutMs;
    this.#owner = owner;
  }

  /** Whether this transaction has, or may have, deleted the job's key. */
  get mayBeDone(): boolean {
    return this.isDone || this.#isCommitting || this.#isInDoubt;
  }

  async run<R>(call: FinishCall<R>): Promise<R> {
    const running = observedCall('job.finish', () => this.#transact(call)).then(
      (result) => {
        this.isDone = true;
        return result;
      },
      (error: unknown) => {
        this.failure = { error };
        this.#isInDoubt ||= this.#isCommitting && outcomeClaimedBy(error) !== 'rejected';
        throw error;
      },
    );
    this.running = running;
    try {
      return await running;
    } finally {
      this.running = undefined;
      this.#isCommitting = false;
    }
  }

  /**
   * Stores the final result of a kept job. Retries for as long as the worker is alive, because
   * `queue.result` waits for it that long.
   */
  async storeResult(value: unknown): Promise<void> {
    // Copy the value before any `await`, because the application may reuse it.
    const result = {
      ...withResult(this.#jobStore, this.#owner.record, value),
      hasValue: value !== undefined,
    };
    for (const key of this.#keys)
      await retryUntilDone(this.#presence, () => this.#storeAt(key, result));
  }

  /**
   * Runs the transaction. If the store rejects it, retries it with fewer of the queue's own writes
   * or after waiting for space.
   */
  async #transact<R>({ code, options: given, caller }: FinishCall<R>): Promise<R> {
    checkOption(callback, 'finish', code);
    const { timeoutMs, signal } = checkCallOptions(given);
    const bounds = { ...(timeoutMs && { timeoutMs }), ...(signal && { signal }) };
    const { record } = this.#owner.stored;
    const deadline = new FinishDeadline(bounds, this.#callTimeoutMs);
    let limits = deadline.initialLimits();
    let keepsAloneKey = false;
    this.#detail = 'whole';
    for (;;) {
      // A full store accepts a commit that frees as much as it adds. Any growth is permanent, so it
      // is allowed only after a probe has found space in the first part of the store's reserved
      // space.
      const mayGrow = this.#detail === 'short';
      const options = { reserveBytes: mayGrow ? 2 * recordOverheadBytes : 0, ...limits } as object;
      try {
        const run = (tx: Transaction): Promise<R> => this.#complete(tx, code, keepsAloneKey);
        const { store } = this.#jobStore;
        const result = await runInScope(caller, () => store.transaction(run, options));
        if (keepsAloneKey) void this.#owner.setAloneKey(false);
        return result;
      } catch (error) {
        let retry: Retry | undefined;
        if (isStoreFull(error) && hasOwnWrites(record)) {
          this.#isCommitting = false;
          const hasSpace = await probeReserve(this.#jobStore, this.#presence);
          retry = retryInFullStore(record, { hasSpace, mayGrow });
        } else if (!keepsAloneKey) retry = retryIfTooLarge(record, error);

        switch (retry) {
          case 'without-result':
            this.#detail = 'short';
            break;
          case 'after-waiting':
            await this.#waitForSpace(error, deadline.waitEndMs, signal);
            deadline.restartAfterWait();
            this.#detail = 'whole';
            break;
          case 'keeping-alone-key':
            keepsAloneKey = true;
            break;
          default:
            throw error;
        }
      }
      limits = deadline.remainingLimits() ?? limits;
    }
  }

  /**
   * Waits until the store may have space, and rejects with `rejection` if `endMs` passes first. A
   * closing worker does not wait, and returns the job to the queue.
   */
  async #waitForSpace(rejection: unknown, endMs: number, signal?: AbortSignal): Promise<void> {
    const cleanup = new DisposableStack();
    const wait = new Promise<void>((resolve, reject) => {
      void waitForReserve(this.#jobStore, this.#presence, rejection).then(resolve);
      for (const one of [this.#closing, this.#owner.signal, signal])
        if (one) cleanup.use(onAbort(one, resolve));
      if (endMs !== Infinity)
        cleanup.defer(startRealTimer(Math.max(0, endMs - nowMs()), () => reject(rejection)));
    }).finally(() => cleanup.dispose());
    await this.#owner.withoutTimeout(wait);
    this.#owner.checkOwned();
    if (this.#closing.aborted) this.#owner.withdraw(this.#closing.reason);
    this.#closing.throwIfAborted();
    signal?.throwIfAborted();
  }

  /**
   * The body of the transaction: completes the job and runs the user's code. No later claim reuses
   * the job's key, so the transaction commits only if nobody has taken the job away.
   */
  async #complete<R>(tx: Transaction, code: FinishCode<R>, keepsAloneKey = false): Promise<R> {
    const writer = await asJoined(() => this.#removeJob(tx, keepsAloneKey));
    const value = await code(tx);
    const pending = pendingCallsOf(tx);
    if (pending?.needsSettling) await pending.settle();
    const { keepMs } = this.#owner.stored.record;
    if (keepMs) await asJoined(() => this.#keepJob(tx, writer, { value, keepMs }));
    this.#owner.checkOwned();
    this.value = value;
    this.#isCommitting = true;
    return value;
  }

  async #removeJob(tx: Transaction, keepsAloneKey: boolean): Promise<JobWriter> {
    const [jobStore, owner] = [this.#jobStore, this.#owner];
    const { stored: job, hasProgress } = owner;
    this.#isCommitting = false;
    const isGone = (await tx.get(job.key)) === undefined;
    // The transaction's snapshot may predate the claim, so confirm against the current state. If
    // the key does exist, this run throws below and the transaction is retried.
    if (isGone && !(await jobStore.store.has(job.key))) await owner.handleMissingKey();
    owner.checkOwned();
    // An earlier `finish` call, whose outcome was unknown, may have completed the job.
    if (isGone) throw takenOverError(job);
    const writer = JobWriter.within(tx, jobStore);
    writer.change({ job, isCompleted: true, hasProgress, keepsAloneKey });
    writer.flush();
    return writer;
  }

  /** Writes the provisional record of a kept job. */
  async #keepJob(
    tx: Transaction,
    writer: JobWriter,
    { value, keepMs }: { readonly value: unknown; readonly keepMs: number },
  ): Promise<void> {
    const [jobStore, owner] = [this.#jobStore, this.#owner];
    const job = owner.stored;
    // The user's code may have added another job with this id.
    const hasId = (await tx.get(`${jobStore.prefix}id/${job.id}`)) === undefined;
    const { record, rejection } = withResult(
      jobStore,
      owner.record,
      value,
      provisional.resultBytes,
    );
    const why = 'The worker died after job.finish(), before storing the result.';
    const first = rejection
      ? { ...record, error: shortenError(jobErrorOf(jobLostError(why))) }
      : record;
    const kept = this.#detail === 'whole' ? first : withoutResult(first);
    const to = this.#fitted(job, { ...kept, worker: this.#presence.name });
    const ttlMs = Math.max(keepMs, provisional.ttlMs);
    this.#keys.add(writer.add(job.rank, { ...to, ttlMs }, hasId));
    writer.flush();
  }

  /**
   * Replaces the provisional record at `key`, if there is one. In a full store, drops the result
   * and reports that.
   */
  async #storeAt(key: string, { record, rejection, hasValue }: CopiedResult): Promise<void> {
    const jobStore = this.#jobStore;
    const { store, records } = jobStore;
    const path = jobStore.pathOf(key);
    const { id, record: stored } = this.#owner.stored;
    const [job, pointer] = await Promise.all([
      jobStore.at(path),
      jobStore.read<string>(`id/${id}`),
    ]);
    if (job?.record.worker === undefined) return;
    const ttlMs = Math.max(1, timeIn(job) + (stored.keepMs as number) - nowMs());
    const write = (record: JobRecord, options: typeof reserve): Promise<unknown> => {
      const atomic = store.atomic().check(job);
      atomic.set(key, records.toValue(this.#fitted(job, record).record), { ttlMs });
      // The id still belongs to this job if the commit succeeds: any write that reassigns the id
      // also removes the job, which fails the check above.
      if (pointer.value === path) atomic.set(pointer.key, records.toValue(path), { ttlMs });
      return atomic.commit(options);
    };
    try {
      await write(record, noReserve);
      if (rejection) this.#presence.report(rejection);
    } catch (error) {
      if (!isStoreFull(error)) throw error;
      await write(withoutResult(record), reserve);
      if (hasValue) this.#presence.report(fullStoreError(jobStore, 'result', error));
    }
  }

  #fitted(job: StoredJob, record: JobRecord): Target {
    return shrinkToFit(this.#jobStore, moved(job, 'completed', record)).change.to as Target;
  }
}
