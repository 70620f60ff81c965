/** The internal bounds of a store on etcd. Stores of one etcd may have different ones. */

export interface EtcdLimits {
  /** Requests that are under way, without watches and renewals (`connection/request-line.ts`). */
  readonly requestsMax: number;

  // ── reads ──
  /** Bytes of a page of entries, as far as the last page tells how long entries are. */
  readonly pageBytesMax: number;
  /** A longer page is refused, and read again with fewer keys (`reads/fitting-page.ts`). */
  readonly answerBytesMax: number;
  /** Keys of a page without values. */
  readonly pageKeys: number;
  /** etcd walks through the rest of a range for each page. So a long scan gets longer pages. */
  readonly scanPagesMax: number;
  /** For a page in descending order, etcd loads at most so many. */
  readonly pagesLoadedMax: number;
  /** Cuts of each of the two kinds, where a range is too long for that. */
  readonly cutsMax: number;
  /** A longer value is not read again to notice a restore. */
  readonly witnessBytesMax: number;

  // ── writes ──
  /** A longer expected value is compared here. Beside the new one, it may not fit in a request. */
  readonly comparedBytesMax: number;
  /** Attempts of a range delete that require a range without new keys. */
  readonly strictAttemptsMax: number;
  /** The lists of a transaction and of those inside it have at most 128 operations together. */
  readonly groupPiecesMax: number;
  /** Of the keys in one request of a range delete. Each piece is named four times. */
  readonly pieceBytesMax: number;

  // ── leases ──
  /**
   * grpc-js sends one message of a stream in each turn of the event loop, and turns may be long. So
   * a stream renews one lease for each second of their time, up to this many.
   */
  readonly renewalsMax: number;
  /**
   * A lease with so many keys gets no more. etcd does nothing else while it deletes them, and with
   * authentication it checks all of them for each put.
   */
  readonly leaseKeysMax: number;
  /** Older leases of TTLs are forgotten, and end by themselves. */
  readonly leasesMax: number;
  /** The age at which a lease is first checked for keys, and the least pause between scans. */
  readonly firstCheckMs: number;
  /** A lease with less time left is not worth a request. */
  readonly shortLeaseMs: number;
  /** Keys of one request that moves them to another lease. Each is a transaction within it. */
  readonly movesMax: number;

  // ── empty leases ──
  /** With so many, the next scan of the prefix begins without a pause. */
  readonly emptyLeasesMax: number;
  /** A store that closes scans a prefix of up to so many keys for each empty lease. */
  readonly closingKeysMax: number;
  /** Of the first page of that scan. Before 3.7, etcd loads their values, though it sends none. */
  readonly scanFirstKeys: number;
  /** How often the keys of a lease are listed after the scan, at most. */
  readonly listRounds: number;
  /** A lease takes more requests to revoke than to grant, so fewer would fall behind the writes. */
  readonly revokesAtOnce: number;

  // ── watches ──
  /** If more waits for the program, a stream ends. The watch opens another when it has read all. */
  readonly readAheadBytesMax: number;
  /** Streams on one connection. HTTP/2 recommends that servers allow no fewer (RFC 9113 §6.5.2). */
  readonly streamsMax: number;
  /** Pings of one connection in each tick. They go to the streams that were silent longest. */
  readonly pingsMax: number;
  /** Many watches that begin at once keep etcd busy. It gets one more tick for so many of them. */
  readonly openingsPerTick: number;
  /** More deletes in one revision come from a range or a lease, and are read as one range. */
  readonly singleReadsMax: number;
  /** Reads that one watch makes at the same time, to tell lock keys from data. */
  readonly filterReadsMax: number;

  // ── locks ──
  /** Callers that get their lease and their key at the same time. More would delay the renewals. */
  readonly enteringMax: number;
  /** The line of a lock is read only if it has at most so many keys for each waiter of this store. */
  readonly keysForWaiter: number;
  /** If more keys than these were seen before a waiter, etcd is asked which one is left. */
  readonly lineChecksMax: number;
}

export const etcdLimits: EtcdLimits = {
  requestsMax: 256,
  pageBytesMax: 4 * 2 ** 20,
  answerBytesMax: 8 * 2 ** 20,
  pageKeys: 1_000,
  scanPagesMax: 16,
  pagesLoadedMax: 4,
  cutsMax: 16,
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
  movesMax: 100,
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
