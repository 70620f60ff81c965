/**
 * Efficiently reads the first keys under a prefix, for a `move` (`move-plan.ts`). A move renames
 * those keys, as a queue does when it takes its next jobs.
 *
 * etcd counts all keys in the range on every read, regardless of the limit, so reading the start of
 * a large prefix is slow. `HeadReader` therefore remembers a key some way past the start (the end
 * of a window), and reads only up to that key for as long as that returns enough keys.
 */

import { anyKey, keyBytes, keyText, spanOf } from '../../api/key-range.ts';
import type { Page, PageQuery } from '../../api/operation.ts';
import { oneEntry } from '../../api/pages.ts';
import type { EtcdLimits } from '../limits.ts';

interface Window {
  readonly end: Uint8Array;
  readsLeft: number;
}

export class HeadReader {
  readonly #windows = new Map<string, Window>();
  readonly #limits: EtcdLimits;

  constructor(limits: EtcdLimits) {
    this.#limits = limits;
  }

  async read(
    prefix: Uint8Array,
    wanted: Partial<Pick<PageQuery, 'limit' | 'what' | 'isRaw'>>,
    readPage: (query: PageQuery) => Promise<Page>,
  ): Promise<Page> {
    const { windowKeys, windowReads, windowsMax } = this.#limits;
    const windows = this.#windows;
    const name = keyText(prefix);
    const query = { ...oneEntry(spanOf({ prefix }, anyKey), 0), ...wanted };
    const window = windows.get(name);
    if (window && window.readsLeft > 0) {
      window.readsLeft -= 1;
      const page = await readPage({ ...query, end: window.end });
      if (page.hasMore) return page;
    }
    windows.delete(name);
    const page = await readPage(query);
    if (page.count <= windowKeys) return page;
    const { entries } = await readPage({ ...query, what: 'keys', limit: windowKeys });
    const last = entries.at(-1);
    if (windows.size >= windowsMax) windows.clear();
    if (last) windows.set(name, { end: keyBytes(last.key, anyKey), readsLeft: windowReads });
    return page;
  }
}
