/**
 * The option `reserveBytes`: a full store accepts a commit that grows it by no more than that. All
 * its commands count together, so what it deletes pays for what it adds.
 */
import { type BatchReader, op } from '../../protocol/command.js';
import { deadlineBytes, firstDeadlineId } from '../../protocol/entry.js';
import { type Contents, stateBytesMax } from '../contents.js';
import type { Records } from '../keys/records.js';
import { valueBytesOf, versionBytes, versionHeadBytes } from '../keys/version.js';
import type { Address } from '../memory/memory.js';
import { incrementedBytes, isOfOneKey } from './key-commands.js';
import { type Head, lengthening, targetOf } from './move-command.js';

/** What a commit adds to a store, less what it takes away. */
export interface Growth {
  bytes: number;
  keys: number;
}

/** The limits that no option raises may be passed by this share. */
const overdraft = 1 / 32;

export function fitsReserve(
  { records, keysMax }: Contents,
  growth: Growth,
  reserveBytes: number,
): boolean {
  const { bytes, keys } = growth;
  const hasBytes = bytes <= 0 || records.countedBytes + bytes <= (1 + overdraft) * stateBytesMax;
  const hasKeys = keys <= 0 || records.size + keys <= Math.ceil((1 + overdraft) * keysMax);
  return bytes <= reserveBytes && hasBytes && hasKeys;
}

/** Counts a command that has no problem, and is not done yet. `head` is that of a move. */
export function addGrowth(
  growth: Growth,
  contents: Contents,
  part: BatchReader,
  head: Head | undefined,
): void {
  const { records } = contents;
  if (part.op === op.move && head) {
    growth.bytes += lengthening(part, head);
    for (const key of head.keys) takeAway(growth, records, targetOf(records, part, key));
  } else if (part.op === op.delete || (part.op === op.deleteSpan && isOfOneKey(part))) {
    takeAway(growth, records, contents.keyOf(part));
  } else if (isSetting(part)) {
    const key = contents.keyOf(part);
    takeAway(growth, records, key);
    const valueBytes =
      part.op === op.increment ? incrementedBytes(contents, part) : part.valueEnd - part.keyEnd;
    growth.bytes += versionHeadBytes + part.keyEnd - part.keyStart + valueBytes;
    if (getsDeadline(records, part, records.newest(key))) growth.bytes += deadlineBytes;
    growth.keys += 1;
  }
}

function isSetting({ op: code }: BatchReader): boolean {
  return code === op.set || code === op.update || code === op.increment || code === op.once;
}

function takeAway(growth: Growth, records: Records, key: Address): void {
  const version = records.newest(key);
  if (version === 0) return;
  const valueBytes = valueBytesOf(records.memory, version);
  growth.bytes -= records.keyBytes(key) + versionBytes(valueBytes, records.leaseOf(version));
  growth.keys -= 1;
}

/** `version` is the present one of its key, or 0. */
function getsDeadline(records: Records, part: BatchReader, version: Address): boolean {
  if (part.op === op.set) return part.argument(2) !== 0 || part.argument(1) >= firstDeadlineId;
  if (part.op !== op.once && version !== 0) return records.leaseOf(version) >= firstDeadlineId;
  return part.op !== op.update && part.argument(0) !== 0;
}
