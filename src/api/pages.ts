/** Reads a range at one revision, page by page. */
import type { CheckedRange, ReadCall } from './call-options.js';
import type { EngineBounds } from './engine-bounds.js';
import { anyKey, keyBytes, spanOfKey } from './key-range.js';
import type { KeySpan, Page, PageQuery } from './operation.js';

export type ReadPage = (query: PageQuery, call: ReadCall) => Promise<Page>;

/** Keeps history for one reader, until it is disposed. */
export interface Hold extends Disposable {
  /**
   * The reader has learnt its revision, and now waits for the program. From now on the signals end
   * the hold, too. So does the garbage collector, if the program drops the reader.
   */
  keep(revision: number, signals: readonly AbortSignal[]): void;
}

/** What a reader of several pages needs of its store. */
export interface Holder {
  /** Keeps the history that a reader needs. An engine that cannot do so returns nothing. */
  readonly hold: (revision: number) => Hold | undefined;
  /** Aborted when the store is closed. */
  readonly closing: AbortSignal;
}

/** Asks for the entry of one key; revision 0 stands for the present. */
export function oneEntry({ start, end }: KeySpan, revision: number): PageQuery {
  return { start, end, limit: 1, isReverse: false, revision, what: 'entries' };
}

/** The pages of a span. Each is read when it is asked for, and the history waits for the last. */
export async function* pagesOf(
  { readPage, bounds }: { readonly readPage: ReadPage; readonly bounds: EngineBounds },
  span: KeySpan,
  call: CheckedRange,
  what: PageQuery['what'],
  holder?: Holder,
): AsyncGenerator<Page> {
  const isReverse = call.reverse;
  let { revision, limit: left } = call;
  let rest = span;
  using hold = holder?.hold(revision);
  for (;;) {
    const limit = Math.min(left, bounds.pageEntriesMax);
    const query = { start: rest.start, end: rest.end, limit, isReverse, revision, what };
    const page = await readPage(query, call);
    left -= page.entries.length;
    const last = page.entries.at(-1);
    const isLast = !page.hasMore || last === undefined || left <= 0;
    revision = page.revision;
    // A caller that names the revision may want to watch from it after the last entry.
    if (isLast && call.revision === 0) hold?.[Symbol.dispose]();
    else hold?.keep(revision, [holder?.closing ?? [], call.signal ?? []].flat());
    yield page;
    if (isLast) return;
    const { start, end } = spanOfKey(keyBytes(last.key, anyKey));
    rest = isReverse ? { start: span.start, end: start } : { start: end ?? start, end: span.end };
  }
}
