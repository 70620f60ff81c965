/**
 * Checks whether the history of a single key (a register with get, set, cas and delete) is
 * linearizable. The input is the numeric encoding from `register-problem.ts`.
 *
 * A cheap test first catches reads of a value that nobody had started to write. Otherwise the
 * search runs with the pruning rules of `register-space.ts`. If the history is illegal, a bisection
 * over its prefixes finds the operation at which it first goes wrong.
 */
import { never, stuckAfter } from '../entry-list.ts';
import { type SearchLimits, type SearchResult, search } from '../search.ts';
import { absent } from '../values.ts';
import { none, prefixAt, type RegisterProblem } from './register-problem.ts';
import { RegisterSpace } from './register-space.ts';

/**
 * The result for one key (see `PartResult`). `stuck` lists the operations that cannot be appended
 * to `order`.
 */
interface RegisterResult extends SearchResult {
  readonly stuck: readonly number[];
}

/**
 * Checks one key. Operations in the result are indexes into the key's history, as in
 * `RegisterProblem.sources`.
 */
export function checkRegister(problem: RegisterProblem, limits: SearchLimits): RegisterResult {
  const { verdict, exhausted, order, stuck } = checkEncoded(problem, limits);
  const sourceOf = (operation: number): number => problem.sources[operation] as number;
  return { verdict, exhausted, order: order.map(sourceOf), stuck: stuck.map(sourceOf) };
}

/** Like `checkRegister`, but identifies operations by their index in the encoded problem. */
function checkEncoded(problem: RegisterProblem, limits: SearchLimits): RegisterResult {
  const found = precheckAndSearch(problem, limits);
  if (found.verdict === 'linearizable') return { ...found, stuck: [] };
  if (found.verdict === 'illegal') {
    const explained = locateViolation(problem, limits);
    if (explained !== undefined) return { ...found, ...explained };
  }
  return { ...found, stuck: stuckAfter(problem, problem.required, found.order) };
}

/** The time limit for locating where an illegal history went wrong. */
const explainMs = 5_000;

/**
 * Uses bisection to find the operation whose return first made the history illegal, and a
 * linearization of everything before it. Returns `undefined` if a limit is reached first.
 */
function locateViolation(
  problem: RegisterProblem,
  limits: SearchLimits,
): Pick<RegisterResult, 'order' | 'stuck'> | undefined {
  const { required, returns, sources } = problem;
  const { clock, deadlineMs } = limits;
  const within = { ...limits, deadlineMs: Math.min(deadlineMs, clock.nowMs() + explainMs) };
  const byReturn = Array.from({ length: required }, (_, operation) => operation).sort(
    (a, b) => (returns[a] as number) - (returns[b] as number),
  );
  const numbers = new Map(Array.from(sources, (source, operation) => [source, operation]));
  let order = new Int32Array(0);
  // Invariant: the prefix with `legal` returns is linearizable, and that with `illegal` is not.
  let legal = 0;
  let illegal = required;
  while (illegal - legal > 1) {
    const middle = (legal + illegal) >> 1;
    const prefix = prefixAt(problem, returns[byReturn[middle - 1] as number] as number);
    const found = precheckAndSearch(prefix, within);
    if (found.verdict === 'unknown') return undefined;
    if (found.verdict === 'illegal') {
      illegal = middle;
    } else {
      legal = middle;
      const sourceOf = (operation: number): number => prefix.sources[operation] as number;
      order = found.order.map((operation) => numbers.get(sourceOf(operation)) as number);
    }
  }
  return { order, stuck: [byReturn[illegal - 1] as number] };
}

function precheckAndSearch(problem: RegisterProblem, limits: SearchLimits): SearchResult {
  if (!hasReadBeforeWrite(problem)) return search(new RegisterSpace(problem), limits);
  return { verdict: 'illegal', exhausted: undefined, order: new Int32Array(0) };
}

/**
 * Whether some operation returned before any write of the value that it observed was invoked. Such
 * a history is illegal, so no search is needed.
 */
function hasReadBeforeWrite(problem: RegisterProblem): boolean {
  const { calls, returns, required, values, needs, writes } = problem;
  const firstCalls = new Int32Array(values).fill(never);
  firstCalls[absent] = -1;
  for (const [operation, value] of writes.entries()) {
    if (value === none) continue;
    firstCalls[value] = Math.min(firstCalls[value] as number, calls[operation] as number);
  }
  for (let operation = 0; operation < required; operation++) {
    const value = needs[operation] as number;
    if (value === none) continue;
    if ((firstCalls[value] as number) > (returns[operation] as number)) return true;
  }
  return false;
}
