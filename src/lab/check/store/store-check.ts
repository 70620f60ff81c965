/**
 * Checks the history of a whole store for linearizability, and explains any violation in words. The
 * checker uses this path when keys cannot be checked separately, because the history has revisions,
 * ranges, transactions, watches, leases or locks.
 *
 * `checkStore` works in four stages:
 *
 * 1. Look for direct contradictions among retried, idempotent and fenced writes, and for tokens
 *    used by the wrong client. A fenced write is valid only while its client holds a lock.
 * 2. Merge retries, and translate the operations into *acts*: atomic actions on a model of the
 *    store. Acts that report a revision get a *mark*, a fixed place in revision order
 *    (`store-problem.ts`). A revision that only a watch has seen gets a mark without an act.
 * 3. Search for an order of the acts that the model accepts (`store-space.ts`).
 * 4. If none is found, pick the operation to blame (`store-blame.ts`).
 */
import { stuckAfter } from '../entry-list.ts';
import { findLateWrite, withFences } from '../fences.ts';
import { tokenMisuses } from '../lock-holders.ts';
import { findKeyMisuse, mergeByOnceKey } from '../once-keys.ts';
import { failsWithoutCondition, type Operation } from '../operation.ts';
import { type Contradiction, findInconsistentRetry, mergeRetries } from '../retries.ts';
import { type Exhausted, type SearchLimits, search, type Verdict } from '../search.ts';
import type { Act } from './store-acts.ts';
import { blame } from './store-blame.ts';
import { storeProblem } from './store-problem.ts';
import { StoreSpace } from './store-space.ts';

/** The result for a whole store (see `PartResult`). Operations are indexes into the history. */
export interface StoreResult {
  readonly verdict: Verdict;
  /** The limit that the search reached, if the verdict is `unknown`. */
  readonly exhausted: Exhausted | undefined;
  /** A linearization, or the longest partial one that was found. */
  readonly order: readonly number[];
  /** The operation to blame, which `reason` explains. Empty if the history is linearizable. */
  readonly stuck: readonly number[];
  readonly reason: string | undefined;
}

export function checkStore(operations: readonly Operation[], limits: SearchLimits): StoreResult {
  const misuses = tokenMisuses(operations);
  const contradiction =
    findInconsistentRetry(operations) ??
    findKeyMisuse(operations) ??
    Array.from(misuses, ([call, reason]) => ({ call, reason })).find(
      ({ call }) => call.outcome === 'ok',
    ) ??
    findLateWrite(operations) ??
    findGroundlessFailure(operations);
  if (contradiction !== undefined) {
    const { call, reason } = contradiction;
    const stuck = [operations.indexOf(call)];
    return { verdict: 'illegal', exhausted: undefined, order: [], stuck, reason };
  }
  const possible = operations.filter((call) => call.outcome !== 'info' || !misuses.has(call));
  const calls = withFences(mergeByOnceKey(mergeRetries(possible)));
  const problem = storeProblem([...calls.keys()]);
  const space = new StoreSpace(problem);
  const { verdict, exhausted, order } = search(space, limits);
  const numbers = new Map(operations.map((operation, at) => [operation, at]));
  const numberOf = ({ operation }: Act): number =>
    numbers.get(calls.get(operation) ?? operation) ?? -1;
  const acts = Array.from(order, (act) => problem.acts[act] as Act);
  const found = { verdict, exhausted, order: acts.map(numberOf) };
  if (verdict === 'linearizable') return { ...found, stuck: [], reason: undefined };
  if (verdict === 'unknown') {
    const [urgent = 0] = stuckAfter(problem, problem.required, order);
    return { ...found, stuck: [numberOf(problem.acts[urgent] as Act)], reason: undefined };
  }
  const { act, reason } = blame(problem, space.transitions, order);
  return { ...found, stuck: [numberOf(act)], reason };
}

function findGroundlessFailure(operations: readonly Operation[]): Contradiction | undefined {
  const call = operations.find(failsWithoutCondition);
  return call && { call, reason: 'it reported that its condition did not hold, but it has none' };
}
