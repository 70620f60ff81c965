/**
 * Long answers in parts: the entries of a span. A part takes a few ms at most, so that
 * the node can go on with its work in between.
 */
import { type AnswerWriter, numbersAsBytes } from '../../protocol/answer.js';
import { type BatchReader, commandFlag } from '../../protocol/command.js';
import { entryBytes, isDueLease, isLeftOut, wasDeleted, writeEntry } from '../../protocol/entry.js';
import { outcome } from '../../protocol/outcome.js';
import { PieceBuffer, pieceBytes } from '../../protocol/snapshot-format.js';
import type { StoreBounds } from '../bounds.js';
import { copyEntry } from '../keys/entry-copy.js';
import type { KeyView } from '../keys/key-view.js';
import type { KeyCursor, Records } from '../keys/records.js';
import {
  createRevisionOf,
  leaseOf,
  revisionOf,
  valueBytesOf,
  valueStartOf,
  versionOf,
} from '../keys/version.js';
import type { Address } from '../memory/memory.js';

let looksSoFar = 0;

/** How many keys all pages of this thread have looked at. */
export function pageLooks(): number {
  return looksSoFar;
}

/** Where an answer is put together. */
let piece = new PieceBuffer(2 ** 12);

function emptyPiece(): PieceBuffer {
  // One long value should not hold its memory for ever.
  if (piece.bytes.length > 2 * pieceBytes) piece = new PieceBuffer(2 ** 12);
  piece.at = 0;
  return piece;
}

/** Adds an entry to a buffer. Without a `version`, only the key counts. */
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
 * Answers `op.page` with entries. If there is more, the outcome is `done`, and a last entry without
 * a value has the key after which the next page begins. Returns false, and answers nothing, if the
 * page has a key that was due at `beganMs`.
 */
export function readPage(
  question: BatchReader,
  records: Records,
  answer: AnswerWriter,
  beganMs: number,
  { pageLooksMax, pageBytesMax }: StoreBounds,
): boolean {
  const limit = question.argument(0);
  const revision = question.argument(1) || records.revision;
  const isReverse = question.has(commandFlag.isReverse);
  const isCount = question.has(commandFlag.isCount);
  const hasValues = !question.has(commandFlag.isKeysOnly);
  const ranges = records.rangesOf(question);
  if (isReverse) ranges.reverse();
  const [range, rest] = ranges as [KeyCursor, KeyCursor?];
  const page = emptyPiece();
  let found = 0;
  let last = 0;
  const lastLook = looksSoFar + pageLooksMax / question.count;
  const bytesMax = Math.min(pageBytesMax, (4 * pageBytesMax) / question.count);
  for (; looksSoFar < lastLook && found < limit && page.at < bytesMax; looksSoFar += 1) {
    let key = isReverse ? records.previous(range) : records.next(range);
    if (key === 0 && rest) key = isReverse ? records.previous(rest) : records.next(rest);
    if (key === 0) {
      if (isCount) answer.push(outcome.ok, numbersAsBytes(found));
      else answer.push(outcome.ok, page.bytes, 0, page.at);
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
  answer.push(outcome.done, page.bytes, 0, page.at);
  return true;
}
