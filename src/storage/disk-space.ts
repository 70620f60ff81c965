/**
 * Disk space management for a node's on-disk storage, which lets the node survive a full disk and
 * recover from it. `DiskSpace` tracks free space, chooses the sizes of the write-ahead log's
 * segment files, and implements the `DiskUsage` interface that the replica consults before it
 * writes.
 *
 * Recovery from a full disk relies on space that was set aside in advance:
 *
 * 1. Segments are fully preallocated, so their space belongs to the node even if another process
 *    fills the disk later.
 * 2. The last part of the log (`reserveBytes`) is reserved for deletes.
 * 3. The spare segment (the preallocated next one) and the ballast (a 1 MiB file of zeros) can be
 *    removed to make space for a snapshot after those deletes.
 * 4. That snapshot makes the older snapshot and segments obsolete, which frees the rest.
 *
 * When the replica sets `isScarce` because space is low, the storage switches to small segments and
 * keeps only the files that it needs.
 */
import { join } from 'node:path';
import { isOutOfSpace } from '../base/system/system.ts';
import { readIdentity } from './directory/identity.ts';
import type { FileStorageOptions } from './file-storage-options.ts';
import type { FileSystem } from './file-system/file-system.ts';
import { dataFormat } from './format.ts';
import { recoverState } from './recovery.ts';
import { listSnapshots, partName, snapshotPath } from './snapshot/snapshot-files.ts';
import type { DiskUsage } from './storage.ts';
import { attempt } from './storage-error.ts';
import { type SegmentRequest, type SpareOptions, segmentBytesMin } from './wal/spare-segment.ts';
import { voteSpaceBytes, type Wal } from './wal/wal.ts';
import { spareSegmentName } from './wal/wal-segment.ts';

export const ballastName = 'ballast';
/** The names of temporary and placeholder files, which recovery never reads. */
export const draftNames: readonly string[] = [spareSegmentName, partName, ballastName];

const mebi = 2 ** 20;
/**
 * Segment sizes. A log begins with a small segment, and each new one is twice as large as the
 * previous one. Startup reads whole segments, so they stay small if snapshots are small and
 * frequent.
 */
const segmentBytes = {
  least: segmentBytesMin,
  closed: mebi / 2,
  first: 2 * mebi,
  most: 16 * mebi,
} as const;
const ballastBytes = mebi;
/** Space for about 800 individual deletes, followed by some range deletes. */
const reserveBytesMax = 2 ** 18;
/** Free space is polled once per second if more than this is free, and every 10 ms otherwise. */
const plentyBytes = 2 ** 32;
/**
 * Free space is also polled after this many bytes of log. Otherwise a burst of writes could use up
 * the spare segment of a full disk before the next poll.
 */
const pollEveryBytes = 2 ** 18;
/**
 * With less free space than this, files are not removed gradually, because the next write may need
 * their blocks.
 */
const holdingBytesMin = 2 ** 28;
/**
 * For how many calls of `maintain` an out-of-space error is remembered. This is long enough for the
 * log to have retried allocating its spare segment.
 */
const exhaustedCalls = 110;

/** What `DiskSpace` needs from the storage that owns it. */
export interface DiskOwner {
  /** Runs an action on the write-ahead log. Any error puts the storage into a failed state. */
  useLog<T>(action: (wal: Wal) => T): T;
  /** The sizes of the log's files. Unlike `useLog`, this also works once the storage is closed. */
  logSizes(): Pick<Wal, 'olderBytes' | 'fileBytes'>;
  snapshotBytes(): number;
  snapshotIndex(): number;
  /** The approximate bytes of log entries between two snapshots, or Infinity if not known yet. */
  intervalBytes(): number;
  /** Called when disk space becomes scarce, so that the storage removes what it can do without. */
  onScarce(): void;
}

export class DiskSpace implements DiskUsage {
  /** The options that control the sizes of the write-ahead log's segments. */
  readonly segments: Omit<SpareOptions, 'fs' | 'directory'>;
  readonly reserveBytes: number;
  readonly #fs: FileSystem;
  readonly #options: FileStorageOptions;
  readonly #owner: DiskOwner;
  #isScarce = false;
  #hasBallast: boolean;
  #freeBytes = 0;
  #nextPollMs = Number.NEGATIVE_INFINITY;
  #spaceBytesAtPoll = 0;
  /** The remaining calls of `maintain` for which the disk counts as full. */
  #exhaustedCalls = 0;
  /** The number of `recordRemoval` calls whose removals have not finished yet. */
  #removals = 0;
  #freeBytesWhenExhausted = 0;

