/**
 * Defines the keys under which the store keeps idempotency records. A write with the `once` option
 * stores its result in such a record (`once-record.ts`), so that a retry returns that result
 * instead of being applied again.
 *
 * These keys begin with the bytes `ff ff ff`, which no UTF-8 string does. Range reads skip them,
 * unless the range itself starts among them.
 */
import { type ByteRange, bufferOf } from './bytes.ts';
import { hashOf } from './expected-value.ts';
import { utf8Of } from './text.ts';

/** The prefix of all record keys. */
export const onceStart: Buffer = Buffer.from('\xff\xff\xffonce/', 'latin1');
/** The exclusive upper bound of the record keys. */
export const onceEnd: Buffer = Buffer.from('\xff\xff\xffonce0', 'latin1');

/** Returns the record key for an idempotency key. */
export function recordKeyOf(name: string): Buffer {
  const key = utf8Of(name, onceStart.length);
  key.set(onceStart);
  return key;
}

/**
 * The length of the suffix that identifies a custom state machine: the byte 0xff and 14 hex digits.
 * Even with the longest idempotency key, the record key stays within 1 KiB.
 */
export const machineSuffixBytes = 15;
const machineSuffixes = new Map<string, Buffer>();

/**
 * Returns the record key for a command of a custom state machine. A suffix gives each state machine
 * its own namespace of idempotency keys.
 */
export function commandKeyOf(recordKey: Uint8Array, machine: string): Buffer {
  let suffix = machineSuffixes.get(machine);
  if (suffix === undefined) {
    const hash = bufferOf(hashOf(Buffer.from(machine))).toString('hex');
    suffix = Buffer.from(`\xff${hash}`.slice(0, machineSuffixBytes), 'latin1');
    machineSuffixes.set(machine, suffix);
  }
  return Buffer.concat([recordKey, suffix]);
}

/**
 * Whether a record key, as returned by `keyText`, belongs to a command of a custom state machine.
 */
export function isCommandKey(key: string): boolean {
  return /\udcff[0-9a-f]{14}$/u.test(key);
}

/**
 * Before data format 7, a command's idempotency key was stored as a session whose name has this
 * prefix.
 */
export const onceSessionPrefix = 'once/';

export function isOnceKey({ bytes, start, end }: ByteRange): boolean {
  const { length } = onceStart;
  if (bytes[start] !== 0xff || end - start < length) return false;
  return onceStart.compare(bytes, start, start + length) === 0;
}

/**
 * Whether idempotency records make up enough of the store (at least 10% of its keys or bytes) to be
 * mentioned as a cause when it is full.
 */
export function isOnceShare(ofRecords: number, ofStore: number): boolean {
  return ofRecords > 0 && 10 * ofRecords >= ofStore;
}
