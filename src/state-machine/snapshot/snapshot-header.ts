/**
 * Reads or edits the header of a stored state machine snapshot without loading the rest of it.
 * Startup, backup and recovery code use this, mainly to get at the cluster membership. Each
 * function takes the snapshot as a sequence of byte chunks.
 */
import { corruptSnapshot, PieceCursor, valuePieces } from '../../protocol/snapshot-format.ts';
import type { RaftMembership } from '../../raft/index.ts';
import { type Header, readHeader } from './state-snapshot.ts';

/** The maximum size of a header. A large header consists mostly of node names. */
const headerBytesMax = 2 ** 24;

/**
 * Returns the membership in a snapshot, or `undefined` if the members had never changed. Throws
 * `RAFT_STORAGE_CORRUPT` if there is no valid header.
 */
export function membershipIn(parts: Iterable<Uint8Array>): RaftMembership | undefined {
  return headerIn(parts).membership;
}

/** Returns a snapshot's header. Throws `RAFT_STORAGE_CORRUPT` if there is no valid one. */
export function headerIn(parts: Iterable<Uint8Array>): Header {
  const cursor = new PieceCursor();
  for (const bytes of parts) {
    const header = feed(cursor, bytes);
    if (header !== undefined) return header;
  }
  throw corruptSnapshot('the header is missing or incomplete');
}

/**
 * Yields the snapshot with its membership removed, for use by another cluster. Throws
 * `RAFT_STORAGE_CORRUPT` if it has no header.
 */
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
  if (!hasHeader) throw corruptSnapshot('the header is missing or incomplete');
}

/**
 * Adds a chunk to the cursor, and returns the header once it is complete. The cursor keeps all
 * bytes from the start of the snapshot.
 */
function feed(cursor: PieceCursor, bytes: Uint8Array): Header | undefined {
  if (cursor.left > headerBytesMax)
    throw corruptSnapshot('the data does not start with a valid header');
  // Copy the chunk, because its memory is reused for the next one.
  cursor.add(Buffer.from(bytes));
  return readHeader(cursor);
}
