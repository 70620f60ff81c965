/**
 * Reads and writes stored numbers for the `increment` operation, regardless of the codec that wrote
 * them.
 *
 * A number is stored either in balsa's binary encoding or as decimal text, which is what the JSON
 * codec and programs in other languages write. The two cannot be confused, because a balsa value
 * never begins with a digit or a minus sign. An incremented number keeps its encoding.
 */
import { bufferOf } from './bytes.ts';
import { readLatin1 } from './text.ts';
import { countAt, decodeValue, encodeValue, isNumberTag, valueToBytes } from './value.ts';

/** Decodes the number in a byte range. Returns `undefined` if the bytes are not a finite number. */
export function numberAt(bytes: Buffer, start: number, end: number): number | undefined {
  if (start === end) return undefined;
  const count = countAt(bytes, start, end);
  if (count >= 0) return count;
  const isText = isDigitOrMinus(bytes[start]);
  const value = isText ? Number(readLatin1(bytes, start, end)) : shortValueAt(bytes, start, end);
  return typeof value === 'number' && Number.isFinite(value) ? value : undefined;
}

/**
 * The first rules version (`state-machine/settings.ts`) in which an increment uses `exactSumAt`.
 */
export const exactSumRules = 8;

/**
 * Adds two finite numbers. Returns `undefined` if the sum cannot be trusted: a counter would leave
 * the range of safe integers, or a number that is already beyond that range would be rounded.
 * Fractions within the range are rounded as usual.
 */
export function exactSum(number: number, by: number): number | undefined {
  const total = number + by;
  if (isInSafeRange(total)) return total;
  if (isInSafeRange(number) && isInSafeRange(by)) return undefined;
  return total - number === by && total - by === number ? total : undefined;
}

/**
 * Like `exactSum`, for the number in a byte range. Also returns `undefined` if the bytes are not a
 * number, or are text with more digits than a JavaScript number preserves, such as a 64-bit
 * counter.
 */
export function exactSumAt(
  bytes: Buffer,
  start: number,
  end: number,
  by: number,
): number | undefined {
  const number = numberAt(bytes, start, end);
  if (number === undefined) return undefined;
  const isLongText = !isInSafeRange(number) && isDigitOrMinus(bytes[start]);
  return isLongText && `${number}` !== readLatin1(bytes, start, end)
    ? undefined
    : exactSum(number, by);
}

/** Like `exactSumAt`, for a whole stored value. A missing value counts as 0. */
export function exactSumOf(stored: Uint8Array | undefined, by: number): number | undefined {
  return stored ? exactSumAt(bufferOf(stored), 0, stored.length, by) : exactSum(0, by);
}

function isInSafeRange(number: number): boolean {
  return Math.abs(number) <= Number.MAX_SAFE_INTEGER;
}

/** Encodes a number in the same form as an existing value whose first byte is `like`. */
export function numberLike(like: number | undefined, value: number): Buffer {
  return isDigitOrMinus(like) ? Buffer.from(`${value}`) : valueToBytes(value);
}

/**
 * Like `numberLike`, but writes into a buffer that must have enough space. Returns the offset just
 * past the number.
 */
export function writeNumberLike(
  like: number | undefined,
  value: number,
  target: Buffer,
  at: number,
): number {
  return isDigitOrMinus(like) ? at + target.write(`${value}`, at) : encodeValue(value, target, at);
}

/** The maximum length of a number in balsa's encoding. */
const numberBytesMax = 12;

/**
 * Decodes a value that may be a number, and never throws. The `bytes` codec can store arbitrary
 * bytes, and an exception here would halt every node at the same log entry.
 */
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
