/**
 * Implements the job queue's `job.progress` for one attempt. The value is stored under its own key,
 * so that the job's data does not have to be rewritten.
 *
 * Writes are throttled with a token bucket. While there are tokens, each call waits for its commit.
 * After that, calls return without waiting for the store, and only the latest value is written,
 * about once per interval. Tokens refill only while the handler is neither calling nor waiting, so
 * a tight loop stops waiting for commits no matter how slow the store is.
 */

import { isRaftError } from '../../../base/errors.ts';
import type { Value } from '../../../for-features.ts';
import { type Cancel, nowMs, pause, startRealTimer } from '../../shared/ambient.ts';
import type { JobStore, StoredJob } from '../job-store.ts';
import type { Packed } from '../records.ts';
import type { Presence } from './presence.ts';

export interface ProgressParts {
  readonly jobStore: JobStore;
  readonly presence: Presence;
  readonly job: StoredJob;
  /** Returns false once the job may have finished. */
  readonly mayWrite: () => boolean;
  /** Called when the job's key turns out to be gone. */
  readonly onMissing: () => Promise<void>;
}

const progressBytesMax = 16_384;

/**
 * Lets a full store accept a small value. A large one would use up the reserved space that claims
 * need.
 */
const reserve = { reserveBytes: 512 } as const;

/**
 * Once per interval, a call pauses for up to this long, so that a loop that awaits nothing else
 * still yields to the event loop.
 */
const yieldMs = 5;

/** `tokens` consecutive calls wait for their commit. Each idle interval adds one token back. */
const bucket = { tokens: 10, intervalMs: 100 } as const;

/** The delay before a failed write is retried, since the handler may never call again. */
const retryMs = 1_000;

export class Progress {
  /** The latest value. */
  value: Packed | undefined;
  /** Whether the progress key may exist in the store. */
  isWritten = false;
  readonly #parts: ProgressParts;
  #tokens: number = bucket.tokens;
  /** When the handler last called `report`, or finished waiting for it. */
  #idleAt = nowMs();
  #flushedAt = 0;
  #cancelFlush: Cancel | undefined;
  #lastWrite: Promise<void> = Promise.resolve();
  #nextWrite: Promise<void> | undefined;

  constructor(parts: ProgressParts) {
    this.#parts = parts;
  }

  /**
   * Records a new value, and throws if it cannot be stored. Returns a promise for the handler to
   * wait on, or `undefined` if the write is deferred.
   */
  report(value: Value): Promise<void> | undefined {
    const { records } = this.#parts.jobStore;
    const bytesMax = Math.min(progressBytesMax, records.bytesMax >> 1);
    this.value = records.pack('progress', value, bytesMax).packed;
    const atMs = nowMs();
    const gained = Math.floor(Math.max(0, atMs - this.#idleAt) / bucket.intervalMs);
    this.#tokens = Math.min(bucket.tokens, this.#tokens + gained);
    this.#idleAt = atMs;
    if (this.#tokens > 0) {
      this.#tokens -= 1;
      return this.#awaited(this.#flush());
    }
    if (Math.abs(atMs - this.#flushedAt) >= bucket.intervalMs) {
      const written = new AbortController();
      void this.#flush().then(() => written.abort());
      return this.#awaited(pause(yieldMs, written.signal));
    }
    this.#cancelFlush ??= startRealTimer(bucket.intervalMs, () => void this.#flush());
    return undefined;
  }

  stop(): void {
    this.#cancelFlush?.();
    this.#cancelFlush = undefined;
  }

  async #awaited(wait: Promise<void>): Promise<void> {
    await wait;
    this.#idleAt = nowMs();
  }

  /**
   * Writes the latest value. Writes run one at a time, so an older value never overwrites a newer
   * one.
   */
  #flush(): Promise<void> {
    this.stop();
    this.#flushedAt = nowMs();
    this.#nextWrite ??= this.#lastWrite.then(() => {
      this.#nextWrite = undefined;
      this.#lastWrite = this.#write();
      return this.#lastWrite;
    });
    return this.#nextWrite;
  }

  /**
   * Commits the value if the job is still active. Never rejects, because a job must not fail just
   * because its progress was not stored.
   */
  async #write(): Promise<void> {
    const { jobStore, presence, job, mayWrite, onMissing } = this.#parts;
    if (!mayWrite()) return;
    this.isWritten = true;
    try {
      const value = jobStore.records.toValue(this.value as Packed);
      const write = jobStore.store.atomic().check(job);
      write.set(jobStore.companionKeyOf(job, 'progress'), value, { leaseId: presence.leaseId });
      if (!(await write.commit(reserve)).succeeded) await onMissing();
    } catch (error) {
      if (isRaftError(error, 'RAFT_LEASE_ENDED')) presence.lose();
      else if (mayWrite()) {
        presence.report(error);
        this.#cancelFlush ??= startRealTimer(retryMs, () => void this.#flush());
      }
    }
  }
}
