/**
 * The state machine's handler for `op.move`, which renames the first keys under one prefix by
 * giving them another prefix. Values, leases and TTLs are preserved.
 *
 * A move is the last command of an atomic commit (`commit.ts`), and runs in two phases:
 * `selectKeysToMove` selects the keys while the commit is evaluated, and `moveKeys` moves them. The
 * result is a number, which is 1 if more keys remain under the prefix, followed by the moved
 * entries.
 */

import type { BatchReader } from '../../protocol/batch-reader.ts';
import { bufferOf, viewOf } from '../../protocol/bytes.ts';
import { entryBytes } from '../../protocol/entry.ts';
import {
  afterPrefix,
  isMovable,
  moveBytesMax,
  moveKeysMax,
  overlap,
} from '../../protocol/prefix.ts';
import { visiblePartsOf } from '../../protocol/reserved-keys.ts';
import { PieceBuffer } from '../../protocol/snapshot-format.ts';
import type { Contents } from '../contents.ts';
import type { KeyCursor } from '../keys/key-index.ts';
import type { ByteSource } from '../keys/key-table.ts';
import type { Records } from '../keys/records.ts';
import { valueBytesOf, valueStartOf } from '../keys/version.ts';
import type { Address } from '../memory/memory.ts';
import { addEntry } from '../queries/range-read.ts';
import type { Budget, Work } from '../work.ts';

/** The keys selected for a move: the first ones under the source prefix. */
export interface MoveSelection {
  readonly keys: Address[];
  hasMore: boolean;
  /** The length of the first renamed key that would be too long, or 0 if there is none. */
  tooLongBytes: number;
}

/** From this data format on, a move skips the records of queues, caches and adapters. */
const skippingFormat = 9;
/** The longest key that a command can encode. */
const keyBytesMax = 0xffff;
/**
 * The cost of scanning one index block of deleted keys, in steps of the work budget. The generators
 * here pause when that budget runs out (`work.ts`).
 */
const blockSteps = 32;

/** A scratch buffer for joining a new key and its value. Longer pairs get their own buffer. */
const scratch = sourceOf(keyBytesMax + 1);
/**
 * A scratch buffer for the result. All nodes on a thread share it, so work must not pause while
 * using it.
 */
let response = new PieceBuffer(2 ** 12);

/**
 * Selects the keys to move, up to the limits on their number and bytes. Returns `undefined` if the
 * prefixes are invalid, which no client sends.
 */
export function* selectKeysToMove(
  { records }: Contents,
  move: BatchReader,
  budget: Budget,
): Work<MoveSelection | undefined> {
  const from = move.bytes.subarray(move.keyStart, move.keyEnd);
  const to = move.bytes.subarray(move.keyEnd, move.valueEnd);
  if (!isMovable(from) || !isMovable(to) || overlap(from, to)) return undefined;
  const limit = Math.min(move.argument(0) || 0, moveKeysMax);
  const longest = Math.min(move.argument(1) || 0, keyBytesMax);
  const longer = to.length - from.length;
  const span = { start: from, end: afterPrefix(from) };
  const seek = (key: Uint8Array): KeyCursor['start'] => records.from(bufferOf(key)).start;
  const ranges = (move.format >= skippingFormat ? visiblePartsOf(span) : [span]).map((part) => {
    return { start: seek(part.start), end: seek(part.end as Uint8Array) };
  });
  const head: MoveSelection = { keys: [], hasMore: false, tooLongBytes: 0 };
  let bytesLeft = moveBytesMax;
  for (let range = ranges.shift(); range;) {
    while (!records.skipDeleted(range)) if (budget.spend(blockSteps)) yield;
    const key = records.next(range);
    if (key === 0) {
      range = ranges.shift();
      continue;
    }
    const keyBytes = records.keyBytes(key) + longer;
    bytesLeft -= entryBytes(keyBytes, valueBytesOf(records.memory, records.newest(key)));
    head.hasMore = head.keys.length >= limit || (bytesLeft < 0 && head.keys.length > 0);
    if (head.hasMore) return head;
    if (keyBytes > longest) head.tooLongBytes ||= keyBytes;
    head.keys.push(key);
    if (budget.spend()) yield;
  }
  return head;
}

/** Returns the total number of bytes by which the move lengthens the keys. May be negative. */
export function addedKeyBytes(
  { keyStart, keyEnd, valueEnd }: BatchReader,
  { keys }: MoveSelection,
): number {
  return keys.length * (valueEnd - keyEnd - (keyEnd - keyStart));
}

/** Returns the existing key that `key` would be moved onto, or 0. That key may be a deleted one. */
export function targetOf(records: Records, move: BatchReader, key: Address): Address {
  return records.find(scratch, 0, writeNewKey(records, move, key, scratch));
}

/** Moves the keys as part of the current revision. The result is left in `contents.result`. */
export function* moveKeys(
  contents: Contents,
  move: BatchReader,
  head: MoveSelection,
  budget: Budget,
): Work {
  const { records } = contents;
  const targets: Address[] = [];
  for (const key of head.keys) {
    // An earlier command of the same commit deleted the key.
    if (records.newest(key) === 0) continue;
    // Copy before deleting, because in data format 2 the lease of a write ends with its last key.
    targets.push(copyKey(contents, move, key));
    if (budget.spend()) yield;
    records.delete(key);
    if (budget.spend()) yield;
  }
  // Release a buffer that has grown, so that one long value does not hold memory permanently.
  if (response.bytes.length > 4 * moveBytesMax) response = new PieceBuffer(2 ** 12);
  response.view.setFloat64(0, Number(head.hasMore), true);
  response.at = 8;
  for (const target of targets) addEntry(response, records, target, records.newest(target));
  contents.result = response.bytes.subarray(0, response.at);
}

/** Copies a key's value to the renamed key, and returns the address of the renamed key. */
function copyKey(contents: Contents, move: BatchReader, key: Address): Address {
  const { records } = contents;
  const version = records.newest(key);
  const valueBytes = valueBytesOf(records.memory, version);
  const capacity = records.keyBytes(key) + move.valueEnd - move.keyEnd + valueBytes;
  const pair = capacity <= scratch.bytes.length ? scratch : sourceOf(capacity);
  const at = writeNewKey(records, move, key, pair);
  const start = valueStartOf(version);
  records.memory.bytes.copy(pair.bytes, at, start, start + valueBytes);
  const known = records.find(pair, 0, at);
  records.set(known, pair, 0, at, at, at + valueBytes, records.leaseOf(version));
  contents.copiedBytes += valueBytes;
  return known || records.find(pair, 0, at);
}

/** Writes the renamed key at the start of `to`, and returns its length. */
function writeNewKey(records: Records, move: BatchReader, key: Address, to: ByteSource): number {
  const { bytes } = records.memory;
  const start = records.keyStart(key);
  const end = start + records.keyBytes(key);
  let length = 0;
  for (let at = move.keyEnd; at < move.valueEnd; at += 1) to.bytes[length++] = move.bytes[at] ?? 0;
  for (let at = start + move.keyEnd - move.keyStart; at < end; at += 1) {
    to.bytes[length++] = bytes[at] ?? 0;
  }
  return length;
}

function sourceOf(byteLength: number): ByteSource {
  const bytes = Buffer.allocUnsafeSlow(byteLength);
  return { bytes, view: viewOf(bytes) };
}
