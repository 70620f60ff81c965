/**
 * Recovers the write-ahead log when a node starts. `recoverWal` replays the records of all segments
 * (the files that make up the log), oldest first, to reconstruct the term and vote, the log's index
 * range, and the location of every entry. A later entry with the same index replaces the earlier
 * one and all that follow it.
 *
 * A torn tail (a final write that a crash interrupted) is tolerated. A missing segment, damage to
 * durable records, and records that end before the header's `syncedEnd` are reported as corruption.
 * Nothing here modifies a file.
 *
 * Old segments may still contain trimmed entries. They are kept for as long as recovery may have to
 * fall back to the previous snapshot, and `rows` includes them.
 */

import type { HardState } from '../../raft/index.ts';
import type { FileSystem } from '../file-system/file-system.ts';
import {
  emptyLog,
  type LogBounds,
  type LogState,
  type RecordPosition,
  type RecoveredRow,
  readBounds,
  readEntryRow,
  readHardState,
  readHead,
  recordType,
  type SegmentEnd,
  scanRecords,
} from './wal-record.ts';
import {
  corruptionError,
  listSegments,
  missingFileError,
  readSegment,
  segmentBytesOf,
  segmentHeaderBytes,
  segmentPath,
  syncedEndOf,
} from './wal-segment.ts';

/** An existing segment, and the highest index of an entry that was ever written to it. */
export interface KnownSegment {
  readonly sequence: number;
  readonly byteLength: number;
  highestIndex: number;
}

export interface RecoveredWal extends LogState {
  readonly directoryId: number;
  /** Consecutive entries up to `bounds.lastIndex`; they may begin before `bounds.firstIndex`. */
  readonly rows: readonly RecoveredRow[];
  /** The segments, oldest first. Writing continues in the last one. */
  readonly segments: readonly KnownSegment[];
  /** The contents of the newest segment, as found on disk. */
  readonly active: { readonly bytes: Buffer; readonly end: SegmentEnd; readonly isEmpty: boolean };
  /** The offset at which the records of the second-newest segment end. */
  readonly previousEnd: number;
}

/** Called for each record of the log, in order. `bytes` are valid during the call. */
export type RecordVisitor = (position: RecordPosition, bytes: Buffer, sequence: number) => void;

export interface RecoveryOptions {
  readonly visit?: RecordVisitor;
  /**
   * Whether to accept a log whose last records were synced and then lost, and return what is left.
   * Only for `balsa member recover`. Default false.
   */
  readonly acceptsLostEnd?: boolean;
}

/**
 * Reads the log, or returns `undefined` if the directory has none. Throws `RAFT_STORAGE_CORRUPT`.
 */
export function recoverWal(
  fs: FileSystem,
  directory: string,
  { visit, acceptsLostEnd = false }: RecoveryOptions = {},
): RecoveredWal | undefined {
  const sequences = listSegments(fs, directory);
  if (sequences.length === 0) return undefined;
  const recovery = new Recovery(fs, directory, visit);
  for (const sequence of sequences) recovery.readNext(sequence);
  const wal = recovery.finish();
  if (!acceptsLostEnd) recovery.assertNoLostEnd();
  return wal;
}

class Recovery {
  readonly #fs: FileSystem;
  readonly #directory: string;
  readonly #visit: RecordVisitor | undefined;
  readonly #segments: KnownSegment[] = [];
  #directoryId = 0;
  #hardState: HardState = emptyLog.hardState;
  #bounds: LogBounds = emptyLog.bounds;
  /**
   * Overrides `lastIndex` in `#bounds`, because copying the bounds for each entry would slow
   * startup.
   */
  #lastIndex = 0;
  #rows: RecoveredRow[] = [];
  /**
   * The offset of the roll record, which says that the log continues in the next segment, if the
   * segment that was read last has one.
   */
  #rolledAt: number | undefined;
  #previousEnd = 0;
  /** The first segment whose records end before the offset that its header reports as synced. */
  #lostEnd: { path: string; offset: number; syncedEnd: number } | undefined;
  #active: RecoveredWal['active'] | undefined;

  constructor(fs: FileSystem, directory: string, visit: RecordVisitor | undefined) {
    this.#fs = fs;
    this.#directory = directory;
    this.#visit = visit;
  }

