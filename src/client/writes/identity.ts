/**
 * The _identity_ of a write with `once: { session, serial }`: a hash by which a retry is told from a
 * different write that reuses the serial number. Sessions store it with their cached responses, so
 * its inputs must never change. Writes are compared as they are for an idempotency key, so locks,
 * TTLs and leases do not count.
 */
import type { ArgumentHashes } from '../../api/writes/write-hashes.js';
import { argumentsHashOf } from '../../protocol/once-record.js';

/**
 * Mixes the name of a method into the hash of its arguments. XOR preserves which bytes two hashes
 * have in common, so `mayBeRetry` can compare identities like the `parts` of an atomic write.
 */
export function identityOf(method: string, { print, parts }: ArgumentHashes): Uint8Array {
  const hash = (print ?? parts) as Uint8Array;
  return argumentsHashOf([Buffer.from(method)]).map((byte, at) => byte ^ (hash[at] as number));
}
