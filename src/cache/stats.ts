/** The size and the counters of a cache, from its directory. */
import type { BalsaStore } from '../api/balsa-store.js';
import { nowMs } from '../feature/ambient.js';
import { emptyPageBytes, Page } from './format/page.js';
import type { CacheSpace } from './format/space.js';
import { type Bound, type Counts, emptyState, parseState, stateBytes } from './format/state.js';
import type { CacheStats } from './types.js';

/** As much of a handle as the figures need. Its `notes` have what it has not stored yet. */
interface Source {
  readonly space: CacheSpace;
  readonly bound: Pick<Bound, 'in'>;
  readonly notes: { readonly counts: Omit<Counts, 'evictions'> };
}

/** `store`: the view of the call. */
export async function statsOf(source: Source, store: BalsaStore): Promise<CacheStats> {
  const { space, bound, notes } = source;
  const { prefix } = space.keys;
  const text = space.fromValue<string>(await store.get(space.keys.state));
  const state = text === undefined ? emptyState(space) : parseState(text);
  const hits = state.hits + notes.counts.hits;
  const misses = state.misses + notes.counts.misses;
  const loads = state.loads + notes.counts.loads;
  // The state also counts room that is unused, and entries that have expired.
  let bytes = text === undefined ? 0 : stateBytes(space);
  const [now, pageBytes] = [nowMs(), emptyPageBytes(space)];
  for await (const { value } of store.entries({ prefix: `${prefix}p/` })) {
    bytes += pageBytes;
    for (const item of Page.parse(0, space.fromValue<string>(value) ?? '').items.values()) {
      if (item.expiresAt === 0 || item.expiresAt > now) bytes += item.bytes;
    }
  }
  return {
    entries: await store.count({ prefix: `${prefix}e` }),
    bytes,
    bytesMax: bound.in(state),
    hits,
    misses,
    hitRatio: hits === 0 ? 0 : hits / (hits + misses),
    loads,
    evictions: state.evictions,
  };
}
