/**
 * The on-disk implementation of a Raft node's `Storage`. It combines a write-ahead log (`Wal`), an
 * in-memory index and cache of that log (`DiskLog`), snapshot files, and disk space management
 * (`DiskSpace`). `open-log.ts` creates or recovers the log when the storage is opened.
 *
 *     change ──> `DiskLog` validates it ──> `Wal` buffers a record ──sync──> disk
 *     read   <── `DiskLog`: newest entries from memory, older ones <──────── disk
 *
 * The previous snapshot and the log after it are normally kept as a fallback, in case the newest
 * snapshot turns out to be damaged. Obsolete files are removed only after a sync has made the
 * records that supersede them durable.
 *
 * Any I/O error permanently fails this storage object: the call and every later one throw
 * `RAFT_STORAGE_FAILED`, and pending `sync` callbacks are never called. Reopening the directory
 * recovers whatever reached the disk. If someone removes the files, the storage fails in the same
 * way with `RAFT_STORAGE_LOST`.
 *
 * A full disk does not fail the storage, provided that the caller checks `disk` before it appends.
 */

import { RaftError } from '../base/errors.ts';
import { isOutOfSpace } from '../base/system/system.ts';
import type { Entry, HardState } from '../raft/index.ts';
import { identityPath } from './directory/identity.ts';
import { DiskSpace } from './disk-space.ts';
import type { FileStorageOptions } from './file-storage-options.ts';
import { disposeOnError, type FileSystem, nodeFileSystem } from './file-system/file-system.ts';
import { assertSnapshotFollows } from './memory/memory-storage.ts';
import { logBytesMaxOf, type OpenedLog, openLog } from './open-log.ts';
import { readBack } from './read-back.ts';
import {
  listSnapshots,
  SnapshotFiles,
  SnapshotFileWriter,
  snapshotPath,
} from './snapshot/snapshot-files.ts';
import type {
  SnapshotName,
  SnapshotSink,
  Storage,
  StorageResult,
  StorageUsage,
} from './storage.ts';
import { storageFailure } from './storage-error.ts';
import type { DiskLog } from './wal/disk-log.ts';
import type { Wal } from './wal/wal.ts';

const mebi = 2 ** 20;
/**
 * How often an active storage checks that its files still exist. The first write after a longer
 * pause therefore always checks.
 */
const checkEveryMs = 10;
/** Phrases for error messages that say what the storage was doing when the disk failed. */
const writingLog = 'writing to the log';
const writingSnapshot = 'writing a snapshot';

const sinkWithoutSpace: SnapshotSink = {
  isAbandoned: false,
  write: () => 'full',
  finish: () => 'full',
  abandon: () => {},
};

/**
 * Opens the storage in a directory, which may be new or left behind by a crash.
 *
 * Throws `RAFT_STORAGE_CORRUPT`, with the file and offset, if durable data was lost, and
 * `RAFT_STORAGE_FAILED` for operating system errors.
 */
export function openFileStorage(options: FileStorageOptions): Storage {
  return new FileStorage(options);
}

class FileStorage implements Storage {
  readonly log: DiskLog;
  readonly snapshots: SnapshotFiles;
  readonly disk: DiskSpace;
  blockedMs = 0;
  readonly #options: FileStorageOptions;
  readonly #fs: FileSystem;
  readonly #snapshotBytesMax: number;
  readonly #wal: Wal;
  #snapshotBytes = 0;
  /** Caches the frequently read `usage`. Cleared when the log or the snapshot changes. */
  #usage: StorageUsage | undefined;
  /** The size of the log in bytes at the time the newest snapshot was completed. */
  #intervalBytes = Number.POSITIVE_INFINITY;
  #writer: SnapshotFileWriter | undefined;
  /** False if `#writer` is receiving a snapshot from the leader, which may never be completed. */
  #isOwnSnapshot = false;
  /** The log after this index stays on disk, in case the newest snapshot is damaged. */
  #fallbackIndex = 0;
  /** Whether obsolete files may exist. Initially true, as an earlier run may have left some. */
  #hasGarbage = true;
  /** Whether a term, vote or configuration entry awaits a sync, which every policy requires. */
  #mustSync = false;
  #syncedAtMs: number;
  /**
   * When each kind of call last checked that the files exist. The times are separate because a
   * query can trigger maintenance just before the first write after an idle period, and that write
   * must still check.
   */
  readonly #checkedAtMs = { sync: Number.NEGATIVE_INFINITY, maintenance: Number.NEGATIVE_INFINITY };
  /** The path of the identity file, or an empty list if the directory has none. */
  readonly #identityPaths: readonly string[];
  #failure: RaftError | undefined;
  #isClosed = false;
  /** The callbacks waiting for the next sync, while the previous one is still in progress. */
  #waiting: (() => void)[] = [];
  #isSyncing = false;

