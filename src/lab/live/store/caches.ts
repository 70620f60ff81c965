/**
 * Lists a store's caches (`balsa/cache`) for the dashboard, ten per page. Each row has the cache's
 * size and statistics, plus its hits and misses in the last minute.
 */
import type { Store } from '../../../api/store.ts';
import { systemClock } from '../../../base/time/clock.ts';
import { cacheNamesFrom, cacheOverviewOf } from '../../../features/cache/overview.ts';
import type { CacheRow, StoreQueries, StoreResponses } from '../../recording/store-view.ts';
import { Growth } from './growth.ts';
import { QueryCache } from './query-cache.ts';

const cachesMax = 10;

export class CacheBrowser {
  /** Rows are memoized because computing a cache's size can require reading all of its records. */
  readonly #rows = new QueryCache<CacheRow>();
  readonly #growth = new Growth();

  async page(store: Store, { from }: StoreQueries['caches']): Promise<StoreResponses['caches']> {
    const names: string[] = [];
    for await (const name of cacheNamesFrom(store, from)) if (names.push(name) > cachesMax) break;
    const rows = names.slice(0, cachesMax).map((name) => {
      return this.#rows.get(name, () => this.#rowOf(store, name));
    });
    return { rows: await Promise.all(rows), next: names[cachesMax] };
  }

  async #rowOf(store: Store, name: string): Promise<CacheRow> {
    const cache = await cacheOverviewOf(store, name);
    const atMs = systemClock.nowMs();
    const recently = (counter: 'hits' | 'misses'): number =>
      this.#growth.record(`${counter} ${name}`, { atMs, total: cache[counter] }).by;
    return { ...cache, recent: { hits: recently('hits'), misses: recently('misses') } };
  }
}
