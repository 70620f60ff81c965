/**
 * Turns a state image of data format 1 into one of format 2, which all later formats read.
 *
 * Format 1 has no revisions, so all keys get the same one, as if one write had set them. Its
 * sessions are left out: they have no names, and their clients ended with their process.
 */
import { numbersAsBytes } from '../machine/answer.js';
import { entryBytes, writeEntry } from '../machine/entry.js';
import { PieceBuffer, pieceBytes, valuePieces } from '../machine/state-image.js';
import {
  type ImageSource,
  isFormat1Image,
  isUndefined,
  readFormat1Image,
} from './format-1-image.js';

/** The version in the header of an image of format 2. */
const version = 6;
/** The revision of the first write to an empty store. */
const revision = 2;

/** An image of any format as one that a node can read. */
export function readableImage(source: ImageSource): ImageSource {
  return isFormat1Image(source) ? convertedImage(source) : source;
}

export function convertedImage(source: ImageSource): ImageSource {
  return { parts: () => convert(source) };
}

function* convert(source: ImageSource): Generator<Uint8Array, void> {
  const piece = new PieceBuffer();
  let isStore = true;
  let count = 0;
  for (const part of readFormat1Image(source)) {
    if (part.kind === 'header') {
      isStore = part.isStore;
      yield* valuePieces(headOf(isStore ? [] : ['']));
    } else if (part.kind === 'machine') {
      for (const bytes of valuePieces([part.bytes])) if (bytes.length > 0) yield bytes;
    } else if (part.kind === 'record' && !isUndefined(part.value)) {
      add(piece, part.key, part.value, { createRevision: revision, version: 1 });
      count += 1;
      if (piece.at >= pieceBytes) yield piece.take();
    }
  }
  if (!isStore) yield* valuePieces([null]);
  // The last entry has no key and no version. Its value counts the others.
  add(piece, Buffer.alloc(0), numbersAsBytes(count), { createRevision: 0, version: 0 });
  yield piece.take();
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
