/**
 * Storage on disk: a write-ahead log and snapshot files.
 *
 *     change ──> `DiskLog` (which knows the rules) ──> record gathered ──sync──> disk
 *     read   <── `DiskLog`: the newest entries from memory, older ones <──────── disk
 *
 * Any error of the disk ends this storage: it throws `RAFT_STORAGE_FAILED` then and at every later
 * call, and callers that wait for `sync` are never told that their data is durable. Opening it
 * again reads what the disk has. Files that somebody removes end it too, with `RAFT_STORAGE_LOST`.
 *
 * A full disk does not end it, as long as the caller asks `disk` before it appends.
 */

import { RaftError } from '../base/errors.js';
import { releaseScratch } from '../base/memory/scratch.js';
import { isOutOfSpace } from '../base/system/system.js';
import type { Entry, HardState } from '../raft/index.js';
import { identityPath } from './directory/identity.js';
import { DiskSpace } from './disk-space.js';
import type { FileStorageOptions } from './file-storage-options.js';
import { type FileSystem, holding, nodeFileSystem } from './file-system/file-system.js';
import { readBack } from './read-back.js';
import { type RecoveredState, recoverState } from './recovery.js';
import {
  listSnapshots,
  SnapshotFiles,
  SnapshotFileWriter,
  snapshotPath,
} from './snapshot/snapshot-files.js';
import type {
  SnapshotName,
  SnapshotSink,
  Storage,
  StorageResult,
  StorageUsage,
} from './storage.js';
import { lost, storageFailure, withRepair } from './storage-error.js';
import { DiskLog } from './wal/disk-log.js';
import { Wal } from './wal/wal.js';
import { corrupt, segmentPath } from './wal/wal-segment.js';

const mebi = 2 ** 20;
/**
 * A storage that works looks this often whether its files are still there. So the first write
 * after a pause always looks.
 */
const lookEveryMs = 10;
/**
 * A snapshot is due after a quarter of the log at the latest. In a log that grows like this, each
 * byte of it costs about two bytes of snapshots, however large the state is.
 */
const logBytesPerSnapshotByte = 2;
/** What a storage was doing when its disk failed. */
const writingLog = 'writing to its log';
const writingSnapshot = 'writing a snapshot';

const sinkWithoutSpace: SnapshotSink = {
  isAbandoned: false,
  write: () => 'full',
  finish: () => 'full',
  abandon: () => {},
};

/**
 * Opens the storage in a directory. It may be new, or left behind by a crash.
 *
 * Throws `RAFT_STORAGE_CORRUPT`, with file and offset, if durable data is lost, and
 * `RAFT_STORAGE_FAILED` for errors of the operating system.
 */
export function openFileStorage(options: FileStorageOptions): Storage {
  return new FileStorage(options);
}

class FileStorage implements Storage {
  readonly log: DiskLog;
  readonly snapshots: SnapshotFiles;
  readonly disk: DiskSpace;
  readonly #options: FileStorageOptions;
  readonly #fs: FileSystem;
  readonly #snapshotBytesMax: number;
  readonly #wal: Wal;
  #snapshotBytes = 0;
  /** A turn asks many times. Absent once the log or the snapshot has changed. */
  #usage: StorageUsage | undefined;
  /** The length of the log when the newest snapshot was complete. */
  #intervalBytes = Number.POSITIVE_INFINITY;
  #writer: SnapshotFileWriter | undefined;
  /** False if the writer has a snapshot of the leader. That may never be completed. */
  #isOwnSnapshot = false;
  /**
   * The log on disk is kept after this index, in case the newest snapshot turns out to be damaged.
   */
  #fallbackIndex = 0;
  /**
   * Whether there may be files that are no longer needed; at first those of an earlier incarnation.
   */
  #hasGarbage = true;
  /** Whether term, vote or members wait for the disk. They must reach it under every policy. */
  #mustSync = false;
  #syncedAtMs: number;
  /** Apart, because a question can cause maintenance just before the first write after quiescence. */
  readonly #lookedAtMs = { sync: Number.NEGATIVE_INFINITY, maintenance: Number.NEGATIVE_INFINITY };
  /** The identity, if the directory has one. */
  readonly #identityPaths: readonly string[];
  #failure: RaftError | undefined;
  #isClosed = false;
  /** Who waits for the next sync, while the disk is busy with the last one. */
  #waiting: (() => void)[] = [];
  #isSyncing = false;

