/**
 * The in-memory view of a node's on-disk Raft log, through which the node reads entries and
 * validates changes before they go to the write-ahead log.
 *
 * Memory holds a row with the disk location of each entry (`LogRows`) and the payloads of the
 * newest entries (`PayloadCache`). Older payloads are read from their segment files, for a lagging
 * follower or after a restart. Each one's checksum is verified again at that point, so disk
 * corruption never spreads to another node.
 *
 * The term, the vote and the log's index range are kept in an embedded in-memory storage, because
 * it already enforces their invariants. Its entries and snapshots have empty payloads.
 */
import { bugError } from '../../base/errors.ts';
import type { Entry, EntryHeader, HardState } from '../../raft/index.ts';
import { type StorageLimits, storageLimits } from '../bounds.ts';
import type { FileSystem } from '../file-system/file-system.ts';
import { createMemory, footprint } from '../memory/layout.ts';
import { assertPayload, openMemoryStorage } from '../memory/memory-storage.ts';
import type { RecoveredState } from '../recovery.ts';
import {
  type SnapshotName,
  type Storage,
  type StorageResult,
  type StorageUsage,
  type StoredLog,
  type StoredPayload,
  saveSnapshot,
} from '../storage.ts';
import { fileRemovedError, withRepairAdvice } from '../storage-error.ts';
import { LogRows } from './log-rows.ts';
import { notCached, PayloadCache } from './payload-cache.ts';
import { isEntryAt, type PayloadPlace, payloadOffset } from './wal-record.ts';
import { corruptionError, segmentPath } from './wal-segment.ts';

export interface DiskLogOptions extends Pick<StorageUsage, 'logBytesMax' | 'entriesMax'> {
  readonly entryBytesMax: number;
  readonly directoryId: number;
  readonly fs: FileSystem;
  readonly directory: string;
  /**
   * Wraps each disk read, so that an error can fail the whole storage. Default: errors just
   * propagate.
   */
  readonly attempt?: (action: () => number) => number;
  /** Internal buffer and cache sizes. Default: `storageLimits`. */
  readonly bounds?: StorageLimits | undefined;
}

/** The cache size as a fraction of `logBytesMax`, capped at `cacheBytesMax`. */
const cacheShare = 1 / 64;
const noBytes = Buffer.alloc(0);

export class DiskLog implements StoredLog {
  /** The total payload bytes that the log accepts. */
  logBytesMax: number;
  readonly cache: PayloadCache;
  readonly #options: DiskLogOptions;
  readonly #entryBytesMax: number;
  readonly #windowBytes: number;
  readonly #memory: Storage;
  /** The disk and cache locations of the entries from `firstIndex` to `lastIndex`. */
  readonly #rows = new LogRows();
  /**
   * The most recently read range of a segment file. `bytes[0]` is at offset `start` in segment
   * `sequence`.
   */
  readonly #window = { bytes: noBytes, sequence: 0, start: 0, end: 0 };
  readonly #cursor = { bytes: noBytes as Buffer, start: 0, end: 0 };

