/**
 * Provides a linearizability check for small histories of a whole store that tries every order. It
 * is simple enough to serve as the reference for `checkStore()`.
 */
import type { SeenStep } from '../../../src/lab/check/fields.ts';
import { canonicalJson, type Json } from '../../../src/lab/check/json.ts';
import type { Operation } from '../../../src/lab/check/operation.ts';
import { type Outcome, ReferenceStore } from './reference-store.ts';

/** Whether some order explains the history. Watches, locks and TTLs are not supported. */
export function isExplained(operations: readonly Operation[]): boolean {
  const telling = operations.filter(
    ({ outcome, error }) => outcome !== 'fail' || error === 'precondition',
  );
  return canFollow([], telling);
}

function canFollow(done: readonly Operation[], left: readonly Operation[]): boolean {
  if (left.every(({ outcome }) => outcome === 'info')) return true;
  return left.some((next) => {
    if (left.some((other) => isBefore(other, next))) return false;
    const store = new ReferenceStore(true);
    const order = [...done, next];
    if (!order.every((operation) => fits(store, operation))) return false;
    return canFollow(
      order,
      left.filter((other) => other !== next),
    );
  });
}

function isBefore({ outcome, completedAt }: Operation, next: Operation): boolean {
  return outcome !== 'info' && completedAt !== undefined && completedAt < next.invokedAt;
}

/** Applies an operation, and returns whether the store's response matches the history. */
function fits(store: ReferenceStore, operation: Operation): boolean {
  const { op, key, value = null, expected, outcome, result, invocation, completion } = operation;
  const { range = {}, revision, limit, reverse, ifRevision, leaseId, steps = [] } = invocation;
  const isKnown = outcome !== 'info';
  const check: SeenStep[] =
    ifRevision === undefined ? [] : [{ op: 'check', key, revision: ifRevision }];
  const commit = (...parts: readonly SeenStep[]): boolean => {
    const done = store.commit([...check, ...parts]);
    return !isKnown || isAsTold(done, completion?.revision, outcome === 'ok');
  };
  switch (op) {
    case 'get':
      return !isKnown || isSame(result, store.entry(key)?.value ?? null);
    case 'set':
      return commit({ op, key, value, leaseId });
    case 'cas': {
      const isMatch = isSame(expected, store.entry(key)?.value ?? null);
      if (isMatch) return commit({ op: 'set', key, value });
      return (
        !isKnown || (outcome === 'fail' && isAsTold(store.commit([]), completion?.revision, true))
      );
    }
    case 'delete':
      return (
        (!isKnown ||
          (result ?? store.entry(key) !== undefined) === (store.entry(key) !== undefined)) &&
        commit({ op, key })
      );
    case 'increment':
      return (
        commit({ op, key, value: value as number }) &&
        (!isKnown || isSame(result, store.entry(key)?.value))
      );
    case 'revoke':
      store.revoke(key);
      return true;
    case 'count':
      return !isKnown || result === store.list(range).length;
    case 'entries': {
      if (!isKnown) return true;
      if ((revision ?? 0) > store.revision) return false;
      const all = store.list(range, revision);
      const found = (reverse ? all.reverse() : all).slice(0, limit);
      return isSame(found as unknown as Json, completion?.entries as unknown as Json);
    }
    case 'transaction': {
      const done = store.commit(steps);
      if (!isKnown) return true;
      const told = completion?.results ?? [];
      return (
        isAsTold(done, completion?.revision, outcome === 'ok') &&
        told.every((one, at) => {
          return (one === null && steps[at]?.op !== 'get') || isSame(one, done.results[at]);
        })
      );
    }
    default:
      throw new RangeError(`'${op}' is not tried`);
  }
}

function isAsTold(
  { succeeded, revision }: Outcome,
  told: number | undefined,
  isOk: boolean,
): boolean {
  return succeeded === isOk && (told ?? revision) === revision;
}

function isSame(one: Json | undefined, other: Json | undefined): boolean {
  return canonicalJson(one ?? null) === canonicalJson(other ?? null);
}
