/**
 * The linearizability checker's rules for writes with an idempotency key (`onceKey`).
 *
 * The first write that the store evaluates consumes the key. From then on, a retry of the same
 * write must get the original response, and a different write must be rejected with `key used`.
 * `findKeyMisuse` checks these rules directly. `mergeByOnceKey` then merges the attempts into one
 * operation for the search.
 *
 * A call that was not applied leaves the key free for the next call, and so does a transaction
 * whose check fails. In this respect, idempotency keys differ from named writes (`retries.ts`).
 */
import { keyUsed, precondition } from './event.ts';
import { fullLabelOf, locationOf } from './label.ts';
import { compareTimes, type Operation, requestOf } from './operation.ts';
import {
  byCompletion,
  type Contradiction,
  contradicts,
  mergeAttempts,
  type SearchOperations,
  wasEvaluated,
} from './retries.ts';

/**
 * Merges the calls that share an idempotency key into one operation, so that a write that was
 * applied twice shows up as a change that no operation explains. If no call got a response, one
 * operation of unknown outcome remains for each distinct write.
 */
export function mergeByOnceKey(searched: SearchOperations): SearchOperations {
  const all = new Map(searched);
  for (const calls of byKey(searched.keys())) {
    const attempts = calls.filter((call) => !leavesKeyFree(call));
    for (const call of attempts) all.delete(call);
    const responses = attempts.filter(wasEvaluated).sort(byCompletion);
    const [response] = responses;
    if (response === undefined) {
      const unknowns = attempts.filter(({ outcome }) => outcome === 'info');
      for (const [first] of Map.groupBy(unknowns, writeIdentityOf).values())
        if (first) all.set(first, first);
    } else {
      const first = attempts.find((call) => mayBeOriginal(call, response)) ?? response;
      all.set(mergeAttempts(first, responses), response);
    }
  }
  return all;
}

/** Finds a call whose response breaks the rules for idempotency keys. */
export function findKeyMisuse(operations: readonly Operation[]): Contradiction | undefined {
  for (const calls of byKey(operations)) {
    const responses = calls
      .filter((call) => wasEvaluated(call) && !leavesKeyFree(call))
      .sort(byCompletion);
    for (const call of calls) {
      const reason = violationOf(call, calls, responses);
      if (reason !== undefined) return { call, reason };
    }
  }
  return undefined;
}

/**
 * Returns why `call` is inconsistent with the other `calls` that share its key, or `undefined`.
 * `responses` are the calls that returned the result of the write that consumed the key, in
 * completion order.
 */
function violationOf(
  call: Operation,
  calls: readonly Operation[],
  responses: readonly Operation[],
): string | undefined {
  const [first] = responses;
  const earlier = calls.filter((other) => other !== call && !endsBefore(call, other));
  if (call.error === keyUsed) {
    const users = earlier.filter(
      (other) => writeIdentityOf(other) === writeIdentityOf(first ?? other),
    );
    const isValid = users.some(
      (other) => writeIdentityOf(other) !== writeIdentityOf(call) && !leavesKeyFree(other),
    );
    if (isValid) return undefined;
    return 'it was rejected for reusing an idempotency key, but no other write had used that key';
  }
  if (!wasEvaluated(call)) return undefined;
  if (leavesKeyFree(call)) {
    if (call.completion?.isRepeat) {
      return 'it was reported as a duplicate, but a failed check consumes no idempotency key';
    }
    return first && endsBefore(first, call)
      ? `its idempotency key had already been used by ${describeCall(first)}`
      : undefined;
  }
  if (first && writeIdentityOf(first) !== writeIdentityOf(call)) {
    return `its idempotency key was used by a different write, ${describeCall(first)}`;
  }
  const other = responses.find((response) => contradicts(call, response));
  if (other) return `it is a retry of ${describeCall(other)}, but got a different response`;
  if (call.completion?.isRepeat) {
    const isValid = earlier.some((one) => mayBeOriginal(one, call));
    return isValid
      ? undefined
      : 'it was reported as a duplicate, but no call had applied the write';
  }
  const original = responses.find((response) => response.completion?.isRepeat === false);
  if (call.completion?.isRepeat !== false) return undefined;
  const before =
    original === call ? responses.find((response) => endsBefore(response, call)) : original;
  return before && `it is a retry of ${describeCall(before)}, but was not reported as a duplicate`;
}

function byKey(operations: Iterable<Operation>): Iterable<Operation[]> {
  const keyed = [...operations].filter(({ invocation }) => invocation.onceKey != null);
  return Map.groupBy(keyed, ({ invocation }) => invocation.onceKey).values();
}

/** Returns a string that is equal for two calls exactly if they are the same write. */
function writeIdentityOf({ invocation }: Operation): string {
  return requestOf(invocation);
}

/** Whether a call is a transaction whose check failed, which does not consume the key. */
function leavesKeyFree({ op, error }: Operation): boolean {
  return op === 'transaction' && error === precondition;
}

/**
 * Whether `call` may be the original attempt whose result `response` reports. A failed call
 * qualifies only if `response` failed too, since it may have found its condition false.
 */
function mayBeOriginal(call: Operation, response: Operation): boolean {
  if (writeIdentityOf(call) !== writeIdentityOf(response) || call.completion?.isRepeat)
    return false;
  return call.outcome !== 'fail' || response.outcome === 'fail';
}

function endsBefore({ outcome, completedAt }: Operation, { invokedAt }: Operation): boolean {
  return (
    outcome !== 'info' && completedAt !== undefined && compareTimes(completedAt, invokedAt) < 0
  );
}

function describeCall(operation: Operation): string {
  return `'${fullLabelOf(operation)}' ${locationOf(operation)}`;
}
