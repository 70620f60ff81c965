/** The ranges of the replication window. Everything in flight must fit into the ring of a link. */
import { type Option, whole } from '../base/options/options.js';

interface EntryLimit {
  readonly entryBytesMax: number;
}

/** Capacity of the bulk ring of a link: room for several of the largest frames. */
export function bulkBytesOf({ entryBytesMax }: EntryLimit): number {
  return 2 ** Math.ceil(Math.log2(4 * entryBytesMax));
}

/** Each entry in a frame has a header, even if its payload is empty. */
export function inflightEntriesMax({ entryBytesMax }: EntryLimit): Option<number> {
  const max = Math.floor(entryBytesMax / 32);
  return whole({ min: 1, max, default: Math.min(1_024, max) });
}

export function inflightBytesMax(limit: EntryLimit): Option<number> {
  const max = bulkBytesOf(limit) / 2;
  return whole({ min: 1, max, default: max });
}
