/**
 * The progress of one attempt. It has a key of its own, so the job's data is not written again.
 * A token bucket lets a few calls wait for their commit, and merges the rest. Only a pause of the
 * handler fills the bucket, so a loop waits for no further commit, however slow the store is.
 */
import type { Value } from '../../../api/store.js';
import { isRaftError } from '../../../base/errors.js';
import { afterReal, type Cancel, nowMs, pause } from '../../shared/ambient.js';
import type { JobStore, StoredJob } from '../job-store.js';
import type { Packed } from '../records.js';
import type { Presence } from './presence.js';

export interface ProgressParts {
  readonly jobStore: JobStore;
  readonly presence: Presence;
  readonly job: StoredJob;
  /** False once the job may have ended. */
  readonly mayWrite: () => boolean;
  /** The key of the job is gone. */
  readonly onMissing: () => Promise<void>;
}

const progressBytesMax = 16_384;

/** A full store accepts a small value. A large one would take the room that claims need. */
const reserve = { reserveBytes: 512 } as const;

/** Once in each interval, a loop that awaits nothing else leaves this time to the event loop. */
const yieldMs = 5;

/** So many calls in a row wait. Each pause of an interval earns one more. */
const bucket = { tokens: 10, intervalMs: 100 } as const;

/** A write that has failed is repeated after this time: the handler may make no further call. */
const againMs = 1_000;

export class Progress {
  /** The newest one. */
  value: Packed | undefined;
  /** The key may exist. */
  isWritten = false;
  readonly #parts: ProgressParts;
  #tokens: number = bucket.tokens;
  /** Since when the handler has neither called nor waited. */
  #idleAt = nowMs();
  #flushedAt = 0;
  #later: Cancel | undefined;
  #lastWrite: Promise<void> = Promise.resolve();
  #nextWrite: Promise<void> | undefined;

  constructor(parts: ProgressParts) {
    this.#parts = parts;
  }

  /** Throws for a value that cannot be stored. Without a promise, it is written later. */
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
    this.#later ??= afterReal(bucket.intervalMs, () => void this.#flush());
    return undefined;
  }

  stop(): void {
    this.#later?.();
    this.#later = undefined;
  }

  async #awaited(wait: Promise<void>): Promise<void> {
    await wait;
    this.#idleAt = nowMs();
  }

  /** One write at a time, so an older value never replaces a newer one. */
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

  /** Never rejects: a job must not fail because its progress was not stored. */
  async #write(): Promise<void> {
    const { jobStore, presence, job, mayWrite, onMissing } = this.#parts;
    if (!mayWrite()) return;
    this.isWritten = true;
    try {
      const value = jobStore.records.toValue(this.value as Packed);
      const write = jobStore.store.atomic().check(job);
      write.set(jobStore.besideOf(job, 'progress'), value, { leaseId: presence.leaseId });
      if (!(await write.commit(reserve)).succeeded) await onMissing();
    } catch (error) {
      if (isRaftError(error, 'RAFT_LEASE_ENDED')) presence.lose();
      else if (mayWrite()) {
        presence.report(error);
        this.#later ??= afterReal(againMs, () => void this.#flush());
      }
    }
  }
}
