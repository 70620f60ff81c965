/**
 * The internal limits and batch sizes of the etcd-backed store, with their defaults. They are not
 * user options. Simulations substitute tiny values to exercise the edge cases. Stores that use the
 * same etcd do not have to agree on them.
 */

export interface EtcdLimits {
  /**
   * The maximum number of requests in flight, not counting watches and lease renewals
   * (`connection/request-limiter.ts`).
   */
  readonly requestsMax: number;
  /**
   * The number of calls that `CallQueue` runs concurrently when it throttles. In a larger burst,
   * each call would take so long that it is resent, and leases would expire.
   */
  readonly runningMax: number;

  // ── reads ──
  /** The target size of a page of entries, estimated from the entry sizes of the previous page. */
  readonly pageBytesMax: number;
  /** A larger page is rejected and requested again with fewer keys (`reads/page-size-limit.ts`). */
  readonly responseBytesMax: number;
  /** The number of keys in a keys-only page. */
  readonly pageKeys: number;
  /**
   * A long scan enlarges its pages so that about this many cover the rest of the range, because
   * etcd walks the entire remaining range for every page.
   */
  readonly scanPagesMax: number;
  /** The most pages' worth of entries that etcd may load to serve one page in descending order. */
  readonly pagesLoadedMax: number;
  /**
   * If a range is too large for `pagesLoadedMax`, it is split at up to this many cut points of each
   * of the two kinds (`reads/reverse-reader.ts`).
   */
  readonly cutsMax: number;
  /**
   * The size of a read window, in keys. A move reads only this far into its prefix
   * (`plans/head-reader.ts`).
   */
  readonly windowKeys: number;
  /**
   * The number of reads before a window is recomputed, since many keys may have been added to it.
   */
  readonly windowReads: number;
  /** The maximum number of prefixes that have a window. */
  readonly windowsMax: number;
  /** The largest value that is read again and compared to detect a restore (`restore-check.ts`). */
  readonly witnessBytesMax: number;

  // ── writes ──
  /**
   * The largest expected value that etcd compares. A larger one is compared in the client, because
   * the request might not fit both it and the new value.
   */
  readonly comparedBytesMax: number;
  /**
   * How many attempts of a range delete require that the whole range has no new keys, before the
   * delete proceeds piece by piece (`locks/range-delete.ts`).
   */
  readonly strictAttemptsMax: number;
  /**
   * The most pieces (spans between lock keys) per nested transaction of a range delete, and the
   * most nested transactions. etcd allows 128 operations in a list and a list nested in it
   * together.
   */
  readonly groupPiecesMax: number;
  /**
   * The most key bytes in one request of a range delete. Each piece appears four times in the
   * request.
   */
  readonly pieceBytesMax: number;

  // ── leases ──
  /**
   * The most leases renewed on one stream. grpc-js sends one message per stream in each event-loop
   * iteration, and iterations can be slow. A stream therefore renews one lease per second of TTL,
   * up to this limit.
   */
  readonly renewalsMax: number;
  /**
   * A shared lease with this many keys accepts no more. etcd is blocked while it deletes a lease's
   * keys, and with authentication enabled it checks all of them on every put.
   */
  readonly leaseKeysMax: number;
  /** The most TTL leases that a store tracks. Older ones are forgotten and left to expire. */
  readonly leasesMax: number;
  /** The age at which a lease is first checked for keys, and the minimum pause between scans. */
  readonly firstCheckMs: number;
  /** An empty lease with less time left than this is not worth checking or revoking. */
  readonly shortLeaseMs: number;
  /** The most keys checked for expiry, or deleted as expired, in one request. */
  readonly expiredDeletesMax: number;

  // ── empty leases ──
  /** Once this many empty leases are waiting, the next scan of the prefix starts immediately. */
  readonly emptyLeasesMax: number;
  /** A closing store scans its prefix only if that has at most this many keys per empty lease. */
  readonly closingKeysMax: number;
  /**
   * The number of keys in the first page of a scan. Before 3.7, etcd loads their values even though
   * it does not send them.
   */
  readonly scanFirstKeys: number;
  /** The most times that the keys of a lease are listed after the scan. */
  readonly listRounds: number;
  /**
   * How many leases are revoked concurrently. Revoking a lease takes more requests than granting
   * it, so with a smaller batch the cleanup would fall behind the writes.
   */
  readonly revokesAtOnce: number;

  // ── watches ──
  /**
   * A watch stream is closed when it has buffered more than this for the application. The watch
   * opens a new stream once the buffer has been consumed.
   */
  readonly readAheadBytesMax: number;
  /**
   * The most watch streams per connection. HTTP/2 recommends that servers allow at least 100 (RFC
   * 9113 §6.5.2).
   */
  readonly streamsMax: number;
  /**
   * The most pings per connection on each tick of the timer that detects hung watch streams
   * (`watches/watch-pool.ts`). They go to the streams that have been silent longest.
   */
  readonly pingsMax: number;
  /**
   * Opening many watches at the same time keeps etcd busy, so it gets one extra tick to respond for
   * every this many of them.
   */
  readonly openingsPerTick: number;
  /**
   * The most deleted keys of one revision that the lock key filter reads individually. More than
   * this come from a range delete or an expired lease, and are read as one range.
   */
  readonly singleReadsMax: number;
  /** The most concurrent reads that one watch makes to distinguish lock keys from data. */
  readonly filterReadsMax: number;

  // ── locks ──
  /**
   * How many `lock` calls may create their lease and key concurrently. More would delay lease
   * renewals.
   */
  readonly enteringMax: number;
  /**
   * A lock's wait queue is read in full only if it has at most this many keys per waiter of this
   * store.
   */
  readonly keysForWaiter: number;
  /**
   * If more keys than this were seen ahead of a waiter, it queries etcd for the newest one that
   * remains instead of checking them one by one.
   */
  readonly lineChecksMax: number;
}

export const etcdLimits: EtcdLimits = {
  requestsMax: 256,
  runningMax: 512,
  pageBytesMax: 4 * 2 ** 20,
  responseBytesMax: 8 * 2 ** 20,
  pageKeys: 1_000,
  scanPagesMax: 16,
  pagesLoadedMax: 4,
  cutsMax: 16,
  windowKeys: 1_000,
  windowReads: 1_000,
  windowsMax: 256,
  witnessBytesMax: 1_024,
  comparedBytesMax: 2 ** 14,
  strictAttemptsMax: 8,
  groupPiecesMax: 60,
  pieceBytesMax: 2 ** 17,
  renewalsMax: 16,
  leaseKeysMax: 256,
  leasesMax: 16_384,
  firstCheckMs: 2_000,
  shortLeaseMs: 60_000,
  expiredDeletesMax: 100,
  emptyLeasesMax: 4_096,
  closingKeysMax: 4_096,
  scanFirstKeys: 256,
  listRounds: 5,
  revokesAtOnce: 512,
  readAheadBytesMax: 4 * 2 ** 20,
  streamsMax: 100,
  pingsMax: 2,
  openingsPerTick: 50,
  singleReadsMax: 128,
  filterReadsMax: 32,
  enteringMax: 8,
  keysForWaiter: 16,
  lineChecksMax: 4,
};
