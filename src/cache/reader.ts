/** What the record of an entry means for a caller: a hit, a running load, or a miss. */
import type { BalsaStore } from '../api/balsa-store.js';
import type { Value } from '../api/store.js';
import { nowMs } from '../feature/ambient.js';
import type { Hit, Notes } from './notes.js';
import { bytesIn, unpack } from './payload.js';
import {
  expiryOf,
  hasLinks,
  kindOf,
  linksOf,
  pageOf,
  payloadOf,
  type StoredRecord,
  type TagLink,
} from './record.js';
import type { CacheSpace } from './space.js';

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
    const space = this.#space;
    const hit = this.#notes.recent.get(key);
    const storeKey = hit?.storeKey ?? space.keys.entry(key);
    try {
      const stored = space.store.peek(storeKey);
      // A proxy may make every method asynchronous.
      if (stored instanceof Promise) throw stored.catch(() => undefined);
      return this.#plainValue(key, storeKey, space.fromValue(stored), hit);
    } catch {
      this.#turn = -readsAfterRefusal;
      return undefined;
    }
  }

  /** `store`: the view of the call. A hit in a guest comes this way, so it has no async function. */
  find(key: string, store: BalsaStore = this.#space.store): Promise<Found> {
    const hit = this.#notes.recent.get(key);
    const storeKey = hit?.storeKey ?? this.#space.keys.entry(key);
    return store.get(storeKey).then((stored) => {
      const record = this.#space.fromValue(stored);
      const value = this.#plainValue(key, storeKey, record, hit);
      return value === undefined ? this.#follow(storeKey, record, store) : { kind: 'hit', value };
    });
  }

  /** The value, if this record alone shows a hit. */
  #plainValue(
    key: string,
    storeKey: string,
    record: StoredRecord | undefined,
    noted: Hit | undefined,
  ): Value | undefined {
    if (record === undefined || hasLinks(record) || isExpired(record)) return undefined;
    if (noted === undefined) this.#notes.addRecent(key, { storeKey, page: pageOf(record) });
    return unpack(kindOf(record), payloadOf(record));
  }

  /**
   * Reads the tags and chunks of a record. A token never comes back, so a tag that has it now had
   * it when the record was read.
   */
  async #follow(key: string, record: StoredRecord | undefined, store: BalsaStore): Promise<Found> {
    const miss = { kind: 'miss', stale: record } as const;
    if (record === undefined || isExpired(record)) return miss;
    const { keys } = this.#space;
    const { tags = [], chunks, claim } = linksOf(record);
    const tagKeys = tags.map(([path]) => keys.prefix + path);
    const chunkKeys = chunks?.pages.map((_, at) => keys.chunk(chunks.token, at)) ?? [];
    const linkedKeys = [...tagKeys, ...chunkKeys];
    const linked = await this.#space.records(linkedKeys, store);
    if (!linked.every((one) => one !== undefined)) return miss;
    if (tags.some(([, token], at) => payloadOf(linked[at] as StoredRecord) !== token)) return miss;
    if (claim !== undefined) return { kind: 'claim', claim: { token: claim, tags } };
    const { hits } = this.#notes;
    hits.add(pageOf(record), key);
    for (const [at, one] of linked.entries()) hits.add(pageOf(one), linkedKeys[at] as string);
    const parts = linked.slice(tags.length).map((one) => bytesIn(payloadOf(one)));
    const value = unpack(kindOf(record), chunks ? Buffer.concat(parts) : payloadOf(record));
    return { kind: 'hit', value };
  }
}

/** The store deletes the record, too. But etcd does that late, and `peek` may still show it. */
export function isExpired(record: StoredRecord): boolean {
  const expiresAt = expiryOf(record);
  return expiresAt > 0 && expiresAt <= nowMs();
}
