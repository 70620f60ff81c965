/**
 * Splits a history of store operations into parts that the linearizability checker can check
 * independently, and dispatches each part to the matching checker.
 *
 * A history is linearizable if and only if the history of each key is (Herlihy and Wing,
 * "Linearizability", 1990, theorem 1). This split applies only while every operation is a plain
 * register operation on one key and reports no revision, which would order it relative to other
 * keys. Each key then goes to `checkRegister`. Otherwise the whole store is a single part, which
 * goes to `checkStore`.
 */
import { failsWithoutCondition, type Operation } from './operation.ts';
import { checkRegister } from './register/register-check.ts';
import { type RegisterProblem, registerProblem } from './register/register-problem.ts';
import type { Exhausted, SearchLimits, Verdict } from './search.ts';
import { checkStore } from './store/store-check.ts';

export interface Part {
  /** The key, or `undefined` if the part is the whole store. */
  readonly key: string | undefined;
  /** In invocation order. */
  readonly operations: readonly Operation[];
}

/**
 * The result for one part, which can be sent between threads. Operations are identified by their
 * index in `Part.operations`.
 */
export interface PartResult {
  readonly verdict: Verdict;
  /** The limit that was reached, if the verdict is `unknown`. */
  readonly exhausted: Exhausted | undefined;
  /**
   * A linearization. For an illegal key, it covers the longest linearizable prefix. In the other
   * cases where there is no complete one, it is the longest partial one that the search found.
   */
  readonly order: ArrayLike<number>;
  /**
   * The operations that cannot be appended to `order`. In an illegal history, the first one is
   * where it goes wrong: everything could be explained until that operation returned.
   */
  readonly stuck: readonly number[];
  /** Why the first operation in `stuck` is impossible, if known. */
  readonly reason?: string | undefined;
}

/**
 * The input of `checkPart`, which may be sent to a worker thread. A single key is encoded as typed
 * arrays, which are cheaper to send.
 */
export type PartProblem = RegisterProblem | readonly Operation[];

export function partsOf(operations: readonly Operation[]): Part[] {
  if (operations.some(needsWholeStore)) return [{ key: undefined, operations }];
  const keys = Map.groupBy(operations, ({ key }) => key);
  return Array.from(keys, ([key, group]) => ({ key, operations: group }));
}

export function problemOf({ key, operations }: Part): PartProblem {
  return key === undefined ? operations : registerProblem(operations);
}

export function checkPart(problem: PartProblem, limits: SearchLimits): PartResult {
  return 'required' in problem ? checkRegister(problem, limits) : checkStore(problem, limits);
}

const storeFields = [
  'revision',
  'ifRevision',
  'ifPresent',
  'leaseId',
  'ttlMs',
  'writeName',
  'onceKey',
  'fencedBy',
] as const;

/**
 * Whether an operation forces a whole-store check, because it is not a plain register operation or
 * because it reports a revision or entries.
 */
function needsWholeStore(operation: Operation): boolean {
  const { op, invocation, completion } = operation;
  if (!['get', 'set', 'cas', 'delete'].includes(op) || failsWithoutCondition(operation))
    return true;
  if (completion?.revision !== undefined || completion?.entries !== undefined) return true;
  return storeFields.some((name) => invocation[name] !== undefined);
}
