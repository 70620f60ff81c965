/**
 * How full a node is: its store, its memory and its disk. It warns early, makes room on its disk,
 * and tells the other nodes when it is short of room. The leader acts on that (`admission.ts`).
 */

import { isOnceShare } from '../protocol/once-keys.js';
import type { NodeId } from '../raft/index.js';
import type { DiskUsage } from '../storage/storage.js';
import type { ReplicaOptions } from './parts.js';
import type { Checkpoint } from './snapshots/checkpoint.js';
import { StoreLimit } from './store-limit.js';
import type { Resource } from './usage-warning.js';

/** What a node lacks. `relief`: room on its disk, which a snapshot may be about to make. */
export const shortage = { none: 0, relief: 1, disk: 2, memory: 3 } as const;
export type Shortage = (typeof shortage)[keyof typeof shortage];

/** A resource in its own unit. `ratio` also counts what is kept in reserve; at 1 it is full. */
export interface ResourceUse {
  readonly used: number;
  readonly max: number;
  readonly ratio: number;
}

/** A node without a disk, or one that cannot tell its free space, has no `disk`. */
export type NodeUsage = Readonly<Partial<Record<Resource, ResourceUse>>>;

const warningRatio = 0.8;
/** A resource must fall below this before it warns again. */
const calmRatio = 0.7;
const mebi = 2 ** 20;
/** What a node needs on its disk beside its next snapshot: a short segment, and a little more. */
const diskMarginBytes = 3 * mebi;
/** With less than this beside the snapshot, long segments and an older snapshot cost too much. */
const diskComfortBytes = 64 * mebi;
/** Ticks for which a disk must stay short, with no snapshot under way, until it counts as full. */
const reliefTicks = 20;
/** The memory that the delete of a key takes until the history forgets it. */
const deleteBytes = 40;

export class UsageMonitor {
  /** The bytes of the store, and the highest ratio of all resources, at the last look. */
  storeBytes = 0;
  usedRatio = 0;
  /** The records of `once` at the same look. */
  onceRecords = 0;
  onceBytes = 0;
  storeFreeBytes = 0;
  readonly limit: StoreLimit;
  readonly #options: ReplicaOptions;
  readonly #checkpoint: Checkpoint;
  readonly #shortages: Int32Array;
  readonly #slot: number;
  readonly #warned = new Set<Resource>();
  /** The tick from which a disk that is still short counts as full. */
  #fullAtTick: number | undefined;
  #recoveredAtTick = 0;
  #diskShare = 0;
  #hasReportedOnceRecords = false;

  constructor(options: ReplicaOptions, checkpoint: Checkpoint) {
    const { members, self, usage: { shortages } = {} } = options;
    this.#options = options;
    this.limit = new StoreLimit(options);
    this.#checkpoint = checkpoint;
    this.#shortages = new Int32Array(shortages ?? new ArrayBuffer(4 * members.slotCount));
    this.#slot = members.slotOf(self.id);
    this.look();
  }

