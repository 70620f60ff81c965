/**
 * What an engine has to do for the store: read a page of a range, and commit operations together.
 * Most methods are built on these two, so that they are the same on a cluster and on an etcd.
 */
import type { KeySpan } from '../protocol/batch-writer.js';
import type { AtomicResult, LeaseId, StoreEntry } from './store.js';

export type { KeySpan };

/** One step of an atomic write. All checks come before the writes. */
export type StoreOperation =
  /** 0 stands for a key that does not exist. */
  | { readonly kind: 'check'; readonly key: Uint8Array; readonly revision: number }
  | {
      readonly kind: 'set';
      readonly key: Uint8Array;
      /** Encoded by the codec of the store. */
      readonly value: Uint8Array;
      readonly ttlMs: number | undefined;
      readonly leaseId: LeaseId | undefined;
    }
  | { readonly kind: 'delete'; readonly span: KeySpan }
  | {
      readonly kind: 'increment';
      readonly key: Uint8Array;
      readonly by: number;
      /** For a key that it creates. */
      readonly ttlMs?: number | undefined;
    };

/** What `Atomic.commit` resolves to. */
export type CommitResult = AtomicResult;

export interface PageQuery extends KeySpan {
  /** The most entries of the page. An engine may return fewer, and says so with `hasMore`. */
  readonly limit: number;
  readonly isReverse: boolean;
  /** The state after this revision; 0 for the present. */
  readonly revision: number;
  /** `keys`: all values are `undefined`. `count`: there are no entries. */
  readonly what: 'entries' | 'keys' | 'count';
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
