/**
 * Derives the ranges and defaults of the cluster options `inflightEntriesMax` and
 * `inflightBytesMax`, which limit how much a leader may send to one follower without an
 * acknowledgement.
 *
 * Nodes exchange entries through a ring buffer in shared memory, and everything in flight must fit
 * into it. The size of that ring, and so both limits, follow from `entryBytesMax`.
 */
import { integer, type Option } from '../base/options/options.ts';

interface EntryLimit {
  readonly entryBytesMax: number;
}

/**
 * Returns the size in bytes of a link's bulk data ring: a power of two that holds at least four
 * maximum-size entry payloads.
 */
export function bulkBytesOf({ entryBytesMax }: EntryLimit): number {
  return 2 ** Math.ceil(Math.log2(4 * entryBytesMax));
}

/**
 * Defines the option that limits the number of entries in flight. The count needs its own limit
 * because each entry has a header, even if its payload is empty.
 */
export function inflightEntriesMax({ entryBytesMax }: EntryLimit): Option<number> {
  const max = Math.floor(entryBytesMax / 32);
  return integer({ min: 1, max, default: Math.min(1_024, max) });
}

/** Defines the option that limits the payload in flight to at most half of the ring. */
export function inflightBytesMax(limit: EntryLimit): Option<number> {
  const max = bulkBytesOf(limit) / 2;
  return integer({ min: 1, max, default: max });
}
