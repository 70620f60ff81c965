/**
 * The cache's read path. Looks up a key and classifies it as a hit, a load in progress, or a miss.
 *
 * The store key of an entry holds a _record_: either the cached value, or a _load lock_ (`claim`)
 * that `getOrLoad` puts there while it loads the value. A record can link to other keys:
 *
 * - Tags. Each tag's key holds a random token, which the record copies. Invalidating a tag deletes
 *   its key, so the record is valid only while all of its tokens still match.
 * - Chunks, which hold a value that is too large for one key. The entry is a miss if one is gone.
 *
 * `peek` is a synchronous fast path through shared memory, and `find` is the general path. Both
 * record the hit, so that eviction can spare the entry.
 */

import { isThenable } from '../../base/runtime/promises.ts';
import type { Store, Value } from '../../for-features.ts';
import { tagPath } from './format/keys.ts';
import { bytesIn, unpack } from './format/payload.ts';
import {
  hasLinks,
  isExpired,
  kindOf,
  type Links,
  linksOf,
  payloadOf,
  type StoredRecord,
  type TagLink,
} from './format/record.ts';
import type { CacheSpace } from './format/space.ts';
import type { ReadLog } from './read-log.ts';

/**
 * A load lock: the right to fill a key with a loaded value. Overwriting or deleting the key, or
 * invalidating one of `tags`, cancels the lock.
 */
export interface LoadLock {
  readonly token: string;
  readonly tags: readonly TagLink[];
}

export interface Miss {
  readonly kind: 'miss';
  /** The record at the key, if there is one that is no longer valid or lacks a requested tag. */
  readonly stale: StoredRecord | undefined;
  /** The tags of `stale`, if that record is still valid and only lacks a requested tag. */
  readonly validTags?: readonly TagLink[];
}

export type LookupResult =
  | { readonly kind: 'hit'; readonly value: Value }
  | { readonly kind: 'claim'; readonly claim: LoadLock }
  | Miss;

/**
 * The most consecutive reads that use the fast path. `store.peek` never yields to the event loop,
 * so a loop of hits must regularly go through `store.get`, which does.
 */
const peeksInRow = 16;
/**
 * How many reads skip the fast path after `store.peek` throws. In a client process of a shared
 * store it always throws, and each error costs as much as ten reads.
 */
const readsSkippedAfterError = 1_024;
const noTags: readonly string[] = [];

export class Reader {
  readonly #space: CacheSpace;
  readonly #readLog: ReadLog;
  /** Counts consecutive fast-path reads. Negative while the fast path is suspended. */
  #peekCount = 0;

  constructor(space: CacheSpace, readLog: ReadLog) {
    this.#space = space;
    this.#readLog = readLog;
  }

  /**
   * Returns the cached value if shared memory shows a hit immediately. This avoids the promise and
   * the timeout of an asynchronous read, which would cost a third more. `undefined` does not mean a
   * miss: the caller must then use `find`.
   */
  peek(key: string, tags: readonly string[] = noTags): Value | undefined {
    this.#peekCount = this.#peekCount < peeksInRow ? this.#peekCount + 1 : 0;
    if (this.#peekCount <= 0) return undefined;
    const knownStoreKey = this.#readLog.recent.get(key);
    const storeKey = knownStoreKey ?? this.#space.keys.entry(key);
    try {
      const record = this.#peekAt(storeKey);
      if (record === undefined || isExpired(record)) return undefined;
      if (hasLinks(record) || tags.length > 0) {
        const links = linksOf(record);
        // Leave chunked values to `find`. Copying one takes a long time, so the event loop may need
        // to run first.
        if (links.chunks || links.claim || !this.#hasAllTags(links, tags)) return undefined;
        const records = this.#space.linkedKeys(links).map((one) => this.#peekAt(one));
        if (!isValid(links, records)) return undefined;
      }
      if (knownStoreKey === undefined) this.#readLog.addHit(key, storeKey);
      return unpack(kindOf(record), payloadOf(record));
    } catch {
      this.#peekCount = -readsSkippedAfterError;
      return undefined;
    }
  }

  /**
   * Reads a key from `store`, which carries the call's timeout and signal. An entry that lacks one
   * of `tags` is a miss. Every hit in a client process takes this path, so it avoids the overhead
   * of an async function.
   */
  find(key: string, store: Store, tags: readonly string[] = noTags): Promise<LookupResult> {
    const knownStoreKey = this.#readLog.recent.get(key);
    const storeKey = knownStoreKey ?? this.#space.keys.entry(key);
    return store.get(storeKey).then((stored): LookupResult | Promise<LookupResult> => {
      const record = this.#space.fromValue(stored);
      if (record === undefined || isExpired(record)) return { kind: 'miss', stale: record };
      // A load lock (kind `l`) is not a hit.
      if (knownStoreKey === undefined && kindOf(record) !== 'l')
        this.#readLog.addHit(key, storeKey);
      if (hasLinks(record) || tags.length > 0) return this.#resolveLinks(record, store, tags);
      return { kind: 'hit', value: unpack(kindOf(record), payloadOf(record)) };
    });
  }

  #peekAt(storeKey: string): StoredRecord | undefined {
    const stored = this.#space.store.peek(storeKey);
    // A proxy around the store may make every method asynchronous, which rules out the fast path.
    if (isThenable(stored)) throw stored.then(undefined, () => undefined);
    return this.#space.fromValue(stored);
  }

  /** Reads the tags and chunks that a record links to, and classifies the record. */
  async #resolveLinks(
    record: StoredRecord,
    store: Store,
    wanted: readonly string[],
  ): Promise<LookupResult> {
    const links = linksOf(record);
    const { tags = [], chunks, claim } = links;
    const records = await this.#space.readRecords(this.#space.linkedKeys(links), store);
    if (!isValid(links, records)) return { kind: 'miss', stale: record };
    if (!this.#hasAllTags(links, wanted)) return { kind: 'miss', stale: record, validTags: tags };
    if (claim !== undefined) return { kind: 'claim', claim: { token: claim, tags } };
    const parts = chunks && records.slice(tags.length).map((one) => bytesIn(payloadOf(one)));
    const value = unpack(kindOf(record), parts ? Buffer.concat(parts) : payloadOf(record));
    return { kind: 'hit', value };
  }

  /** Whether the links include every wanted tag, so that invalidating any of them takes effect. */
  #hasAllTags({ tags = [] }: Links, wanted: readonly string[]): boolean {
    return wanted.every((tag, at) => {
      const path = tagPath(tag);
      return tags[at]?.[0] === path || tags.some(([other]) => other === path);
    });
  }
}

/**
 * Whether all linked records exist and every tag still has the linked token. Tokens are never
 * reused, so a tag that matches now also matched when the record was read.
 */
function isValid(
  { tags = [] }: Links,
  linked: (StoredRecord | undefined)[],
): linked is StoredRecord[] {
  if (linked.includes(undefined)) return false;
  return tags.every(([, token], at) => payloadOf(linked[at] as StoredRecord) === token);
}
