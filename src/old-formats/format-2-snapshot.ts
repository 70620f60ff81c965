/**
 * Converts a snapshot in data format 1, balsa's oldest on-disk format, to format 2, which all later
 * releases can read. It is used to upgrade old data directories and to restore old backups.
 *
 * Format 1 has no revisions (the store's change counter), so all keys get the same revision, as if
 * a single write had set them. Client sessions are dropped, because they have no names and their
 * clients exited with the old process.
 */

import { entryBytes, writeEntry } from '../protocol/entry.ts';
import { numbersAsBytes } from '../protocol/response.ts';
import { PieceBuffer, pieceBytes, valuePieces } from '../protocol/snapshot-format.ts';
import {
  isFormat1Snapshot,
  isUndefined,
  readFormat1Snapshot,
  type SnapshotSource,
} from './format-1-snapshot.ts';

/** The version number in the header of a format 2 snapshot. */
const version = 6;
/** The revision of the first write to an empty store. */
const revision = 2;

/**
 * Returns a snapshot that a node can read: converted if it is in format 1, and otherwise unchanged.
 */
export function readableSnapshot(source: SnapshotSource): SnapshotSource {
  return isFormat1Snapshot(source) ? convertedSnapshot(source) : source;
}

/**
 * Converts a format 1 snapshot. The conversion runs on the first read, and the result is cached in
 * memory.
 */
export function convertedSnapshot(source: SnapshotSource): SnapshotSource {
  let pieces: readonly Uint8Array[] | undefined;
  return { parts: () => (pieces ??= Array.from(convert(source), (bytes) => Buffer.from(bytes))) };
}

function* convert(source: SnapshotSource): Generator<Uint8Array, void> {
  const entries = new Entries();
  let isStore = true;
  for (const part of readFormat1Snapshot(source)) {
    if (part.kind === 'header') {
      isStore = part.isStore;
      yield* valuePieces(headOf(isStore ? [] : ['']));
    } else if (part.kind === 'machine') {
      for (const bytes of valuePieces([part.bytes])) if (bytes.length > 0) yield bytes;
    } else if (part.kind === 'record' && !isUndefined(part.value)) {
      entries.add(part.key, part.value);
    }
  }
  if (!isStore) yield* valuePieces([null]);
  yield* entries.inOrder();
}

/**
 * Collects key-value entries and emits them sorted by key. Format 1 stores keys in hash order, but
 * a node loads sorted keys five times as fast, which matters because its startup has a time limit.
 */
class Entries {
  /** The keys as latin1 strings, which sort in the same order as their bytes. */
  readonly #keys: string[] = [];
  /**
   * Three numbers per key: the index of its chunk, and the start and end of its entry in that
   * chunk.
   */
  readonly #positions: number[] = [];
  readonly #chunks: PieceBuffer[] = [new PieceBuffer()];

  add(key: Buffer, value: Buffer): void {
    if (!this.#chunks.at(-1)?.fits(entryBytes(key.length, value.length))) {
      this.#chunks.push(new PieceBuffer());
    }
    const chunk = this.#chunks.at(-1) as PieceBuffer;
    const start = chunk.at;
    add(chunk, key, value, { createRevision: revision, version: 1 });
    this.#keys.push(key.toString('latin1'));
    this.#positions.push(this.#chunks.length - 1, start, chunk.at);
  }

  *inOrder(): Generator<Uint8Array, void> {
    const keys = this.#keys;
    const positions = this.#positions;
    const order = Array.from(keys.keys()).sort((a, b) =>
      (keys[a] ?? '') < (keys[b] ?? '') ? -1 : 1,
    );
    const piece = new PieceBuffer();
    for (const number of order) {
      const [chunk = 0, start = 0, end = 0] = positions.slice(3 * number, 3 * number + 3);
      piece.reserve(end - start);
      piece.at += this.#chunks[chunk]?.bytes.copy(piece.bytes, piece.at, start, end) ?? 0;
      if (piece.at >= pieceBytes) yield piece.take();
    }
    // The terminating entry has an empty key and version 0. Its value is the number of entries
    // before it.
    add(piece, Buffer.alloc(0), numbersAsBytes(keys.length), { createRevision: 0, version: 0 });
    yield piece.take();
  }
}

function headOf(machines: readonly string[]): object[] {
  return [
    { version, sessions: 0, lastClientId: 0, nowMs: 0, term: 0 },
    { revision, from: revision, compacted: 0, lastLeaseId: 0, leases: 0, machines },
  ];
}

function add(
  piece: PieceBuffer,
  key: Buffer,
  value: Buffer,
  { createRevision, version }: { readonly createRevision: number; readonly version: number },
): void {
  piece.reserve(entryBytes(key.length, value.length));
  const head = { valueBytes: value.length, revision, createRevision, version, leaseId: 0 };
  writeEntry(piece, { bytes: key, start: 0, end: key.length }, head, { bytes: value, start: 0 });
}
