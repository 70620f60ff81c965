/**
 * Measures how full a node is, for four resources: the store's bytes, its number of keys, memory
 * and disk.
 *
 * `measure` takes a measurement and acts on it. It warns when a resource reaches 80%, makes the
 * node free disk space when necessary, and publishes any shortage of disk or memory to the other
 * nodes through shared memory. The leader reads these shortages to decide which writes to accept
 * (`admission.ts`).
 */

import { isOnceShare } from '../protocol/once-keys.ts';
import type { NodeId } from '../raft/index.ts';
import type { DiskUsage } from '../storage/storage.ts';
import type { ReplicaOptions } from './replica-options.ts';
import type { Checkpoint } from './snapshots/checkpoint.ts';
import { StoreLimit } from './store-limit.ts';
import type { Resource } from './usage-warning.ts';

/**
 * The resource that a node has run out of. `relief` means that its disk is short of space, but that
 * a snapshot may be about to free some.
 */
export const shortage = { none: 0, relief: 1, disk: 2, memory: 3 } as const;
export type Shortage = (typeof shortage)[keyof typeof shortage];

/**
 * The usage of one resource, in its own unit. `ratio` includes reserved space, and is 1 when it is
 * full.
 */
export interface ResourceUse {
  readonly used: number;
  readonly max: number;
  readonly ratio: number;
}

/**
 * The usage of each resource. `disk` is absent if the node has no disk or its free space is
 * unknown.
 */
export type NodeUsage = Readonly<Partial<Record<Resource, ResourceUse>>>;

const warningRatio = 0.8;
/** After a warning, usage must fall below this ratio before the same resource can warn again. */
const rearmRatio = 0.7;
const mebi = 2 ** 20;
/**
 * The disk space that a node needs in addition to its next snapshot: a short log segment plus a
 * margin.
 */
const diskMarginBytes = 3 * mebi;
/**
 * If less than this would remain after the next snapshot, the storage saves space by using short
 * log segments and not keeping an older snapshot.
 */
const diskScarceBytes = 64 * mebi;
/**
 * The ticks for which a disk must stay short of space, with no snapshot in progress, to count as
 * full.
 */
const reliefTicks = 20;
/** The memory that deleting a key takes until the change is dropped from the history. */
const deleteBytes = 40;

export class UsageMonitor {
  /** The store's size, and the highest usage ratio of any resource, as of the last measurement. */
  storeBytes = 0;
  usedRatio = 0;
  /**
   * The number of idempotency records (`once`), as of the last measurement. Each stores the outcome
   * of a write under the caller's idempotency key, so that a retry is not applied twice.
   */
  onceRecords = 0;
  onceBytes = 0;
  storeFreeBytes = 0;
  readonly limit: StoreLimit;
  readonly #options: ReplicaOptions;
  readonly #checkpoint: Checkpoint;
  readonly #shortages: Int32Array;
  /** This node's position in the member table, and so in `#shortages`. */
  readonly #slot: number;
  readonly #warned = new Set<Resource>();
  /** The tick from which the disk counts as full if it is still short of space. */
  #fullAtTick: number | undefined;
  #recoveredAtTick = 0;
  #lastDiskRatio = 0;
  #hasReportedOnceRecords = false;

  constructor(options: ReplicaOptions, checkpoint: Checkpoint) {
    const { members, self, usage: { shortages } = {} } = options;
    this.#options = options;
    this.limit = new StoreLimit(options);
    this.#checkpoint = checkpoint;
    this.#shortages = new Int32Array(shortages ?? new ArrayBuffer(4 * members.slotCount));
    this.#slot = members.slotOf(self.id);
    this.measure();
  }

