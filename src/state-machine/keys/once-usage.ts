/**
 * How much of a store the records of `once` are.
 *
 * Every record has a TTL, and only keys with a TTL or a lease are looked at. So a plain `set` pays
 * nothing, and a restored snapshot gives the same figures as the log.
 */
import { machineSuffixBytes, onceStart } from '../../protocol/once-keys.js';
import type { Address, MemoryView } from '../memory/memory.js';
import { keyHeadBytes } from './key-view.js';

export class OnceUsage {
  count = 0;
  /** Their part of `Records.byteLength`. */
  byteLength = 0;
  /** The part of that which the commands of custom machines have. */
  commandBytes = 0;

  /** Notes what a key counted before a change, and what it counts now; 0 without a TTL or lease. */
  note(bytesBefore: number, bytesNow: number): void {
    this.count += Number(bytesNow > 0) - Number(bytesBefore > 0);
    this.byteLength += bytesNow - bytesBefore;
  }
}

/** For the key of a record. An idempotency key is text, and so never has the byte 0xff. */
export function isOfCommand({ bytes, words }: MemoryView, key: Address): boolean {
  const at = (words[2 * key + 1] ?? 0) - machineSuffixBytes;
  return at >= onceStart.length && bytes[8 * key + keyHeadBytes + at] === 0xff;
}

export function isRecordKey({ bytes, words }: MemoryView, key: Address): boolean {
  if ((words[2 * key + 1] ?? 0) < onceStart.length) return false;
  const start = 8 * key + keyHeadBytes;
  for (let at = 0; at < onceStart.length; at += 1) {
    if (bytes[start + at] !== onceStart[at]) return false;
  }
  return true;
}
