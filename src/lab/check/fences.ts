/**
 * A write with `fencedBy` takes effect while its lock is held, or never.
 *
 *     the write          |----------- ok -----------|
 *     the next holder           |--- lock ---|
 *     for the search     |-------------------|
 *
 * A lock is certainly gone when an unlock of its token has returned, or a lock with a later token.
 */
import type { Nanoseconds } from './event.js';
import { groupBy } from './groups.js';
import { fullLabelOf, whereIs } from './label.js';
import { compare, type Operation } from './operation.js';
import { byCompletion, type Contradiction, type Searched } from './repeats.js';

/** Ends each fenced write with its lock, and leaves one unlock for each lock that was broken. */
export function withFences(searched: Searched): Searched {
  const all = new Map(searched);
  const endOf = lockEnds([...searched.keys()]);
  for (const [write, call] of searched) {
    const completedAt = endOf(write)?.completedAt;
    if (completedAt === undefined) continue;
    if (compare(completedAt, write.invokedAt) < 0) all.delete(write);
    else if (write.outcome === 'ok' && compare(completedAt, write.completedAt as Nanoseconds) < 0) {
      all.delete(write);
      all.set({ ...write, completedAt }, call);
    }
  }
  const unlocks = [...searched.keys()].filter(
    ({ op, outcome }) => op === 'unlock' && outcome !== 'fail',
  );
  for (const calls of groupBy(unlocks, ({ key, value }) => `${value} ${key}`).values()) {
    const [first] = calls;
    if (!first || !calls.some(({ invocation }) => invocation.isForced)) continue;
    const [done = first] = calls.filter(({ outcome }) => outcome === 'ok').sort(byCompletion);
    for (const call of calls) all.delete(call);
    all.set({ ...done, invokedAt: first.invokedAt }, done);
  }
  return all;
}

/** A write that has begun after the end of its lock, and was done. */
export function findLateWrite(operations: readonly Operation[]): Contradiction | undefined {
  const endOf = lockEnds(operations);
  for (const call of operations) {
    const end = call.outcome === 'ok' ? endOf(call) : undefined;
    if (end === undefined || compare(end.completedAt as Nanoseconds, call.invokedAt) >= 0) continue;
    return { call, reason: `its lock was gone since '${fullLabelOf(end)}' ${whereIs(end)}` };
  }
  return undefined;
}

/** Finds the first answer which tells that the lock of a write is gone. */
function lockEnds(operations: readonly Operation[]): (write: Operation) => Operation | undefined {
  const answers = operations.filter(({ op, outcome }) => /lock$/.test(op) && outcome === 'ok');
  const byName = groupBy(answers.sort(byCompletion), ({ key }) => key);
  return ({ invocation: { fencedBy, onceKey, writeName }, completion }) => {
    // A repeat may tell of a write that had another lock.
    const mayRepeat = (onceKey ?? writeName) != null && completion?.isRepeat !== false;
    if (!fencedBy || mayRepeat) return undefined;
    return byName.get(fencedBy.name)?.find(({ op, value, result }) => {
      return op === 'lock' ? Number(result) > fencedBy.token : value === fencedBy.token;
    });
  };
}
