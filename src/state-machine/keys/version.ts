/**
 * Where the fields of a version are: the value that a key had between two changes.
 *
 *     | version before it | value bytes | revision | createRevision | version | lease | value |
 *     | an address        | -1: deleted | f64      | f64            | u32     | u32   |       |
 *
 * The id of a deadline follows the value, as in an entry (`protocol/entry.ts`).
 *
 * A version never changes. A new value is a new version, and the key then leads to that one. One
 * that is older than the history may move (`defragmenter.ts`).
 */
import { deadlineBytes, firstDeadlineId } from '../../protocol/entry.js';
import type { Address, MemoryView } from '../memory/memory.js';

/** Bytes before the value. */
export const versionHeadBytes = 32;
export const deleted = -1;

/** The length of a whole version. */
export function versionBytes(valueBytes: number, leaseId: number): number {
  return versionHeadBytes + valueBytes + (leaseId >= firstDeadlineId ? deadlineBytes : 0);
}

export function beforeOf({ words }: MemoryView, version: Address): Address {
  return words[2 * version] ?? 0;
}

/** The length of the value; negative if the key was deleted. */
export function valueBytesOf({ words }: MemoryView, version: Address): number {
  return words[2 * version + 1] ?? 0;
}

export function revisionOf({ floats }: MemoryView, version: Address): number {
  return floats[version + 1] ?? 0;
}

export function createRevisionOf({ floats }: MemoryView, version: Address): number {
  return Math.abs(floats[version + 2] ?? 0);
}

/** How often the key was set since it was created. */
export function versionOf({ words }: MemoryView, version: Address): number {
  return (words[2 * version + 6] ?? 0) >>> 0;
}

export function leaseOf({ words, floats }: MemoryView, version: Address): number {
  if ((floats[version + 2] ?? 0) >= 0) return (words[2 * version + 7] ?? 0) >>> 0;
  return floats[deadlineAt(version, words[2 * version + 1] ?? 0)] ?? 0;
}

/** The address of the deadline of a version. */
export function deadlineAt(version: Address, valueBytes: number): Address {
  return version + ((versionHeadBytes + valueBytes + 7) >> 3);
}

export function valueAt(version: Address): Address {
  return version + (versionHeadBytes >> 3);
}

/** The offset of the value in the bytes of the memory. */
export function valueStartOf(version: Address): number {
  return version * 8 + versionHeadBytes;
}
