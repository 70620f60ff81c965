/** What the record of an entry means for a caller: a hit, a running load, or a miss. */
import type { BalsaStore } from '../api/balsa-store.js';
import type { Value } from '../api/store.js';
import { nowMs } from '../feature/ambient.js';
import { isThenable } from '../runtime/promises.js';
import { bytesIn, unpack } from './format/payload.js';
import {
  expiryOf,
  hasLinks,
  kindOf,
  type Links,
  linksOf,
  pageOf,
  payloadOf,
  type StoredRecord,
  type TagLink,
} from './format/record.js';
import type { CacheSpace } from './format/space.js';
import type { Hit, Notes } from './notes.js';

/** The right to fill a key. A write, a delete or an invalidation ends it. */
export interface Claim {
  readonly token: string;
  readonly tags: readonly TagLink[];
}

export interface Miss {
  readonly kind: 'miss';
  /** The record that is there, but is no longer valid. */
  readonly stale: StoredRecord | undefined;
}

export type Found =
  | { readonly kind: 'hit'; readonly value: Value }
  | { readonly kind: 'claim'; readonly claim: Claim }
  | Miss;

/** The tags and then the chunks of a record, as they were read after it. */
interface Linked {
  readonly links: Links;
  readonly keys: readonly string[];
  readonly records: readonly (StoredRecord | undefined)[];
}

/** Only `get` lets the event loop run between reads, so it has to come regularly. */
const peeksInRow = 16;
/** A guest refuses each `peek`, and an error costs as much as ten reads. */
const readsAfterRefusal = 1_024;

export class Reader {
  readonly #space: CacheSpace;
  readonly #notes: Notes;
  #turn = 0;

  constructor(space: CacheSpace, notes: Notes) {
    this.#space = space;
    this.#notes = notes;
  }

  /**
   * The value, if shared memory shows a hit at once. That saves the promise and the timeout of a
   * read, which would cost a third more. `undefined` means that the caller has to ask.
   */
  peek(key: string): Value | undefined {
    this.#turn = this.#turn < peeksInRow ? this.#turn + 1 : 0;
    if (this.#turn <= 0) return undefined;
    const hit = this.#notes.recent.get(key);
    const storeKey = hit?.storeKey ?? this.#space.keys.entry(key);
    try {
      const record = this.#peekAt(storeKey);
      if (record === undefined || isExpired(record)) return undefined;
      if (!hasLinks(record)) return this.#plainValue(key, storeKey, record, hit);
      const links = linksOf(record);
      // To copy a large value takes long, so the event loop may have to run first.
      if (links.chunks) return undefined;
      const keys = this.#keysOf(links);
      const records = keys.map((one) => this.#peekAt(one));
      const found = this.#linkedValue(storeKey, record, { links, keys, records });
      return found.kind === 'hit' ? found.value : undefined;
    } catch {
      this.#turn = -readsAfterRefusal;
      return undefined;
    }
  }

  /** `store`: the view of the call. A hit in a guest comes this way, so it has no async function. */
  find(key: string, store: BalsaStore = this.#space.store): Promise<Found> {
    const hit = this.#notes.recent.get(key);
    const storeKey = hit?.storeKey ?? this.#space.keys.entry(key);
    return store.get(storeKey).then((stored): Found | Promise<Found> => {
      const record = this.#space.fromValue(stored);
      if (record === undefined || isExpired(record)) return { kind: 'miss', stale: record };
      if (hasLinks(record)) return this.#follow(storeKey, record, store);
      return { kind: 'hit', value: this.#plainValue(key, storeKey, record, hit) };
    });
  }

  #peekAt(storeKey: string): StoredRecord | undefined {
    const stored = this.#space.store.peek(storeKey);
    // A proxy may make every method asynchronous.
    if (isThenable(stored)) throw stored.then(undefined, () => undefined);
    return this.#space.fromValue(stored);
  }

  /** The value of a record without links. */
  #plainValue(key: string, storeKey: string, record: StoredRecord, noted: Hit | undefined): Value {
    if (noted === undefined) this.#notes.addRecent(key, { storeKey, page: pageOf(record) });
    return unpack(kindOf(record), payloadOf(record));
  }

  async #follow(storeKey: string, record: StoredRecord, store: BalsaStore): Promise<Found> {
    const links = linksOf(record);
    const keys = this.#keysOf(links);
    const records = await this.#space.records(keys, store);
    return this.#linkedValue(storeKey, record, { links, keys, records });
  }

  #keysOf({ tags = [], chunks }: Links): string[] {
    const { keys } = this.#space;
    const tagKeys = tags.map(([path]) => keys.prefix + path);
    if (chunks === undefined) return tagKeys;
    return [...tagKeys, ...chunks.pages.map((_, at) => keys.chunk(chunks.token, at))];
  }

  /** A token never comes back, so a tag that has it now had it when the record was read. */
  #linkedValue(storeKey: string, record: StoredRecord, { links, keys, records }: Linked): Found {
    const { tags = [], chunks, claim } = links;
    const miss = { kind: 'miss', stale: record } as const;
    if (!records.every((one) => one !== undefined)) return miss;
    if (tags.some(([, token], at) => payloadOf(records[at] as StoredRecord) !== token)) return miss;
    if (claim !== undefined) return { kind: 'claim', claim: { token: claim, tags } };
    const { hits } = this.#notes;
    hits.add(pageOf(record), storeKey);
    for (const [at, one] of records.entries()) hits.add(pageOf(one), keys[at] as string);
    const parts = chunks && records.slice(tags.length).map((one) => bytesIn(payloadOf(one)));
    const value = unpack(kindOf(record), parts ? Buffer.concat(parts) : payloadOf(record));
    return { kind: 'hit', value };
  }
}

/** The store deletes the record, too. But etcd does that late, and `peek` may still show it. */
export function isExpired(record: StoredRecord): boolean {
  const expiresAt = expiryOf(record);
  return expiresAt > 0 && expiresAt <= nowMs();
}
