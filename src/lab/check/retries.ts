/**
 * The linearizability checker's rules for retried writes. Calls with the same `writeName` are
 * attempts of one idempotent write, which must take effect at most once.
 *
 *     first call    |--- info ---
 *     retry                 |--- ok, revision 7 ---|
 *     retry                                           |--- ok, revision 7 ---|
 *     the write     |------------------------------|
 *
 * `findInconsistentRetry` checks that all responses agree. `mergeRetries` then merges the attempts
 * into one operation for the search, so a write that was applied twice shows up as a change that no
 * operation explains.
 *
 * `info` means that a call's outcome is unknown. A client can resolve it later with `settle()`,
 * whose result is then recorded as the outcome, marked `isSettled`.
 */
import { precondition } from './event.ts';
import { canonicalJson } from './json.ts';
import { fullLabelOf, locationOf } from './label.ts';
import { compareTimes, type Operation } from './operation.ts';

/** A violation found without a search: a call that contradicts another call, and why. */
export interface Contradiction {
  readonly call: Operation;
  readonly reason: string;
}

/**
 * The operations to search, some of them merged or shortened. Each maps to the original call that
 * represents it in the result.
 */
export type SearchOperations = ReadonlyMap<Operation, Operation>;

/**
 * Merges the attempts of each write into one operation, or drops them if the write is known not to
 * have been applied. Operations without a `writeName` are kept as they are.
 */
export function mergeRetries(operations: readonly Operation[]): SearchOperations {
  const writes = writesOf(operations);
  return new Map(
    operations.flatMap((operation): [Operation, Operation][] => {
      const calls = writes.get(operation.invocation.writeName);
      if (calls === undefined) return [[operation, operation]];
      // The write starts with the first attempt that the store may have evaluated. That includes
      // one settled as not applied: its condition may have been false, and a retry then gets that
      // response.
      const first = calls.find(
        (call) => call.outcome !== 'fail' || wasEvaluated(call) || isSettledAsNotApplied(call),
      );
      if (operation !== first) return [];
      const responses = calls.filter(wasEvaluated).sort(byCompletion);
      if (responses.length === 0 && calls.some(isSettledAsNotApplied)) return [];
      return [[mergeAttempts(first, responses), responses[0] ?? first]];
    }),
  );
}

/** Finds an attempt whose outcome contradicts the response to another attempt of the same write. */
export function findInconsistentRetry(operations: readonly Operation[]): Contradiction | undefined {
  for (const calls of writesOf(operations).values()) {
    const responses = calls.filter(wasEvaluated).sort(byCompletion);
    for (const call of calls) {
      const other = responses.find((response) => contradicts(call, response));
      if (other === undefined) continue;
      const description = `'${fullLabelOf(other)}' ${locationOf(other)}`;
      const reason = wasEvaluated(call)
        ? `it is an attempt of the same write as ${description}, but got a different response`
        : `settle() reported it as not applied, but the same write succeeded as ${description}`;
      return { call, reason };
    }
  }
  return undefined;
}

function writesOf(operations: readonly Operation[]): Map<string | undefined, Operation[]> {
  const named = operations.filter(({ invocation }) => typeof invocation.writeName === 'string');
  return Map.groupBy(named, ({ invocation }) => invocation.writeName);
}

/** Whether the store evaluated the write: it either applied it or found its condition false. */
export function wasEvaluated({ outcome, error }: Operation): boolean {
  return outcome === 'ok' || (outcome === 'fail' && error === precondition);
}

export function byCompletion(one: Operation, other: Operation): number {
  return compareTimes(one.completedAt ?? 0, other.completedAt ?? 0);
}

/** Whether `settle()` reported that the write with this name was not applied and never will be. */
function isSettledAsNotApplied({ outcome, completion }: Operation): boolean {
  return outcome === 'fail' && completion?.isSettled === true;
}

/**
 * Whether the outcome of `call` is ruled out by `response`, another attempt of the same write. If
 * two responses disagree, the later one is blamed.
 */
export function contradicts(call: Operation, response: Operation): boolean {
  if (!wasEvaluated(call)) return isSettledAsNotApplied(call) && response.outcome === 'ok';
  if (byCompletion(response, call) > 0) return false;
  if (call.outcome !== response.outcome) return true;
  return (['revision', 'value', 'results'] as const).some((name) => {
    const [one, other] = [call.completion?.[name], response.completion?.[name]];
    return one != null && other != null && canonicalJson(one) !== canonicalJson(other);
  });
}

/**
 * Builds one operation that spans from the invocation of `first` to the earliest response, and that
 * combines the details of all responses. `responses` must be in completion order.
 */
export function mergeAttempts(first: Operation, responses: readonly Operation[]): Operation {
  const [earliest] = responses;
  if (earliest?.completion === undefined) return first;
  const revision = responses.find((one) => one.completion?.revision != null)?.completion?.revision;
  const results = responses.find((one) => one.completion?.results != null)?.completion?.results;
  return {
    ...earliest,
    invokedAt: first.invokedAt,
    result: responses.find(({ result }) => result != null)?.result,
    completion: {
      ...earliest.completion,
      ...(revision !== undefined && { revision }),
      ...(results && { results }),
    },
  };
}