  /**
   * Raises the limits if the recovered log exceeds them, as it may after falling back to an older
   * snapshot.
   */
  constructor(options: DiskLogOptions, state?: RecoveredState) {
    const rows = state?.wal.rows.filter(({ index }) => index >= state.firstIndex) ?? [];
    for (const row of rows) this.#rows.add(row, notCached);
    const longest = rows.reduce((max, { byteLength }) => Math.max(max, byteLength), 0);
    this.#options = options;
    this.#entryBytesMax = Math.max(longest, options.entryBytesMax);
    const heldBytes = this.#rows.bytesOf(rows.length);
    const fits = heldBytes <= options.logBytesMax;
    this.logBytesMax = fits ? options.logBytesMax : 2 * heldBytes + 4 * this.#entryBytesMax;
    const { cacheBytesMax, readWindowBytes } = options.bounds ?? storageLimits;
    this.#windowBytes = readWindowBytes;
    this.cache = new PayloadCache(Math.min(cacheBytesMax, cacheShare * options.logBytesMax));
    const entriesMax = rows.length > options.entriesMax ? rows.length + 1 : options.entriesMax;
    // The embedded storage holds only empty payloads, which occupy 8 bytes each.
    const sizes = { logBytesMax: 16 * entriesMax + 64, entryBytesMax: 8, snapshotBytesMax: 8 };
    this.#memory = openMemoryStorage(createMemory({ ...sizes, entriesMax }));
    if (state === undefined) return;
    const { wal, snapshot, firstIndex, termBeforeFirst } = state;
    this.saveHardState(wal.hardState);
    saveSnapshot(this.#memory, { index: firstIndex - 1, term: termBeforeFirst, bytes: noBytes });
    this.#memory.append(rows.map(withoutPayload));
    saveSnapshot(this.#memory, { ...snapshot, bytes: noBytes });
  }

  get hardState(): HardState {
    return this.#memory.log.hardState;
  }

  get snapshotIndex(): number {
    return this.#memory.log.snapshotIndex;
  }

  get snapshotTerm(): number {
    return this.#memory.log.snapshotTerm;
  }

  get firstIndex(): number {
    return this.#memory.log.firstIndex;
  }

  get lastIndex(): number {
    return this.#memory.log.lastIndex;
  }

  get usage(): Omit<StorageUsage, 'snapshotBytes' | 'snapshotBytesMax'> {
    const { entries, entriesMax } = this.#memory.usage;
    const { logBytesMax } = this;
    const logBytes = this.#rows.bytesOf(entries);
    return { logBytes, logBytesMax, entries, entriesMax, entryBytesMax: this.#entryBytesMax };
  }

  headers(): EntryHeader[] {
    return this.#memory.log.headers().map(({ index, term, kind }, at) => {
      return { index, term, kind, byteLength: this.#rows.byteLengthOf(at) };
    });
  }

  termAt(index: number): number | undefined {
    return this.#memory.log.termAt(index);
  }

  payload(index: number): StoredPayload {
    const { firstIndex, lastIndex } = this;
    const row = index - firstIndex;
    if (!(row >= 0 && row < this.#rows.length)) {
      const text = `Entry ${index} is not in the log, which holds entries ${firstIndex} to ${lastIndex}.`;
      throw bugError(text);
    }
    const { attempt = runDirectly } = this.#options;
    const place = this.#rows.cachedOf(row);
    const cached = this.cache.bytesAt(place);
    const cursor = this.#cursor;
    cursor.start = cached ? this.cache.startOf(place) : attempt(() => this.#read(index));
    cursor.bytes = cached ?? this.#window.bytes;
    cursor.end = cursor.start + this.#rows.byteLengthOf(row);
    return cursor;
  }

  saveHardState(hardState: HardState): void {
    this.#memory.saveHardState(hardState);
  }

  /**
   * Implements `Storage.append`. `write` adds an accepted entry to the write-ahead log and returns
   * its location.
   */
  append(entries: readonly Entry[], write: (entry: Entry) => PayloadPlace): StorageResult {
    const kept = (entries[0]?.index ?? this.lastIndex + 1) - this.firstIndex;
    let logBytes = this.#rows.bytesOf(kept);
    for (const entry of entries) {
      assertPayload(entry, this.#entryBytesMax);
      logBytes += footprint(entry.byteLength);
    }
    if (logBytes > this.logBytesMax) return 'full';
    if (this.#memory.append(entries.map(withoutPayload)) === 'full') return 'full';
    this.#rows.keepFirst(kept);
    // Cache all payloads before writing any, so that the log stays readable if the disk fails. The
    // disk location is 0 until `setPlace` fills it in.
    for (const { byteLength, payload } of entries) {
      this.#rows.add({ sequence: 0, start: 0, byteLength }, this.cache.add(payload));
    }
    for (const [at, entry] of entries.entries()) this.#rows.setPlace(kept + at, write(entry));
    return 'ok';
  }

  trim(index: number): void {
    const before = this.firstIndex;
    this.#memory.trim(index);
    if (this.firstIndex > before) this.#rows.dropFirst(this.firstIndex - before);
  }

  /** Makes this the newest snapshot. The log is discarded if it does not continue the snapshot. */
  adopt({ index, term }: SnapshotName): void {
    saveSnapshot(this.#memory, { index, term, bytes: noBytes });
    if (this.lastIndex < this.firstIndex) this.#rows.keepFirst(0);
  }

  /**
   * Loads an entry into the read window and verifies it. Returns its payload's offset in the
   * window.
   */
  #read(index: number): number {
    const row = this.#rows.placeOf(index - this.firstIndex);
    const { fs, directory, directoryId } = this.#options;
    const { sequence } = row;
    const window = this.#window;
    const start = row.start - payloadOffset;
    if (window.sequence !== sequence || start < window.start || endOf(row) > window.end) {
      const end = this.#windowEnd(row, index);
      if (end - start > window.bytes.length) {
        window.bytes = Buffer.allocUnsafeSlow(2 ** Math.ceil(Math.log2(end - start)));
      }
      const path = segmentPath(directory, sequence);
      if (!fs.exists(path)) throw fileRemovedError(path);
      using file = fs.open(path, 'existing');
      file.read(window.bytes.subarray(0, end - start), start);
      Object.assign(window, { sequence, start, end });
    }
    const record = window.bytes.subarray(start - window.start, endOf(row) - window.start);
    if (isEntryAt(record, row, directoryId)) return row.start - window.start;
    const damage = corruptionError(
      segmentPath(directory, sequence),
      start,
      `log entry ${index} is damaged`,
    );
    throw withRepairAdvice(damage, directory);
  }

  /**
   * The offset up to which to read ahead. It stops at cached entries, which may not be in the file
   * yet.
   */
  #windowEnd(first: PayloadPlace, index: number): number {
    const rows = this.#rows;
    let end = endOf(first);
    for (let at = index - this.firstIndex + 1; ; at += 1) {
      if (at >= rows.length || this.cache.bytesAt(rows.cachedOf(at))) return end;
      const row = rows.placeOf(at);
      if (row.sequence !== first.sequence || endOf(row) - first.start > this.#windowBytes)
        return end;
      end = endOf(row);
    }
  }
}

/** The offset at which an entry's record ends, including its padding. */
function endOf({ start, byteLength }: PayloadPlace): number {
  return start + 8 * Math.ceil(byteLength / 8);
}

function runDirectly(action: () => number): number {
  return action();
}

function withoutPayload({ index, term, kind }: EntryHeader): Entry {
  return { index, term, kind, byteLength: 0, payload: noBytes };
}
