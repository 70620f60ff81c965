/**
 * Converts a stored cache from key layout 1, which balsa 0.5.0 wrote.
 *
 * Both layouts store entries in the same way, but account for space differently. Layout 1 groups
 * records into _pages_, lists them in a _directory_ (the keys `o/`, `p/` and `x/`), and keeps their
 * total size in the `bytes` field of the `state` key. Releases 0.6.0 and 0.7.0 leave one of those
 * pages in the store when they open such a cache.
 */
import type { CacheSpace } from './format/space.ts';
import { UsageCounters } from './format/usage-counters.ts';

const directoryPaths = ['o/', 'p/', 'x/'];

/**
 * Reads the usage counters of a cache, after converting it if necessary. The conversion deletes the
 * page directory, and then adds `bytes` to the space that the counters report as used. That may
 * overstate the size, which only makes the next eviction pass measure the cache sooner.
 *
 * The `state` key changes last, so the next reader completes a conversion that was interrupted.
 */
export async function readConvertedCounters(space: CacheSpace): Promise<UsageCounters> {
  for (;;) {
    const usageCounters = await UsageCounters.read(space);
    const { kind, state, eviction } = usageCounters;
    if (state.bytes === 0 && state.nextPage === 0) return usageCounters;
    await Promise.all(
      directoryPaths.map((path) => space.store.delete({ prefix: space.keys.prefix + path })),
    );
    // If the counters are missing, `withState` creates them from `state.bytes`.
    const write = usageCounters.withState({ bytes: 0, nextPage: 0 });
    const hasCounters = kind === 'whole';
    if (hasCounters) usageCounters.withEviction({ freed: eviction.freed - state.bytes }, write);
    await write.commit(hasCounters ? { reserveBytes: 0 } : undefined);
  }
}
