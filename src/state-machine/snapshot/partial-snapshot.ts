/**
 * Partial snapshots: cheap checkpoints that leave the keys in the store's shared memory instead of
 * copying them. That memory outlives the node's thread.
 *
 *     partial   | everything before the keys | key and version address of each change | `Trailer` |
 *     whole     | everything before the keys | keys as of `from` | changes up to now | end |
 *
 * Versions (the values of keys) are immutable, and the store's history (its list of recent changes)
 * keeps the versions that a partial snapshot needs until the next snapshot has replaced it. A
 * partial snapshot therefore takes the same time and space for any number of keys. It is meaningful
 * only together with that memory, and never leaves its node.
 *
 * If the node's thread exits, the restarted node expands the partial snapshot into a whole one
 * before it writes to the memory. The node finds the keys in the hash table, which is complete no
 * matter at which instruction the thread was killed (`keys/key-table.ts`).
 */
import { entryBytes } from '../../protocol/entry.ts';
import {
  corruptSnapshot,
  PieceBuffer,
  pieceBytes,
  type StateSnapshot,
} from '../../protocol/snapshot-format.ts';
import { keyPaddingBytes } from '../capacity.ts';
import { column, rowWords } from '../keys/history.ts';
import { sortKeys } from '../keys/key-sort.ts';
import { keysOfTable } from '../keys/key-table.ts';
import { KeyView } from '../keys/key-view.ts';
import type { Records } from '../keys/records.ts';
import { type Address, MemoryView } from '../memory/memory.ts';
import { addEntry } from '../queries/range-read.ts';
import type { State } from '../state.ts';
import { addEnd } from './contents-snapshot.ts';
import { snapshotOf } from './state-snapshot.ts';

export interface PartialSnapshot extends StateSnapshot {
  /** The whole snapshot is at most this many bytes longer than the partial one. */
  readonly entriesBytesMax: number;
  /**
   * Unpins the snapshot's versions in the history. Call this once another snapshot has replaced it.
   */
  release(): void;
}

/**
 * The fields at the end of a partial snapshot, each an f64. `table` is the address of the hash
 * table. The keys are written as of the revision `from`, and `changes` is the number of changes
 * from there up to `revision`.
 */
type Trailer = readonly [
  table: Address,
  from: number,
  revision: number,
  changes: number,
  /** The number of keys that have a value at `revision`. */
  size: number,
];

const trailerBytes = 5 * 8;
/** A change is stored as two 32-bit addresses: its key and its version. */
const changeBytes = 8;

/** Like `snapshotOf`, but without copying the keys. */
export function partialSnapshotOf(state: State, bytesMax: number): PartialSnapshot {
  const { records } = state.contents;
  const { history, table, size } = records;
  const owner = {};
  let entriesBytesMax = records.byteLength + keyPaddingBytes * size + entryBytes(0, 8);
  const snapshot = snapshotOf(state, bytesMax, (_, from, revision) => {
    history.pin(owner, from);
    // Each change adds an entry, and the version that it replaced may add another.
    entriesBytesMax += 2 * history.bytesFrom(history.after(from));
    const changes = history.after(revision) - history.after(from);
    return addressesOf(records, [table, from, revision, changes, size]);
  });
  return { ...snapshot, entriesBytesMax, release: () => history.unpin(owner) };
}

function* addressesOf({ history }: Records, trailer: Trailer): Generator<Uint8Array, undefined> {
  const [, from, , changes] = trailer;
  const piece = new PieceBuffer(Math.min(pieceBytes, changeBytes * changes) + trailerBytes);
  const end = history.after(from) + changes;
  const perPiece = pieceBytes / changeBytes;
  for (let first = end - changes; first < end; first += perPiece) {
    history.visit(first, Math.min(end, first + perPiece), (rows, start, rowsEnd) => {
      piece.at = copyAddresses(rows.subarray(start, rowsEnd), piece.view, piece.at);
    });
    if (piece.at >= pieceBytes) yield piece.take();
  }
  for (const number of trailer) piece.at = piece.bytes.writeDoubleLE(number, piece.at);
  yield piece.take();
  return undefined;
}

/**
 * Copies the key and version address of each history row, and returns the end offset. This is a
 * separate function because V8 would repeatedly recompile the loop inside a generator.
 */
function copyAddresses(rows: Int32Array, view: DataView, start: number): number {
  let at = start;
  for (let row = 0; row < rows.length; row += rowWords, at += changeBytes) {
    view.setUint32(at, rows[row + column.key] ?? 0, true);
    view.setUint32(at + 4, rows[row + column.version] ?? 0, true);
  }
  return at;
}

/**
 * Expands a partial snapshot, using the memory that its node left behind. Yields the same content
 * as `snapshotOf` would have. Throws `RAFT_STORAGE_CORRUPT` if keys are missing.
 */
export function* wholeSnapshotOf(
  partial: Buffer,
  shared: SharedArrayBuffer,
): Generator<Uint8Array, undefined> {
  const end = partial.length - trailerBytes;
  const trailer = Array.from({ length: 5 }, (_, at) => partial.readDoubleLE(end + 8 * at));
  const [table, from, revision, changes, size] = trailer as unknown as Trailer;
  const start = end - changeBytes * changes;
  yield partial.subarray(0, start);

  const view = new KeyView(new MemoryView(shared));
  const piece = new PieceBuffer();
  let entries = changes;
  let found = 0;
  for (const key of sortKeys(view, keysOfTable(view.memory, table))) {
    if (view.at(key, revision) !== 0) found += 1;
    const version = view.at(key, from);
    if (version === 0) continue;
    addEntry(piece, view, key, version);
    entries += 1;
    if (piece.at >= pieceBytes) yield piece.take();
  }
  if (found !== size)
    throw corruptSnapshot(
      `its key count is ${size}, but the shared memory that holds its keys has ${found}`,
      'This is a bug in balsa. Please report it.',
    );
  for (let at = start; at < end; at += changeBytes) {
    addEntry(piece, view, partial.readUInt32LE(at), partial.readUInt32LE(at + 4));
    if (piece.at >= pieceBytes) yield piece.take();
  }
  addEnd(piece, { revision, entries });
  yield piece.take();
  return undefined;
}
