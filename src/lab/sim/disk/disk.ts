/**
 * What survives a crash in the simulator: the disk of a node, which outlives the node.
 *
 * `MemoryDisk` has a storage in memory. What a node writes reaches its disk in the same order, but
 * only when a `sync` is done. A crash loses what was not synced. The scenario may let the disk keep
 * the first part of it. Without delays the storage of the node is the disk itself, as in memory
 * mode on threads. `file-disk.ts` has the other kind of disk: a directory.
 */

import { growMemory } from '../../../base/memory/lazy-memory.js';
import {
  createMemory,
  type MemoryStorageBuffers,
  openMemoryStorage,
  type Snapshot,
  type Storage,
  type StoredLog,
  saveSnapshot,
} from '../../../storage/index.js';
import type { VirtualTime } from '../virtual-time.js';
import { StorageIncarnation, type StorageWatch } from './storage-incarnation.js';

export interface DiskSizes {
  readonly logBytesMax: number;
  readonly entryBytesMax: number;
  readonly entriesMax: number;
  readonly snapshotBytesMax: number;
}

/** The disk of one node. */
export interface Disk {
  /** What would be found after a crash now. */
  readonly durable: Pick<StoredLog, 'hardState' | 'snapshotIndex' | 'lastIndex' | 'termAt'>;
  /** Opens the storage for a new incarnation of the node. Throws what a storage throws. */
  open(): Storage;
  /** Whether the power has failed, so that the node is as good as dead. */
  readonly isPowerless: boolean;
  /** The node dies. */
  crash(): void;
  /** Whether a storage may throw this, given what was done to the disk. */
  mayRefuse(error: unknown): boolean;
  /** How long the disk has kept its node waiting since it was asked last, in ms. */
  takeStalledMs(): number;
  /** Gives the memory back; the disk is gone. */
  discard(): void;
}

export interface MemoryDiskOptions {
  readonly sizes: DiskSizes;
  readonly time: VirtualTime;
  readonly watch: StorageWatch;
  /** False for a disk that is done when it returns. */
  readonly isDelayed: boolean;
  /** How long the next sync takes, in ms; 0: it is done when it returns. */
  readonly drawSyncMs: () => number;
  /** How many of the writes that were not synced survive a crash. */
  readonly drawKept: (writes: number) => number;
}

export class MemoryDisk implements Disk {
  readonly isPowerless = false;
  /** How much longer each sync takes now, in ms. */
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
    return this.#begin(openMemoryStorage(copy), () => giveMemory(copy));
  }

  crash(): void {
    this.#incarnation?.end(this.#options.drawKept(this.#incarnation.pending));
    this.#incarnation = undefined;
  }

  mayRefuse(): boolean {
    return false;
  }

  takeStalledMs(): number {
    return 0;
  }

  discard(): void {
    this.#incarnation?.end(0);
    this.#incarnation = undefined;
    giveMemory(this.#buffers);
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
      // The caller's payloads are valid until it returns, so the disk needs copies.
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
 * The runs of a thread use the same memory again: mapping fresh pages can cost more than a run. The
 * control block is cleared, and a storage reads nothing that its control block does not point to.
 */
const spare = new Map<string, MemoryStorageBuffers[]>();

function takeMemory(sizes: DiskSizes): MemoryStorageBuffers {
  const taken = spare.get(keyOf(sizes))?.pop();
  if (taken === undefined) return createMemory(sizes);
  new Uint8Array(taken.control).fill(0);
  return taken;
}

function giveMemory(buffers: MemoryStorageBuffers): void {
  const key = keyOf({
    logBytesMax: buffers.log.maxByteLength,
    entryBytesMax: buffers.entryBytesMax,
    entriesMax: buffers.entriesMax,
    snapshotBytesMax: buffers.snapshots[0].maxByteLength,
  });
  const list = spare.get(key);
  if (list === undefined) spare.set(key, [buffers]);
  else list.push(buffers);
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
