/**
 * Reads a range of the store's keys one page at a time. A page is limited in bytes and in keys
 * scanned, so that it takes a few milliseconds at most and the node can do other work between
 * pages.
 *
 * The file also has `addEntry`, which serializes a key with its value and metadata as an _entry_
 * (`protocol/entry.ts`). Snapshots, digests and other responses use it too.
 */

import type { BatchReader } from '../../protocol/batch-reader.ts';
import { commandFlag } from '../../protocol/command.ts';
import { entryBytes, isDueLease, isLeftOut, wasDeleted, writeEntry } from '../../protocol/entry.ts';
import { outcome } from '../../protocol/outcome.ts';
import { numbersAsBytes, type ResponseWriter } from '../../protocol/response.ts';
import { PieceBuffer, pieceBytes } from '../../protocol/snapshot-format.ts';
import type { StoreBounds } from '../bounds.ts';
import { copyEntry } from '../keys/entry-copy.ts';
import type { KeyCursor } from '../keys/key-index.ts';
import type { KeyView } from '../keys/key-view.ts';
import type { Records } from '../keys/records.ts';
import {
  createRevisionOf,
  leaseOf,
  revisionOf,
  valueBytesOf,
  valueStartOf,
  versionOf,
} from '../keys/version.ts';
import type { Address } from '../memory/memory.ts';

let scannedSoFar = 0;

/** Returns the total number of keys that all range reads on this thread have scanned. */
export function scannedKeyCount(): number {
  return scannedSoFar;
}

/** A scratch buffer in which a page is assembled. */
let piece = new PieceBuffer(2 ** 12);

function emptyPiece(): PieceBuffer {
  // Release a buffer that has grown, so that one long value does not hold memory permanently.
  if (piece.bytes.length > 2 * pieceBytes) piece = new PieceBuffer(2 ** 12);
  piece.at = 0;
  return piece;
}

/**
 * Appends the entry for one version of a key to a buffer. If `version` is 0, only the key in the
 * entry is meaningful. If `hasValue` is false, the value is omitted.
 */
export function addEntry(
  buffer: PieceBuffer,
  records: KeyView,
  key: Address,
  version: Address,
  hasValue = true,
): void {
  const { memory } = records;
  if (hasValue && version !== 0 && copyEntry(buffer, memory, key, version)) return;
  const keyStart = records.keyStart(key);
  const keyEnd = keyStart + records.keyBytes(key);
  const head = {
    valueBytes: version === 0 ? wasDeleted : hasValue ? valueBytesOf(memory, version) : isLeftOut,
    revision: revisionOf(memory, version),
    createRevision: createRevisionOf(memory, version),
    version: versionOf(memory, version),
    leaseId: leaseOf(memory, version),
  };
  const { bytes } = memory;
  buffer.reserve(entryBytes(keyEnd - keyStart, head.valueBytes));
  writeEntry(buffer, { bytes, start: keyStart, end: keyEnd }, head, {
    bytes,
    start: valueStartOf(version),
  });
}

/**
 * Responds to `op.page` with the entries of one page. The outcome is `ok` at the end of the range.
 * Otherwise it is `done`, and a final entry without a value holds the key after which the next page
 * starts. Returns false, without responding, if the page has a key that had expired by `beganMs`.
 */
export function readPage(
  query: BatchReader,
  records: Records,
  response: ResponseWriter,
  beganMs: number,
  { pageLooksMax, pageBytesMax }: StoreBounds,
): boolean {
  const limit = query.argument(0);
  const revision = query.argument(1) || records.revision;
  const isReverse = query.has(commandFlag.isReverse);
  const isCount = query.has(commandFlag.isCount);
  const hasValues = !query.has(commandFlag.isKeysOnly);
  const ranges = records.rangesOf(query);
  if (isReverse) ranges.reverse();
  // There are two cursors if the range spans the idempotency records, which are hidden from it.
  const [range, rest] = ranges as [KeyCursor, KeyCursor?];
  const page = emptyPiece();
  let found = 0;
  let last = 0;
  const scanEnd = scannedSoFar + pageLooksMax / query.count;
  const bytesMax = Math.min(pageBytesMax, (4 * pageBytesMax) / query.count);
  for (; scannedSoFar < scanEnd && found < limit && page.at < bytesMax; scannedSoFar += 1) {
    let key = isReverse ? records.previous(range) : records.next(range);
    if (key === 0 && rest) key = isReverse ? records.previous(rest) : records.next(rest);
    if (key === 0) {
      if (isCount) response.push(outcome.ok, numbersAsBytes(found));
      else response.push(outcome.ok, page.bytes, 0, page.at);
      return true;
    }
    last = key;
    const version = records.at(key, revision);
    if (version === 0) continue;
    if (isDueLease(records.leaseOf(version), beganMs)) return false;
    found += 1;
    if (!isCount) addEntry(page, records, key, version, hasValues);
  }
  if (isCount) {
    page.reserve(8);
    page.view.setFloat64(page.at, found, true);
    page.at += 8;
  }
  addEntry(page, records, last, 0);
  response.push(outcome.done, page.bytes, 0, page.at);
  return true;
}
