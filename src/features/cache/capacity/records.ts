/**
 * Bulk reads and deletes of a cache's _records_: the store keys that hold its entries, tags, chunks
 * of large values and access reports (lists of recently read keys). Eviction and `stats` use these
 * functions. Measuring a cache requires reading its values, because the store does not report the
 * size of a key.
 */

import { isRaftError } from '../../../base/errors.ts';
import { entryPages, type Store, type StoreEntry } from '../../../for-features.ts';
import { payloadOf, type StoredRecord } from '../format/record.ts';
import { type CacheSpace, requestBytesOf } from '../format/space.ts';

/** What eviction needs to know to delete a record and account for the freed space. */
export interface RecordRef {
  readonly key: string;
  /**
   * The revision that the delete checks, or 0 for a chunk that was not read. A chunk is never
   * rewritten, so deleting it needs no check.
   */
  readonly revision: number;
  readonly bytes: number;
}

export interface ScannedRecord extends RecordRef {
  readonly record: StoredRecord;
}

/** A key with the revision at which its record was written. */
export type RecordVersion = Pick<StoreEntry, 'key' | 'revision'>;

export const pageBytes: number = 2 ** 20;

/**
 * Yields pages of the records whose paths (keys without the cache's prefix) lie strictly between
 * `from` and `to`, skipping the usage counters. If the scan's revision is compacted away, the scan
 * resumes at a later one, so the result is not necessarily a consistent snapshot.
 */
export function pagesOf(
  space: CacheSpace,
  paths: readonly [string, string],
  store: Store = space.store,
): AsyncGenerator<ScannedRecord[]> {
  return pagesFrom(space, paths, {
    store,
    needsValues: true,
    itemOf: (entry) => scannedOf(space, entry),
  });
}

/** Like `pagesOf`, but reads no values. */
export function listedPagesOf(
  space: CacheSpace,
  paths: readonly [string, string],
): AsyncGenerator<RecordVersion[]> {
  return pagesFrom(space, paths, {
    store: space.store,
    needsValues: false,
    itemOf: ({ key, revision }) => ({ key, revision, bytes: 0 }),
  });
}

export function scannedOf(space: CacheSpace, { key, value, revision }: StoreEntry): ScannedRecord {
  const record = space.fromValue(value) as StoredRecord;
  return { key, revision, bytes: space.costOfRecord(key, record), record };
}

interface PageSource<T> {
  readonly store: Store;
  readonly needsValues: boolean;
  readonly itemOf: (entry: StoreEntry) => T;
}

async function* pagesFrom<T extends RecordRef>(
  { keys: { prefix, state }, limits }: CacheSpace,
  [from, to]: readonly [string, string],
  { store, needsValues, itemOf }: PageSource<T>,
): AsyncGenerator<T[]> {
  let [page, bytesOfPage]: [T[], number] = [[], 0];
  for (let gt = prefix + from; ;) {
    try {
      // `prefix` is included because `simulate` uses it to recognize the cache's calls.
      const range = { prefix, gt, lt: prefix + to };
      for await (const { entries } of entryPages(store, range, { needsValues })) {
        for (const entry of entries) {
          gt = entry.key;
          if (gt[prefix.length] === state[prefix.length]) continue;
          const item = itemOf(entry);
          page.push(item);
          bytesOfPage += item.bytes;
          if (page.length < limits.pageRecords && bytesOfPage < pageBytes) continue;
          yield page;
          [page, bytesOfPage] = [[], 0];
        }
      }
      if (page.length > 0) yield page;
      return;
    } catch (error) {
      if (!isRaftError(error, 'RAFT_COMPACTED')) throw error;
    }
  }
}

/**
 * Deletes the records whose keys have not changed since they were read. A changed key keeps its new
 * record. The scanned record is gone in either case, so the caller can count all items as freed.
 */
export async function deleteUnchanged(
  space: CacheSpace,
  items: readonly RecordRef[],
): Promise<void> {
  for (let left of splitIntoRequests(space, items, ({ key }) => key)) {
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

/** By a tag's path, the token that the tag holds now, or `undefined` if it was invalidated. */
export type TagTokens = ReadonlyMap<string, unknown>;

export async function readTagTokens(space: CacheSpace, all: readonly string[]): Promise<TagTokens> {
  const keyOf = (path: string): string => space.keys.prefix + path;
  const tokens = new Map<string, unknown>();
  for (const paths of splitIntoRequests(space, all, keyOf)) {
    const records = await space.readRecords(paths.map(keyOf));
    for (const [at, path] of paths.entries()) {
      tokens.set(path, records[at] && payloadOf(records[at]));
    }
  }
  return tokens;
}

/** Splits a list into parts whose keys each fit in one request. */
export function* splitIntoRequests<T>(
  { traits, batchBytesMax }: CacheSpace,
  list: readonly T[],
  keyOf: (one: T) => string,
): Generator<T[]> {
  const longest = list.reduce((most, one) => Math.max(most, 2 * requestBytesOf(keyOf(one))), 1);
  const count = Math.min(traits.operationsMax, Math.ceil(batchBytesMax / 2 / longest));
  for (let start = 0; start < list.length; start += count) yield list.slice(start, start + count);
}

export function bytesOf(items: readonly RecordRef[]): number {
  return items.reduce((sum, { bytes }) => sum + bytes, 0);
}
