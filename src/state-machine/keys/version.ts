/**
 * The memory layout of a _version_, with accessors for its fields. A version is the value that a
 * key of the store had between two changes, together with its metadata.
 *
 *     | previous version | value length | revision | createRevision | version | lease | value |
 *     | address          | -1: deleted  | f64      | f64            | u32     | u32   |       |
 *
 * A TTL is represented as a lease id that encodes the expiry time (a _deadline_). Such an id needs
 * more than 32 bits, so it follows the value as an f64, and `createRevision` is negated to signal
 * that. Serialized entries do the same (`protocol/entry.ts`).
 *
 * A version is immutable. Setting a key creates a new version, to which the key then points. A
 * version that is older than the history may be moved to another address (`defragmenter.ts`).
 */
import { deadlineBytes, firstDeadlineId } from '../../protocol/entry.ts';
import type { Address, MemoryView } from '../memory/memory.ts';

/** The size of the header that precedes the value. */
export const versionHeadBytes = 32;
/** The value length that marks a version as a tombstone. */
export const deleted = -1;

/**
 * The offsets of a version's 32-bit fields, as in `words[2 * version + versionWord.lease]`.
 * `version` is an address, which counts units of 8 bytes.
 */
export const versionWord = {
  previous: 0,
  valueBytes: 1,
  /** The `version` field: how many times the key has been set since it was created. */
  setCount: 6,
  lease: 7,
} as const;

/** The offsets of a version's 64-bit fields, as in `floats[version + versionFloat.revision]`. */
export const versionFloat = { revision: 1, createRevision: 2 } as const;

/** Returns the total size of a version in bytes. */
export function versionBytes(valueBytes: number, leaseId: number): number {
  return versionHeadBytes + valueBytes + (leaseId >= firstDeadlineId ? deadlineBytes : 0);
}

export function previousVersionOf({ words }: MemoryView, version: Address): Address {
  return words[2 * version] ?? 0;
}

/** Returns the length of the value, or a negative number if the key was deleted. */
export function valueBytesOf({ words }: MemoryView, version: Address): number {
  return words[2 * version + 1] ?? 0;
}

export function revisionOf({ floats }: MemoryView, version: Address): number {
  return floats[version + 1] ?? 0;
}

export function createRevisionOf({ floats }: MemoryView, version: Address): number {
  return Math.abs(floats[version + 2] ?? 0);
}

/** Returns how many times the key has been set since it was created. */
export function versionOf({ words }: MemoryView, version: Address): number {
  return (words[2 * version + 6] ?? 0) >>> 0;
}

export function leaseOf({ words, floats }: MemoryView, version: Address): number {
  if ((floats[version + 2] ?? 0) >= 0) return (words[2 * version + 7] ?? 0) >>> 0;
  return floats[deadlineAt(version, words[2 * version + 1] ?? 0)] ?? 0;
}

/** Returns the address of the deadline id that follows a version's value. */
export function deadlineAt(version: Address, valueBytes: number): Address {
  return version + ((versionHeadBytes + valueBytes + 7) >> 3);
}

export function valueAt(version: Address): Address {
  return version + (versionHeadBytes >> 3);
}

/** Returns the byte offset in the memory at which a version's value starts. */
export function valueStartOf(version: Address): number {
  return version * 8 + versionHeadBytes;
}
