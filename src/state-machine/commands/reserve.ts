/**
 * Implements the `reserveBytes` option in the state machine. The option lets cleanup work, which
 * often has to write a little, proceed in a full store.
 *
 * A full store accepts a commit (an atomic group of commands) that grows it by at most
 * `reserveBytes`. Growth is net over all its commands, so deletes offset additions. All such calls
 * share one _reserve_, headroom above the limit that has three parts:
 *
 *     data of a full store │ any call │ small calls │ small calls with a low reserveBytes │
 *                     reserveStart
 *
 * The reserve starts at the size that the store had when it became full, so even a store that is
 * opened far above its limit has one. The start moves down as the store shrinks, and never rises
 * while the store is full.
 */

import type { BatchReader } from '../../protocol/batch-reader.ts';
import { op } from '../../protocol/command.ts';
import { deadlineBytes, firstDeadlineId } from '../../protocol/entry.ts';
import { reserveOf } from '../capacity.ts';
import { type Contents, stateBytesMax } from '../contents.ts';
import type { Records } from '../keys/records.ts';
import { valueBytesOf, versionBytes, versionHeadBytes } from '../keys/version.ts';
import type { Address } from '../memory/memory.ts';
import type { State } from '../state.ts';
import { incrementedBytes, isSingleKeySpan } from './key-commands.ts';
import { addedKeyBytes, type MoveSelection, targetOf } from './move-command.ts';
import { leaseBytes } from './quota.ts';

/** The net growth that a commit causes: what it adds, less what it removes. */
export interface Growth {
  bytes: number;
  keys: number;
  /** The number of keys that the commit sets or moves. */
  writes: number;
}

/** The fraction by which the reserve may exceed the hard limits, which no option can raise. */
const overdraft = 1 / 32;
/**
 * A call is small if its growth is within either limit. The per-write limit lets a queue worker
 * claim many jobs in one commit.
 */
const small = { bytes: 1_024, bytesPerWrite: 64 } as const;
/**
 * A call with a higher `reserveBytes` never gets the last part of the reserve. The job queue of
 * every release stores failed jobs with such calls.
 */
const requestedBytesMax = 2 ** 19;
const leaseGrowth: Growth = { bytes: leaseBytes, keys: 0, writes: 0 };

/** Updates `reserveStart`. Called before each batch. */
export function trackReserve(state: State, batch: BatchReader): void {
  const { contents } = state;
  // A new leader does not log its limit until just before the first client batch.
  const isLimitKnown = contents.quota.bytesMax < Infinity || batch.clientId !== 0;
  if (!isLimitKnown || !isShared(state)) return;
  // While any space is left, a plain write of many keys may overshoot the limit. That does not
  // count as use of the reserve.
  contents.reserveStart = capacityOf(contents) > 0 ? undefined : startOf(contents);
}

/**
 * Returns whether a lease or lock command gets the reserved space that it requests, if any.
 * Argument 2 of such a command is its `reserveBytes`.
 */
export function admitLease(state: State, command: BatchReader): boolean {
  return !(command.argument(2) >= leaseBytes) || takeReserve(state, leaseGrowth, leaseBytes);
}

/** Returns whether a commit that exceeds the store's limit may be applied using reserved space. */
export function admitCommit(state: State, growth: Growth, reserveBytes: number): boolean {
  const { records, keysMax } = state.contents;
  const { bytes, keys } = growth;
  const hasBytes = bytes <= 0 || records.countedBytes + bytes <= (1 + overdraft) * stateBytesMax;
  const hasKeys = keys <= 0 || records.size + keys <= Math.ceil((1 + overdraft) * keysMax);
  return bytes <= reserveBytes && hasBytes && hasKeys && takeReserve(state, growth, reserveBytes);
}

function takeReserve(state: State, { bytes, writes }: Growth, requestedBytes: number): boolean {
  const { contents } = state;
  if (!isShared(state) || bytes <= capacityOf(contents)) return true;
  const start = startOf(contents);
  const { commonBytes, smallBytes, totalBytes } = reserveOf(start);
  const mostBytes = requestedBytes > requestedBytesMax ? smallBytes : totalBytes;
  const isSmall = bytes <= Math.max(small.bytes, small.bytesPerWrite * writes);
  if (sizeOf(contents) + bytes > start + (isSmall ? mostBytes : commonBytes)) return false;
  contents.reserveStart = start;
  return true;
}

/** Returns whether calls share one reserve. Before rules version 7, each call has its own. */
function isShared({ settings }: State): boolean {
  return (settings.rules ?? 0) >= 7;
}

function startOf(contents: Contents): number {
  return Math.min(contents.reserveStart ?? Infinity, sizeOf(contents) + capacityOf(contents));
}

/** Returns the total size of everything that can use the reserve: keys, values and leases. */
function sizeOf({ records, leases }: Contents): number {
  return records.countedBytes + leaseBytes * leases.size;
}

/**
 * Returns the free space below the limit. The leader has already deducted leases from the limit.
 */
function capacityOf({ records, bytesMax }: Contents): number {
  return Math.max(0, Math.min(bytesMax, stateBytesMax) - records.countedBytes);
}

/**
 * Adds to `growth` the effect of a command that passed its checks but is not applied yet. For a
 * move, `head` holds the selected keys.
 */
export function addGrowth(
  growth: Growth,
  contents: Contents,
  part: BatchReader,
  head: MoveSelection | undefined,
): void {
  const { records } = contents;
  if (part.op === op.move && head) {
    growth.bytes += addedKeyBytes(part, head);
    growth.writes += head.keys.length;
    for (const key of head.keys) subtractKey(growth, records, targetOf(records, part, key));
  } else if (part.op === op.delete || (part.op === op.deleteSpan && isSingleKeySpan(part))) {
    subtractKey(growth, records, contents.keyOf(part));
  } else if (isSetting(part)) {
    const key = contents.keyOf(part);
    subtractKey(growth, records, key);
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

function subtractKey(growth: Growth, records: Records, key: Address): void {
  const version = records.newest(key);
  if (version === 0) return;
  const valueBytes = valueBytesOf(records.memory, version);
  growth.bytes -= records.keyBytes(key) + versionBytes(valueBytes, records.leaseOf(version));
  growth.keys -= 1;
}

/**
 * Returns whether the key will have a TTL after the command. `version` is its current version, or
 * 0.
 */
function getsDeadline(records: Records, part: BatchReader, version: Address): boolean {
  if (part.op === op.set) return part.argument(2) !== 0 || part.argument(1) >= firstDeadlineId;
  if (part.op !== op.once && version !== 0) return records.leaseOf(version) >= firstDeadlineId;
  return part.op !== op.update && part.argument(0) !== 0;
}
