/**
 * Crash recovery for a node's on-disk storage. `recoverState` reads a data directory and returns
 * the state that the node starts from: the newest undamaged snapshot and the log entries after it.
 * Each entry is returned as a *row*, its metadata and location, and `RowReader` reads the payloads.
 *
 * A snapshot counts even if the log does not name it, because it contains only committed entries.
 * A crash between saving a snapshot and recording it leaves such a file, and so does a log that
 * has lost its end. If the log lacks the snapshot's last entry, the snapshot is ahead of the log
 * and replaces it, like one from the leader (§7).
 *
 * If the newest snapshot is damaged, recovery falls back to an older one, or to the empty state,
 * provided that the log on disk has every entry from there to the damaged one. Every other snapshot
 * is therefore obsolete once recovery has succeeded. Nothing here modifies a file.
 *
 * Reading and verifying the log takes less of the startup time than applying it does.
 */

import { isRaftError } from '../base/errors.ts';
import type { FileSystem, OpenFile } from './file-system/file-system.ts';
import {
  listSnapshots,
  type SnapshotDirectory,
  SnapshotFileReader,
  snapshotPath,
} from './snapshot/snapshot-files.ts';
import type { SnapshotName } from './storage.ts';
import type { RecoveredRow } from './wal/wal-record.ts';
import { type RecoveredWal, type RecoveryOptions, recoverWal } from './wal/wal-recovery.ts';
import { corruptionError, missingFileError, segmentPath } from './wal/wal-segment.ts';

export interface RecoveredState {
  readonly wal: RecoveredWal;
  /** The snapshot to start from. Index 0 denotes the empty state before the first entry. */
  readonly snapshot: SnapshotName;
  readonly snapshotBytes: number;
  /**
   * The index of the first entry to keep in the log. `termBeforeFirst` is the previous entry's
   * term.
   */
  readonly firstIndex: number;
  readonly termBeforeFirst: number;
  /** The index of the snapshot to fall back on if the newest one turns out to be damaged. */
  readonly fallbackIndex: number;
  /** Whether the snapshot is ahead of the log, whose entries are then left out of `wal.rows`. */
  readonly replacesLog: boolean;
}

/** Recovers a directory, or returns `undefined` if it has no log. Throws `RAFT_STORAGE_CORRUPT`. */
export function recoverState(
  fs: FileSystem,
  directory: string,
  options?: RecoveryOptions,
): RecoveredState | undefined {
  const wal = recoverWal(fs, directory, options);
  if (wal === undefined) return undefined;
  const location = { directory, directoryId: wal.directoryId };
  const found = listSnapshots(fs, directory);
  const [newest] = found;
  if (newest !== undefined && newest.index > wal.bounds.snapshotIndex && !hasEntry(wal, newest)) {
    return inPlaceOfLog(wal, newest, verifySnapshot(fs, location, newest));
  }
  const candidates = candidatesAmong(found, wal);
  let damage: unknown;
  for (const [at, snapshot] of candidates.entries()) {
    try {
      const snapshotBytes = verifySnapshot(fs, location, snapshot);
      const fallbackIndex = (candidates[at + 1] ?? snapshot).index;
      const start = startOf(directory, wal, snapshot);
      return { ...start, wal, snapshot, snapshotBytes, fallbackIndex, replacesLog: false };
    } catch (error) {
      if (isRaftError(error, 'RAFT_STORAGE_NEWER')) throw error;
      damage ??= error;
    }
  }
  throw damage;
}

/** The snapshots that the log can continue, newest first, including the empty state. */
function candidatesAmong(found: readonly SnapshotName[], wal: RecoveredWal): SnapshotName[] {
  const { snapshotIndex: index, snapshotTerm: term } = wal.bounds;
  const unrecorded = found.filter((name) => name.index > index && hasEntry(wal, name));
  const older = [...found, { index: 0, term: 0 }].filter((name) => name.index < index);
  return [...unrecorded, { index, term }, ...older.filter((name) => continuesFrom(wal, name))];
}

