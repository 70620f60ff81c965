/**
 * The linearizability checker's rules for fenced writes. A write with `fencedBy` names a lock and
 * its fencing token, and must take effect while that token holds the lock, or never.
 *
 * A fenced write that takes effect after its lock was lost is a bug, even if the write was invoked
 * earlier. The lock is certainly lost once an unlock of its token has returned, or a lock call or a
 * fenced write has succeeded with a later token. The checker searches for a moment within each call
 * at which the call took effect, so the write's interval is first cut off where the lock was lost:
 *
 *     the write          |----------- ok -----------|
 *     the next holder           |--- lock ---|
 *     for the search     |-------------------|
 *
 * A successful write that was invoked after that moment is a violation, which `findLateWrite`
 * detects without a search.
 */
import type { Nanoseconds } from './event.ts';
import { fullLabelOf, locationOf } from './label.ts';
import { compareTimes, type Operation } from './operation.ts';
import { byCompletion, type Contradiction, type SearchOperations } from './retries.ts';

/**
 * Rewrites the operations for the search. A fenced write is dropped if it was invoked after its
 * lock was lost, and a successful one is cut off at that moment. If a lock was broken by force, all
 * unlocks of that token are merged into one operation.
 */
export function withFences(searched: SearchOperations): SearchOperations {
  const all = new Map(searched);
  const lockLossOf = lockLossFinder([...searched.keys()]);
  for (const [write, call] of searched) {
    const completedAt = lockLossOf(write)?.completedAt;
    if (completedAt === undefined) continue;
    if (compareTimes(completedAt, write.invokedAt) < 0) all.delete(write);
    else if (
      write.outcome === 'ok' &&
      compareTimes(completedAt, write.completedAt as Nanoseconds) < 0
    ) {
      all.delete(write);
      all.set({ ...write, completedAt }, call);
    }
  }
  const unlocks = [...searched.keys()].filter(
    ({ op, outcome }) => op === 'unlock' && outcome !== 'fail',
  );
  for (const calls of Map.groupBy(unlocks, ({ key, value }) => `${value} ${key}`).values()) {
    const [first] = calls;
    if (!first || !calls.some(({ invocation }) => invocation.isForced)) continue;
    const [done = first] = calls.filter(({ outcome }) => outcome === 'ok').sort(byCompletion);
    for (const call of calls) all.delete(call);
    all.set({ ...done, invokedAt: first.invokedAt }, done);
  }
  return all;
}

/** Finds a successful fenced write that was invoked after its lock had been lost. */
export function findLateWrite(operations: readonly Operation[]): Contradiction | undefined {
  const lockLossOf = lockLossFinder(operations);
  for (const call of operations) {
    const end = call.outcome === 'ok' ? lockLossOf(call) : undefined;
    if (end === undefined || compareTimes(end.completedAt as Nanoseconds, call.invokedAt) >= 0)
      continue;
    const proof = `'${fullLabelOf(end)}' ${locationOf(end)}`;
    return { call, reason: `the lock that guards it had already been lost, as ${proof} shows` };
  }
  return undefined;
}

/**
 * Returns a function that finds, for a fenced write, the earliest completed call which proves that
 * the write's lock was lost.
 */
function lockLossFinder(
  operations: readonly Operation[],
): (write: Operation) => Operation | undefined {
  const responses = operations.filter(
    (call) => call.outcome === 'ok' && (/lock$/.test(call.op) || fenceOf(call)),
  );
  // A successful fenced write proves that all earlier tokens have lost the lock. Later writes with
  // the same token prove nothing more, so keep only the first.
  const highest = new Map<string, number>();
  const proofs = responses.sort(byCompletion).filter((call) => {
    const fence = fenceOf(call);
    if (fence === undefined) return true;
    if (fence.token <= (highest.get(fence.name) ?? -1)) return false;
    highest.set(fence.name, fence.token);
    return true;
  });
  const byName = Map.groupBy(proofs, ({ key, invocation }) => invocation.fencedBy?.name ?? key);
  return (write) => {
    const fence = fenceOf(write);
    if (fence === undefined) return undefined;
    return byName.get(fence.name)?.find(({ op, value, result, invocation }) => {
      if (op === 'unlock') return value === fence.token;
      return Number(invocation.fencedBy?.token ?? result) > fence.token;
    });
  };
}

/**
 * Returns the lock and token that a write must have held. Returns `undefined` for a possible retry,
 * whose result may come from an earlier attempt under a different lock.
 */
function fenceOf({ invocation, completion }: Operation): Operation['invocation']['fencedBy'] {
  const { fencedBy, onceKey, writeName } = invocation;
  const mayBeRetry = (onceKey ?? writeName) != null && completion?.isRepeat !== false;
  return mayBeRetry ? undefined : fencedBy;
}
