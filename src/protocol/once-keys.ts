/**
 * Where a store keeps the records of the option `once` (`once-record.ts`). No text in UTF-8
 * begins like these keys. A range leaves them out, unless it begins among them.
 */
import { type ByteRange, bufferOf } from './bytes.js';
import { hashOf } from './expected-value.js';
import { utf8Of } from './text.js';

/** All of them begin with it. */
export const onceStart: Buffer = Buffer.from('\xff\xff\xffonce/', 'latin1');
/** The first key behind them. */
export const onceEnd: Buffer = Buffer.from('\xff\xff\xffonce0', 'latin1');

/** The key of the record of an idempotency key. */
export function recordKeyOf(name: string): Buffer {
  const key = utf8Of(name, onceStart.length);
  key.set(onceStart);
  return key;
}

/** The byte 0xff and 14 hex digits. With the longest idempotency key, a key stays within 1 KiB. */
export const machineSuffixBytes = 15;
const machineSuffixes = new Map<string, Buffer>();

/** The same for a command. Each custom machine has idempotency keys of its own. */
export function commandKeyOf(recordKey: Uint8Array, machine: string): Buffer {
  let suffix = machineSuffixes.get(machine);
  if (suffix === undefined) {
    const hash = bufferOf(hashOf(Buffer.from(machine))).toString('hex');
    suffix = Buffer.from(`\xff${hash}`.slice(0, machineSuffixBytes), 'latin1');
    machineSuffixes.set(machine, suffix);
  }
  return Buffer.concat([recordKey, suffix]);
}

/** Whether the key of a record, as `keyText` gives it, is that of a command. */
export function isCommandKey(key: string): boolean {
  return /\udcff[0-9a-f]{14}$/u.test(key);
}

/** Before data format 7, the idempotency key of a command is a session whose name begins so. */
export const onceSessionPrefix = 'once/';

export function isOnceKey({ bytes, start, end }: ByteRange): boolean {
  const { length } = onceStart;
  if (bytes[start] !== 0xff || end - start < length) return false;
  return onceStart.compare(bytes, start, start + length) === 0;
}

/** Whether the records are enough of the keys, or of the bytes, to be named when a store is full. */
export function isOnceShare(ofRecords: number, ofStore: number): boolean {
  return ofRecords > 0 && 10 * ofRecords >= ofStore;
}
