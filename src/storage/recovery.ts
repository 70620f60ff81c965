/**
 * From the files of a directory to the state that a node begins with: the newest undamaged
 * snapshot, and the log after it.
 *
 * Applying the log takes more of a start than reading and checking it.
 */

import { isRaftError } from '../base/errors.js';
import type { FileSystem, OpenFile } from './file-system/file-system.js';
import {
  listSnapshots,
  type SnapshotDirectory,
  SnapshotFileReader,
  snapshotPath,
} from './snapshot/snapshot-files.js';
import type { SnapshotName } from './storage.js';
import type { RecoveredRow } from './wal/wal-record.js';
import { type RecoveredWal, recoverWal } from './wal/wal-recovery.js';
import { corrupt, segmentPath } from './wal/wal-segment.js';

export interface RecoveredState {
  readonly wal: RecoveredWal;
  /** The snapshot to begin with; entry 0 is the state before the log. */
  readonly snapshot: SnapshotName;
  readonly snapshotBytes: number;
  /** The first entry to hold, and the term of the one before. */
  readonly firstIndex: number;
  readonly termBeforeFirst: number;
  /** The snapshot that may be needed if the newest one turns out to be damaged. */
  readonly fallbackIndex: number;
}

/** Reads a directory; `undefined` if it has no log. Throws `RAFT_STORAGE_CORRUPT`. */
export function recoverState(fs: FileSystem, directory: string): RecoveredState | undefined {
  const wal = recoverWal(fs, directory);
  if (wal === undefined) return undefined;
  const { snapshotIndex, snapshotTerm } = wal.bounds;
  // A snapshot newer than the one in the log was saved, but the log does not know of it yet.
  const known = listSnapshots(fs, directory).filter(({ index }) => index <= snapshotIndex);
  const beginning = { index: 0, term: 0 };
  const newest = { index: snapshotIndex, term: snapshotTerm };
  const older = [...known.filter(({ index }) => index < snapshotIndex), beginning];
  const candidates = snapshotIndex === 0 ? [beginning] : [newest, ...older];
  let damage: unknown;
  for (const snapshot of candidates) {
    if (snapshot !== newest && !reachesFrom(wal, snapshot)) continue;
    try {
      const { directoryId } = wal;
      const snapshotBytes = verifySnapshot(fs, { directory, directoryId }, snapshot);
      return {
        ...startOf(directory, wal, snapshot),
        wal,
        snapshot,
        snapshotBytes,
        fallbackIndex: fallback(),
      };
    } catch (error) {
      if (isRaftError(error, 'RAFT_STORAGE_NEWER')) throw error;
      damage ??= error;
    }
  }
  throw damage;

  function fallback(): number {
    return older.find((name) => reachesFrom(wal as RecoveredWal, name))?.index ?? snapshotIndex;
  }
}

/** Whether the log on disk continues after a snapshot without a gap. */
function reachesFrom({ rows, bounds }: RecoveredWal, { index }: SnapshotName): boolean {
  const first = rows[0]?.index ?? bounds.lastIndex + 1;
  return first <= index + 1 && index <= bounds.lastIndex;
}

function verifySnapshot(fs: FileSystem, location: SnapshotDirectory, name: SnapshotName): number {
  if (name.index === 0) return 0;
  const path = snapshotPath(location.directory, name);
  if (!fs.exists(path)) throw corrupt(path, 0, 'this snapshot is gone');
  using reader = new SnapshotFileReader(fs, location, name);
  reader.verify();
  return reader.byteLength;
}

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
  throw corrupt(missing, 0, `this is gone, with entries ${firstIndex} to ${first - 1}`);
}

/**
 * Reads payloads. Those of the newest segment, which was read last, come from memory. Rows come in
 * order, so only one file is open at a time.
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
    this.#file.read(payload, start);
    return payload;
  }

  [Symbol.dispose](): void {
    this.#file?.[Symbol.dispose]();
    this.#file = undefined;
  }
}
