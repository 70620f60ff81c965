/**
 * Copies short values into and out of a store's shared memory, one _unit_ of 8 bytes at a time.
 *
 * For a short value, a native call such as `Buffer.copy` costs more than the copy itself. The loops
 * here use floats, the only 8-byte numbers that need no allocation. A float keeps its bit pattern
 * unless it is a NaN, so bytes that read as NaN are copied again as 32-bit words.
 *
 * Both functions copy whole units, so they access up to 7 bytes past the end of the value.
 */
import type { Address, MemoryView } from './memory.ts';

/** Above this length, a native copy is faster. */
export const unitCopyBytesMax = 384;

/** Copies the bytes from `start` to `end` of `source` to an address in the store's memory. */
export function copyIn(
  source: DataView,
  start: number,
  end: number,
  memory: MemoryView,
  address: Address,
): void {
  const { floats } = memory;
  let hasNaN = false;
  let from = start;
  let to = address;
  // Unrolled to four units per iteration, which is faster than a plain loop.
  for (; from + 24 < end; from += 32, to += 4) {
    const a = source.getFloat64(from, true);
    const b = source.getFloat64(from + 8, true);
    const c = source.getFloat64(from + 16, true);
    const d = source.getFloat64(from + 24, true);
    floats[to] = a;
    floats[to + 1] = b;
    floats[to + 2] = c;
    floats[to + 3] = d;
    if (Number.isNaN(a) || Number.isNaN(b) || Number.isNaN(c) || Number.isNaN(d)) hasNaN = true;
  }
  for (; from < end; from += 8, to += 1) {
    const unit = source.getFloat64(from, true);
    floats[to] = unit;
    if (Number.isNaN(unit)) hasNaN = true;
  }
  if (!hasNaN) return;
  for (let at = start, word = 2 * address; at < end; at += 4, word += 1) {
    memory.words[word] = source.getInt32(at, true);
  }
}

/** Copies from an address in the store's memory to the bytes from `start` to `end` of `target`. */
export function copyOut(
  memory: MemoryView,
  address: Address,
  target: DataView,
  start: number,
  end: number,
): void {
  const { floats } = memory;
  for (let from = address, to = start; to < end; from += 1, to += 8) {
    const unit = floats[from] as number;
    target.setFloat64(to, unit, true);
    if (!Number.isNaN(unit)) continue;
    target.setInt32(to, memory.words[2 * from] ?? 0, true);
    target.setInt32(to + 4, memory.words[2 * from + 1] ?? 0, true);
  }
}
