/**
 * The parts of a history that can be checked one by one.
 *
 * A history is linearizable if and only if the history of each key is (Herlihy and Wing,
 * "Linearizability", 1990, theorem 1). That helps as long as operations are about one key and do
 * not tell their place among all others. Otherwise the whole store is one part.
 */
import { groupBy } from './groups.js';
import type { Operation } from './operation.js';
import { checkRegister } from './register/register-check.js';
import { type RegisterProblem, registerProblem } from './register/register-problem.js';
import type { Exhausted, SearchLimits, Verdict } from './search.js';
import { checkStore } from './store/store-check.js';

export interface Part {
  /** `undefined` stands for the whole store. */
  readonly key: string | undefined;
  /** By invocation. */
  readonly operations: readonly Operation[];
}

/** The result for a part. Operations are indexes into its list. Structured-cloneable. */
export interface PartResult {
  readonly verdict: Verdict;
  /** Which limit was met if the verdict is unknown. */
  readonly exhausted: Exhausted | undefined;
  /**
   * A linearization. For an illegal key: one of its longest linearizable beginning. Otherwise
   * the longest beginning of one that the search has found.
   */
  readonly order: ArrayLike<number>;
  /**
   * Operations that cannot follow. An illegal history goes wrong with the first one: everything
   * could be explained until it returned.
   */
  readonly stuck: readonly number[];
  /** Why the first one cannot follow, if that is known. */
  readonly reason?: string | undefined;
}

/** What is sent to a thread. A key is cheaper to send in numbers. */
export type PartProblem = RegisterProblem | readonly Operation[];

export function partsOf(operations: readonly Operation[]): Part[] {
  if (operations.some(isOfStore)) return [{ key: undefined, operations }];
  const keys = groupBy(operations, ({ key }) => key);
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

/** Whether an operation is more than one of a register, or tells its revision. */
function isOfStore({ op, invocation, completion }: Operation): boolean {
  const fields = [...storeFields.map((name) => invocation[name]), completion?.revision];
  return !['get', 'set', 'cas', 'delete'].includes(op) || fields.some((field) => field != null);
}
