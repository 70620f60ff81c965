/**
 * Reads the first keys under a prefix, when the client has to carry out a move itself.
 *
 * etcd counts all keys of a range for each read, whatever its limit is. So this remembers a key some
 * way behind the head, and reads only up to there while that gives enough keys.
 */

import { type EngineBounds, engineBounds } from '../engine-bounds.js';
import { anyKey, keyBytes, keyText, spanOf } from '../key-range.js';
import type { Page, PageQuery } from '../operation.js';
import { oneEntry } from '../pages.js';

interface Window {
  readonly end: Uint8Array;
  readsLeft: number;
}

export class HeadReader {
  readonly #windows = new Map<string, Window>();
  readonly #bounds: EngineBounds;

  constructor(bounds: EngineBounds = engineBounds) {
    this.#bounds = bounds;
  }

  async read(
    prefix: Uint8Array,
    wanted: Partial<Pick<PageQuery, 'limit' | 'what' | 'isRaw'>>,
    readPage: (query: PageQuery) => Promise<Page>,
  ): Promise<Page> {
    const { windowKeys, windowReads, windowsMax } = this.#bounds;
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
    // Only etcd says how many keys the range has.
    if (page.count <= windowKeys) return page;
    const { entries } = await readPage({ ...query, what: 'keys', limit: windowKeys });
    const last = entries.at(-1);
    if (windows.size >= windowsMax) windows.clear();
    if (last) windows.set(name, { end: keyBytes(last.key, anyKey), readsLeft: windowReads });
    return page;
  }
}
