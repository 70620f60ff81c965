/**
 * Implements range guards on etcd. A range guard lets a transaction commit only if a range that it
 * read is unchanged.
 *
 * One comparison over the span detects new and modified keys. etcd cannot compare a key count,
 * however, so each key also needs its own comparison, or its deletion would go unnoticed.
 *
 * By default, lock keys (`NAME/LEASE_ID`) are stored among the application's keys, and a new one
 * must not count as a change to the range. `stateOf` therefore reads the range again just before
 * the commit and checks the guard in the client, ignoring lock keys. The comparisons then require
 * only that nothing changed after this second read. This approach needs no history either.
 */

import { optionError } from '../../base/options/options.ts';
import type { OperationOf } from '../connection/transaction-parts.ts';
import type { EtcdSpan, KeySpace } from '../key-space.ts';
import type { Expiry } from '../leases/expiry.ts';
import type { EtcdLimits } from '../limits.ts';
import {
  type KeyValue,
  keyPages,
  type RangeReader,
  retryOnCompaction,
} from '../locks/lock-keys.ts';

/** The keys in a span at one revision, excluding lock keys. */
export interface RangeState {
  readonly span: EtcdSpan;
  readonly revision: number;
  readonly keys: readonly KeyValue[];
}

export interface RangeSource {
  readonly space: KeySpace;
  readonly read: RangeReader;
  readonly expiry: Expiry;
  readonly limits: EtcdLimits;
}

/**
 * Reads the current state of a guarded range, and deletes its expired keys first. Resolves to
 * `undefined` if the guard no longer holds.
 */
export function stateOf(
  guard: OperationOf<'range'>,
  source: RangeSource,
): Promise<RangeState | undefined> {
  const { space, read, expiry, limits } = source;
  const span = space.span(guard.span);
  const hidesLocks = space.hidesLocksIn(span);
  return retryOnCompaction(async () => {
    const keys: KeyValue[] = [];
    let revision = 0;
    let hasExpired = false;
    for await (const page of keyPages(read, span, 0, limits)) {
      revision = page.revision;
      const due = await expiry.dueIn({ ...page, keysOnly: true });
      await expiry.delete(due, 'condition');
      hasExpired ||= due.length > 0;
      for (const kv of hasExpired ? [] : page.kvs) {
        if (hidesLocks && page.locks.has(kv)) continue;
        if (kv.modRevision > guard.revision) return undefined;
        keys.push(kv);
      }
    }
    if (hasExpired) return await stateOf(guard, source);
    return keys.length === guard.count ? { span, revision, keys } : undefined;
  });
}

/** Throws `RAFT_INVALID_OPTION` if a write with range guards needs more than `most` comparisons. */
export function checkComparisons(count: number, most: number): void {
  if (count <= most) return;
  throw optionError(
    'reads',
    `The transaction reads too many keys for etcd. Its commit needs at least ${count} checks (one ` +
      'for each range, and for each key and reserved prefix in it), but the limit is ' +
      `${most}. Read fewer keys, or keep a counter instead of counting a range.`,
  );
}