function hasEntry({ rows }: RecoveredWal, { index, term }: SnapshotName): boolean {
  return rows[index - (rows[0]?.index ?? 0)]?.term === term;
}

/**
 * The state that consists only of a snapshot that is ahead of the log. The node adopts the
 * snapshot's term if it is later. It cannot elect a second leader of that term, even if it has lost
 * a vote, because the snapshot makes it more up to date than any candidate of that term.
 */
function inPlaceOfLog(
  wal: RecoveredWal,
  snapshot: SnapshotName,
  snapshotBytes: number,
): RecoveredState {
  const { index, term } = snapshot;
  const hardState = term > wal.hardState.currentTerm ? { currentTerm: term } : wal.hardState;
  return {
    wal: { ...wal, hardState, rows: [] },
    snapshot,
    snapshotBytes,
    firstIndex: index + 1,
    termBeforeFirst: term,
    fallbackIndex: index,
    replacesLog: true,
  };
}

/** Whether the log on disk continues after a snapshot without a gap. */
function continuesFrom({ rows, bounds }: RecoveredWal, { index }: SnapshotName): boolean {
  const first = rows[0]?.index ?? bounds.lastIndex + 1;
  return first <= index + 1 && index <= bounds.lastIndex;
}

function verifySnapshot(fs: FileSystem, location: SnapshotDirectory, name: SnapshotName): number {
  if (name.index === 0) return 0;
  const path = snapshotPath(location.directory, name);
  if (!fs.exists(path)) throw missingFileError(path, 'snapshot');
  using reader = new SnapshotFileReader(fs, location, name);
  reader.verify();
  return reader.byteLength;
}

/** Where the log begins when starting from `snapshot`. Throws if the first entries are missing. */
function startOf(
  directory: string,
  { rows, bounds, segments }: RecoveredWal,
  snapshot: SnapshotName,
): Pick<RecoveredState, 'firstIndex' | 'termBeforeFirst'> {
  const { firstIndex, termBeforeFirst } = bounds;
  if (snapshot.index < firstIndex - 1) {
    return { firstIndex: snapshot.index + 1, termBeforeFirst: snapshot.term };
  }
  const first = rows[0]?.index ?? bounds.lastIndex + 1;
  if (first <= firstIndex) return { firstIndex, termBeforeFirst };
  const missing = segmentPath(directory, (segments[0]?.sequence ?? 1) - 1);
  throw missingFileError(missing, `log segment with entries ${firstIndex} to ${first - 1}`);
}

/**
 * Reads the payloads of recovered entries. The newest segment is still in memory from recovery, so
 * its payloads come from there. Entries are read in order, so only one file is open at a time.
 */
export class RowReader implements Disposable {
  readonly #fs: FileSystem;
  readonly #directory: string;
  readonly #newest: { readonly sequence: number; readonly bytes: Buffer };
  #file: OpenFile | undefined;
  #sequence = 0;

  constructor(fs: FileSystem, directory: string, { segments, active }: RecoveredWal) {
    this.#fs = fs;
    this.#directory = directory;
    this.#newest = { sequence: segments.at(-1)?.sequence ?? 0, bytes: active.bytes };
  }

  read({ sequence, start, byteLength }: RecoveredRow): Buffer {
    if (sequence === this.#newest.sequence) {
      return this.#newest.bytes.subarray(start, start + byteLength);
    }
    if (this.#file === undefined || this.#sequence !== sequence) {
      this[Symbol.dispose]();
      this.#file = this.#fs.open(segmentPath(this.#directory, sequence), 'existing');
      this.#sequence = sequence;
    }
    const payload = Buffer.allocUnsafe(byteLength);
    if (this.#file.read(payload, start) < byteLength) {
      throw corruptionError(this.#file.path, start, 'the file ends in the middle of an entry');
    }
    return payload;
  }

  [Symbol.dispose](): void {
    this.#file?.[Symbol.dispose]();
    this.#file = undefined;
  }
}
