/**
 * The limit on the bytes of a store, as a leader logs it (`state-machine/commands/quota.ts`). The state
 * machine counts keys and values. The leader takes all else off their limit.
 *
 * The records of commands have some room of their own, so a keyed command can empty a full machine.
 *
 * If the limit follows the memory of the process, everything counts what it takes there. But the
 * store always takes `bytesMin`.
 */
import {
  commandCapacityOf,
  costOfKeys,
  keyMemoryBytes,
  type Quota,
  storeBytesDefault,
} from '../state-machine/capacity.js';
import { memoryBytesMax, pageBytes } from '../state-machine/memory/memory.js';
import { costOfRecords } from '../state-machine/once-sizing.js';
import type { ReplicaOptions } from './parts.js';

/** The limit in the log moves in steps of this share, so that it is rarely written. */
const limitSteps = 64;
/** Leases and custom machines are on the heap. There they take about so many times their bytes. */
const heapFactor = 3;
/**
 * With its gaps, the memory of a full store is at most so many times its bytes, beside the history.
 * Only long values of changing lengths need more. Then the limit falls, until the memory stops growing.
 */
const gaps = { usualFactor: 1.25, costFactor: 3 } as const;

export class StoreLimit {
  /** What the state machine should go by, as of the last `measure`. */
  quota: Quota = { bytesMax: 0, keyBytes: 0, bytesMin: 0 };
  /** The bytes at which the store is full, if only its custom machines grow. */
  fullBytes = 0;
  /** The separate space for the records of commands. */
  commandCapacityBytes = 0;
  /** The part of `byteLength` that is in `commandCapacityOf`, and does not count. */
  exemptBytes = 0;
  /** What the last `measure` has returned. */
  ratio = 0;
  /**
   * The factor by which the idempotency records can grow before the store is out of bytes, if their
   * average size and all other data stay the same. Meaningless without records.
   */
  onceGrowth = 0;
  readonly #options: Pick<ReplicaOptions, 'limits' | 'members' | 'machine'>;
  /** The most that the keys have taken. A store may have been larger than its limit. */
  #peakBytes = 0;

  constructor(options: Pick<ReplicaOptions, 'limits' | 'members' | 'machine'>) {
    this.#options = options;
  }

  /** Renews `quota`, and returns the share of the limit that is used. */
  measure(): number {
    const { limits, members, machine } = this.#options;
    const { records } = machine;
    const at = members.ids.length - 1;
    const bytesMax = limits.storeBytesBySize?.[at] ?? limits.storeBytesMax ?? storeBytesDefault;
    const bytesMin = limits.leastBytesBySize?.[at] ?? bytesMax;
    const keyBytes = bytesMin < bytesMax ? keyMemoryBytes : 0;
    const isTight =
      limits.storeBytesBySize !== undefined || records.memory.shared.maxByteLength < memoryBytesMax;
    const { commandBytes } = records.once;
    this.commandCapacityBytes = commandCapacityOf(bytesMax, { isTight });
    this.exemptBytes = Math.min(commandBytes, this.commandCapacityBytes);
    const excessBytes = commandBytes - this.exemptBytes;
    const byteLength = machine.byteLength - this.exemptBytes;
    const keysBytes = records.countedBytes + costOfKeys(keyBytes, records);
    this.#peakBytes = Math.max(this.#peakBytes, keysBytes + commandBytes);
    const otherBytes = machine.byteLength - records.byteLength;
    const costBytes =
      excessBytes + heapFactor * otherBytes + gaps.costFactor * this.#lostBytes(bytesMax);
    const least = lowered(bytesMin, excessBytes + otherBytes);
    const most = keyBytes === 0 ? least : Math.max(least, lowered(bytesMax, costBytes));
    this.quota = { bytesMax: most, keyBytes, bytesMin: least };
    const availableBytes = (bytesMax - keysBytes - costBytes) / heapFactor;
    this.fullBytes = keyBytes === 0 ? bytesMin : Math.max(bytesMin, byteLength + availableBytes);
    const leastShare = byteLength / bytesMin;
    const share = keyBytes === 0 ? leastShare : (keysBytes + costBytes) / bytesMax;
    this.ratio = Math.min(leastShare, share);
    if (excessBytes > 0 && this.ratio >= 1) this.quota = { ...this.quota, isOverdrawn: true };
    if (records.once.count > 0) {
      const overheadBytes = costOfRecords(keyBytes, records.once.count);
      // As for `ratio`, the more generous of the two limits applies.
      this.onceGrowth = Math.max(
        this.#growthWithin({ freeBytes: bytesMin - byteLength, overheadBytes: 0 }),
        keyBytes === 0
          ? 0
          : this.#growthWithin({ freeBytes: bytesMax - keysBytes - costBytes, overheadBytes }),
      );
    }
    return this.ratio;
  }

  /** `onceGrowth` under one limit, which charges `overheadBytes` for the records beyond their bytes. */
  #growthWithin(limit: { readonly freeBytes: number; readonly overheadBytes: number }): number {
    const { byteLength, commandBytes } = this.#options.machine.records.once;
    const totalBytes = byteLength + limit.overheadBytes;
    const availableBytes = Math.max(0, limit.freeBytes + totalBytes - this.exemptBytes);
    const growth = (availableBytes + this.commandCapacityBytes) / totalBytes;
    // Only the bytes of commands can use the separate space.
    const otherBytes = totalBytes - commandBytes;
    return otherBytes === 0 ? growth : Math.min(growth, availableBytes / otherBytes);
  }

  /** The memory beyond what a full store usually takes. */
  #lostBytes(bytesMax: number): number {
    const { memory, history } = this.#options.machine.records;
    const usualBytes = gaps.usualFactor * Math.max(bytesMax, this.#peakBytes);
    return Math.max(
      0,
      pageBytes * memory.touchedCount - usualBytes - history.limits.historyBytesMax,
    );
  }
}

function lowered(bytesMax: number, takenBytes: number): number {
  const stepBytes = Math.ceil(bytesMax / limitSteps);
  return Math.max(0, bytesMax - stepBytes * Math.floor(takenBytes / stepBytes));
}
