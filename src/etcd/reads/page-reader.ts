/**
 * The read path of the etcd-backed store: reads one page of a range in either order, or counts the
 * range's keys. The keys that implement locks and expired keys are filtered out.
 *
 * The number of entries per page adapts to the average entry size of the previous page, aiming at
 * `pageBytesMax` bytes. A page that still turns out too large is requested again with fewer keys.
 */

import type { CheckedRange, ReadCall } from '../../api/call-options.ts';
import { codecs } from '../../api/codec.ts';
import type { Page, PageQuery } from '../../api/operation.ts';
import { compacted } from '../../api/store-errors.ts';
import type { InTransaction } from '../../api/transactions/run-engine.ts';
import type { Connection } from '../connection/connection.ts';
import { type EntryDecoding, entryOf, keyOnlyEntryOf } from '../entry.ts';
import { etcdErrorIn } from '../failure.ts';
import { isOneKey } from '../key-space.ts';
import { Expiry } from '../leases/expiry.ts';
import { type RangeReader, restartsMax } from '../locks/lock-keys.ts';
import type { Received } from '../protobuf/messages.ts';
import { readPageThatFits } from './page-size-limit.ts';
import { type PageRequest, visibleCount, visiblePage } from './range-filter.ts';
import { ReverseReader } from './reverse-reader.ts';

type PageCall = ReadCall & Partial<CheckedRange> & InTransaction;

export class PageReader {
  readonly #connection: Connection;
  readonly #decoding: EntryDecoding;
  /**
   * The state of descending reads. All pages of one range use the same call object, so it serves as
   * the key.
   */
  readonly #reverseReaders = new WeakMap<ReadCall, ReverseReader>();
  /**
   * The next page's limit for calls that hit an oversized page. Large values lie ahead, so the
   * limit only doubles from page to page.
   */
  readonly #nextLimits = new WeakMap<ReadCall, number>();
  /** The average size of an entry in the last page that had several. */
  #entryBytes = 2 ** 16;

  constructor(connection: Connection, decoding: EntryDecoding) {
    this.#connection = connection;
    this.#decoding = decoding;
  }

