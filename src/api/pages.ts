/**
 * Paginated range reads for `store.entries`, `store.keys` and transactions. `pagesOf` reads all
 * pages at the revision of the first one, so the result is a consistent snapshot. A `Hold` keeps
 * the store from compacting that revision in the meantime.
 */
import type { CheckedRange, ReadCall } from './call-options.ts';
import type { EngineLimits } from './engine-limits.ts';
import { anyKey, keyBytes, spanOfKey } from './key-range.ts';
import type { KeySpan, Page, PageQuery } from './operation.ts';

export type ReadPage = (query: PageQuery, call: ReadCall) => Promise<Page>;

/** Keeps the store from compacting the history that one reader needs, until it is disposed. */
export interface Hold extends Disposable {
  /**
   * Pins the hold to the revision that the reader has learned, before the reader yields to the
   * application. From then on, the hold is also released if one of `signals` is aborted, or if the
   * application drops the reader and it is garbage collected.
   */
  keep(revision: number, signals: readonly AbortSignal[]): void;
}

/** What a multi-page read needs from its store. */
export interface Holder {
  /**
   * Holds the history from a revision on (0 for the latest). Returns `undefined` if the engine does
   * not support holds.
   */
  readonly hold: (revision: number) => Hold | undefined;
  /** Aborted when the store is closed. */
  readonly closing: AbortSignal;
}

/** Returns the query for the entry of a single key. Revision 0 means the latest. */
export function oneEntry({ start, end }: KeySpan, revision: number): PageQuery {
  return { start, end, limit: 1, isReverse: false, revision, what: 'entries' };
}

/**
 * Yields the pages of a span, reading each one on demand. With a `holder`, the revision is held
 * until the last page has been read.
 */
export async function* pagesOf(
  { readPage, bounds }: { readonly readPage: ReadPage; readonly bounds: EngineLimits },
  span: KeySpan,
  call: CheckedRange,
  what: PageQuery['what'],
  holder?: Holder,
): AsyncGenerator<Page> {
  const isReverse = call.reverse;
  let { revision, limit: left } = call;
  let rest = span;
  let latestAtMs: number | undefined;
  using hold = holder?.hold(revision);
  for (;;) {
    const limit = Math.min(left, bounds.pageEntriesMax);
    const query = {
      start: rest.start,
      end: rest.end,
      limit,
      endsAtLimit: limit === left,
      isReverse,
      revision,
      what,
      latestAtMs,
    };
    const page = await readPage(query, call);
    left -= page.entries.length;
    const last = page.entries.at(-1);
    const isLast = !page.hasMore || last === undefined || left <= 0;
    ({ revision, latestAtMs } = page);
    // A caller that passed a revision may want to watch from it after the last entry, so keep the
    // hold in that case.
    if (isLast && call.revision === 0) hold?.[Symbol.dispose]();
    else hold?.keep(revision, [holder?.closing ?? [], call.signal ?? []].flat());
    yield page;
    if (isLast) return;
    const { start, end } = spanOfKey(keyBytes(last.key, anyKey));
    rest = isReverse ? { start: span.start, end: start } : { start: end ?? start, end: span.end };
  }
}