  constructor(options: FileStorageOptions) {
    this.#options = options;
    this.#fs = options.fileSystem ?? nodeFileSystem;
    this.#snapshotBytesMax = options.snapshotBytesMax ?? 256 * mebi;
    this.#syncedAtMs = options.nowMs?.() ?? 0;
    this.#identityPaths = [identityPath(options.directory)].filter((path) => this.#fs.exists(path));
    this.disk = new DiskSpace(this.#fs, options, {
      useLog: (action) => {
        this.#assertUsable();
        return this.#attempt('preparing its log', () => action(this.#wal));
      },
      snapshotBytes: () => this.#snapshotBytes,
      snapshotIndex: () => this.log.snapshotIndex,
      intervalBytes: () => Math.max(this.#intervalBytes, this.log.usage.logBytes),
      onScarce: () => {
        this.#hasGarbage = true;
        this.#syncNow();
      },
    });
    const { wal, log } = this.#attempt('opening it', () => this.#openNode());
    this.#wal = wal;
    this.log = log;
    this.snapshots = new SnapshotFiles(this.#fs, options, (action) => {
      this.#assertUsable();
      return this.#attempt('reading a snapshot', action);
    });
    if (this.log.snapshotIndex === wal.bounds.snapshotIndex) return;
    // The newest snapshot was damaged, and an older one has taken its place.
    holding(wal, () => this.#attempt('opening it', () => this.#logBounds({ continues: true })));
  }

  get usage(): StorageUsage {
    if (this.#usage !== undefined) return this.#usage;
    const { logBytes, logBytesMax, entries, entriesMax, entryBytesMax } = this.log.usage;
    // Written out: every entry changes it, and a spread is slow.
    this.#usage = {
      logBytes,
      logBytesMax,
      entries,
      entriesMax,
      entryBytesMax,
      snapshotBytes: this.#snapshotBytes,
      snapshotBytesMax: this.#snapshotBytesMax,
    };
    return this.#usage;
  }

  saveHardState(hardState: HardState): void {
    this.#assertUsable();
    this.log.saveHardState(hardState);
    this.#attempt(writingLog, () => this.#wal.saveHardState(hardState));
    this.#mustSync = true;
  }

  append(entries: readonly Entry[]): StorageResult {
    this.#assertUsable();
    // Once a removal is committed, the data of the removed node is deleted.
    for (const { kind } of entries) if (kind === 'configuration') this.#mustSync = true;
    this.#usage = undefined;
    return this.log.append(entries, (entry) =>
      this.#attempt(writingLog, () => this.#wal.append(entry)),
    );
  }

  trim(index: number): void {
    this.#assertUsable();
    const before = this.log.firstIndex;
    this.log.trim(index);
    this.#usage = undefined;
    if (this.log.firstIndex === before) return;
    this.#attempt(writingLog, () => this.#logBounds({ continues: true }));
    this.#hasGarbage = true;
  }