  read(query: PageQuery, call: PageCall): Promise<Page> {
    if (call.consistency !== 'stale') return this.#read(query, call);
    return this.#read(query, call).catch((error) => {
      // Behind a load balancer, the revision may come from a member that is further ahead than this
      // one. A linearizable read waits for it.
      if (etcdErrorIn(error) !== 'future') throw error;
      return this.#read(query, { ...call, consistency: 'linearizable' });
    });
  }

  /** Reads a page, and reads it again if keys in it had expired and have been deleted since. */
  async #read(query: PageQuery, call: PageCall): Promise<Page> {
    const connection = this.#connection;
    const isLatest = query.revision === 0;
    // A transaction is retried if one of its later pages has an expired key. All its runs judge
    // expiry by the transaction's start time, because otherwise a steady stream of expiring keys
    // would keep it from finishing.
    const atMs = isLatest
      ? (query.latestAtMs ?? connection.clock.nowMs())
      : (call.beganMs ?? query.latestAtMs);
    if (atMs === undefined) return await this.#filtered(query, call, undefined);
    // The timeout of a count applies to each of its requests.
    const remaining = query.what === 'count' ? () => call : connection.remainderOf(call);
    const isStale = call.consistency === 'stale';
    for (let restarts = 0; ;) {
      const expiry = new Expiry(connection, { remaining, atMs, isStale });
      if (isLatest) this.#reverseReaders.delete(call);
      let page: Page;
      try {
        page = await this.#filtered(query, call, expiry);
      } catch (error) {
        // A compaction has removed the revision between two of the page's requests.
        if (isLatest && etcdErrorIn(error) === 'compacted' && restarts++ < restartsMax) continue;
        throw error;
      }
      const isOutdated = expiry.hasDeleted;
      if (isOutdated && isLatest) continue;
      // The transaction runs again, at a revision without the expired key.
      if (isOutdated && call.beganMs !== undefined)
        throw compacted(page.revision, page.revision + 1);
      const { revision, entries, hasMore, count } = page;
      return { revision, entries, hasMore, count, latestAtMs: atMs, isOutdated };
    }
  }

  async #filtered(query: PageQuery, call: PageCall, expiry: Expiry | undefined): Promise<Page> {
    const { revision, what } = query;
    const { space } = this.#decoding;
    const { limits } = this.#connection;
    // Request at least two entries. Only a page with several updates the size estimate, so a limit
    // of one would never grow again.
    const fittingEntries = Math.max(2, Math.ceil(limits.pageBytesMax / this.#entryBytes));
    const fitting = what === 'entries' ? fittingEntries : limits.pageKeys;
    const span = space.span(query);
    // etcd 3.7 omits lease ids from a keys-only read. For a single key, reading the value too is
    // the cheapest way to get its lease id.
    const needsLease = query.needsLease || (isOneKey(span) && !this.#connection.listsLeases);
    const request = {
      key: span.key,
      rangeEnd: span.rangeEnd,
      limit: Math.min(query.limit, fitting),
      revision,
      serializable: call.consistency === 'stale',
      keysOnly: what === 'keys' && !needsLease,
      countOnly: what === 'count',
    };
    const filter = { hidesLocks: space.hidesLocksIn(span), expiry, read: this.#readFor(call) };
    if (what === 'count' && (filter.hidesLocks || expiry)) {
      const limit = call.limit ?? Number.MAX_SAFE_INTEGER;
      const counted = await visibleCount({ ...request, limit }, filter, limits);
      return { ...counted, entries: [], hasMore: false };
    }
    const source = {
      page: (next: PageRequest) => this.#page(next, query, call, fitting),
      isReverse: query.isReverse,
      limitMax: Math.min(fitting, limits.pageKeys),
    };
    const { header, kvs, more, count } = await visiblePage(source, request, filter);
    if (what === 'entries' && kvs.length > 1) {
      const bytes = kvs.reduce((sum, { key, value }) => sum + key.length + value.length, 0);
      this.#entryBytes = Math.max(1, bytes / kvs.length);
    }
    const decoding = query.isRaw ? { space, codec: codecs.bytes } : this.#decoding;
    const entries = kvs.map((kv) =>
      what === 'keys' ? keyOnlyEntryOf(kv, space) : entryOf(kv, decoding),
    );
    return { revision: revision || (header?.revision ?? 0), entries, hasMore: more, count };
  }

  async #page(
    request: PageRequest,
    query: PageQuery,
    call: ReadCall,
    fitting: number,
  ): Promise<Received<'RangeResponse'>> {
    if (request.limit === 1) return await this.#inOrder(request, query, call, fitting);
    const first = Math.min(request.limit, this.#nextLimits.get(call) ?? request.limit);
    const page = await readPageThatFits({ ...request, limit: first }, (limit) =>
      this.#inOrder({ ...request, limit }, query, call, limit < first ? limit : fitting),
    );
    if (page.limit < request.limit) this.#nextLimits.set(call, 2 * page.limit);
    return page;
  }

  #inOrder(
    request: PageRequest,
    { isReverse }: PageQuery,
    call: ReadCall,
    fitting: number,
  ): Promise<Received<'RangeResponse'>> {
    // A count has no order, and `ReverseReader` would count only the last piece of the range.
    if (!isReverse || request.countOnly) return this.#connection.call('range', request, call);
    const reader = this.#reverseReaders.getOrInsertComputed(
      call,
      () => new ReverseReader(this.#connection),
    );
    return reader.read(request, call, fitting);
  }

  #readFor(call: ReadCall): RangeReader {
    const serializable = call.consistency === 'stale';
    return (request) => this.#connection.call('range', { ...request, serializable }, call);
  }
}
