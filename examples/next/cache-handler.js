/** A `cacheHandler` for Next.js 16.5. All processes share its pages, data and revalidations. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { getStore } from './store.js';
import { bounds, getCache, isValid, readCounters, revalidate } from './tags.js';

/** The build writes its pages to files, and may run where there is no store. */
const isBuild = process.env.NEXT_PHASE === 'phase-production-build';

let buildId;

/** Next.js makes one for each request. */
export default class CacheHandler {
  #serverDistDir;
  /** A promise of the counters, as they were before this request rendered anything. */
  #began;

  constructor({ serverDistDir }) {
    this.#serverDistDir = serverDistDir;
  }

  async get(key, { kind, tags = [], softTags = [] }) {
    if (isBuild) return null;
    try {
      const pages = await getCache();
      this.#began ??= readCounters();
      const reading = pages.get(this.#keyOf(key, kind), bounds);
      const [entry] = await Promise.all([reading, this.#began]);
      if (entry === undefined) return null;
      if (!(await isValid([...entry.tags, ...tags, ...softTags], entry.began))) return null;
      const { value, lastModified, cacheControl } = entry;
      return { value, lastModified, cacheControl };
    } catch (error) {
      console.error('The cache could not be read:', error);
      return null;
    }
  }

  /** `value` is `null` for a page that was not found. Next.js logs an error of this method. */
  async set(key, value, { tags: ofData = [], cacheControl }) {
    if (isBuild) return;
    const pages = await getCache();
    const cacheKey = this.#keyOf(key, value?.kind);
    // Without an earlier `get`, nothing says how old the value is.
    if (this.#began === undefined) return void (await pages.delete(cacheKey, bounds));
    const ofPage = value?.headers?.['x-next-cache-tags']?.split(',') ?? [];
    const tags = [...ofData, ...ofPage];
    const began = await this.#began;
    // This also gives new tags their numbers, before further revalidations raise the counters.
    if (!(await isValid(tags, began))) return;
    const entry = { value, lastModified: Date.now(), cacheControl, tags, began };
    await pages.set(cacheKey, entry, bounds);
  }

  /** It has no timeout: a revalidation that comes late is better than one that is lost. */
  async revalidateTag(given) {
    if (isBuild) return;
    const tags = [given].flat();
    const store = await getStore();
    try {
      await store.transaction((tx) => revalidate(tags, tx));
    } catch {
      // A full store may refuse the counter. Without the cache it has room, and no old page.
      await (await getCache()).clear();
      await store.transaction((tx) => revalidate(tags, tx));
    }
  }

  resetRequestCache() {}

  /** A page names the scripts of its build. Data outlasts a deployment. */
  #keyOf(key, kind) {
    if (kind === 'FETCH') return `data/${key}`;
    buildId ??= readFileSync(join(this.#serverDistDir, '../BUILD_ID'), 'utf8');
    return `page/${buildId}${key}`;
  }
}
