/**
 * `Object.keys` for arrays, with a size check that protects the value encoders from running out of
 * memory.
 *
 * `Object.keys` creates a string for every index, which takes several times the memory of the array
 * itself. A long array is therefore measured first, and rejected if it cannot fit within the
 * writer's size limit. Its length alone is not enough to decide that, because the holes of a sparse
 * array take no bytes.
 */
import type { ByteWriter } from './byte-writer.ts';

const unmeasuredMax = 2 ** 16;
/**
 * A sparse array may have billions of holes, so it is scanned in sections, and a section is
 * abandoned once it proves to be mostly holes.
 */
const sections = 64;
const holesPerElementMax = 16;

/**
 * Returns the keys of an array. Throws `RAFT_VALUE_TOO_LARGE` if its elements cannot fit into
 * `out`.
 */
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

/**
 * Returns a lower bound for an element's encoded size, in both the plain and the structured
 * encoding.
 */
function leastBytesOf(part: unknown): number {
  if (typeof part === 'string') return 1 + part.length;
  if (typeof part !== 'number') return 1;
  if (!Number.isInteger(part)) return 9;
  return Math.abs(part) < 0x100 ? 1 : 3;
}