  shortageOf(nodeId: NodeId): Shortage {
    const slot = this.#options.members.slotOf(nodeId);
    return slot < 0 ? shortage.none : (Atomics.load(this.#shortages, slot) as Shortage);
  }

  /**
   * Whether this node's disk was short of space a moment ago. Other nodes may be about to free
   * space too.
   */
  get hasJustRecovered(): boolean {
    return this.#fullAtTick === undefined && this.#options.raft.ticks < this.#recoveredAtTick;
  }

  /** Whether no node reports a shortage. */
  get hasNoShortage(): boolean {
    const shortages = this.#shortages;
    const { slotCount } = this.#options.members;
    for (let at = 0; at < slotCount; at += 1) {
      if (Atomics.load(shortages, at) !== shortage.none) return false;
    }
    return true;
  }

  /** The usage of each resource, for operators. Reading it has no side effects. */
  get report(): NodeUsage {
    const { machine, storage } = this.#options;
    const { byteLength, size, settings } = machine;
    const { usedBytes, shared } = machine.records.memory;
    const { neededBytes = 0, freeBytes = Infinity } = storage.disk ?? {};
    const disk = { used: neededBytes, max: neededBytes + freeBytes, ratio: this.#lastDiskRatio };
    return {
      bytes: {
        used: Math.max(0, byteLength - this.limit.exemptBytes),
        max: this.#bytesMax(),
        ratio: this.limit.ratio,
      },
      keys: { used: size, max: settings.keysMax, ratio: size / settings.keysMax },
      memory: { used: usedBytes, max: shared.maxByteLength, ratio: this.#memoryRatio() },
      ...(freeBytes < Infinity && { disk }),
    };
  }

  /**
   * Measures all resources, publishes this node's shortage, and emits any warnings. Returns true if
   * the node must measure again at its next tick.
   */
  measure(): boolean {
    const { machine, storage, raft } = this.#options;
    const memory = this.#memoryRatio();
    const disk = storage.disk === undefined ? 0 : this.#diskRatio(storage.disk);
    this.#lastDiskRatio = disk;
    const bytes = this.#measureStore();
    const keys = machine.size / machine.settings.keysMax;
    this.usedRatio = Math.max(memory, disk, bytes, keys);
    this.#checkpoint.isShortOfDisk = disk >= 1;
    const diskShortage = this.#diskShortage(disk);
    Atomics.store(this.#shortages, this.#slot, memory >= 1 ? shortage.memory : diskShortage);
    if (this.usedRatio >= warningRatio || this.#warned.size > 0) {
      this.#warn('memory', memory);
      this.#warn('disk', disk);
      // Bytes and keys are the same on all nodes, so only the leader warns about them.
      this.#warn('bytes', raft.role === 'leader' ? bytes : 0);
      this.#warn('keys', raft.role === 'leader' ? keys : 0);
    }
    const isMeasuring = this.#checkpoint.requestMeasurement(
      this.limit.fullBytes + this.limit.exemptBytes,
    );
    const isReportDelayed = this.onceRecords > 0 && this.#reportOnceRecords();
    return disk >= 1 || memory >= 1 || isMeasuring || isReportDelayed;
  }

  /**
   * Reports idempotency records that take half of the space available to them. Returns true if the
   * report has to wait for a later tick.
   */
  #reportOnceRecords(): boolean {
    const { machine, raft, usage } = this.#options;
    if (this.#hasReportedOnceRecords || raft.role !== 'leader' || !usage?.onWarning) return false;
    const { count, byteLength } = machine.records.once;
    const { onceGrowth, exemptBytes, commandCapacityBytes } = this.limit;
    const byBytes = Math.floor(count * onceGrowth);
    const byKeys = machine.settings.keysMax - machine.size + count;
    // A store that is filled by other data leaves little space for records, but they are not the
    // cause.
    const hasManyBytes =
      isOnceShare(this.onceBytes, this.storeBytes) || 2 * exemptBytes >= commandCapacityBytes;
    const isDue =
      (2 * count >= byBytes && hasManyBytes) ||
      (2 * count >= byKeys && isOnceShare(count, machine.size));
    if (!isDue) return false;
    // Until the leader serves reads, it may still hold records that were deleted or have expired.
    if (machine.readableTerm === undefined || machine.isBusy) return true;
    this.#hasReportedOnceRecords = true;
    const countMax = Math.max(count, Math.min(byBytes, byKeys));
    usage.onWarning({ kind: 'once-records', count, byteLength, countMax });
    return false;
  }

  /**
   * Measures the store again if it has shrunk since the last measurement. Returns true if it has.
   */
  measureIfShrunk(): boolean {
    const hasShrunk = this.#options.machine.byteLength < this.storeBytes + this.limit.exemptBytes;
    if (hasShrunk) this.#measureStore();
    return hasShrunk;
  }

  /** Updates the size gauges, and returns the fraction of the store's size limit that is used. */
  #measureStore(): number {
    const { machine } = this.#options;
    this.onceRecords = machine.records.once.count;
    const ratio = this.limit.measure();
    this.onceBytes = machine.records.once.byteLength - this.limit.exemptBytes;
    this.storeBytes = machine.byteLength - this.limit.exemptBytes;
    this.storeFreeBytes = Math.max(0, Math.floor(this.#bytesMax() - this.storeBytes));
    return ratio;
  }

  /**
   * Estimates the size at which the store will be full, assuming that it keeps the same mix of
   * keys.
   */
  #bytesMax(): number {
    const { ratio, fullBytes } = this.limit;
    return ratio > 0 ? this.storeBytes / ratio : fullBytes;
  }

  /**
   * Returns the usage ratio of the store's memory. An eighth is reserved for writes that are
   * already in the log, and each key reserves enough for its delete. Memory also counts as full if
   * the free space is so fragmented that less than 1/16 of the total is in large blocks.
   */
  #memoryRatio(): number {
    const { memory, size } = this.#options.machine.records;
    const bytesMax = memory.shared.maxByteLength;
    const used = (memory.usedBytes + deleteBytes * size) / (0.875 * bytesMax);
    return memory.contiguousFreeBytes < bytesMax / 16 ? Math.max(1, used) : used;
  }

  /**
   * Returns the usage ratio of the disk, and updates `disk.isScarce`. A disk is full when the next
   * snapshot would not fit, or when the log has only its reserved space left.
   */
  #diskRatio(disk: DiskUsage): number {
    const { snapshotBytes, savedBytes } = this.#checkpoint;
    disk.isScarce = disk.isExhausted || disk.freeBytes < snapshotBytes + diskScarceBytes;
    const { replacedBytes } = disk;
    const spaceBytes = savedBytes + disk.freeBytes;
    const isOut = spaceBytes <= snapshotBytes + diskMarginBytes || disk.isExhausted;
    if (isOut || !disk.reserveLog(disk.reserveBytes)) return 1;
    // File contents beyond the size of the state will be freed by the next snapshot, so they do not
    // count.
    const needed = Math.min(replacedBytes, snapshotBytes) + snapshotBytes + diskMarginBytes;
    return needed / (replacedBytes + spaceBytes);
  }

  #diskShortage(ratio: number): Shortage {
    const { ticks } = this.#options.raft;
    if (ratio < 1) {
      this.#fullAtTick = undefined;
      return shortage.none;
    }
    this.#recoveredAtTick = ticks + 5 * reliefTicks;
    if (this.#fullAtTick === undefined || this.#checkpoint.isFreeingSpace) {
      this.#fullAtTick = ticks + reliefTicks;
    }
    return ticks < this.#fullAtTick ? shortage.relief : shortage.disk;
  }

  #warn(resource: Resource, usedRatio: number): void {
    if (usedRatio < rearmRatio) this.#warned.delete(resource);
    if (usedRatio < warningRatio || this.#warned.has(resource)) return;
    this.#warned.add(resource);
    const { usage, self } = this.#options;
    usage?.onWarning?.({ kind: 'store-nearly-full', nodeId: self.id, resource, usedRatio });
  }
}
