/**
 * Computes the store size limit (`Quota`) that the leader writes to the log and the state machine
 * enforces (`state-machine/commands/quota.ts`), and measures how much of it is used.
 *
 * The state machine counts only keys and values. Everything else, such as leases and custom state
 * machines, is therefore subtracted from the limit here.
 *
 * The idempotency records (`once`) of custom state machine commands have a separate allowance. Each
 * command with an idempotency key stores such a record, so a full store would otherwise reject even
 * a command that frees space.
 *
 * If the limit is derived from the process's memory limit, all data is charged for the memory that
 * it really takes, including overhead. Even then, the store always accepts `bytesMin` bytes.
 */
import {
  commandRecordAllowanceOf,
  keyMemoryBytes,
  keyOverheadOf,
  type Quota,
  storeBytesDefault,
} from '../state-machine/capacity.ts';
import { memoryBytesMax, pageBytes } from '../state-machine/memory/memory.ts';
import { recordOverheadOf } from '../state-machine/once-sizing.ts';
import type { ReplicaOptions } from './replica-options.ts';

/**
 * The logged limit changes in steps of 1/`limitSteps` of the maximum, so that it rarely has to be
 * logged.
 */
const limitSteps = 64;
/**
 * Leases and custom state machines live on the heap, where they take about this many times their
 * size.
 */
const heapFactor = 3;
/**
 * Accounts for fragmentation. Excluding the history, a full store normally takes at most
 * `usualFactor` times its size in memory. Only large values of varying sizes need more. Each excess
 * byte then lowers the limit by `costFactor` bytes, until memory stops growing.
 */
const fragmentation = { usualFactor: 1.25, costFactor: 3 } as const;

export class StoreLimit {
  /** The limit that the state machine should enforce, as of the last `measure`. */
  quota: Quota = { bytesMax: 0, keyBytes: 0, bytesMin: 0 };
  /** The size at which the store would be full if only its custom state machines grew. */
  fullBytes = 0;
  /** The size of the separate allowance for the idempotency records of commands. */
  commandCapacityBytes = 0;
  /**
   * The bytes of records that fit into that allowance, and so do not count toward the store's size.
   */
  exemptBytes = 0;
  /** The fraction of the limit that is used, as of the last `measure`. */
  ratio = 0;
  /**
   * The factor by which the idempotency records can grow before the store is out of bytes, if their
   * average size and all other data stay the same. Meaningless without records.
   */
  onceGrowth = 0;
  readonly #options: Pick<ReplicaOptions, 'limits' | 'members' | 'machine'>;
  /**
   * The largest size that the keys have had. A store may once have been larger than its current
   * limit.
   */
  #peakBytes = 0;

  constructor(options: Pick<ReplicaOptions, 'limits' | 'members' | 'machine'>) {
    this.#options = options;
  }

  /**
   * Recomputes `quota` and the other fields, and returns the fraction of the limit that is used.
   */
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
    this.commandCapacityBytes = commandRecordAllowanceOf(bytesMax, { isTight });
    this.exemptBytes = Math.min(commandBytes, this.commandCapacityBytes);
    const excessBytes = commandBytes - this.exemptBytes;
    const byteLength = machine.byteLength - this.exemptBytes;
    const keysBytes = records.countedBytes + keyOverheadOf(keyBytes, records);
    this.#peakBytes = Math.max(this.#peakBytes, keysBytes + commandBytes);
    const otherBytes = machine.byteLength - records.byteLength;
    const costBytes =
      excessBytes +
      heapFactor * otherBytes +
      fragmentation.costFactor * this.#fragmentedBytes(bytesMax);
    const minBytes = lowered(bytesMin, excessBytes + otherBytes);
    const maxBytes = keyBytes === 0 ? minBytes : Math.max(minBytes, lowered(bytesMax, costBytes));
    this.quota = { bytesMax: maxBytes, keyBytes, bytesMin: minBytes };
    const availableBytes = (bytesMax - keysBytes - costBytes) / heapFactor;
    this.fullBytes = keyBytes === 0 ? bytesMin : Math.max(bytesMin, byteLength + availableBytes);
    const leastShare = byteLength / bytesMin;
    const share = keyBytes === 0 ? leastShare : (keysBytes + costBytes) / bytesMax;
    this.ratio = Math.min(leastShare, share);
    if (excessBytes > 0 && this.ratio >= 1) this.quota = { ...this.quota, isOverdrawn: true };
    if (records.once.count > 0) {
      const overheadBytes = recordOverheadOf(keyBytes, records.once.count);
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

  /**
   * Computes `onceGrowth` for one limit, which charges the records `overheadBytes` on top of their
   * size.
   */
  #growthWithin(limit: { readonly freeBytes: number; readonly overheadBytes: number }): number {
    const { byteLength, commandBytes } = this.#options.machine.records.once;
    const totalBytes = byteLength + limit.overheadBytes;
    const availableBytes = Math.max(0, limit.freeBytes + totalBytes - this.exemptBytes);
    const growth = (availableBytes + this.commandCapacityBytes) / totalBytes;
    // Only the records of commands can use the separate allowance.
    const otherBytes = totalBytes - commandBytes;
    return otherBytes === 0 ? growth : Math.min(growth, availableBytes / otherBytes);
  }

  /** Returns the memory lost to fragmentation, beyond what a full store normally takes. */
  #fragmentedBytes(bytesMax: number): number {
    const { memory, history } = this.#options.machine.records;
    const usualBytes = fragmentation.usualFactor * Math.max(bytesMax, this.#peakBytes);
    return Math.max(
      0,
      pageBytes * memory.touchedCount - usualBytes - history.limits.historyBytesMax,
    );
  }
}

/** Subtracts `takenBytes`, rounded down to a multiple of the step size, from `bytesMax`. */
function lowered(bytesMax: number, takenBytes: number): number {
  const stepBytes = Math.ceil(bytesMax / limitSteps);
  return Math.max(0, bytesMax - stepBytes * Math.floor(takenBytes / stepBytes));
}
