/**
 * Reads and guards the ranges that skip the records of queues, caches and adapters
 * (`protocol/reserved-keys.ts`). The engine gets one request or guard for each visible part, so it
 * never scans the records in between. A read with a limit tries its first part alone, because a
 * page such as `{ gt: cursor, limit: 10 }` rarely reaches a reserved prefix.
 */
import { isRaftError } from '../base/errors.ts';
import { visiblePartsOf } from '../protocol/reserved-keys.ts';
import type { ReadCall } from './call-options.ts';
import type { Guard, KeySpan, Page, PageQuery } from './operation.ts';
import { type Holder, oneEntry, type ReadPage } from './pages.ts';
import type { StoreEntry } from './store.ts';

export type RangeGuard = Extract<Guard, { readonly kind: 'range' }>;

/** How often a page is read again if a compaction removes its revision between two parts. */
const restarts = 3;

/** Returns a reader whose pages combine the visible parts of a range, all at one revision. */
export function visibleReader(readPage: ReadPage, hold?: Holder['hold']): ReadPage {
  const readParts = async (parts: KeySpan[], query: PageQuery, call: ReadCall): Promise<Page> => {
    using _hold = query.what === 'count' ? hold?.(query.revision) : undefined;
    if (query.revision !== 0) return await pageOf(readPage, parts, query, call);
    if (query.endsAtLimit && query.what !== 'count') {
      const { start, end } = parts.at(query.isReverse ? -1 : 0) as KeySpan;
      const page = await readPage({ ...query, start, end }, call);
      if (page.entries.length >= query.limit) return { ...page, hasMore: true };
    }
    for (let { latestAtMs } = query, left = restarts; ;) {
      // An engine deletes a range's expired keys only for a read of the latest revision. Such a
      // read of every part therefore comes first, and the newest of their revisions is used.
      const probe = (part: KeySpan): Promise<Page> =>
        readPage({ ...oneEntry(part, 0), what: 'keys', latestAtMs }, call);
      const probes = await Promise.all(parts.map(probe));
      const revision = Math.max(...probes.map((page) => page.revision));
      const isEmpty = probes.map((page) => page.revision === revision && page.entries.length === 0);
      latestAtMs = probes[0]?.latestAtMs;
      try {
        const used = parts.map((part, at) => (isEmpty[at] ? undefined : part));
        const page = await pageOf(readPage, used, { ...query, revision, latestAtMs }, call);
        if (!page.isOutdated) return page;
      } catch (error) {
        if (!isRaftError(error, 'RAFT_COMPACTED') || left-- === 0) throw error;
      }
    }
  };
  return (query, call) => {
    const parts = visiblePartsOf(query);
    return parts[0] === query ? readPage(query, call) : readParts(parts, query, call);
  };
}

/** Fills one page from the parts, at `query.revision`. A part is `undefined` if it has no keys. */
async function pageOf(
  readPage: ReadPage,
  parts: readonly (KeySpan | undefined)[],
  query: PageQuery,
  call: ReadCall,
): Promise<Page> {
  const { revision, latestAtMs, isReverse, limit } = query;
  const counts = parts.map(() => 0);
  let entries: StoreEntry[] = [];
  let [hasMore, isOutdated] = [false, false];
  for (const [at, part] of isReverse ? [...parts.entries()].reverse() : parts.entries()) {
    hasMore ||= part !== undefined && entries.length >= limit;
    if (part === undefined || hasMore) continue;
    const { start, end } = part;
    const page = await readPage({ ...query, start, end, limit: limit - entries.length }, call);
    entries = entries.concat(page.entries);
    counts[at] = page.count;
    hasMore = page.hasMore && page.entries.length > 0;
    isOutdated ||= page.isOutdated === true;
  }
  const count = counts.reduce((sum, one) => sum + one);
  return { revision, entries, hasMore, count, counts, latestAtMs, isOutdated };
}

/** Returns the guards that a span is unchanged. `counts` has the keys of each visible part. */
export function rangeGuards(
  span: KeySpan,
  revision: number,
  counts: readonly number[],
): RangeGuard[] {
  return visiblePartsOf(span).map((part, at) => {
    return { kind: 'range', span: part, revision, count: counts[at] ?? 0 };
  });
}
