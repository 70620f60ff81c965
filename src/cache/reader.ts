/** What the record of an entry means for a caller: a hit, a running load, or a miss. */
import type { BalsaStore } from '../api/balsa-store.js';
import type { Value } from '../api/store.js';
import { nowMs } from '../feature/ambient.js';
import type { Notes } from './notes.js';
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

export type Found =
  | { readonly kind: 'hit'; readonly value: Value }
  | { readonly kind: 'claim'; readonly claim: Claim }
  /** `stale`: the record that is there, but is no longer valid. */
  | { readonly kind: 'miss'; readonly stale: StoredRecord | undefined };

export class Reader {
  readonly #space: CacheSpace;
  readonly #notes: Notes;

  constructor(space: CacheSpace, notes: Notes) {
    this.#space = space;
    this.#notes = notes;
  }

  /** The value, if this record alone shows a hit. */
  plainValue(key: string, record: StoredRecord | undefined): Value | undefined {
    if (record === undefined || hasLinks(record) || isExpired(record)) return undefined;
    this.#notes.hits.add(pageOf(record), key);
    return unpack(kindOf(record), payloadOf(record));
  }

  async find(key: string): Promise<Found> {
    return await this.follow(key, this.#space.fromValue(await this.#space.store.get(key)));
  }

  /**
   * Reads the tags and chunks of a record. A token never comes back, so a tag that has it now had
   * it when the record was read.
   */
  async follow(key: string, record: StoredRecord | undefined, store?: BalsaStore): Promise<Found> {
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

/** The store deletes the record, too. But etcd does that late. */
export function isExpired(record: StoredRecord): boolean {
  const expiresAt = expiryOf(record);
  return expiresAt > 0 && expiresAt <= nowMs();
}
