/**
 * `op.move`, the last command of a commit: it gives the first keys under a prefix another prefix.
 *
 * Its answer is a number, which is 1 if keys are left, and then the moved entries.
 */
import { bufferOf, viewOf } from '../../protocol/bytes.js';
import type { BatchReader } from '../../protocol/command.js';
import { entryBytes } from '../../protocol/entry.js';
import {
  afterPrefix,
  isMovable,
  moveBytesMax,
  moveKeysMax,
  overlap,
} from '../../protocol/prefix.js';
import { PieceBuffer } from '../../protocol/snapshot-format.js';
import type { Contents } from '../contents.js';
import type { ByteSource } from '../keys/key-table.js';
import type { Records } from '../keys/records.js';
import { valueBytesOf, valueStartOf } from '../keys/version.js';
import type { Address } from '../memory/memory.js';
import { addEntry } from '../queries/range-read.js';
import type { Budget, Work } from '../work.js';

/** The keys that a move takes. */
export interface Head {
  readonly keys: Address[];
  hasMore: boolean;
  /** The length of the first new key that is too long; 0 if there is none. */
  tooLongBytes: number;
}

/** No command can name a longer key. */
const keyBytesMax = 0xffff;
/** What a look at a block of deleted keys costs. */
const blockSteps = 32;

/** Where a new key and its value are put together, unless they are longer. */
const short = sourceOf(keyBytesMax + 1);
/** All nodes of a thread share it, so nothing may pause while it is in use. */
let answer = new PieceBuffer(2 ** 12);

/** `undefined` for a command that no client writes. */
export function* headOf(
  { records }: Contents,
  move: BatchReader,
  budget: Budget,
): Work<Head | undefined> {
  const from = move.bytes.subarray(move.keyStart, move.keyEnd);
  const to = move.bytes.subarray(move.keyEnd, move.valueEnd);
  if (!isMovable(from) || !isMovable(to) || overlap(from, to)) return undefined;
  const limit = Math.min(move.argument(0) || 0, moveKeysMax);
  const longest = Math.min(move.argument(1) || 0, keyBytesMax);
  const longer = to.length - from.length;
  const end = bufferOf(afterPrefix(from) as Uint8Array);
  const range = { start: records.from(from).start, end: records.from(end).start };
  const head: Head = { keys: [], hasMore: false, tooLongBytes: 0 };
  for (let bytesLeft = moveBytesMax; ; ) {
    while (!records.passDeleted(range)) if (budget.spend(blockSteps)) yield;
    const key = records.next(range);
    if (key === 0) return head;
    const keyBytes = records.keyBytes(key) + longer;
    bytesLeft -= entryBytes(keyBytes, valueBytesOf(records.memory, records.newest(key)));
    head.hasMore = head.keys.length >= limit || (bytesLeft < 0 && head.keys.length > 0);
    if (head.hasMore) return head;
    if (keyBytes > longest) head.tooLongBytes ||= keyBytes;
    head.keys.push(key);
    if (budget.spend()) yield;
  }
}

/** By how many bytes the keys get longer, all together. */
export function lengthening({ keyStart, keyEnd, valueEnd }: BatchReader, { keys }: Head): number {
  return keys.length * (valueEnd - keyEnd - (keyEnd - keyStart));
}

/** The key that this one is moved to, or 0. It may have no value. */
export function targetOf(records: Records, move: BatchReader, key: Address): Address {
  return records.find(short, 0, writeNewKey(records, move, key, short));
}

/** Moves the keys in the newest revision. The answer is in `contents.result`. */
export function* moveKeys(contents: Contents, move: BatchReader, head: Head, budget: Budget): Work {
  const { records } = contents;
  const targets: Address[] = [];
  for (const key of head.keys) {
    // An earlier command of its commit has deleted the key.
    if (records.newest(key) === 0) continue;
    // The copy comes first, because the lease of a write of data format 2 ends with its last key.
    targets.push(copyKey(contents, move, key));
    if (budget.spend()) yield;
    records.delete(key);
    if (budget.spend()) yield;
  }
  // One long value should not hold its memory for ever.
  if (answer.bytes.length > 4 * moveBytesMax) answer = new PieceBuffer(2 ** 12);
  answer.view.setFloat64(0, Number(head.hasMore), true);
  answer.at = 8;
  for (const target of targets) addEntry(answer, records, target, records.newest(target));
  contents.result = answer.bytes.subarray(0, answer.at);
}

/** Returns the new key. */
function copyKey(contents: Contents, move: BatchReader, key: Address): Address {
  const { records } = contents;
  const version = records.newest(key);
  const valueBytes = valueBytesOf(records.memory, version);
  const capacity = records.keyBytes(key) + move.valueEnd - move.keyEnd + valueBytes;
  const pair = capacity <= short.bytes.length ? short : sourceOf(capacity);
  const at = writeNewKey(records, move, key, pair);
  const start = valueStartOf(version);
  records.memory.bytes.copy(pair.bytes, at, start, start + valueBytes);
  const known = records.find(pair, 0, at);
  records.set(known, pair, 0, at, at, at + valueBytes, records.leaseOf(version));
  contents.copiedBytes += valueBytes;
  return known || records.find(pair, 0, at);
}

/** Returns its length. */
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
