/**
 * Calls with the same `onceKey`. The first write that the store judges takes the key. The same write
 * gets the first answer from then on, and another one is refused.
 *
 * Unlike with a `writeName`, a call that was not done leaves the key to the next one. So does a
 * transaction whose check fails.
 */
import { keyUsed, precondition } from './event.js';
import { groupBy } from './groups.js';
import { canonicalJson, type Json } from './json.js';
import { fullLabelOf, whereIs } from './label.js';
import { compare, type Operation } from './operation.js';
import {
  byCompletion,
  type Contradiction,
  contradicts,
  hasAnswer,
  joined,
  type Searched,
} from './repeats.js';

/** Leaves one operation for each key. So a second effect is a change that nothing explains. */
export function joinKeyed(searched: Searched): Searched {
  const all = new Map(searched);
  for (const calls of byKey(searched.keys())) {
    const tries = calls.filter((call) => !leavesKey(call));
    for (const call of tries) all.delete(call);
    const answers = tries.filter(hasAnswer).sort(byCompletion);
    const [answer] = answers;
    if (answer === undefined) {
      const doubts = tries.filter(({ outcome }) => outcome === 'info');
      for (const [first] of groupBy(doubts, writeOf).values()) if (first) all.set(first, first);
    } else {
      const first = tries.find((call) => mayHaveLed(call, answer)) ?? answer;
      all.set(joined(first, answers), answer);
    }
  }
  return all;
}

export function findKeyMisuse(operations: readonly Operation[]): Contradiction | undefined {
  for (const calls of byKey(operations)) {
    const answers = calls.filter((call) => hasAnswer(call) && !leavesKey(call)).sort(byCompletion);
    for (const call of calls) {
      const reason = whyWrong(call, calls, answers);
      if (reason !== undefined) return { call, reason };
    }
  }
  return undefined;
}

/** `answers`: those of `calls` that tell of the write that has taken the key. */
function whyWrong(
  call: Operation,
  calls: readonly Operation[],
  answers: readonly Operation[],
): string | undefined {
  const [first] = answers;
  const earlier = calls.filter((other) => other !== call && !endsBefore(call, other));
  if (call.error === keyUsed) {
    const users = earlier.filter((other) => writeOf(other) === writeOf(first ?? other));
    const isRight = users.some((other) => writeOf(other) !== writeOf(call) && !leavesKey(other));
    return isRight ? undefined : 'it was refused, but no other write has used its key';
  }
  if (!hasAnswer(call)) return undefined;
  if (leavesKey(call)) {
    if (call.completion?.isRepeat) return 'it is called a repeat, but a failed check takes no key';
    return first && endsBefore(first, call) ? `its key was used by ${wordsOf(first)}` : undefined;
  }
  if (first && writeOf(first) !== writeOf(call)) {
    return `its key was used by another write, ${wordsOf(first)}`;
  }
  const other = answers.find((answer) => contradicts(call, answer));
  if (other) return `it repeats ${wordsOf(other)}, and has another answer`;
  if (call.completion?.isRepeat) {
    const isRight = earlier.some((one) => mayHaveLed(one, call));
    return isRight ? undefined : 'it is called a repeat, but no call has done the write';
  }
  const leader = answers.find((answer) => answer.completion?.isRepeat === false);
  if (call.completion?.isRepeat !== false) return undefined;
  const before = leader === call ? answers.find((answer) => endsBefore(answer, call)) : leader;
  return before && `it repeats ${wordsOf(before)}, but is called the first`;
}

function byKey(operations: Iterable<Operation>): Iterable<Operation[]> {
  const keyed = [...operations].filter(({ invocation }) => invocation.onceKey != null);
  return groupBy(keyed, ({ invocation }) => invocation.onceKey).values();
}

/** What makes two calls the same write. */
function writeOf({ op, key, value, expected, invocation }: Operation): string {
  const parts = [op, key, value, expected, invocation.steps, invocation.onceFingerprint];
  return canonicalJson(parts.map((part) => part ?? null) as Json);
}

function leavesKey({ op, error }: Operation): boolean {
  return op === 'transaction' && error === precondition;
}

/** Whether an answer may be the result of a call. One that failed may have found a false condition. */
function mayHaveLed(call: Operation, answer: Operation): boolean {
  if (writeOf(call) !== writeOf(answer) || call.completion?.isRepeat) return false;
  return call.outcome !== 'fail' || answer.outcome === 'fail';
}

function endsBefore({ outcome, completedAt }: Operation, { invokedAt }: Operation): boolean {
  return outcome !== 'info' && completedAt !== undefined && compare(completedAt, invokedAt) < 0;
}

function wordsOf(operation: Operation): string {
  return `'${fullLabelOf(operation)}' ${whereIs(operation)}`;
}
