/**
 * What an engine has to do for the store: read a page of a range, and commit operations together.
 * Most methods are built on these two, so that they are the same on a cluster and on an etcd.
 */
import type { KeySpan } from '../protocol/batch-writer.js';
import type { CheckedCall, Reserve } from './call-options.js';
import type { AtomicResult, LeaseId, Lock, StoreEntry, WriteName } from './store.js';

export type { KeySpan };

/** What must be so for a commit to happen. */
export type Guard =
  /** The key has this revision; 0 stands for a key that does not exist. */
  | { readonly kind: 'check'; readonly key: Uint8Array; readonly revision: number }
  /** The key has this value, which is encoded; `undefined` stands for a key that does not exist. */
  | { readonly kind: 'value'; readonly key: Uint8Array; readonly expected: Uint8Array | undefined }
  /** The key exists. */
  | { readonly kind: 'present'; readonly key: Uint8Array }
  /**
   * The span has `count` keys, and none of them was set after the revision. So no key has appeared,
   * changed or gone since then.
   */
  | {
      readonly kind: 'range';
      readonly span: KeySpan;
      readonly revision: number;
      readonly count: number;
    }
  /** The commit rejects with `RAFT_LEASE_ENDED` unless it is held. Locks come first of all. */
  | { readonly kind: 'lock'; readonly lock: Lock };

/** Gives the first `limit` keys under the prefix `from` the prefix `to`. It comes last. */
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
      readonly keepTtl?: boolean;
    }
  | { readonly kind: 'delete'; readonly span: KeySpan }
  | {
      readonly kind: 'increment';
      readonly key: Uint8Array;
      readonly by: number;
      /** For a key that it creates. */
      readonly ttlMs?: number | undefined;
    }
  /**
   * Sets the TTL of a key, or removes it. It is also a guard: the commit fails
   * if there is no key, or nothing to remove.
   */
  | { readonly kind: 'expire'; readonly key: Uint8Array; readonly ttlMs: number | undefined };

export interface CommitCall extends CheckedCall, Reserve {
  readonly once?: WriteName | undefined;
  /** Whether the result has to say how many keys were deleted. Default false. */
  readonly countsDeleted?: boolean;
}

/**
 * What `Atomic.commit` resolves to, and more if the call asks for it. `entries` has one for each
 * guard of the kinds `check` and `value`.
 */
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
  /** Keys in the range. Only for `count`, but etcd always says it. */
  readonly count: number;
}
