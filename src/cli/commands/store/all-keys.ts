/**
 * Reads a whole store, including the records of queues, caches and adapters, for the commands that
 * copy or inspect it. A range includes those records only if it starts at their prefix, so the
 * store is read as consecutive ranges, one from each reserved prefix to the next.
 */
import type { KeyRange, RangeOptions, Store, StoreEntry } from '../../../api/store.ts';
import { reservedPrefixes } from '../../../protocol/reserved-keys.ts';

const starts = Object.values(reservedPrefixes);

/** Consecutive ranges that together contain every key except the idempotency records. */
export const allRanges: readonly KeyRange[] = ['', ...starts].map((gte, at) => {
  const lt = starts[at];
  return lt === undefined ? { gte } : { gte, lt };
});

/** Yields the entries of `allRanges` in key order. Pass a `revision` for a consistent snapshot. */
export async function* allEntries<T = Uint8Array>(
  store: Store,
  options?: Omit<RangeOptions, 'limit' | 'reverse'>,
): AsyncGenerator<StoreEntry<T>> {
  for (const range of allRanges) yield* store.entries<T>(range, options);
}

export async function countAll(store: Store, options?: RangeOptions): Promise<number> {
  const counts = await Promise.all(allRanges.map((range) => store.count(range, options)));
  return counts.reduce((sum, count) => sum + count);
}
