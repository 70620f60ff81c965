/**
 * The log of a storage on disk, as its node reads it. Memory has a row for each entry, and the
 * payloads of the newest ones. Older payloads are read from their segments, for a follower that
 * lags and after a start. Each is checked again then, so a damaged disk never reaches another node.
 *
 * A storage in memory keeps term, vote and bounds, because it knows their rules. Its entries and
 * snapshots are empty.
 */
import { RaftError } from '../../base/errors.js';
import type { Entry, EntryHeader, HardState } from '../../raft/index.js';
import { type StorageBounds, storageBounds } from '../bounds.js';
import type { FileSystem } from '../file-system/file-system.js';
import { createMemory, footprint } from '../memory/layout.js';
import { assertPayload, openMemoryStorage } from '../memory/memory-storage.js';
import type { RecoveredState } from '../recovery.js';
import {
  type SnapshotName,
  type Storage,
  type StorageResult,
  type StorageUsage,
  type StoredLog,
  type StoredPayload,
  saveSnapshot,
} from '../storage.js';
import { removed, withRepair } from '../storage-error.js';
import { LogRows } from './log-rows.js';
import { notCached, PayloadCache } from './payload-cache.js';
import { isEntryAt, type PayloadPlace, payloadOffset } from './wal-record.js';
import { corrupt, segmentPath } from './wal-segment.js';

export interface DiskLogOptions extends Pick<StorageUsage, 'logBytesMax' | 'entriesMax'> {
  readonly entryBytesMax: number;
  readonly directoryId: number;
  readonly fs: FileSystem;
  readonly directory: string;
  /** Uses the disk. Any error there ends the storage. Default: it is only thrown. */
  readonly attempt?: (action: () => number) => number;
  /** Default: `storageBounds`. */
  readonly bounds?: StorageBounds | undefined;
}

/** The cache has this share of `logBytesMax`, up to `cacheBytesMax`. */
const cacheShare = 1 / 64;
const noBytes = Buffer.alloc(0);

export class DiskLog implements StoredLog {
  /** Bytes of payloads that it accepts. */
  logBytesMax: number;
  readonly cache: PayloadCache;
  readonly #options: DiskLogOptions;
  readonly #entryBytesMax: number;
  readonly #windowBytes: number;
  readonly #memory: Storage;
  /** Of the entries from `firstIndex` to `lastIndex`. */
  readonly #rows = new LogRows();
  /** What was read last: `bytes[0]` is at `start` of that segment. */
  readonly #window = { bytes: noBytes, sequence: 0, start: 0, end: 0 };
  readonly #cursor = { bytes: noBytes as Buffer, start: 0, end: 0 };

  /** The limits grow if the recovered log needs it, as it may after an older snapshot. */
  constructor(options: DiskLogOptions, state?: RecoveredState) {
    const rows = state?.wal.rows.filter(({ index }) => index >= state.firstIndex) ?? [];
    for (const row of rows) this.#rows.add(row, notCached);
    const longest = rows.reduce((max, { byteLength }) => Math.max(max, byteLength), 0);
    this.#options = options;
    this.#entryBytesMax = Math.max(longest, options.entryBytesMax);
    const heldBytes = this.#rows.bytesOf(rows.length);
    const fits = heldBytes <= options.logBytesMax;
    this.logBytesMax = fits ? options.logBytesMax : 2 * heldBytes + 4 * this.#entryBytesMax;
    const { cacheBytesMax, readWindowBytes } = options.bounds ?? storageBounds;
    this.#windowBytes = readWindowBytes;
    this.cache = new PayloadCache(Math.min(cacheBytesMax, cacheShare * options.logBytesMax));
    const entriesMax = rows.length > options.entriesMax ? rows.length + 1 : options.entriesMax;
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
      const text = `entry ${index} is not held; ${firstIndex} to ${lastIndex} are`;
      throw new RaftError('RAFT_BROKEN_INVARIANT', text);
    }
    const { attempt = atOnce } = this.#options;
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

  /** As `Storage.append`. `write` gives an accepted entry to the segments. */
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
    // The log stays readable if the disk fails now.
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

  /** This snapshot is the newest one from now on. The log goes if it does not continue it. */
  adopt({ index, term }: SnapshotName): void {
    saveSnapshot(this.#memory, { index, term, bytes: noBytes });
    if (this.lastIndex < this.firstIndex) this.#rows.keepFirst(0);
  }

  /** Brings a payload into the window, and returns where it begins there. */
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
      if (!fs.exists(path)) throw removed(path);
      using file = fs.open(path, 'existing');
      file.read(window.bytes.subarray(0, end - start), start);
      Object.assign(window, { sequence, start, end });
    }
    const record = window.bytes.subarray(start - window.start, endOf(row) - window.start);
    if (isEntryAt(record, row, directoryId)) return row.start - window.start;
    const damage = corrupt(segmentPath(directory, sequence), start, `entry ${index} is damaged`);
    throw withRepair(damage, directory);
  }

  /** Where to stop reading. Entries that are in the cache may not be in the file yet. */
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

/** The end of the record, with its padding. */
function endOf({ start, byteLength }: PayloadPlace): number {
  return start + 8 * Math.ceil(byteLength / 8);
}

function atOnce(action: () => number): number {
  return action();
}

function withoutPayload({ index, term, kind }: EntryHeader): Entry {
  return { index, term, kind, byteLength: 0, payload: noBytes };
}
