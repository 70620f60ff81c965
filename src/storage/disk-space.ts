/**
 * How a storage lives with the room on its disk.
 *
 * Segments are written in full before they are used, so their room belongs to the node, whoever
 * fills the disk later. The end of the log is kept for deletes. The spare segment and a file of
 * ballast can be given up for the snapshot after them, and that snapshot frees the rest.
 */
import { join } from 'node:path';
import { isOutOfSpace } from '../base/system/system.js';
import { readIdentity } from './directory/identity.js';
import type { FileStorageOptions } from './file-storage-options.js';
import type { FileSystem } from './file-system/file-system.js';
import { dataFormat } from './format.js';
import { recoverState } from './recovery.js';
import { listSnapshots, partName, snapshotPath } from './snapshot/snapshot-files.js';
import type { DiskUsage } from './storage.js';
import { attempt } from './storage-error.js';
import { type SegmentRequest, type SpareOptions, segmentBytesMin } from './wal/spare-segment.js';
import { voteSpaceBytes, type Wal } from './wal/wal.js';
import { preparedName } from './wal/wal-segment.js';

export const ballastName = 'ballast';
/** The files that no start reads. */
export const draftNames: readonly string[] = [preparedName, partName, ballastName];

const mebi = 2 ** 20;
/**
 * A log begins with a short segment, and each one is twice as long as the one before. A start reads
 * whole segments, so they stay short if the snapshots are small and frequent.
 */
const segmentBytes = {
  least: segmentBytesMin,
  closed: mebi / 2,
  first: 2 * mebi,
  most: 16 * mebi,
} as const;
const ballastBytes = mebi;
/** Room for some 800 deletes that come one at a time, and then for deletes of ranges. */
const reserveBytesMax = 2 ** 18;
/** A disk with more free bytes than this is asked for them once a second, others every 10 ms. */
const plentyBytes = 2 ** 32;
/** It is also asked after so much log. Else a burst could take the spare segment of a full disk. */
const askEveryBytes = 2 ** 18;
/** With fewer free bytes than this, the next write may need the blocks of a removed file. */
const holdingBytesMin = 2 ** 28;
/** Calls of `maintain` for which a refused write is remembered: until the log has tried again. */
const exhaustedCalls = 110;

/** What it needs of its storage. */
export interface DiskOwner {
  /** Uses the disk. Any error there ends the storage. */
  useLog<T>(action: (wal: Wal) => T): T;
  snapshotBytes(): number;
  snapshotIndex(): number;
  /** About how many bytes of entries come between two snapshots. Infinity: not known yet. */
  intervalBytes(): number;
  /** Room has become scarce: the storage removes what it can do without. */
  onScarce(): void;
}

export class DiskSpace implements DiskUsage {
  /** The lengths of the segments, for the log. */
  readonly segments: Omit<SpareOptions, 'fs' | 'directory'>;
  readonly reserveBytes: number;
  readonly #fs: FileSystem;
  readonly #options: FileStorageOptions;
  readonly #owner: DiskOwner;
  #isScarce = false;
  #hasBallast: boolean;
  #freeBytes = 0;
  #askAtMs = Number.NEGATIVE_INFINITY;
  #askedAtSpaceBytes = 0;
  #exhaustedCalls = 0;
  #removals = 0;
  #freeBytesAtRefusal = 0;

