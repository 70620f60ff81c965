/**
 * Lists the keys of an array, unless it is too large for its writer.
 *
 * `Object.keys` makes a string for each index, which takes several times the memory of the array.
 * The length alone proves nothing, because holes take no bytes. So a long array is measured first.
 */
import type { ByteWriter } from './byte-writer.js';

const unmeasuredMax = 2 ** 16;
/** An array may have billions of holes. Each section is left where it has mostly holes. */
const sections = 64;
const holesPerElementMax = 16;

/** Throws `RAFT_VALUE_TOO_LARGE`. */
export function keysOfArray(
  out: Pick<ByteWriter, 'bytesMax' | 'expect'>,
  array: readonly unknown[],
): string[] {
  if (array.length > unmeasuredMax) out.expect(leastBytesOfElements(array, out.bytesMax));
  return Object.keys(array);
}

function leastBytesOfElements(array: readonly unknown[], bytesMax: number): number {
  const step = Math.ceil(array.length / sections);
  let bytes = 0;
  for (let section = 0; section < sections; section++) {
    const end = (section + 1) * step;
    let holesLeft = holesPerElementMax;
    for (let i = end - step; i < end && holesLeft > 0 && bytes <= bytesMax; i++) {
      const isThere = i in array;
      holesLeft += isThere ? holesPerElementMax : -1;
      if (isThere) bytes += leastBytesOf(array[i]);
    }
  }
  return bytes;
}

/** It holds for the plain form and for the structured one. */
function leastBytesOf(part: unknown): number {
  if (typeof part === 'string') return 1 + part.length;
  if (typeof part !== 'number') return 1;
  if (!Number.isInteger(part)) return 9;
  return Math.abs(part) < 0x100 ? 1 : 3;
}
