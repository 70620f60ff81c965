/** The keys of a cache, as the observer's watch gives them, and what must hold at each revision. */
import { pageIn } from '../../../src/cache/format/keys.js';
import { emptyPageBytes, Page } from '../../../src/cache/format/page.js';
import { kindOf, pageOf } from '../../../src/cache/format/record.js';
import { CacheSpace } from '../../../src/cache/format/space.js';
import { parseState, stateBytes } from '../../../src/cache/format/state.js';
import { cacheLimits } from '../../../src/cache/limits.js';
import { codecs } from '../../../src/protocol/codecs.js';
import { cacheName } from './methods.js';

export const prefix = `balsa-cache/v1/${cacheName}/`;

interface Stored {
  /** As the store counts them. The cache's own sums have no part in this. */
  readonly bytes: number;
  readonly text: string;
  readonly page?: Page;
  readonly leaseId?: string;
}

export class Directory {
  /** By the key without its prefix. */
  readonly #keys = new Map<string, Stored>();
  readonly #space: CacheSpace;

  constructor(codec: string) {
    const traits = { codec: codecs[codec], valueBytesMax: 2 ** 19, writeBytesMax: 2 ** 20 };
    this.#space = new CacheSpace(undefined, cacheName, traits, cacheLimits);
  }

  get bytes(): number {
    return [...this.#keys.values()].reduce((sum, { bytes }) => sum + bytes, 0);
  }

  get isEmpty(): boolean {
    return this.#keys.size === 0;
  }

  get entryCount(): number {
    return [...this.#keys.keys()].filter((path) => path.startsWith('e')).length;
  }

  /** By key, the lease of each claim of a load. */
  get claims(): Map<string, string> {
    const isClaim = ([path, { text }]) => path.startsWith('e') && kindOf(text) === 'l';
    const claims = [...this.#keys].filter(isClaim);
    return new Map(claims.map(([path, { leaseId }]) => [prefix + path, leaseId]));
  }

  keyOf(key: string): string {
    return this.#space.keys.entry(key);
  }

  /** Returns the text of the new value, without a payload of bytes. */
  apply({ key, value, leaseId, expiresAt }): string | undefined {
    const path = key.slice(prefix.length);
    if (value === undefined) return void this.#keys.delete(path);
    const record = this.#space.fromValue(value);
    const text = typeof record === 'string' ? record : record[0];
    const ends = leaseId !== undefined || expiresAt !== undefined;
    const valueBytes = this.#space.traits.codec.encode(value).length;
    const bytes = Buffer.byteLength(key) + valueBytes + (ends ? 40 : 32);
    const page = path.startsWith('p/') ? Page.parse(pageIn(key), text) : undefined;
    this.#keys.set(path, { bytes, text, page, leaseId });
    return text;
  }

  /** What is inconsistent, if anything is. */
  flaw(): string | undefined {
    if (this.isEmpty) return undefined;
    if (!this.#keys.has('state')) return `there is no state beside ${[...this.#keys.keys()]}`;
    const pages = new Map<number, Page>();
    for (const { page } of this.#keys.values()) if (page) pages.set(page.id, page);
    return this.#flawOfSums(pages) ?? this.#flawOfRecords(pages) ?? this.#flawOfIndexes(pages);
  }

  #flawOfSums(pages: Map<number, Page>): string | undefined {
    const state = parseState(this.#keys.get('state').text);
    let sum = stateBytes(this.#space) + pages.size * emptyPageBytes(this.#space);
    for (const { id, room, items } of pages.values()) {
      if (room === 0 && items.size === 0) return `page ${id} is empty`;
      if (id >= state.nextPage) return `page ${id} is not below nextPage, ${state.nextPage}`;
      sum += [...items.values()].reduce((all, { bytes }) => all + bytes, room);
    }
    if (sum !== state.bytes) return `the state has ${state.bytes} bytes, and the pages ${sum}`;
    return this.bytes > sum ? `the keys take ${this.bytes} bytes, and ${sum} are paid` : undefined;
  }

  #flawOfRecords(pages: Map<number, Page>): string | undefined {
    for (const [path, { bytes, text }] of this.#keys) {
      if (!/^[etc][/#]/.test(path)) continue;
      const paid = pages.get(pageOf(text))?.items.get(path)?.bytes ?? 0;
      if (paid < bytes)
        return `${path} takes ${bytes} bytes, and page ${pageOf(text)} pays ${paid}`;
    }
    return undefined;
  }

  #flawOfIndexes(pages: Map<number, Page>): string | undefined {
    const { keys } = this.#space;
    const wanted = [...pages.values()].flatMap(({ id, room, roomPriority, items }) => {
      const all = [...items.values()];
      const priority = Math.min(room ? roomPriority : Infinity, ...all.map((one) => one.priority));
      const expiry = Math.min(...all.map(({ expiresAt }) => expiresAt || Infinity));
      const byExpiry = expiry < Infinity ? [keys.byExpiry(expiry, id)] : [];
      return [keys.byPriority(priority, id), ...byExpiry].map((key) => keys.pathOf(key));
    });
    const found = [...this.#keys.keys()].filter((path) => /^[ox]\//.test(path));
    const isSame = `${wanted.sort()}` === `${found.sort()}`;
    return isSame ? undefined : `the indexes have ${found}, and the pages need ${wanted}`;
  }
}
