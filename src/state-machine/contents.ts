/**
 * The keys and leases of a store. `commands/` and `expiry.ts` change them, and `queries/` reads
 * them.
 */
import { type ByteRange, copyBytes } from '../protocol/bytes.js';
import type { BatchReader } from '../protocol/command.js';
import { firstDeadlineId } from '../protocol/entry.js';
import { commandCapacityOf, costOfKeys, noQuota, type Quota } from './capacity.js';
import { type KeyBounds, Records } from './keys/records.js';
import { LeaseTable } from './leases/lease-table.js';
import type { Address, Pages } from './memory/memory.js';

/**
 * Bytes of all keys and values: 1.75 GiB. A record takes up to twice its length (`slab.ts`), and
 * the history needs memory, too. All that must fit into 4 GiB.
 */
export const stateBytesMax: number = 7 * 2 ** 28;

/** An import that is under way. Snapshots have it, too. */
export interface StagedImport {
  readonly id: string;
  /** Its client has given up by then, or is gone. */
  readonly endsAtMs: number;
  /** They never change. */
  readonly parts: Uint8Array[];
  byteLength: number;
}

export class Contents {
  readonly records: Records;
  readonly leases: LeaseTable;
  /** The state after an older revision may not be read. */
  compacted = 0;
  /** The limit that the leader has logged; see `commands/quota.ts`. */
  quota: Quota = noQuota;
  /** See `commands/reserve.ts`. Absent while the store has room. */
  reserveStart: number | undefined;
  staged: StagedImport | undefined;
  /** What the last command has to say besides its outcome. */
  result: Buffer | undefined;
  /** Of the values that commands have copied, until the node takes note. It is not replicated. */
  copiedBytes = 0;
  /** That of the settings. */
  keysMax: number;
  /** By length. A new buffer for each total would cost more than the rest of an increment. */
  readonly #totals: Buffer[] = [];

  constructor(
    memory: Pages,
    keysMax: number,
    bounds: KeyBounds & { readonly staleEndsMax: number },
  ) {
    this.keysMax = keysMax;
    this.leases = new LeaseTable(bounds.staleEndsMax);
    this.records = new Records(memory, bounds, (leaseId) => {
      const isOfWrite = leaseId < firstDeadlineId && this.leases.get(leaseId)?.isOfWrite;
      if (isOfWrite && this.records.leased.firstOf(leaseId) === 0) this.leases.end(leaseId);
    });
  }

  /** What the quota allows, with the keys that there are. */
  get bytesMax(): number {
    const { quota } = this;
    if (quota.keyBytes === 0) return quota.bytesMax;
    return Math.max(quota.bytesMin, quota.bytesMax - costOfKeys(quota.keyBytes, this.records));
  }

  /** About how many bytes of the records of commands are no cause of a full store. */
  get exemptBytes(): number {
    const { bytesMax, keyBytes, isOverdrawn } = this.quota;
    const availableBytes = isOverdrawn ? 0 : commandCapacityOf(bytesMax, { isTight: keyBytes > 0 });
    return Math.min(this.records.once.commandBytes, availableBytes);
  }

  /** Makes a number the `result`. Its bytes stay until the next one. */
  setTotal(number: ByteRange): void {
    const length = number.end - number.start;
    this.#totals[length] ??= Buffer.alloc(length);
    this.result = this.#totals[length];
    copyBytes(number, this.result, 0);
  }

  /** The key of a command, or 0. It may have no value. */
  keyOf(command: BatchReader): Address {
    return this.records.keyOf(command);
  }
}