  constructor(fs: FileSystem, options: FileStorageOptions, owner: DiskOwner) {
    this.#fs = fs;
    this.#options = options;
    this.#owner = owner;
    this.#hasBallast = fs.exists(this.#ballastPath);
    const { entryBytesMax = mebi, segmentBytes: fixed } = options;
    // A segment must be able to hold the largest entry plus the segment's header and head record.
    const entrySpace = 2 ** Math.ceil(Math.log2(entryBytesMax + 512));
    this.segments = {
      segmentBytes: fixed === undefined ? segmentBytes.first : Math.max(fixed, entrySpace),
      onOutOfSpace: () => this.recordOutOfSpace(),
      ...(fixed === undefined && { lengthOfNext: (request) => this.#lengthOfNext(request) }),
    };
    this.reserveBytes = Math.min(reserveBytesMax, this.segments.segmentBytes / 8);
  }

  get freeBytes(): number {
    const nowMs = this.#options.nowMs?.();
    if (nowMs === undefined || nowMs >= this.#nextPollMs) {
      this.#freeBytes = this.#queryFreeBytes();
      this.#nextPollMs = (nowMs ?? 0) + (this.#freeBytes > plentyBytes ? 1_000 : 10);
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

  get excessBytes(): number {
    const sizes = this.#owner.logSizes();
    // The current and the spare segment can only shrink if their size is not fixed.
    if (this.segments.lengthOfNext === undefined) return sizes.olderBytes;
    return Math.max(0, sizes.fileBytes - 2 * segmentBytes.first);
  }

  get hasLeftovers(): boolean {
    return this.#options.removal?.isDone === false;
  }

  free(byteLength: number): number {
    return this.isFreeing ? 0 : (this.#options.removal?.free(byteLength) ?? 0);
  }

  /**
   * Call this just before removing a file, so that its blocks are freed gradually. If the disk is
   * low on space, this does nothing, and the removal frees them immediately.
   */
  holdForRemoval(path: string): void {
    if (!this.#isScarce && this.freeBytes > holdingBytesMin) this.#options.removal?.hold(path);
  }

  /** Implements `Storage.shrink`. The entries before `index` are not needed for recovery. */
  shrink(index: number): void {
    // If space is scarce, keep the spare segment: a later startup can remove it to gain space.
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
    this.#nextPollMs = Number.NEGATIVE_INFINITY;
  }

  reserveLog(byteLength: number): boolean {
    return this.#owner.useLog((wal) => {
      const { spaceBytes } = wal;
      if (Math.abs(spaceBytes - this.#spaceBytesAtPoll) >= pollEveryBytes) {
        this.#spaceBytesAtPoll = spaceBytes;
        this.#nextPollMs = Number.NEGATIVE_INFINITY;
      }
      if (byteLength <= spaceBytes) return true;
      // Replace a spare segment that is too small only if the disk has space for a larger one.
      const missing = byteLength + 1_024 - wal.spare.byteLength;
      const hasNoSpace =
        wal.spare.byteLength > 0 && missing > 0 && this.#queryFreeBytes() < 2 * missing + mebi;
      return !hasNoSpace && wal.reserve(byteLength);
    });
  }

  makeSpace(byteLength: number): boolean {
    const missing = byteLength - this.#queryFreeBytes();
    if (missing <= 0 && !this.isExhausted) return true;
    return this.#owner.useLog(({ spare, spaceBytes }) => {
      // Give up the spare segment only if the snapshot's log record and a vote still fit without
      // it.
      const ofSpare =
        spaceBytes >= Math.min(voteSpaceBytes, this.reserveBytes) ? spare.byteLength : 0;
      const ofBallast = this.#hasBallast ? ballastBytes : 0;
      if (missing >= ofSpare + ofBallast) return false;
      if (this.#hasBallast) this.#fs.remove(this.#ballastPath);
      this.#hasBallast = false;
      if (missing >= ofBallast) spare.giveUp();
      return byteLength <= this.#queryFreeBytes();
    });
  }

  /**
   * Records that a write failed for lack of space. The disk may still report free space, as it does
   * under a quota.
   */
  recordOutOfSpace(): void {
    this.#exhaustedCalls = exhaustedCalls;
    this.#freeBytesWhenExhausted = this.#queryFreeBytes();
    this.#nextPollMs = Number.NEGATIVE_INFINITY;
  }

  /**
   * Records that files were removed. A queued file system removes them later, and `isFreeing` is
   * true until it has.
   */
  recordRemoval(): void {
    const { whenDone = (done) => done() } = this.#options;
    this.#removals += 1;
    whenDone(() => {
      this.#removals -= 1;
      this.#nextPollMs = Number.NEGATIVE_INFINITY;
    });
  }

  /**
   * Does periodic maintenance: recreates the ballast, and switches away from oversized segments.
   * Called from the storage's `maintain`. Returns true if a segment may have become obsolete.
   */
  maintain({ mayUseSpace }: { mayUseSpace: boolean }): boolean {
    if (this.isExhausted && this.#queryFreeBytes() > this.#freeBytesWhenExhausted + mebi) {
      this.#exhaustedCalls = 0;
      this.#owner.useLog(({ spare }) => spare.endPause());
    }
    if (this.isExhausted) this.#exhaustedCalls -= 1;
    if (this.segments.lengthOfNext === undefined) return false;
    if (mayUseSpace && !this.#hasBallast) this.#owner.useLog(() => this.#addBallast());
    if (!this.#isScarce) return this.#leaveOversizedSegment();
    // Allow a segment sized for the largest entry, or it would be discarded and recreated
    // repeatedly.
    const entryBytes = (this.#options.entryBytesMax ?? mebi) + 2 * this.reserveBytes;
    const bytesMax = Math.max(segmentBytes.first, entryBytes);
    const limits = { bytesMax, spaceBytes: this.reserveBytes };
    // Enter a large spare segment only if the disk has space for the small one that must follow it.
    return this.#owner.useLog((wal) => {
      return (
        wal.shorten(limits) ||
        (this.#queryFreeBytes() >= mebi && wal.rollIntoOversizedSpare(limits))
      );
    });
  }

  /**
   * A segment size that suffices: as large as the snapshot, and as two snapshot intervals of log.
   */
  get #enoughBytes(): number {
    const owner = this.#owner;
    return Math.max(segmentBytes.closed, 2 * owner.intervalBytes(), owner.snapshotBytes());
  }

  /**
   * Switches to a smaller segment if the current one is far larger than needed. A small store with
   * few writes would otherwise fill it with obsolete entries that every startup has to verify.
   */
  #leaveOversizedSegment(): boolean {
    const bytesMax = 2 * this.#enoughBytes;
    return this.#owner.useLog((wal) => wal.shorten({ bytesMax, spaceBytes: this.reserveBytes }));
  }

  get #ballastPath(): string {
    return join(this.#options.directory, ballastName);
  }

  /**
   * Creates the ballast file if there is space for it. A store that fits entirely in its first
   * segment needs none, because a snapshot would free nothing.
   */
  #addBallast(): void {
    if (this.isExhausted || this.replacedBytes === 0 || this.freeBytes < 4 * ballastBytes) return;
    try {
      using file = this.#fs.open(this.#ballastPath, 'create');
      file.write(Buffer.alloc(ballastBytes), 0);
      this.#hasBallast = true;
    } catch (error) {
      if (!isOutOfSpace(error)) throw error;
      if (this.#fs.exists(this.#ballastPath)) this.#fs.remove(this.#ballastPath);
      this.recordOutOfSpace();
    }
  }

  /**
   * Chooses the size of the next segment. Unless `bytesMin` requires more, a segment takes about
   * half of this node's share of the free space at most.
   */
  #lengthOfNext({ bytesBefore, bytesMin, bytesWanted }: SegmentRequest): number {
    const { least, first, most } = segmentBytes;
    const grown = Math.min(most, this.#enoughBytes, Math.max(first, 2 * bytesBefore));
    const usual = bytesWanted ?? (this.#isScarce ? first : grown);
    const share = this.#queryFreeBytes() / (2 * (this.#options.nodesOnDisk ?? 1));
    this.#nextPollMs = Number.NEGATIVE_INFINITY;
    return least * Math.ceil(Math.max(least, bytesMin, Math.min(usual, share)) / least);
  }

  #queryFreeBytes(): number {
    return this.#fs.freeBytes?.(this.#options.directory) ?? Number.POSITIVE_INFINITY;
  }
}

/**
 * Frees space before a storage is opened. Unfinished temporary files are always removed. If the
 * disk is nearly full and the data is in an older format, the spare segment and then obsolete
 * snapshots are removed too, because the upgrade has to write a new identity file and the log may
 * be completely full. Throws `RAFT_STORAGE_FAILED` or `RAFT_STORAGE_CORRUPT`.
 */
export function makeSpaceToOpen(fs: FileSystem, { directory }: FileStorageOptions): void {
  const hasSpace = (): boolean => (fs.freeBytes?.(directory) ?? mebi) >= mebi;
  const remove = (path: string): unknown => fs.exists(path) && fs.remove(path);
  attempt('opening the directory', directory, () => {
    for (const name of fs.exists(directory) ? fs.list(directory) : []) {
      // `QueuedFileSystem` names a temporary file `NAME~NUMBER` while its usual name is in use.
      const isEarlyDraft = draftNames.some((draft) => name.startsWith(`${draft}~`));
      if (name === partName || isEarlyDraft) remove(join(directory, name));
    }
    if (hasSpace() || readIdentity(fs, directory)?.format === dataFormat) return;
    remove(join(directory, spareSegmentName));
    if (hasSpace() || listSnapshots(fs, directory).length < 2) return;
    const state = recoverState(fs, directory);
    // Keep the snapshot that the log names, because a newer one may not be durable yet.
    const sound = Math.min(state?.snapshot.index ?? 0, state?.wal.bounds.snapshotIndex ?? 0);
    for (const name of listSnapshots(fs, directory)) {
      if (name.index < sound) remove(snapshotPath(directory, name));
    }
  });
}
