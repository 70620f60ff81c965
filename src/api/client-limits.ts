/**
 * The limits that protect a store client's memory, on either engine (balsa's own cluster or etcd):
 * the bytes of its in-flight calls and the number of its open watches. This file defines the
 * options, the byte counter, and the `RAFT_OVERLOADED` errors for exceeding a limit.
 */
import { RaftError } from '../base/errors.ts';
import { flag, integer, type OptionTable } from '../base/options/options.ts';
import type { BudgetShare } from './call-budget.ts';

export interface ClientLimits {
  readonly retry: boolean;
  readonly outstandingBytesMax: number;
  readonly watchesMax: number;
}

export const clientLimits: OptionTable<ClientLimits> = {
  retry: flag(false),
  outstandingBytesMax: integer({ min: 4_096, default: 2 ** 29 }),
  watchesMax: integer({ min: 1, max: 2 ** 23, default: 250_000 }),
};

/** Counts the encoded bytes of a client's in-flight calls, and rejects new calls at the limit. */
export class OutstandingBytes {
  readonly #bytesMax: number;
  readonly #share: BudgetShare | undefined;
  #bytes = 0;
  /**
   * The error shared by all rejected calls of a burst. Creating an error takes longer than a write.
   */
  #overloadError: RaftError | undefined;

  /** With a `share`, the calls also count against the budget of the process. */
  constructor(bytesMax: number, share?: BudgetShare) {
    this.#bytesMax = bytesMax;
    this.#share = share;
  }

  get hasBudget(): boolean {
    return this.#share !== undefined;
  }

  /**
   * Throws `RAFT_OVERLOADED` if other calls have already reached a limit. `ownBytes`, the caller's
   * part of the count, is ignored, so a call that is alone is always admitted.
   */
  admit(ownBytes = 0): void {
    const share = this.#share;
    if (share !== undefined && !share.hasCapacity(ownBytes)) {
      this.#overloadError ??= tooManyBytes(share.bytesMax, ofProcess);
    } else if (this.#bytes - ownBytes >= this.#bytesMax) {
      this.#overloadError ??= tooManyBytes(this.#bytesMax, '');
    } else return;
    throw this.#overloadError;
  }

  /**
   * Adds `change` bytes to the count, or releases them if it is negative. `heapChange` is the
   * additional heap overhead of the calls, which only the process budget counts.
   */
  count(change: number, heapChange = 0): void {
    this.#bytes += change;
    this.#share?.count(change, heapChange);
    if (change < 0) this.#overloadError = undefined;
  }

  /**
   * Admits a call and counts its bytes until it settles. A call without bytes is never rejected.
   */
  during<T>(bytes: number, send: () => Promise<T>): Promise<T> {
    if (bytes === 0) return send();
    this.admit();
    const result = send();
    const end = (): void => this.count(-bytes);
    this.count(bytes);
    result.then(end, end);
    return result;
  }
}

const ofProcess =
  ', which all clients in this process share because the process has a memory limit';

function tooManyBytes(outstandingBytesMax: number, note: string): RaftError {
  return new RaftError(
    'RAFT_OVERLOADED',
    `The calls in flight have reached the limit of ${outstandingBytesMax} bytes ` +
      `('outstandingBytesMax')${note}. Await some of them before making more.`,
    { details: { outcome: 'rejected', outstandingBytesMax } },
  );
}

export function overloaded(outstandingMax: number): RaftError {
  return new RaftError(
    'RAFT_OVERLOADED',
    `Too many calls are in flight (the limit is ${outstandingMax}). Await some of them before making more.`,
    { details: { outcome: 'rejected', outstandingMax } },
  );
}

export function tooManyWatches(watchesMax: number): RaftError {
  return new RaftError(
    'RAFT_OVERLOADED',
    `Too many watches are open ('watchesMax' is ${watchesMax}). Close some of them, or watch one ` +
      'prefix instead of many keys.',
    { details: { outcome: 'rejected', watchesMax } },
  );
}
