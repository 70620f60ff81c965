/**
 * The option `reserveBytes`: a full store accepts a commit that grows it by no more than that. All
 * its commands count together, so what it deletes pays for what it adds.
 *
 * All such calls share one reserve:
 *
 *     the data of a full store │ for any call │ for small calls │ for small calls that ask for little │
 *                         reserveStart
 *
 * The reserve starts at the size that the store had when it became full. So a store that opens far
 * above its limit has one, too. The start follows the store down, and never rises while it is full.
 */
import { type BatchReader, op } from '../../protocol/command.js';
import { deadlineBytes, firstDeadlineId } from '../../protocol/entry.js';
import { reserveOf } from '../capacity.js';
import { type Contents, stateBytesMax } from '../contents.js';
import type { Records } from '../keys/records.js';
import { valueBytesOf, versionBytes, versionHeadBytes } from '../keys/version.js';
import type { Address } from '../memory/memory.js';
import type { State } from '../state.js';
import { incrementedBytes, isOfOneKey } from './key-commands.js';
import { type Head, lengthening, targetOf } from './move-command.js';
import { leaseBytes } from './quota.js';

/** What a commit adds to a store, less what it takes away. */
export interface Growth {
  bytes: number;
  keys: number;
  /** The keys that it sets or moves. */
  writes: number;
}

/** The limits that no option raises may be passed by this share. */
const overdraft = 1 / 32;
/** A call is small if it keeps to one of these. The second lets a worker claim many jobs. */
const small = { bytes: 1_024, bytesPerWrite: 64 } as const;
/** A call that asks for more never gets the last part. Queues of all releases store failures so. */
const askedBytesMax = 2 ** 19;
const leaseGrowth: Growth = { bytes: leaseBytes, keys: 0, writes: 0 };

/** Keeps `reserveStart` up to date. It is called before each batch. */
export function trackReserve(state: State, batch: BatchReader): void {
  const { contents } = state;
  // A new leader logs its limit only before the first batch of a client.
  const isLimitKnown = contents.quota.bytesMax < Infinity || batch.clientId !== 0;
  if (!isLimitKnown || !isShared(state)) return;
  // With any room, a plain write of many keys may still pass the limit. That takes no reserve.
  contents.reserveStart = capacityOf(contents) > 0 ? undefined : startOf(contents);
}

/** Whether a lease, or a place in the line of a lock, gets the reserve that it asks for. */
export function admitLease(state: State, command: BatchReader): boolean {
  return !(command.argument(2) >= leaseBytes) || takeReserve(state, leaseGrowth, leaseBytes);
}

/** Whether a commit for which the store has no room is done nevertheless. */
export function admitCommit(state: State, growth: Growth, reserveBytes: number): boolean {
  const { records, keysMax } = state.contents;
  const { bytes, keys } = growth;
  const hasBytes = bytes <= 0 || records.countedBytes + bytes <= (1 + overdraft) * stateBytesMax;
  const hasKeys = keys <= 0 || records.size + keys <= Math.ceil((1 + overdraft) * keysMax);
  return bytes <= reserveBytes && hasBytes && hasKeys && takeReserve(state, growth, reserveBytes);
}

function takeReserve(state: State, { bytes, writes }: Growth, askedBytes: number): boolean {
  const { contents } = state;
  if (!isShared(state) || bytes <= capacityOf(contents)) return true;
  const start = startOf(contents);
  const { commonBytes, smallBytes, totalBytes } = reserveOf(start);
  const mostBytes = askedBytes > askedBytesMax ? smallBytes : totalBytes;
  const isSmall = bytes <= Math.max(small.bytes, small.bytesPerWrite * writes);
  if (sizeOf(contents) + bytes > start + (isSmall ? mostBytes : commonBytes)) return false;
  contents.reserveStart = start;
  return true;
}

/** Before the rules 7, each call has a reserve of its own. */
function isShared({ settings }: State): boolean {
  return (settings.rules ?? 0) >= 7;
}

function startOf(contents: Contents): number {
  return Math.min(contents.reserveStart ?? Infinity, sizeOf(contents) + capacityOf(contents));
}

/** The bytes of all that a reserve can add. */
function sizeOf({ records, leases }: Contents): number {
  return records.countedBytes + leaseBytes * leases.size;
}

/** What is left below the limit. The leader has taken the leases off that limit. */
function capacityOf({ records, bytesMax }: Contents): number {
  return Math.max(0, Math.min(bytesMax, stateBytesMax) - records.countedBytes);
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
    growth.writes += head.keys.length;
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
    growth.writes += 1;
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
