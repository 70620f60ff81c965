/** The header of a stored snapshot, for those who do not load its state. */
import { corruptSnapshot, PieceCursor, valuePieces } from '../../protocol/snapshot-format.js';
import type { RaftMembership } from '../../raft/index.js';
import { type Header, readHeader } from './state-snapshot.js';

/** A header is never longer. Most of a long one is the names of nodes. */
const headerBytesMax = 2 ** 24;

/** `undefined` if the members had never changed. Throws `RAFT_STORAGE_CORRUPT`. */
export function membershipIn(parts: Iterable<Uint8Array>): RaftMembership | undefined {
  return headerIn(parts).membership;
}

/** Throws `RAFT_STORAGE_CORRUPT`. */
export function headerIn(parts: Iterable<Uint8Array>): Header {
  const cursor = new PieceCursor();
  for (const bytes of parts) {
    const header = feed(cursor, bytes);
    if (header !== undefined) return header;
  }
  throw corruptSnapshot('it has no beginning');
}

/** The same snapshot for another cluster. Throws `RAFT_STORAGE_CORRUPT` if it has no header. */
export function* withoutMembership(parts: Iterable<Uint8Array>): Generator<Uint8Array> {
  const cursor = new PieceCursor();
  let hasHeader = false;
  for (const bytes of parts) {
    if (hasHeader) {
      yield bytes;
      continue;
    }
    const header = feed(cursor, bytes);
    if (header === undefined) continue;
    hasHeader = true;
    const { membership, ...others } = header;
    if (membership === undefined) yield cursor.bytes;
    else yield Buffer.concat([...valuePieces([others]), cursor.bytes.subarray(cursor.at)]);
  }
  if (!hasHeader) throw corruptSnapshot('it has no beginning');
}

/** The cursor keeps all bytes from the beginning on. */
function feed(cursor: PieceCursor, bytes: Uint8Array): Header | undefined {
  if (cursor.left > headerBytesMax) throw corruptSnapshot('it has no beginning');
  // The memory of a part is used again for the next one.
  cursor.add(Buffer.from(bytes));
  return readHeader(cursor);
}
