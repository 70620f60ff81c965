/**
 * The key-value part of the replicated state: the keys, the leases and locks, the size limit, and
 * any import in progress. Client sessions and the store's clock are kept separately (`state.ts`).
 *
 * The code in `commands/` and `expiry.ts` modifies the contents, and the code in `queries/` reads
 * them. Restoring a snapshot replaces the whole `Contents` object.
 */

import type { BatchReader } from '../protocol/batch-reader.ts';
import { type ByteRange, copyBytes } from '../protocol/bytes.ts';
import { firstDeadlineId } from '../protocol/entry.ts';
import { commandRecordAllowanceOf, keyOverheadOf, noQuota, type Quota } from './capacity.ts';
import type { KeyLimits } from './keys/key-index.ts';
import { Records } from './keys/records.ts';
import { LeaseTable } from './leases/lease-table.ts';
import type { Address, Pages } from './memory/memory.ts';

/**
 * The hard limit on the bytes of all keys and values: 1.75 GiB. The allocator's rounding and gaps
 * (`slab.ts`) and the history need memory too, and everything must fit into 4 GiB.
 */
export const stateBytesMax: number = 7 * 2 ** 28;

/** An import whose parts are still arriving through the log. Snapshots include it. */
export interface StagedImport {
  readonly id: string;
  /**
   * When the import expires, on the store's replicated clock. By then its client has given up or
   * exited.
   */
  readonly endsAtMs: number;
  /** The parts received so far. A part is never modified. */
  readonly parts: Uint8Array[];
  byteLength: number;
}

export class Contents {
  readonly records: Records;
  readonly leases: LeaseTable;
  /** The compaction point. Revisions older than this can no longer be read. */
  compacted = 0;
  /** The size limit that the leader wrote to the log. See `commands/quota.ts`. */
  quota: Quota = noQuota;
  /**
   * The store size at which the reserved space begins, or `undefined` while the store is not full.
   * See `commands/reserve.ts`.
   */
  reserveStart: number | undefined;
  staged: StagedImport | undefined;
  /** The value that the last command returns along with its outcome code, if any. */
  result: Buffer | undefined;
  /**
   * The bytes of values that commands have copied into new versions since the node last called
   * `StateMachine.takeCopiedBytes`. Not replicated.
   */
  copiedBytes = 0;
  /** The maximum number of keys, copied from the replicated settings. */
  keysMax: number;
  /**
   * Reusable buffers for the results of increments, indexed by length. Allocating a buffer for each
   * result would cost more than the rest of the increment.
   */
  readonly #totals: Buffer[] = [];

  constructor(
    memory: Pages,
    keysMax: number,
    bounds: KeyLimits & { readonly staleEndsMax: number },
  ) {
    this.keysMax = keysMax;
    this.leases = new LeaseTable(bounds.staleEndsMax);
    this.records = new Records(memory, bounds, (leaseId) => {
      // Data format 2 opens a lease for each write with a TTL. Such a lease ends with its last key.
      const isOfWrite = leaseId < firstDeadlineId && this.leases.get(leaseId)?.isOfWrite;
      if (isOfWrite && this.records.leased.firstOf(leaseId) === 0) this.leases.end(leaseId);
    });
  }

  /** The effective size limit: the quota, less the overhead of the keys that currently exist. */
  get bytesMax(): number {
    const { quota } = this;
    if (quota.keyBytes === 0) return quota.bytesMax;
    return Math.max(quota.bytesMin, quota.bytesMax - keyOverheadOf(quota.keyBytes, this.records));
  }

  /**
   * Whether the keys can grow by this many bytes. Unlike `bytesMax`, it allocates no heap number.
   */
  hasSpaceFor(bytes: number): boolean {
    const wanted = this.records.countedBytes + bytes;
    return wanted <= this.bytesMax && wanted <= stateBytesMax;
  }

  /**
   * The approximate bytes of idempotency records of custom state machine commands that fit into
   * their separate allowance, and therefore do not help to fill the store.
   */
  get exemptBytes(): number {
    const { bytesMax, keyBytes, isOverdrawn } = this.quota;
    const availableBytes = isOverdrawn
      ? 0
      : commandRecordAllowanceOf(bytesMax, { isTight: keyBytes > 0 });
    return Math.min(this.records.once.commandBytes, availableBytes);
  }

  /** Sets `result` to a copy of an encoded number. The bytes are valid until the next call. */
  setTotal(number: ByteRange): void {
    const length = number.end - number.start;
    this.#totals[length] ??= Buffer.alloc(length);
    this.result = this.#totals[length];
    copyBytes(number, this.result, 0);
  }

  /** Returns the address of the key that a command names, or 0. The key may be a deleted one. */
  keyOf(command: BatchReader): Address {
    return this.records.keyOf(command);
  }
}
