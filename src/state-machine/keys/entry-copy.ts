/**
 * The fast path for serializing a key and its value from the store's memory, for range reads and
 * snapshots. The in-memory form is a _version_ (`version.ts`), and the serialized form is an
 * _entry_ (`protocol/entry.ts`). Their headers differ only in the first word, so the fields are
 * copied without decoding.
 */
import { entryBytes } from '../../protocol/entry.ts';
import type { PieceBuffer } from '../../protocol/snapshot-format.ts';
import type { Address, MemoryView } from '../memory/memory.ts';
import { copyOut, unitCopyBytesMax } from '../memory/unit-copy.ts';
import { valueAt, valueBytesOf, versionHeadBytes } from './version.ts';

/**
 * Appends an entry to a buffer. Returns false, without writing, for a deletion, a long value or a
 * key with a TTL. The caller must then use the general path.
 */
export function copyEntry(
  buffer: PieceBuffer,
  memory: MemoryView,
  key: Address,
  version: Address,
): boolean {
  const { words, floats } = memory;
  const valueBytes = valueBytesOf(memory, version);
  // `createRevision` is stored negated if the key has a TTL.
  const createRevision = floats[version + 2] as number;
  if (valueBytes < 0 || valueBytes > unitCopyBytesMax || createRevision < 0) return false;
  const keyBytes = words[2 * key + 1] ?? 0;
  // Reserve 8 extra bytes, because the zeros written after the value may extend past the entry.
  buffer.reserve(entryBytes(keyBytes, valueBytes) + 8);
  const { view, at } = buffer;
  view.setInt32(at, keyBytes, true);
  view.setInt32(at + 4, valueBytes, true);
  view.setFloat64(at + 8, floats[version + 1] as number, true);
  view.setFloat64(at + 16, createRevision, true);
  view.setInt32(at + 24, words[2 * version + 6] ?? 0, true);
  view.setInt32(at + 28, words[2 * version + 7] ?? 0, true);
  const keyEnd = at + versionHeadBytes + keyBytes;
  for (let to = at + versionHeadBytes, word = 2 * key + 3; to < keyEnd; to += 4, word += 1) {
    view.setInt32(to, words[word] ?? 0, true);
  }
  // Zero the padding. It ends up in snapshots, and equal states must give equal snapshots.
  view.setFloat64(keyEnd, 0, true);
  const valueStart = at + entryBytes(keyBytes, 0);
  copyOut(memory, valueAt(version), view, valueStart, valueStart + valueBytes);
  view.setFloat64(valueStart + valueBytes, 0, true);
  buffer.at = at + entryBytes(keyBytes, valueBytes);
  return true;
}
