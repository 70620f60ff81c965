/**
 * Where a store keeps the records of the option `once` (`once-record.ts`). No text in UTF-8
 * begins like these keys. A range leaves them out, unless it begins among them.
 */
import type { ByteRange } from './bytes.js';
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

export function isOnceKey({ bytes, start, end }: ByteRange): boolean {
  const { length } = onceStart;
  if (bytes[start] !== 0xff || end - start < length) return false;
  return onceStart.compare(bytes, start, start + length) === 0;
}

/** Whether the records are enough of the keys, or of the bytes, to be named when a store is full. */
export function isOnceShare(ofRecords: number, ofStore: number): boolean {
  return ofRecords > 0 && 10 * ofRecords >= ofStore;
}
