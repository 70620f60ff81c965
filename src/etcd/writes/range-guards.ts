/**
 * The guard of a range on etcd. One comparison over the span finds new and changed keys. But etcd
 * cannot compare a count, so each key needs a comparison of its own, or its deletion goes unnoticed.
 *
 * The keys are read just before the commit, and the comparisons require that this reading still
 * holds. So lock keys that have come since the run do no harm, and no history is needed.
 */

import { invalidOption } from '../../base/options/options.js';
import type { OperationOf } from '../connection/request.js';
import type { EtcdSpan, KeySpace } from '../key-space.js';
import type { EtcdLimits } from '../limits.js';
import {
  despiteCompaction,
  type KeyValue,
  keyPages,
  type RangeReader,
} from '../locks/lock-keys.js';

/** The keys that a span has at a revision, without those of locks. */
export interface RangeState {
  readonly span: EtcdSpan;
  readonly revision: number;
  readonly keys: readonly KeyValue[];
}

/** `undefined` if the guard does not hold. */
export function stateOf(
  guard: OperationOf<'range'>,
  space: KeySpace,
  read: RangeReader,
  limits: EtcdLimits,
): Promise<RangeState | undefined> {
  const span = space.span(guard.span);
  const hidesLocks = space.hidesLocksIn(span);
  return despiteCompaction(async () => {
    const keys: KeyValue[] = [];
    let revision = 0;
    for await (const page of keyPages(read, span, 0, limits)) {
      revision = page.revision;
      for (const kv of page.kvs) {
        if (hidesLocks && page.locks.has(kv)) continue;
        if (kv.modRevision > guard.revision) return undefined;
        keys.push(kv);
      }
    }
    return keys.length === guard.count ? { span, revision, keys } : undefined;
  });
}

/** `count`: the comparisons of a write with ranges. */
export function checkComparisons(count: number, most: number): void {
  if (count <= most) return;
  const found = `need at least ${count} checks on etcd, one for each range and each key in it`;
  const expected = `at most ${most} in a transaction that writes; read less, or keep a counter`;
  throw invalidOption('reads', found, expected);
}
