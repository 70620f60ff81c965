/** What the record of an entry means for a caller: a hit, a running load, or a miss. */

import type { BalsaStore } from '../../api/balsa-store.js';
import type { Value } from '../../api/store.js';
import { isThenable } from '../../base/runtime/promises.js';
import { tagPath } from './format/keys.js';
import { bytesIn, unpack } from './format/payload.js';
import {
  hasLinks,
  isExpired,
  kindOf,
  type Links,
  linksOf,
  payloadOf,
  type StoredRecord,
  type TagLink,
} from './format/record.js';
import type { CacheSpace } from './format/space.js';
import type { Notes } from './notes.js';

/** The right to fill a key. A write, a delete or an invalidation ends it. */
export interface Claim {
  readonly token: string;
  readonly tags: readonly TagLink[];
}

export interface Miss {
  readonly kind: 'miss';
  /** The record that is there, but is no longer valid, or lacks a tag of the call. */
  readonly stale: StoredRecord | undefined;
  /** The tags of `stale` if that record is still valid, and only lacks a tag of the call. */
  readonly validTags?: readonly TagLink[];
}

export type Found =
  | { readonly kind: 'hit'; readonly value: Value }
  | { readonly kind: 'claim'; readonly claim: Claim }
  | Miss;

/** Only `get` lets the event loop run between reads, so it has to come regularly. */
const peeksInRow = 16;
/** A guest refuses each `peek`, and an error costs as much as ten reads. */
const readsAfterRefusal = 1_024;
const noTags: readonly string[] = [];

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
  peek(key: string, tags: readonly string[] = noTags): Value | undefined {
    this.#turn = this.#turn < peeksInRow ? this.#turn + 1 : 0;
    if (this.#turn <= 0) return undefined;
    const noted = this.#notes.recent.get(key);
    const storeKey = noted ?? this.#space.keys.entry(key);
    try {
      const record = this.#peekAt(storeKey);
      if (record === undefined || isExpired(record)) return undefined;
      if (hasLinks(record) || tags.length > 0) {
        const links = linksOf(record);
        // To copy a large value takes long, so the event loop may have to run first.
        if (links.chunks || links.claim || !this.#covers(links, tags)) return undefined;
        const records = this.#space.linkedKeys(links).map((one) => this.#peekAt(one));
        if (!isValid(links, records)) return undefined;
      }
      if (noted === undefined) this.#notes.addHit(key, storeKey);
      return unpack(kindOf(record), payloadOf(record));
    } catch {
      this.#turn = -readsAfterRefusal;
      return undefined;
    }
  }

  /** `store`: the view of the call. A hit in a guest comes this way, so it has no async function. */
  find(key: string, store: BalsaStore, tags: readonly string[] = noTags): Promise<Found> {
    const noted = this.#notes.recent.get(key);
    const storeKey = noted ?? this.#space.keys.entry(key);
    return store.get(storeKey).then((stored): Found | Promise<Found> => {
      const record = this.#space.fromValue(stored);
      if (record === undefined || isExpired(record)) return { kind: 'miss', stale: record };
      if (noted === undefined && kindOf(record) !== 'l') this.#notes.addHit(key, storeKey);
      if (hasLinks(record) || tags.length > 0) return this.#follow(record, store, tags);
      return { kind: 'hit', value: unpack(kindOf(record), payloadOf(record)) };
    });
  }

  #peekAt(storeKey: string): StoredRecord | undefined {
    const stored = this.#space.store.peek(storeKey);
    // A proxy may make every method asynchronous.
    if (isThenable(stored)) throw stored.then(undefined, () => undefined);
    return this.#space.fromValue(stored);
  }

  async #follow(
    record: StoredRecord,
    store: BalsaStore,
    wanted: readonly string[],
  ): Promise<Found> {
    const links = linksOf(record);
    const { tags = [], chunks, claim } = links;
    const records = await this.#space.records(this.#space.linkedKeys(links), store);
    if (!isValid(links, records)) return { kind: 'miss', stale: record };
    if (!this.#covers(links, wanted)) return { kind: 'miss', stale: record, validTags: tags };
    if (claim !== undefined) return { kind: 'claim', claim: { token: claim, tags } };
    const parts = chunks && records.slice(tags.length).map((one) => bytesIn(payloadOf(one)));
    const value = unpack(kindOf(record), parts ? Buffer.concat(parts) : payloadOf(record));
    return { kind: 'hit', value };
  }

  /** Whether the invalidation of each wanted tag would end a record with these links. */
  #covers({ tags = [] }: Links, wanted: readonly string[]): boolean {
    return wanted.every((tag, at) => {
      const path = tagPath(tag);
      return tags[at]?.[0] === path || tags.some(([other]) => other === path);
    });
  }
}

/** A token never comes back, so a tag that has it now had it when the record was read. */
function isValid(
  { tags = [] }: Links,
  linked: (StoredRecord | undefined)[],
): linked is StoredRecord[] {
  if (linked.includes(undefined)) return false;
  return tags.every(([, token], at) => payloadOf(linked[at] as StoredRecord) === token);
}