  readNext(sequence: number): void {
    const path = segmentPath(this.#directory, sequence);
    const expected = (this.#segments.at(-1)?.sequence ?? sequence - 1) + 1;
    if (sequence !== expected) {
      throw missingFileError(segmentPath(this.#directory, expected), 'log segment');
    }
    using file = this.#fs.open(path, 'existing');
    // Reuse the previous segment's buffer, because allocating one costs more than reading the file.
    const { bytes, name } = readSegment(file, sequence, this.#active?.bytes);
    if (this.#segments.length > 0 && name.directoryId !== this.#directoryId) {
      throw corruptionError(path, 16, 'the log segment belongs to a different node or cluster');
    }
    this.#directoryId = name.directoryId;
    const known: KnownSegment = { sequence, byteLength: segmentBytesOf(bytes), highestIndex: 0 };
    this.#previousEnd = this.#rolledAt ?? this.#active?.end.offset ?? 0;
    this.#rolledAt = undefined;
    let count = 0;
    const end = scanRecords(bytes, segmentHeaderBytes, name, (position) => {
      count += 1;
      if (count === 1) this.#begin(position, bytes, path);
      this.#visit?.(position, bytes, sequence);
      this.#take(position, bytes, known, path);
    });
    if (end.kind === 'corrupt') {
      throw corruptionError(
        path,
        end.offset,
        'a log record that was already synced to disk is damaged',
      );
    }
    this.#assertPlausible(count, sequence, path);
    const syncedEnd = syncedEndOf(bytes);
    if (end.offset < syncedEnd) this.#lostEnd ??= { path, offset: end.offset, syncedEnd };
    this.#segments.push(known);
    this.#active = { bytes, end, isEmpty: count === 0 };
  }

  assertNoLostEnd(): void {
    if (this.#lostEnd === undefined) return;
    const { path, offset, syncedEnd } = this.#lostEnd;
    const found = `the log ends here, but was already synced to disk up to offset ${syncedEnd}`;
    throw corruptionError(path, offset, found);
  }

  finish(): RecoveredWal {
    const active = this.#active as RecoveredWal['active'];
    if (this.#rolledAt !== undefined) {
      const next = (this.#segments.at(-1)?.sequence ?? 0) + 1;
      throw missingFileError(segmentPath(this.#directory, next), 'newest log segment');
    }
    return {
      directoryId: this.#directoryId,
      hardState: this.#hardState,
      bounds: { ...this.#bounds, lastIndex: this.#lastIndex },
      rows: this.#rows,
      segments: this.#segments,
      active,
      previousEnd: this.#previousEnd,
    };
  }

  /**
   * Processes a segment's head record: its first record, which summarizes the state so far, and
   * says how much of the previous segment must be intact.
   */
  #begin(position: RecordPosition, bytes: Buffer, path: string): void {
    if (position.type !== recordType.head) {
      throw corruptionError(
        path,
        position.offset,
        'the log segment does not start with a header record',
      );
    }
    const { previousEnd, hardState, bounds } = readHead(
      bytes,
      position.bodyStart,
      position.bodyEnd,
    );
    const previous = this.#active;
    if (previous === undefined) {
      // This is the oldest remaining segment, so its head supplies the state from the removed ones.
      this.#hardState = hardState;
      this.#bounds = bounds;
      this.#lastIndex = bounds.lastIndex;
    } else if (previous.end.offset < previousEnd) {
      const before = segmentPath(this.#directory, this.#segments.at(-1)?.sequence ?? 0);
      throw corruptionError(
        before,
        previous.end.offset,
        'a log record that was already synced to disk is damaged',
      );
    }
  }

  /**
   * Throws unless empty segments are limited to the newest, whose head a crash may have
   * interrupted.
   */
  #assertPlausible(count: number, sequence: number, path: string): void {
    const isFirst = this.#active === undefined;
    if (this.#active?.isEmpty !== true && !(isFirst && count === 0 && sequence > 1)) return;
    throw corruptionError(
      path,
      segmentHeaderBytes,
      'the header record of this log segment or the previous one is missing',
    );
  }

  #take(position: RecordPosition, bytes: Buffer, known: KnownSegment, path: string): void {
    switch (position.type) {
      case recordType.hardState:
        this.#hardState = readHardState(bytes, position.bodyStart, position.bodyEnd);
        return;
      case recordType.bounds:
        this.#takeBounds(readBounds(bytes, position.bodyStart));
        return;
      case recordType.entry:
        this.#takeEntry(position, bytes, known, path);
        return;
      case recordType.roll:
        this.#rolledAt = position.offset;
        return;
      default:
    }
  }

  #takeBounds(bounds: LogBounds): void {
    const first = this.#rows[0]?.index ?? bounds.firstIndex;
    if (bounds.continues)
      this.#rows.length = Math.max(0, Math.min(this.#rows.length, bounds.lastIndex - first + 1));
    else this.#rows = [];
    this.#bounds = bounds;
    this.#lastIndex = bounds.lastIndex;
  }

  #takeEntry(position: RecordPosition, bytes: Buffer, known: KnownSegment, path: string): void {
    const row = readEntryRow(position, bytes, known.sequence);
    const { index } = row;
    if (index > this.#lastIndex + 1 || index <= this.#bounds.snapshotIndex) {
      const expected = `${this.#bounds.snapshotIndex + 1} to ${this.#lastIndex + 1}`;
      throw corruptionError(
        path,
        position.offset,
        `found entry ${index} where the log needs an index from ${expected}`,
      );
    }
    const first = this.#rows[0]?.index ?? index;
    if (index < first) this.#rows = [];
    else if (index <= this.#lastIndex) this.#rows.length = index - first;
    this.#rows.push(row);
    known.highestIndex = Math.max(known.highestIndex, index);
    this.#lastIndex = index;
  }
}
