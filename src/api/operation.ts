/**
 * What an engine has to do for the store: read a page of a range, and commit operations together.
 * Most methods are built on these two, so that they are the same on a cluster and on an etcd.
 */
import type { KeySpan } from '../protocol/batch-writer.js';
import type { CheckedCall } from './call-options.js';
import type { AtomicResult, LeaseId, Lock, StoreEntry, WriteName } from './store.js';

export type { KeySpan };

/** One step of an atomic write. All checks come before the writes. */
export type StoreOperation =
  /** 0 stands for a key that does not exist. */
  | { readonly kind: 'check'; readonly key: Uint8Array; readonly revision: number }
  /** The commit rejects with `RAFT_LEASE_ENDED` unless it is held. Locks come first of all. */
  | { readonly kind: 'lock'; readonly lock: Lock }
  | {
      readonly kind: 'set';
      readonly key: Uint8Array;
      /** Encoded by the codec of the store. */
      readonly value: Uint8Array;
      readonly ttlMs: number | undefined;
      readonly leaseId: LeaseId | undefined;
      /** Not for an engine: `writes/plans.ts` finds the lease. */
      readonly keepTtl?: boolean;
    }
  | { readonly kind: 'delete'; readonly span: KeySpan }
  | {
      readonly kind: 'increment';
      readonly key: Uint8Array;
      readonly by: number;
      /** For a key that it creates. */
      readonly ttlMs?: number | undefined;
    };

export interface CommitCall extends CheckedCall {
  readonly once?: WriteName | undefined;
  /** Whether the result has to say how many keys were deleted. Default false. */
  readonly countsDeleted?: boolean;
}

/** What `Atomic.commit` resolves to, and more if the call asks for it. */
export interface CommitResult extends AtomicResult {
  readonly deleted?: number;
}

/** An entry whose value is not decoded. */
export type RawEntry = StoreEntry<Uint8Array>;

export interface PageQuery extends KeySpan {
  /** The most entries of the page. An engine may return fewer, and says so with `hasMore`. */
  readonly limit: number;
  readonly isReverse: boolean;
  /** The state after this revision; 0 for the present. */
  readonly revision: number;
  /** `keys`: all values are `undefined`. `count`: there are no entries. */
  readonly what: 'entries' | 'keys' | 'count';
  /** Without it, `keys` may also leave out each `leaseId`. */
  readonly needsLease?: boolean;
  /** Each entry is a `RawEntry`. Default false. */
  readonly isRaw?: boolean;
}

export interface Page {
  /** The revision that was read. */
  readonly revision: number;
  readonly entries: readonly StoreEntry[];
  /** Whether the range has more entries after these. */
  readonly hasMore: boolean;
  /** Keys in the range. Only for `count`. */
  readonly count: number;
}