  shortageOf(nodeId: NodeId): Shortage {
    const slot = this.#options.members.slotOf(nodeId);
    return slot < 0 ? shortage.none : (Atomics.load(this.#shortages, slot) as Shortage);
  }

  /** Whether its disk was short a moment ago. The other nodes may be about to make room, too. */
  get hasJustRecovered(): boolean {
    return this.#fullAtTick === undefined && this.#options.raft.ticks < this.#recoveredAtTick;
  }

  /** Whether no node lacks anything. */
  get isAmple(): boolean {
    const shortages = this.#shortages;
    const { slotCount } = this.#options.members;
    for (let at = 0; at < slotCount; at += 1) {
      if (Atomics.load(shortages, at) !== shortage.none) return false;
    }
    return true;
  }

  /** Each resource by itself. It changes nothing. */
  get report(): NodeUsage {
    const { machine, storage } = this.#options;
    const { byteLength, size, settings } = machine;
    const { usedBytes, shared } = machine.records.memory;
    const { neededBytes = 0, freeBytes = Infinity } = storage.disk ?? {};
    const disk = { used: neededBytes, max: neededBytes + freeBytes, ratio: this.#diskShare };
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

  /** Measures everything anew. True if the node must look again at its next tick. */
  look(): boolean {
    const { machine, storage, raft } = this.#options;
    const memory = this.#memoryRatio();
    const disk = storage.disk === undefined ? 0 : this.#diskRatio(storage.disk);
    this.#diskShare = disk;
    const bytes = this.#measureStore();
    const keys = machine.size / machine.settings.keysMax;
    this.usedRatio = Math.max(memory, disk, bytes, keys);
    this.#checkpoint.isShortOfDisk = disk >= 1;
    const ofDisk = this.#diskShortage(disk);
    Atomics.store(this.#shortages, this.#slot, memory >= 1 ? shortage.memory : ofDisk);
    if (this.usedRatio >= warningRatio || this.#warned.size > 0) {
      this.#warn('memory', memory);
      this.#warn('disk', disk);
      // These are the same on all nodes, so one speaks for them.
      this.#warn('bytes', raft.role === 'leader' ? bytes : 0);
      this.#warn('keys', raft.role === 'leader' ? keys : 0);
    }
    const isMeasuring = this.#checkpoint.measure(this.limit.fullBytes + this.limit.exemptBytes);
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
    // A store that other data fills leaves little space for records, but they are not the cause.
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

  /** Measures the store again if it has shrunk since the last measurement, and returns whether it has. */
  measureIfShrunk(): boolean {
    const hasShrunk = this.#options.machine.byteLength < this.storeBytes + this.limit.exemptBytes;
    if (hasShrunk) this.#measureStore();
    return hasShrunk;
  }

  /** Updates the size gauges, and returns the share of the store's size limit that is used. */
  #measureStore(): number {
    const { machine } = this.#options;
    this.onceRecords = machine.records.once.count;
    const ratio = this.limit.measure();
    this.onceBytes = machine.records.once.byteLength - this.limit.exemptBytes;
    this.storeBytes = machine.byteLength - this.limit.exemptBytes;
    this.storeFreeBytes = Math.max(0, Math.floor(this.#bytesMax() - this.storeBytes));
    return ratio;
  }

  /** The bytes at which the store is full, if its keys stay of the same kind. */
  #bytesMax(): number {
    const { ratio, fullBytes } = this.limit;
    return ratio > 0 ? this.storeBytes / ratio : fullBytes;
  }

  /**
   * An eighth of the memory is kept for writes that are already in the log. Deletes need some, too.
   * And the free memory must not consist of holes only.
   */
  #memoryRatio(): number {
    const { memory, size } = this.#options.machine.records;
    const bytesMax = memory.shared.maxByteLength;
    const used = (memory.usedBytes + deleteBytes * size) / (0.875 * bytesMax);
    return memory.wideBytes < bytesMax / 16 ? Math.max(1, used) : used;
  }

  /** A disk is full when the next snapshot would not fit, or the log is down to its reserve. */
  #diskRatio(disk: DiskUsage): number {
    const { snapshotBytes, savedBytes } = this.#checkpoint;
    disk.isScarce = disk.isExhausted || disk.freeBytes < snapshotBytes + diskComfortBytes;
    const { replacedBytes } = disk;
    const spaceBytes = savedBytes + disk.freeBytes;
    const isOut = spaceBytes <= snapshotBytes + diskMarginBytes || disk.isExhausted;
    if (isOut || !disk.reserveLog(disk.reserveBytes)) return 1;
    // What the files hold beyond the state will be freed.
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
    if (this.#fullAtTick === undefined || this.#checkpoint.isRelieving) {
      this.#fullAtTick = ticks + reliefTicks;
    }
    return ticks < this.#fullAtTick ? shortage.relief : shortage.disk;
  }

  #warn(resource: Resource, usedRatio: number): void {
    if (usedRatio < calmRatio) this.#warned.delete(resource);
    if (usedRatio < warningRatio || this.#warned.has(resource)) return;
    this.#warned.add(resource);
    const { usage, self } = this.#options;
    usage?.onWarning?.({ kind: 'store-nearly-full', nodeId: self.id, resource, usedRatio });
  }
}