  constructor(fs: FileSystem, options: FileStorageOptions, owner: DiskOwner) {
    this.#fs = fs;
    this.#options = options;
    this.#owner = owner;
    this.#hasBallast = fs.exists(this.#ballastPath);
    const { entryBytesMax = mebi, segmentBytes: fixed } = options;
    // Any entry fits, together with the head of its segment.
    const entrySpace = 2 ** Math.ceil(Math.log2(entryBytesMax + 512));
    this.segments = {
      segmentBytes: fixed === undefined ? segmentBytes.first : Math.max(fixed, entrySpace),
      onRefusal: () => this.noteRefusal(),
      ...(fixed === undefined && { lengthOfNext: (request) => this.#lengthOfNext(request) }),
    };
    this.reserveBytes = Math.min(reserveBytesMax, this.segments.segmentBytes / 8);
  }

  get freeBytes(): number {
    const nowMs = this.#options.nowMs?.();
    if (nowMs === undefined || nowMs >= this.#askAtMs) {
      this.#freeBytes = this.#ask();
      this.#askAtMs = (nowMs ?? 0) + (this.#freeBytes > plentyBytes ? 1_000 : 10);
    }
    return this.#freeBytes / (this.#options.nodesOnDisk ?? 1);
  }

  get replacedBytes(): number {
    return this.#owner.snapshotBytes() + this.#owner.useLog((wal) => wal.olderBytes);
  }

  get neededBytes(): number {
    const owner = this.#owner;
    return owner.snapshotBytes() + owner.useLog((wal) => wal.bytesAfter(owner.snapshotIndex()));
  }

  get hasLeftovers(): boolean {
    return this.#options.removal?.isDone === false;
  }

  free(byteLength: number): number {
    return this.isFreeing ? 0 : (this.#options.removal?.free(byteLength) ?? 0);
  }

  /** This file is about to be removed. On a disk with little room, it is free at once. */
  holdForRemoval(path: string): void {
    if (!this.#isScarce && this.freeBytes > holdingBytesMin) this.#options.removal?.hold(path);
  }

  /** See `Storage.shrink`. No start will need the entries before `index`. */
  shrink(index: number): void {
    // On a disk with little room, the spare segment is what a later start can give up.
    if (this.#isScarce || this.segments.lengthOfNext === undefined) return;
    this.#owner.useLog((wal) => wal.leaveBefore(index, segmentBytes.closed));
  }

  get isExhausted(): boolean {
    return this.#exhaustedCalls > 0;
  }

  get isFreeing(): boolean {
    return this.#removals > 0;
  }

  get isScarce(): boolean {
    return this.#isScarce;
  }

  set isScarce(isScarce: boolean) {
    if (isScarce === this.#isScarce) return;
    this.#isScarce = isScarce;
    if (isScarce) void this.#options.removal?.close();
    this.#owner.useLog((wal) => {
      if (isScarce) this.#owner.onScarce();
      else wal.spare.endPause();
    });
    this.#askAtMs = Number.NEGATIVE_INFINITY;
  }

  reserveLog(byteLength: number): boolean {
    return this.#owner.useLog((wal) => {
      const { spaceBytes } = wal;
      if (Math.abs(spaceBytes - this.#askedAtSpaceBytes) >= askEveryBytes) {
        this.#askedAtSpaceBytes = spaceBytes;
        this.#askAtMs = Number.NEGATIVE_INFINITY;
      }
      if (byteLength <= spaceBytes) return true;
      // A spare segment that is too short goes only if a longer one has room.
      const missing = byteLength + 1_024 - wal.spare.byteLength;
      const hasNoSpace =
        wal.spare.byteLength > 0 && missing > 0 && this.#ask() < 2 * missing + mebi;
      return !hasNoSpace && wal.reserve(byteLength);
    });
  }

  makeSpace(byteLength: number): boolean {
    const missing = byteLength - this.#ask();
    if (missing <= 0 && !this.isExhausted) return true;
    return this.#owner.useLog(({ spare, spaceBytes }) => {
      // The record of the snapshot, and a vote, must still fit into the log.
      const ofSpare =
        spaceBytes >= Math.min(voteSpaceBytes, this.reserveBytes) ? spare.byteLength : 0;
      const ofBallast = this.#hasBallast ? ballastBytes : 0;
      if (missing >= ofSpare + ofBallast) return false;
      if (this.#hasBallast) this.#fs.remove(this.#ballastPath);
      this.#hasBallast = false;
      if (missing >= ofBallast) spare.giveUp();
      return byteLength <= this.#ask();
    });
  }

  /** The disk has refused a write. It may claim to have room, as it does under a quota. */
  noteRefusal(): void {
    this.#exhaustedCalls = exhaustedCalls;
    this.#freeBytesAtRefusal = this.#ask();
    this.#askAtMs = Number.NEGATIVE_INFINITY;
  }

  /** Files were removed. A file system with a queue does that later. */
  noteRemoval(): void {
    const { whenDone = (done) => done() } = this.#options;
    this.#removals += 1;
    whenDone(() => {
      this.#removals -= 1;
      this.#askAtMs = Number.NEGATIVE_INFINITY;
    });
  }

  /** Call it with the `maintain` of the storage. True if a segment may have become useless. */
  maintain({ mayUseSpace }: { mayUseSpace: boolean }): boolean {
    if (this.isExhausted && this.#ask() > this.#freeBytesAtRefusal + mebi) {
      this.#exhaustedCalls = 0;
      this.#owner.useLog(({ spare }) => spare.endPause());
    }
    if (this.isExhausted) this.#exhaustedCalls -= 1;
    if (this.segments.lengthOfNext === undefined) return false;
    if (mayUseSpace && !this.#hasBallast) this.#owner.useLog(() => this.#addBallast());
    if (!this.#isScarce) return this.#leaveLongSegment();
    // A segment for one long entry must stay, or it would be made again and again.
    const entryBytes = (this.#options.entryBytesMax ?? mebi) + 2 * this.reserveBytes;
    const bytesMax = Math.max(segmentBytes.first, entryBytes);
    const limits = { bytesMax, spaceBytes: this.reserveBytes };
    // A long segment can be left again only if the disk has space for a short one.
    return this.#owner.useLog((wal) => {
      return wal.shorten(limits) || (this.#ask() >= mebi && wal.enterLongSpare(limits));
    });
  }

  /** A segment of this length has room for the next snapshot, or for the log of two. */
  get #enoughBytes(): number {
    const owner = this.#owner;
    return Math.max(segmentBytes.closed, 2 * owner.intervalBytes(), owner.snapshotBytes());
  }

  /** A small store with few writes would fill it with entries that a start only has to check. */
  #leaveLongSegment(): boolean {
    const bytesMax = 2 * this.#enoughBytes;
    if (bytesMax >= segmentBytes.first) return false;
    return this.#owner.useLog((wal) => wal.shorten({ bytesMax, spaceBytes: this.reserveBytes }));
  }

  get #ballastPath(): string {
    return join(this.#options.directory, ballastName);
  }

  /** A store that is all in its first segment has nothing to give back, and needs none. */
  #addBallast(): void {
    if (this.isExhausted || this.replacedBytes === 0 || this.freeBytes < 4 * ballastBytes) return;
    try {
      using file = this.#fs.open(this.#ballastPath, 'create');
      file.write(Buffer.alloc(ballastBytes), 0);
      this.#hasBallast = true;
    } catch (error) {
      if (!isOutOfSpace(error)) throw error;
      if (this.#fs.exists(this.#ballastPath)) this.#fs.remove(this.#ballastPath);
      this.noteRefusal();
    }
  }

  #lengthOfNext({ bytesBefore, bytesMin, bytesWanted }: SegmentRequest): number {
    const { least, first, most } = segmentBytes;
    const grown = Math.min(most, this.#enoughBytes, Math.max(first, 2 * bytesBefore));
    const usual = bytesWanted ?? (this.#isScarce ? first : grown);
    const share = this.#ask() / (2 * (this.#options.nodesOnDisk ?? 1));
    this.#askAtMs = Number.NEGATIVE_INFINITY;
    return least * Math.ceil(Math.max(least, bytesMin, Math.min(usual, share)) / least);
  }

  #ask(): number {
    return this.#fs.freeBytes?.(this.#options.directory) ?? Number.POSITIVE_INFINITY;
  }
}

/**
 * Removes what a start does not need, as far as it needs the room: data of an earlier format gets a
 * new identity, and may have filled its log to the end. Throws `RAFT_STORAGE_FAILED`, and
 * `RAFT_STORAGE_CORRUPT`.
 */
export function makeSpaceToOpen(fs: FileSystem, { directory }: FileStorageOptions): void {
  const hasSpace = (): boolean => (fs.freeBytes?.(directory) ?? mebi) >= mebi;
  const remove = (path: string): unknown => fs.exists(path) && fs.remove(path);
  attempt('opening it', directory, () => {
    for (const name of fs.exists(directory) ? fs.list(directory) : []) {
      const isEarlyDraft = draftNames.some((draft) => name.startsWith(`${draft}~`));
      if (name === partName || isEarlyDraft) remove(join(directory, name));
    }
    if (hasSpace() || readIdentity(fs, directory)?.format === dataFormat) return;
    remove(join(directory, preparedName));
    if (hasSpace() || listSnapshots(fs, directory).length < 2) return;
    const sound = recoverState(fs, directory)?.snapshot.index ?? 0;
    for (const name of listSnapshots(fs, directory)) {
      if (name.index < sound) remove(snapshotPath(directory, name));
    }
  });
}
