/** Numbers in the store, for `increment`. They may have been written by any codec. */
import { readLatin1 } from './text.js';
import { countAt, decodeValue, encodeValue, isNumberTag, valueToBytes } from './value.js';

/**
 * The number that stands at a place; `undefined` if it is another value. Programs in other
 * languages write numbers as text. The values of balsa never begin with a digit or a minus.
 */
export function numberAt(bytes: Buffer, start: number, end: number): number | undefined {
  if (start === end) return undefined;
  const count = countAt(bytes, start, end);
  if (count >= 0) return count;
  const isText = isDigitOrMinus(bytes[start]);
  const value = isText ? Number(readLatin1(bytes, start, end)) : shortValueAt(bytes, start, end);
  return typeof value === 'number' && Number.isFinite(value) ? value : undefined;
}

/** The bytes of a number, written as the one that begins with the byte `like`. */
export function numberLike(like: number | undefined, value: number): Buffer {
  return isDigitOrMinus(like) ? Buffer.from(`${value}`) : valueToBytes(value);
}

/** Writes the same bytes into a buffer that has room for them. Returns the offset after them. */
export function writeNumberLike(
  like: number | undefined,
  value: number,
  target: Buffer,
  at: number,
): number {
  return isDigitOrMinus(like) ? at + target.write(`${value}`, at) : encodeValue(value, target, at);
}

/** No number of balsa has more bytes. */
const numberBytesMax = 12;

/** The codec `bytes` stores anything. An error here would stop every node at the same entry. */
function shortValueAt(bytes: Buffer, start: number, end: number): unknown {
  if (!isNumberTag(bytes[start]) || end - start > numberBytesMax) return undefined;
  try {
    return decodeValue(bytes, start, end);
  } catch {
    return undefined;
  }
}

function isDigitOrMinus(byte = 0): boolean {
  return byte === 0x2d || (byte >= 0x30 && byte <= 0x39);
}