  beginSnapshot(name: SnapshotName): SnapshotSink {
    this.#assertUsable();
    this.#attempt(writingSnapshot, () => {
      this.#assertInPlace();
      this.#writer?.abandon();
      // Only a sync removes old snapshots. An idle node would never sync otherwise.
      if (this.#hasGarbage) this.#syncNow();
    });
    this.#writer = undefined;
    this.#isOwnSnapshot = this.log.termAt(name.index) === name.term;
    this.#save(() => {
      this.#writer = new SnapshotFileWriter(this.#fs, this.#options, name);
    });
    return this.#writer === undefined ? sinkWithoutSpace : this.#sinkOf(this.#writer, name);
  }

  #sinkOf(writer: SnapshotFileWriter, name: SnapshotName): SnapshotSink {
    const abandon = (): void => {
      if (this.#failure === undefined) this.#attempt(writingSnapshot, () => writer.abandon());
    };
    return {
      get isAbandoned(): boolean {
        return writer.isAbandoned;
      },
      write: (bytes) => {
        this.#assertUsable();
        if (writer.byteLength + bytes.byteLength > this.#snapshotBytesMax) abandon();
        return writer.isAbandoned ? 'full' : this.#save(() => writer.write(bytes));
      },
      finish: () => {
        this.#assertUsable();
        if (writer.isAbandoned) return 'full';
        if (name.index <= this.log.snapshotIndex) abandon();
        else if (this.#save(() => writer.finish()) === 'full') return 'full';
        else this.#adopt(writer, name);
        return 'ok';
      },
      abandon,
    };
  }

  /** Works on a snapshot. A disk without room ends only the snapshot: the log has its entries. */
  #save(action: () => void): StorageResult {
    return this.#attempt(writingSnapshot, () => {
      try {
        action();
        return 'ok';
      } catch (error) {
        if (!isOutOfSpace(error)) throw error;
        this.#writer?.abandon();
        this.disk.noteRefusal();
        return 'full';
      }
    });
  }

  /** Replaces the newest snapshot by this one, whose file is complete. */
  #adopt({ byteLength }: SnapshotFileWriter, { index, term }: SnapshotName): void {
    const before = this.log.snapshotIndex;
    const continues = this.log.termAt(index) === term;
    this.#intervalBytes = this.log.usage.logBytes;
    this.log.adopt({ index, term });
    this.#usage = undefined;
    this.#attempt(writingSnapshot, () => this.#logBounds({ continues }));
    // Whoever has deleted most of a store wants its room back.
    const hasShrunk = this.#snapshotBytes > 4 * byteLength + 8 * mebi;
    this.#snapshotBytes = byteLength;
    this.log.logBytesMax = Math.max(this.log.logBytesMax, this.#logBytesMax);
    this.#fallbackIndex = continues && !hasShrunk && !this.disk.isScarce ? before : index;
    this.#hasGarbage = true;
  }

  sync(done: () => void): void {
    if (this.#isClosed) return;
    this.#assertUsable();
    this.#waiting.push(done);
    if (!this.#isSyncing) this.#syncWaiting();
  }

  #syncWaiting(): void {
    const what = 'making its log durable';
    const { whenDone = (done) => done() } = this.#options;
    const waiting = this.#waiting;
    this.#waiting = [];
    this.#isSyncing = true;
    const { added } = this.log.cache;
    this.#attempt(what, () => {
      if (this.#isSyncDue()) this.#syncNow();
      else this.#wal.write();
      this.#lookIfDue('sync');
    });
    whenDone((error) => {
      this.#isSyncing = false;
      if (this.#isClosed) return;
      this.#attempt(what, () => {
        if (error !== undefined) throw error;
      });
      this.log.cache.written = added;
      for (const done of waiting) done();
      if (this.#waiting.length > 0) this.#syncWaiting();
    });
  }

  maintain(): boolean {
    if (this.#isClosed) return false;
    this.#assertUsable();
    return this.#attempt('preparing its log', () => {
      this.#lookIfDue('maintenance');
      const isInterval = this.#options.syncPolicy === 'interval';
      // The node's own snapshot may need the room that the ballast and the spare segment gave up.
      const isSaving = this.#isOwnSnapshot && this.#writer?.isAbandoned === false;
      const mayUseSpace = !(isSaving && this.disk.isScarce);
      if (this.disk.maintain({ mayUseSpace })) this.#hasGarbage = true;
      const hasNoFallback = this.#fallbackIndex === this.log.snapshotIndex;
      const needsSpace = this.#hasGarbage && hasNoFallback && this.log.snapshotIndex > 0;
      if (needsSpace || (isInterval && this.#isSyncDue())) this.#syncNow();
      return this.#wal.maintain({ mayUseSpace }) || (isInterval && !this.#wal.isDurable);
    });
  }

  *verify(): Generator<undefined, void, undefined> {
    this.saveHardState(this.log.hardState);
    this.#attempt(writingLog, () => this.#assertInPlace());
    const { snapshotIndex: index, snapshotTerm: term } = this.log;
    const stored = { ...this.#wal.extent, snapshot: { index, term } };
    let isDurable = false;
    this.sync(() => {
      isDurable = true;
    });
    for (; !isDurable; this.#assertUsable()) yield;
    yield* readBack(this.#fs, this.#options, stored);
  }

  shrink({ keepsFallback }: { readonly keepsFallback: boolean }): void {
    if (this.#isClosed || this.#failure !== undefined) return;
    if (!keepsFallback) this.#fallbackIndex = this.log.snapshotIndex;
    this.#attempt('closing its log', () => this.#assertInPlace());
    this.disk.shrink(this.#firstIndexOnDisk);
    this.#hasGarbage = true;
  }

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    void this.#options.removal?.close();
    using wal = this.#wal;
    using _snapshots = this.snapshots;
    using writer = this.#writer;
    if (this.#failure !== undefined) return;
    this.#attempt('closing its log', () => {
      this.#assertInPlace();
      writer?.abandon();
      this.#syncNow();
      wal.seal();
    });
  }

  abandon(): void {
    this.#failure ??= new RaftError('RAFT_STOPPED', 'the node that used this storage was killed');
    this.close();
  }

  /** Adds to an error about damage how to repair it. */
  #openNode(): { readonly wal: Wal; readonly log: DiskLog } {
    try {
      return this.#open();
    } catch (error) {
      const { directory, mustExist = false } = this.#options;
      throw mustExist ? withRepair(error, directory) : error;
    }
  }

  #open(): { readonly wal: Wal; readonly log: DiskLog } {
    const fs = this.#fs;
    const { directory, directoryId, bounds } = this.#options;
    fs.makeDirectory(directory);
    const state = recoverState(fs, directory);
    const beforeRoll = (): void => this.#assertInPlace();
    const options = { fs, directory, ...this.disk.segments, beforeRoll, bounds };
    if (state === undefined) {
      if (this.#options.mustExist === true) throw lost(directory);
      return { wal: Wal.create(options, directoryId), log: this.#logOf(undefined) };
    }
    if (state.wal.directoryId !== directoryId) {
      const path = segmentPath(directory, state.wal.segments[0]?.sequence ?? 1);
      throw corrupt(path, 16, 'this log belongs to another directory');
    }
    this.#snapshotBytes = state.snapshotBytes;
    this.#fallbackIndex = state.fallbackIndex;
    const log = this.#logOf(state);
    const wal = Wal.resume(options, state.wal);
    releaseScratch(state.wal.active.bytes);
    return { wal, log };
  }

  #logOf(state: RecoveredState | undefined): DiskLog {
    const { directory, directoryId, entriesMax = 2 ** 18, entryBytesMax = mebi } = this.#options;
    const attempt = (action: () => number): number => {
      this.#assertUsable();
      return this.#attempt('reading its log', action);
    };
    const limits = { logBytesMax: this.#logBytesMax, entriesMax, entryBytesMax };
    const parts = { fs: this.#fs, attempt, bounds: this.#options.bounds };
    return new DiskLog({ ...limits, ...parts, directory, directoryId }, state);
  }

  get #logBytesMax(): number {
    const { logBytesMax = 256 * mebi, logGrows = false } = this.#options;
    return Math.max(logBytesMax, logGrows ? logBytesPerSnapshotByte * this.#snapshotBytes : 0);
  }

  #logBounds({ continues }: { readonly continues: boolean }): void {
    const { firstIndex, lastIndex, snapshotIndex, snapshotTerm } = this.log;
    const termBeforeFirst = this.log.termAt(firstIndex - 1) ?? 0;
    const log = { firstIndex, lastIndex, termBeforeFirst };
    this.#wal.saveBounds({ ...log, snapshotIndex, snapshotTerm, continues });
  }

  #isSyncDue(): boolean {
    const { syncPolicy = 'always', intervalMs = 100, nowMs } = this.#options;
    // Files are removed only once the record that makes them useless is durable.
    if (syncPolicy === 'always' || this.#mustSync || this.#hasGarbage) return true;
    if (syncPolicy === 'none' || nowMs === undefined) return false;
    return nowMs() - this.#syncedAtMs >= intervalMs;
  }

  #syncNow(): void {
    this.#wal.sync();
    this.#mustSync = false;
    this.#syncedAtMs = this.#options.nowMs?.() ?? 0;
    if (this.#hasGarbage) this.#removeGarbage();
  }

  #lookIfDue(occasion: 'sync' | 'maintenance'): void {
    const nowMs = this.#options.nowMs?.() ?? 0;
    if (nowMs - this.#lookedAtMs[occasion] < lookEveryMs) return;
    this.#lookedAtMs[occasion] = nowMs;
    this.#lookedAtMs.maintenance = nowMs;
    this.#assertInPlace();
  }

  /**
   * Throws if a file that the next start needs is gone. It also comes before any file is made or
   * removed, because the path may lead to another directory by now.
   */
  #assertInPlace(): void {
    const { snapshotIndex: index, snapshotTerm: term } = this.log;
    const snapshots = index === 0 ? [] : [snapshotPath(this.#options.directory, { index, term })];
    this.#wal.assertInPlace([...this.#identityPaths, ...snapshots]);
  }

  /**
   * Removes old segments and snapshots. The durable records say that they are no longer needed. A
   * disk with little room keeps no older snapshot to fall back on.
   */
  #removeGarbage(): void {
    this.#assertInPlace();
    this.#hasGarbage = false;
    const { directory } = this.#options;
    const { snapshotIndex } = this.log;
    const { isScarce } = this.disk;
    if (isScarce) this.#fallbackIndex = snapshotIndex;
    const hold = (path: string): unknown => this.#isClosed || this.disk.holdForRemoval(path);
    this.#wal.removeBefore(this.#firstIndexOnDisk, hold);
    const known = listSnapshots(this.#fs, directory);
    const hasFallback = this.#fallbackIndex < snapshotIndex;
    const older = hasFallback ? known.find(({ index }) => index < snapshotIndex) : undefined;
    this.snapshots.forgetBefore(older?.index ?? snapshotIndex);
    for (const name of known) {
      if (name.index === snapshotIndex || name === older) continue;
      this.snapshots.release();
      if (!this.snapshots.isKept(name)) hold(snapshotPath(directory, name));
      this.#fs.remove(snapshotPath(directory, name), { stays: true });
    }
    if (isScarce || this.disk.hasLeftovers) this.disk.noteRemoval();
  }

  /** The oldest entry that a start may need. */
  get #firstIndexOnDisk(): number {
    return Math.min(this.log.firstIndex, this.#fallbackIndex + 1);
  }

  /** Uses the disk. Any error there ends this storage. */
  #attempt<T>(what: string, action: () => T): T {
    try {
      return action();
    } catch (error) {
      this.#failure = storageFailure(error, what, this.#options.directory);
      throw this.#failure;
    }
  }

  #assertUsable(): void {
    if (this.#failure !== undefined) throw this.#failure;
    if (!this.#isClosed) return;
    throw new RaftError('RAFT_STOPPED', 'this storage was closed; open the directory once more');
  }
}
