/**
 * The data types of the two primitives that a store's engine (balsa's own cluster, or etcd)
 * provides: reading one page of a key range (`PageQuery`, `Page`), and applying a write, which is a
 * list of `StoreOperation`s (`writes/write.ts`). Most `Store` methods are built on these two, so
 * they behave the same on both engines.
 */
import type { KeySpan } from '../protocol/batch-writer.ts';
import type { LeaseId, Lock, StoreEntry } from './store.ts';

export type { KeySpan };

/** A precondition of a commit. If a guard fails, nothing is written. */
export type Guard =
  /** The key has this revision; 0 means that the key does not exist. */
  | { readonly kind: 'check'; readonly key: Uint8Array; readonly revision: number }
  /** The key has this encoded value; `undefined` means that the key does not exist. */
  | { readonly kind: 'value'; readonly key: Uint8Array; readonly expected: Uint8Array | undefined }
  /** The key exists. */
  | { readonly kind: 'present'; readonly key: Uint8Array }
  /**
   * The span contains `count` keys, and none of them was set after `revision`. Together, this
   * proves that no key has been added, changed or deleted since then.
   */
  | {
      readonly kind: 'range';
      readonly span: KeySpan;
      readonly revision: number;
      readonly count: number;
    }
  /**
   * The lock is held, or else the commit rejects with `RAFT_LEASE_ENDED`. Lock guards come before
   * all other operations.
   */
  | { readonly kind: 'lock'; readonly lock: Lock };

/**
 * Renames the first `limit` keys under the prefix `from` to the prefix `to`. A move is always the
 * last operation of its commit.
 */
export interface Move {
  readonly kind: 'move';
  readonly from: Uint8Array;
  readonly to: Uint8Array;
  readonly limit: number;
}

/** One step of a commit. All guards come before the writes, and no key is written twice. */
export type StoreOperation =
  | Guard
  | Move
  | {
      readonly kind: 'set';
      readonly key: Uint8Array;
      /** Encoded by the codec of the store. */
      readonly value: Uint8Array;
      readonly ttlMs: number | undefined;
      readonly leaseId: LeaseId | undefined;
      /** Keeps the TTL or lease. This also acts as a guard: the key must exist. */
      readonly keepTtl?: boolean;
    }
  | { readonly kind: 'delete'; readonly span: KeySpan }
  | {
      readonly kind: 'increment';
      readonly key: Uint8Array;
      readonly by: number;
      /** The TTL to set if the increment creates the key. */
      readonly ttlMs?: number | undefined;
    }
  /**
   * Sets or removes the TTL of a key. This also acts as a guard: the commit fails if the key does
   * not exist, or has no TTL or lease to remove.
   */
  | { readonly kind: 'expire'; readonly key: Uint8Array; readonly ttlMs: number | undefined };

/** An entry whose value is not decoded. */
export type RawEntry = StoreEntry<Uint8Array>;

export interface PageQuery extends KeySpan {
  /** The maximum number of entries. An engine may return fewer, and then sets `hasMore`. */
  readonly limit: number;
  readonly isReverse: boolean;
  /** The revision to read, or 0 for the latest. */
  readonly revision: number;
  /**
   * What to return. With `keys`, all values are `undefined`. With `count`, there are no entries.
   */
  readonly what: 'entries' | 'keys' | 'count';
  /** Whether the caller reads no further page once it has `limit` entries. Default false. */
  readonly endsAtLimit?: boolean;
  /** Whether a `keys` query needs each entry's `leaseId`. Otherwise the engine may omit it. */
  readonly needsLease?: boolean;
  /** Whether to leave the values encoded, so that each entry is a `RawEntry`. Default false. */
  readonly isRaw?: boolean;
  /** The `latestAtMs` of the page from which this query took its revision. */
  readonly latestAtMs?: number | undefined;
}

export interface Page {
  /** The revision that was read. */
  readonly revision: number;
  readonly entries: readonly StoreEntry[];
  /** Whether the range has more entries after these. */
  readonly hasMore: boolean;
  /**
   * The number of keys in the range. Guaranteed only for a `count` query, but etcd always reports
   * it.
   */
  readonly count: number;
  /** The same for each visible part, if the range skips reserved keys (`visible-ranges.ts`). */
  readonly counts?: readonly number[];
  /**
   * The time at which the revision was the latest, on the store's clock. etcd deletes expired keys
   * late, so the call's later pages need this time to omit the keys that had expired by then.
   */
  readonly latestAtMs?: number | undefined;
  /**
   * Whether the page omits an expired key that has since been deleted, so that the caller should
   * read again at a newer revision. Default false.
   */
  readonly isOutdated?: boolean;
}
