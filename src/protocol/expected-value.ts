/**
 * Compares a stored value with the value that a compare-and-swap (`cas`) or a value guard expects.
 * The state machine uses this to decide such commands.
 *
 * A single value may fill half of a command batch. If the new and the expected value do not both
 * fit into one batch, the command carries the SHA-256 hash of the expected value instead.
 */
import { nodeCrypto } from '../base/runtime/builtins.ts';
import { canonicalBytesOf, isSameValue } from './value.ts';

/** The expected value, as encoded in a command. */
export interface ExpectedValue {
  readonly bytes: Uint8Array;
  /** Whether `bytes` is the hash of the value rather than the value itself. */
  readonly isHash: boolean;
  /**
   * Whether the codec is `balsa`. If so, the same value also matches in the encoding of an earlier
   * release.
   */
  readonly isOfBalsa: boolean;
}

export function isExpected(stored: Uint8Array, expected: ExpectedValue): boolean {
  const { bytes, isHash, isOfBalsa } = expected;
  if (!isHash) return isOfBalsa ? isSameValue(stored, bytes) : Buffer.compare(stored, bytes) === 0;
  return hashOf(isOfBalsa ? canonicalBytesOf(stored) : stored).equals(bytes);
}

export function hashOf(bytes: Uint8Array): Buffer {
  return Buffer.from(hashTextOf(bytes), 'latin1');
}

/**
 * Returns the SHA-256 hash as a latin1 string. Allocating a buffer for it would cost as much as the
 * hashing.
 */
export function hashTextOf(bytes: Uint8Array): string {
  return nodeCrypto().hash('sha256', bytes, 'binary');
}
