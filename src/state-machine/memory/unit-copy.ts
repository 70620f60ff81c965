/**
 * Copies short values into the memory of a store and out of it, 8 bytes at a time.
 *
 * A call into the runtime takes longer than the copy of such a value. The only numbers of 8 bytes
 * that need no allocation are floats. A float keeps its bits unless it is a NaN, so such bytes are
 * copied again as words.
 *
 * Both functions copy whole units, and so up to 7 bytes more than the value has.
 */
import type { Address, MemoryView } from './memory.js';

/** A longer copy is faster by a call into the runtime. */
export const unitCopyBytesMax = 384;

/** Copies the bytes from `start` to `end` of a view to an address. */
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
  // Four at a time, which is quicker than a plain loop.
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

/** Fills the bytes from `start` to `end` of a view with those at an address. */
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
