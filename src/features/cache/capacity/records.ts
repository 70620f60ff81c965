/** Reads and deletes the records of a cache in bulk. The store tells no size without the value. */
import type { BalsaStore } from '../../../api/balsa-store.js';
import { isRaftError } from '../../../base/errors.js';
import type { StoredRecord } from '../format/record.js';
import { type CacheSpace, requestBytesOf } from '../format/space.js';

/** What a sweep needs to delete a record, and to free its room. */
export interface Item {
  readonly key: string;
  /** 0 for a chunk that was not read. No chunk is written twice, so its delete needs no check. */
  readonly revision: number;
  readonly bytes: number;
}

export interface Scanned extends Item {
  readonly record: StoredRecord;
}

export const pageBytes: number = 2 ** 20;

/** The records from one path up to another. A long scan may go on at a later revision. */
export async function* pagesOf(
  space: CacheSpace,
  [from, to]: readonly [string, string],
  store: BalsaStore = space.store,
): AsyncGenerator<Scanned[]> {
  const { prefix, state } = space.keys;
  let [page, bytesOfPage]: [Scanned[], number] = [[], 0];
  for (let gt = prefix + from; ; ) {
    try {
      // `simulate` knows the calls of a cache by the prefix.
      const range = { prefix, gt, lt: prefix + to };
      for await (const { key, value, revision } of store.entries(range)) {
        gt = key;
        if (key[prefix.length] === state[prefix.length]) continue;
        const record = space.fromValue(value) as StoredRecord;
        const bytes = space.costOfRecord(key, record);
        page.push({ key, revision, bytes, record });
        bytesOfPage += bytes;
        if (page.length < space.limits.pageRecords && bytesOfPage < pageBytes) continue;
        yield page;
        [page, bytesOfPage] = [[], 0];
      }
      if (page.length > 0) yield page;
      return;
    } catch (error) {
      if (!isRaftError(error, 'RAFT_COMPACTED')) throw error;
    }
  }
}

/** The tokens of all large values, with the number of their chunks, or `Infinity` if they have a pin. */
export async function chunkTokensOf({ store, keys }: CacheSpace): Promise<Map<string, number>> {
  const [prefix, tokens] = [`${keys.prefix}c/`, new Map<string, number>()];
  for (let gt = prefix; ; ) {
    try {
      for await (gt of store.keys({ prefix, gt })) {
        const token = gt.slice(prefix.length, gt.lastIndexOf('-'));
        tokens.set(token, gt.endsWith('-') ? Infinity : (tokens.get(token) ?? 0) + 1);
      }
      return tokens;
    } catch (error) {
      if (!isRaftError(error, 'RAFT_COMPACTED')) throw error;
    }
  }
}

/** A key that has changed has lost the counted record, too, and keeps its new one. */
export async function deleteUnchanged(space: CacheSpace, items: readonly Item[]): Promise<void> {
  for (let left of requestsOf(space, items, ({ key }) => key)) {
    while (left.length > 0) {
      const write = space.store.atomic();
      const checked = left.filter(({ revision }) => revision > 0);
      for (const { key, revision } of checked) write.check({ key, revision });
      for (const { key } of left) write.delete(key);
      const { succeeded, entries } = await write.commit();
      if (succeeded) break;
      const now = entries ?? (await Promise.all(checked.map(({ key }) => space.store.entry(key))));
      const changed = new Set(checked.filter(({ revision }, at) => now[at]?.revision !== revision));
      left = left.filter((item) => !changed.has(item));
    }
  }
}

/** Divides a list, so that the keys of each part fit into one request. */
export function* requestsOf<T>(
  { traits, batchBytesMax }: CacheSpace,
  list: readonly T[],
  keyOf: (one: T) => string,
): Generator<T[]> {
  const longest = list.reduce((most, one) => Math.max(most, 2 * requestBytesOf(keyOf(one))), 1);
  const count = Math.min(traits.operationsMax, Math.ceil(batchBytesMax / 2 / longest));
  for (let start = 0; start < list.length; start += count) yield list.slice(start, start + count);
}

export function bytesOf(items: readonly Item[]): number {
  return items.reduce((sum, { bytes }) => sum + bytes, 0);
}