  constructor(options: FileStorageOptions) {
    this.#options = options;
    this.#fs = options.fileSystem ?? nodeFileSystem;
    this.#snapshotBytesMax = options.snapshotBytesMax ?? 256 * mebi;
    this.#syncedAtMs = this.#nowMs();
    this.#identityPaths = [identityPath(options.directory)].filter((path) => this.#fs.exists(path));
    this.disk = new DiskSpace(this.#fs, options, {
      useLog: (action) => {
        this.#assertUsable();
        return this.#attempt('preparing the log', () => action(this.#wal));
      },
      logSizes: () => this.#wal,
      snapshotBytes: () => this.#snapshotBytes,
      snapshotIndex: () => this.log.snapshotIndex,
      intervalBytes: () => Math.max(this.#intervalBytes, this.log.usage.logBytes),
      onScarce: () => {
        this.#hasGarbage = true;
        this.#syncNow();
      },
    });
    const opened = this.#attempt('opening the directory', () => this.#openLog());
    const { wal, log, snapshotBytes, fallbackIndex, replacesLog } = opened;
    this.#wal = wal;
    this.log = log;
    this.#snapshotBytes = snapshotBytes;
    this.#fallbackIndex = fallbackIndex;
    this.snapshots = new SnapshotFiles(this.#fs, options, (action) => {
      this.#assertUsable();
      return this.#attempt('reading a snapshot', action);
    });
    if (this.log.snapshotIndex === wal.bounds.snapshotIndex) return;
    // Recovery chose a different snapshot from the one that the log names. Record that in the log.
    disposeOnError(wal, () =>
      this.#attempt('opening the directory', () => {
        if (replacesLog) wal.saveHardState(log.hardState);
        this.#logBounds({ continues: !replacesLog });
      }),
    );
  }

  get usage(): StorageUsage {
    if (this.#usage !== undefined) return this.#usage;
    const { logBytes, logBytesMax, entries, entriesMax, entryBytesMax } = this.log.usage;
    // The fields are listed explicitly because this runs for every entry, and a spread is slow.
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
    // Always sync configuration entries: once a node's removal is committed, its data is deleted.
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
      // Remove obsolete files first, because the new snapshot may need their space.
      if (this.#hasGarbage) this.#syncNow();
    });
    this.#writer = undefined;
    this.#isOwnSnapshot = this.log.termAt(name.index) === name.term;
    this.#runSnapshotStep(() => {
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
        return writer.isAbandoned ? 'full' : this.#runSnapshotStep(() => writer.write(bytes));
      },
      finish: () => {
        this.#assertUsable();
        if (writer.isAbandoned) return 'full';
        if (name.index <= this.log.snapshotIndex) {
          abandon();
          return 'ok';
        }
        // Recovery uses the snapshot as soon as it has its name, so it must be valid, and earlier
        // changes must be durable.
        assertSnapshotFollows(name, this.log.snapshotTerm);
        this.#attempt(writingLog, () => this.#wal.sync());
        if (this.#runSnapshotStep(() => writer.finish()) === 'full') return 'full';
        this.#adopt(writer, name);
        return 'ok';
      },
      abandon,
    };
  }

  /**
   * Runs one step of writing a snapshot. If the disk is full, only the snapshot is abandoned and
   * the storage keeps working, because the log still has the entries.
   */
  #runSnapshotStep(action: () => void): StorageResult {
    return this.#attempt(writingSnapshot, () => {
      try {
        action();
        return 'ok';
      } catch (error) {
        if (!isOutOfSpace(error)) throw error;
        this.#writer?.abandon();
        this.disk.recordOutOfSpace();
        return 'full';
      }
    });
  }

  /** Makes a completely written snapshot file the newest snapshot. */
  #adopt({ byteLength }: SnapshotFileWriter, { index, term }: SnapshotName): void {
    const before = this.log.snapshotIndex;
    const continues = this.log.termAt(index) === term;
    this.#intervalBytes = this.log.usage.logBytes;
    this.log.adopt({ index, term });
    this.#usage = undefined;
    this.#attempt(writingSnapshot, () => this.#logBounds({ continues }));
    // If most of the store was deleted, drop the large fallback snapshot to release its space.
    const hasShrunk = this.#snapshotBytes > 4 * byteLength + 8 * mebi;
    this.#snapshotBytes = byteLength;
    this.log.logBytesMax = Math.max(this.log.logBytesMax, logBytesMaxOf(this.#options, byteLength));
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
    const what = 'syncing the log to disk';
    const { whenDone = (done) => done() } = this.#options;
    const waiting = this.#waiting;
    this.#waiting = [];
    this.#isSyncing = true;
    const { added } = this.log.cache;
    const beganMs = this.#nowMs();
    this.#attempt(what, () => {
      if (this.#isSyncDue()) this.#syncNow();
      else this.#wal.write();
      this.#checkFilesIfDue('sync');
    });
    this.blockedMs += this.#nowMs() - beganMs;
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
    return this.#attempt('preparing the log', () => {
      this.#checkFilesIfDue('maintenance');
      const isInterval = this.#options.syncPolicy === 'interval';
      // While space is scarce, do not recreate the ballast (a placeholder file) or the spare (the
      // preallocated next log segment): the snapshot being written may need the space that they
      // gave up.
      const isSaving = this.#isOwnSnapshot && this.#writer?.isAbandoned === false;
      const mayUseSpace = !(isSaving && this.disk.isScarce);
      if (this.disk.maintain({ mayUseSpace })) this.#hasGarbage = true;
      // Obsolete files are removed only during a sync, and an idle node has no other reason for
      // one.
      const canFreeSpace = this.#hasGarbage && this.log.snapshotIndex > 0;
      if (canFreeSpace || (isInterval && this.#isSyncDue())) this.#syncNow();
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
    this.#attempt('closing the log', () => this.#assertInPlace());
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
    this.#attempt('closing the log', () => {
      this.#assertInPlace();
      writer?.abandon();
      this.#syncNow();
      wal.seal();
    });
  }

  abandon(): void {
    this.#failure ??= new RaftError(
      'RAFT_STOPPED',
      'The storage is closed, because the node that used it was killed. Restart the node.',
    );
    this.close();
  }

  #openLog(): OpenedLog {
    return openLog(this.#fs, this.#options, {
      segments: this.disk.segments,
      beforeRoll: () => this.#assertInPlace(),
      attemptRead: (action) => {
        this.#assertUsable();
        return this.#attempt('reading the log', action);
      },
    });
  }

  /**
   * Appends a record with the log's current index range and newest snapshot. `continues` is false
   * if the snapshot replaced the log, so that recovery discards the earlier entries.
   */
  #logBounds({ continues }: { readonly continues: boolean }): void {
    const { firstIndex, lastIndex, snapshotIndex, snapshotTerm } = this.log;
    const termBeforeFirst = this.log.termAt(firstIndex - 1) ?? 0;
    const log = { firstIndex, lastIndex, termBeforeFirst };
    this.#wal.saveBounds({ ...log, snapshotIndex, snapshotTerm, continues });
  }

  #isSyncDue(): boolean {
    const { syncPolicy = 'always', intervalMs = 100, nowMs } = this.#options;
    // Obsolete files force a sync, because they can be removed only once the record that supersedes
    // them is durable.
    if (syncPolicy === 'always' || this.#mustSync || this.#hasGarbage) return true;
    if (syncPolicy === 'none' || nowMs === undefined) return false;
    return nowMs() - this.#syncedAtMs >= intervalMs;
  }

  #syncNow(): void {
    this.#wal.sync();
    this.#mustSync = false;
    this.#syncedAtMs = this.#nowMs();
    if (this.#hasGarbage) this.#removeGarbage();
  }

  #nowMs(): number {
    return this.#options.nowMs?.() ?? 0;
  }

  #checkFilesIfDue(occasion: 'sync' | 'maintenance'): void {
    const nowMs = this.#nowMs();
    if (nowMs - this.#checkedAtMs[occasion] < checkEveryMs) return;
    this.#checkedAtMs[occasion] = nowMs;
    this.#checkedAtMs.maintenance = nowMs;
    this.#assertInPlace();
  }

  /**
   * Throws if a file needed for recovery is gone. This also runs before any file is created or
   * removed, because the path may meanwhile lead to a different directory.
   */
  #assertInPlace(): void {
    const { snapshotIndex: index, snapshotTerm: term } = this.log;
    const snapshots = index === 0 ? [] : [snapshotPath(this.#options.directory, { index, term })];
    this.#wal.assertInPlace([...this.#identityPaths, ...snapshots]);
  }

  /**
   * Removes the segments and snapshots that the durable log records have made obsolete. If disk
   * space is scarce, the fallback snapshot is removed too.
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
    if (isScarce || this.disk.hasLeftovers) this.disk.recordRemoval();
  }

  /** The index of the oldest entry that recovery may need. */
  get #firstIndexOnDisk(): number {
    return Math.min(this.log.firstIndex, this.#fallbackIndex + 1);
  }

  /** Runs a disk operation. Any error puts this storage into a permanently failed state. */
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
    throw new RaftError(
      'RAFT_STOPPED',
      'The storage is closed. Open its directory again to use it.',
    );
  }
}
