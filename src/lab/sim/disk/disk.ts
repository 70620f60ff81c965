/**
 * The `Disk` interface of the simulator, and its in-memory implementation. A disk outlives its
 * node, and determines what the node finds when it restarts after a crash.
 *
 * `MemoryDisk` keeps two in-memory storages: the one that the node uses, and a durable one. Writes
 * reach the durable storage in order, but only when a `sync` completes. A crash loses the unsynced
 * writes, except for a random prefix of them. If the scenario has no sync delays, the node uses the
 * durable storage directly, like a real in-memory cluster.
 *
 * The other implementation, in `file-disk.ts`, runs the real write-ahead log on a simulated file
 * system.
 */

import { growMemory } from '../../../base/memory/lazy-memory.ts';
import {
  createMemory,
  type MemoryStorageBuffers,
  openMemoryStorage,
  type Snapshot,
  type Storage,
  type StoredLog,
  saveSnapshot,
} from '../../../storage/index.ts';
import type { VirtualTime } from '../virtual-time.ts';
import { StorageIncarnation, type StorageObserver } from './storage-incarnation.ts';

export interface DiskSizes {
  readonly logBytesMax: number;
  readonly entryBytesMax: number;
  readonly entriesMax: number;
  readonly snapshotBytesMax: number;
}

/** The disk of one simulated node. */
export interface Disk {
  /** The durable state: what the node would recover if it crashed now. */
  readonly durable: Pick<StoredLog, 'hardState' | 'snapshotIndex' | 'lastIndex' | 'termAt'>;
  /** Opens the storage for a starting node. Throws the same errors as a real storage. */
  open(): Storage;
  /** Whether the power has failed, in which case the node is effectively dead. */
  readonly isPowerless: boolean;
  /** Called when the node dies. Writes that were not synced may be lost. */
  crash(): void;
  /** Whether the faults injected into this disk justify the storage throwing `error`. */
  isExpectedError(error: unknown): boolean;
  /**
   * How long syncs have blocked the node so far in its current loop iteration. The frames that it
   * sends now depart that much later.
   */
  readonly blockedMs: number;
  /** Returns how long the disk has blocked its node since the previous call, in ms. */
  takeStalledMs(): number;
  /** Releases the disk's memory. The disk cannot be used afterwards. */
  discard(): void;
}

export interface MemoryDiskOptions {
  readonly sizes: DiskSizes;
  readonly time: VirtualTime;
  readonly watch: StorageObserver;
  /**
   * Whether writes become durable only with a later sync. If false, they are durable immediately.
   */
  readonly isDelayed: boolean;
  /** Generates the duration of the next sync, in ms. With 0, the sync completes synchronously. */
  readonly drawSyncMs: () => number;
  /** Picks how many of the unsynced writes survive a crash. */
  readonly drawKept: (writes: number) => number;
}

export class MemoryDisk implements Disk {
  readonly isPowerless = false;
  blockedMs = 0;
  /** The extra time, in ms, that each sync currently takes because of a fault. */
  slowMs = 0;
  readonly #options: MemoryDiskOptions;
  #buffers: MemoryStorageBuffers;
  #durable: Storage;
  #incarnation: StorageIncarnation | undefined;

  constructor(options: MemoryDiskOptions) {
    this.#options = options;
    this.#buffers = takeMemory(options.sizes);
    this.#durable = openMemoryStorage(this.#buffers);
  }

  get durable(): StoredLog {
    return this.#durable.log;
  }

  open(): Storage {
    this.#durable = openMemoryStorage(this.#buffers);
    const { sizes, isDelayed } = this.#options;
    if (!isDelayed) return this.#begin(this.#durable, () => {});
    const copy = takeMemory(sizes);
    copyMemory(this.#buffers, copy);
    return this.#begin(openMemoryStorage(copy), () => releaseMemory(copy));
  }

  crash(): void {
    this.#incarnation?.end(this.#options.drawKept(this.#incarnation.pending));
    this.#incarnation = undefined;
  }

  isExpectedError(): boolean {
    return false;
  }

  takeStalledMs(): number {
    return 0;
  }

  discard(): void {
    this.#incarnation?.end(0);
    this.#incarnation = undefined;
    releaseMemory(this.#buffers);
  }

  #begin(live: Storage, ended: () => void): Storage {
    const { watch, isDelayed } = this.#options;
    const durable = this.#durable;
    const mirror = Object.assign(durable, {
      saveSnapshot: (snapshot: Snapshot) => saveSnapshot(durable, snapshot),
    });
    this.#incarnation = new StorageIncarnation({
      live,
      persist: (write) => write(mirror),
      watch,
      isDelayed,
      // The caller's payloads are valid only during the call, so the disk needs copies.
      pieces: (entries) => [
        entries.map((entry) => ({ ...entry, payload: new Uint8Array(entry.payload) })),
      ],
      sync: (isClean, done) => this.#sync(isClean, done),
      ended: () => {
        live.close();
        ended();
      },
    });
    watch.recovered(live.log);
    return live;
  }

  #sync(isClean: boolean, done: () => void): void {
    const { drawSyncMs, time } = this.#options;
    const syncMs = isClean ? 0 : drawSyncMs() + this.slowMs;
    if (syncMs === 0) done();
    else time.setTimer(syncMs, done);
  }
}

/**
 * A pool of storage buffers, by size, that the runs on one thread reuse. Mapping fresh pages can
 * cost more than a whole run. Clearing the control block is enough, because a storage reads nothing
 * that its control block does not point to.
 */
const bufferPool = new Map<string, MemoryStorageBuffers[]>();

function takeMemory(sizes: DiskSizes): MemoryStorageBuffers {
  const taken = bufferPool.get(keyOf(sizes))?.pop();
  if (taken === undefined) return createMemory(sizes);
  new Uint8Array(taken.control).fill(0);
  return taken;
}

function releaseMemory(buffers: MemoryStorageBuffers): void {
  const key = keyOf({
    logBytesMax: buffers.log.maxByteLength,
    entryBytesMax: buffers.entryBytesMax,
    entriesMax: buffers.entriesMax,
    snapshotBytesMax: buffers.snapshots[0].maxByteLength,
  });
  bufferPool.getOrInsert(key, []).push(buffers);
}

function keyOf({ logBytesMax, entryBytesMax, entriesMax, snapshotBytesMax }: DiskSizes): string {
  return `${logBytesMax} ${entryBytesMax} ${entriesMax} ${snapshotBytesMax}`;
}

function copyMemory(from: MemoryStorageBuffers, to: MemoryStorageBuffers): void {
  const sources = partsOf(from);
  for (const [position, target] of partsOf(to).entries()) {
    const source = new Uint8Array(sources[position] as SharedArrayBuffer);
    growMemory(target, source.length);
    new Uint8Array(target).set(source);
  }
}

function partsOf({ control, rows, log, snapshots }: MemoryStorageBuffers): SharedArrayBuffer[] {
  return [control, rows, log, ...snapshots];
}
