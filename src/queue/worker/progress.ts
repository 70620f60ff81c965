/**
 * The progress of one attempt. It has a key of its own, so the job's data is not written again.
 * A token bucket lets a few calls wait for their commit, and merges the rest.
 */
import type { Value } from '../../api/store.js';
import { isRaftError } from '../../errors.js';
import { afterReal, type Cancel, nowMs } from '../../feature/ambient.js';
import { reserve } from '../changes.js';
import type { Ledger, StoredJob } from '../ledger.js';
import type { Packed } from '../records.js';
import type { Presence } from './presence.js';

export interface ProgressParts {
  readonly ledger: Ledger;
  readonly presence: Presence;
  readonly job: StoredJob;
  /** False once the job may have ended. */
  readonly mayWrite: () => boolean;
  /** The key of the job is gone. */
  readonly onMissing: () => Promise<void>;
}

const progressBytesMax = 16_384;

/** So many writes may come at once, and then one in each interval. */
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
  #filledAt = nowMs();
  #later: Cancel | undefined;
  #lastWrite: Promise<void> = Promise.resolve();
  #nextWrite: Promise<void> | undefined;

  constructor(parts: ProgressParts) {
    this.#parts = parts;
  }

  /** Throws for a value that cannot be stored. Without a promise, it is written later. */
  report(value: Value): Promise<void> | undefined {
    const { records } = this.#parts.ledger;
    const bytesMax = Math.min(progressBytesMax, records.bytesMax >> 1);
    this.value = records.pack('progress', value, bytesMax).packed;
    const atMs = nowMs();
    const gained = Math.max(0, atMs - this.#filledAt) / bucket.intervalMs;
    this.#tokens = Math.min(bucket.tokens, this.#tokens + gained);
    this.#filledAt = atMs;
    if (this.#tokens >= 1) return this.#flush();
    this.#later ??= afterReal(bucket.intervalMs, () => void this.#flush());
    return undefined;
  }

  stop(): void {
    this.#later?.();
    this.#later = undefined;
  }

  /** One write at a time, so an older value never replaces a newer one. */
  #flush(): Promise<void> {
    this.stop();
    this.#tokens = Math.max(0, this.#tokens - 1);
    this.#nextWrite ??= this.#lastWrite.then(() => {
      this.#nextWrite = undefined;
      this.#lastWrite = this.#write();
      return this.#lastWrite;
    });
    return this.#nextWrite;
  }

  /** Never rejects: a job must not fail because its progress was not stored. */
  async #write(): Promise<void> {
    const { ledger, presence, job, mayWrite, onMissing } = this.#parts;
    if (!mayWrite()) return;
    this.isWritten = true;
    try {
      const value = ledger.records.toValue(this.value as Packed);
      const write = ledger.store.atomic().check(job);
      write.set(ledger.besideOf(job, 'progress'), value, { leaseId: presence.leaseId });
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
