/**
 * Copies keys and values from a caller's buffer, such as a log entry, into the store's shared
 * memory. `key-table.ts` shows the layout of a key, and `version.ts` that of a version, which holds
 * a value. These functions only write bytes: `Records` links the result into the store.
 */
import type { Address, MemoryView } from '../memory/memory.ts';
import type { Slab } from '../memory/slab.ts';
import { copyIn, unitCopyBytesMax } from '../memory/unit-copy.ts';
import type { ByteSource } from './key-table.ts';
import { keyHeadBytes, keyWord } from './key-view.ts';
import { valueAt, valueStartOf } from './version.ts';

/** Copies a key into the store's memory, without a version. */
export function writeKey(
  memory: MemoryView,
  slab: Slab,
  { bytes, view }: ByteSource,
  start: number,
  end: number,
): Address {
  const key = allocateKey(memory, slab, end - start);
  const { words } = memory;
  let word = 2 * key + keyWord.text;
  let at = start;
  for (; at + 4 <= end; at += 4) words[word++] = view.getInt32(at, true);
  let tail = 0;
  for (let last = end - 1; last >= at; last -= 1) tail = (tail << 8) | (bytes[last] ?? 0);
  if (at < end) words[word] = tail;
  return key;
}

/** Allocates a key of `length` bytes, and initializes everything but those bytes. */
export function allocateKey(memory: MemoryView, slab: Slab, length: number): Address {
  const key = slab.allocate(keyHeadBytes + length);
  const { words, floats } = memory;
  // Pad the key with zeros, so that it can be compared a word at a time.
  if (length > 0) floats[key + ((keyHeadBytes + length - 1) >> 3)] = 0;
  words[2 * key + keyWord.newest] = 0;
  words[2 * key + keyWord.length] = length;
  words[2 * key + keyWord.published] = 0;
  return key;
}

/** Copies a value into its version. */
export function copyValue(
  source: ByteSource,
  start: number,
  end: number,
  to: MemoryView,
  at: Address,
): void {
  const { bytes, view } = source;
  const hasWholeUnits = end + 8 <= bytes.length;
  if (hasWholeUnits && end - start <= unitCopyBytesMax) copyIn(view, start, end, to, valueAt(at));
  else bytes.copy(to.bytes, valueStartOf(at), start, end);
}
