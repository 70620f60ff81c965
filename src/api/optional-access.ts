/**
 * Internal markers with which the job queue or the cache tells the store that part of a call is
 * optional. The queue uses `optionalRead` and `optionalWrite` for its own keys inside an
 * application's transaction, so that those keys never push the transaction over its size limits.
 * The cache uses the other two to make its scans cheaper.
 */
import type { StoreEntry } from './store.ts';

/**
 * Pass this as the second argument of `tx.get` to make the read optional. The commit checks the key
 * like any other, but omits the check if the commit would otherwise be too large. If a wrapper
 * drops the argument, the read is an ordinary one.
 */
export const optionalRead: unique symbol = Symbol.for('balsa.optional-read');

/**
 * Pass this as the fourth argument of `tx.set` to make the write optional. The commit includes
 * either all optional writes or none: they are dropped if the commit would be too large, does not
 * fit into a full store, or has no other write. Reads in the transaction do not see optional
 * writes, and an ordinary write to the same key takes precedence. If a wrapper drops the argument,
 * the write is an ordinary one.
 */
export const optionalWrite: unique symbol = Symbol.for('balsa.optional-write');

/**
 * Pass this as the third argument of `store.entries` to list keys and revisions without values. If
 * a wrapper drops the argument, the entries have their values as usual.
 */
export const withoutValues: unique symbol = Symbol.for('balsa.without-values');

/**
 * The result of `store.entries` has a method under this key that yields the same entries page by
 * page, which saves several promises for each. Use one of the two, not both. A wrapper's result may
 * lack the method.
 */
export const byPage: unique symbol = Symbol.for('balsa.by-page');

export interface PagedEntries extends AsyncIterableIterator<StoreEntry> {
  [byPage]?: () => AsyncIterable<{ readonly entries: readonly StoreEntry[] }>;
}
