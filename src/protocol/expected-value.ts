/**
 * Whether a stored value is the one that a `cas` expects.
 *
 * A value may fill half of a batch. If the new and the expected one do not fit into a batch
 * together, the command has the SHA-256 hash of the expected one in its place.
 */
import { nodeCrypto } from '../base/runtime/builtins.js';
import { isSameValue, presentBytesOf } from './value.js';

/** What a `cas` says about the value that it expects. */
export interface ExpectedValue {
  readonly bytes: Uint8Array;
  /** The bytes are the hash of the value. */
  readonly isHash: boolean;
  /** The codec is `balsa`, so the value also matches in the bytes of an earlier release. */
  readonly isOfBalsa: boolean;
}

export function isExpected(stored: Uint8Array, expected: ExpectedValue): boolean {
  const { bytes, isHash, isOfBalsa } = expected;
  if (!isHash) return isOfBalsa ? isSameValue(stored, bytes) : Buffer.compare(stored, bytes) === 0;
  return hashOf(isOfBalsa ? presentBytesOf(stored) : stored).equals(bytes);
}

export function hashOf(bytes: Uint8Array): Buffer {
  return Buffer.from(hashTextOf(bytes), 'latin1');
}

/** The hash with a character for each byte. A buffer of its own would cost as much as the hashing. */
export function hashTextOf(bytes: Uint8Array): string {
  const { hash, createHash } = nodeCrypto();
  // `hash` takes half the time. Older versions of Bun and Deno lack it.
  return hash?.('sha256', bytes, 'binary') ?? createHash('sha256').update(bytes).digest('binary');
}
