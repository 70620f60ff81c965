/**
 * Tracks how much of the store is taken by idempotency records, the keys that hold the results of
 * writes with the `once` option. The figures are used for the size limit, for warnings, and to
 * explain a full store.
 *
 * Every record has a TTL, and only keys with a TTL or a lease are inspected. A plain `set`
 * therefore pays nothing, and restoring a snapshot gives the same figures as replaying the log.
 */
import { machineSuffixBytes, onceStart } from '../../protocol/once-keys.ts';
import type { Address, MemoryView } from '../memory/memory.ts';
import { keyHeadBytes } from './key-view.ts';

export class OnceUsage {
  count = 0;
  /** The records' share of `Records.byteLength`. */
  byteLength = 0;
  /** The part of `byteLength` that belongs to the records of custom state machine commands. */
  commandBytes = 0;

  /**
   * Updates the figures after a change, given the record's size before and after it. A size is 0 if
   * the key is absent or has no TTL or lease.
   */
  recordChange(bytesBefore: number, bytesNow: number): void {
    this.count += Number(bytesNow > 0) - Number(bytesBefore > 0);
    this.byteLength += bytesNow - bytesBefore;
  }
}

/**
 * Returns whether a record's key belongs to a custom state machine command. Such a key has a suffix
 * that starts with the byte 0xff, which cannot occur in an idempotency key because that is text.
 */
export function isCommandRecordKey({ bytes, words }: MemoryView, key: Address): boolean {
  const at = (words[2 * key + 1] ?? 0) - machineSuffixBytes;
  return at >= onceStart.length && bytes[8 * key + keyHeadBytes + at] === 0xff;
}

/** Returns whether a key has the prefix of idempotency records. */
export function isRecordKey({ bytes, words }: MemoryView, key: Address): boolean {
  if ((words[2 * key + 1] ?? 0) < onceStart.length) return false;
  const start = 8 * key + keyHeadBytes;
  for (let at = 0; at < onceStart.length; at += 1) {
    if (bytes[start + at] !== onceStart[at]) return false;
  }
  return true;
}
