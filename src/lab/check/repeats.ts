/**
 * Calls with the same `writeName` are one write, which is done at most once.
 *
 *     first call    |--- info ---
 *     repeat                |--- ok, revision 7 ---|
 *     repeat                                          |--- ok, revision 7 ---|
 *     the write     |------------------------------|
 *
 * All answers have to agree. The search then gets one operation, so a second effect is a change
 * that nothing explains.
 */
import { precondition } from './event.js';
import { groupBy } from './groups.js';
import { canonicalJson } from './json.js';
import { fullLabelOf, whereIs } from './label.js';
import { compare, type Operation } from './operation.js';

/** A call that contradicts another call of the same write. */
export interface Contradiction {
  readonly call: Operation;
  readonly reason: string;
}

/** The operations for the search, each with the call of the history that stands for it. */
export type Searched = ReadonlyMap<Operation, Operation>;

export function joinRepeats(operations: readonly Operation[]): Searched {
  const writes = writesOf(operations);
  return new Map(
    operations.flatMap((operation): [Operation, Operation][] => {
      const calls = writes.get(operation.invocation.writeName);
      if (calls === undefined) return [[operation, operation]];
      // The write begins with the first call that the store may have judged. A call is also settled
      // as not done if its condition was false, and then a repeat gets that answer.
      const first = calls.find(
        (call) => call.outcome !== 'fail' || hasAnswer(call) || isDenied(call),
      );
      if (operation !== first) return [];
      const answers = calls.filter(hasAnswer).sort(byCompletion);
      if (answers.length === 0 && calls.some(isDenied)) return [];
      return [[joined(first, answers), answers[0] ?? first]];
    }),
  );
}

export function findWrongRepeat(operations: readonly Operation[]): Contradiction | undefined {
  for (const calls of writesOf(operations).values()) {
    const answers = calls.filter(hasAnswer).sort(byCompletion);
    for (const call of calls) {
      const other = answers.find((answer) => contradicts(call, answer));
      if (other === undefined) continue;
      const words = `'${fullLabelOf(other)}' ${whereIs(other)}`;
      const reason = hasAnswer(call)
        ? `it is the same named write as ${words}, and has another answer`
        : `settle() says that it is not done, but it is the same named write as ${words}`;
      return { call, reason };
    }
  }
  return undefined;
}

function writesOf(operations: readonly Operation[]): Map<string | undefined, Operation[]> {
  const named = operations.filter(({ invocation }) => typeof invocation.writeName === 'string');
  return groupBy(named, ({ invocation }) => invocation.writeName);
}

/** Whether the store has carried the write out, or has found its condition false. */
export function hasAnswer({ outcome, error }: Operation): boolean {
  return outcome === 'ok' || (outcome === 'fail' && error === precondition);
}

export function byCompletion(one: Operation, other: Operation): number {
  return compare(one.completedAt ?? 0, other.completedAt ?? 0);
}

/** `settle()` has said that the write is not done and never will be, under this name. */
function isDenied({ outcome, completion }: Operation): boolean {
  return outcome === 'fail' && completion?.isSettled === true;
}

/** Whether a call ended in a way that an answer rules out. Of two answers the later one does. */
export function contradicts(call: Operation, answer: Operation): boolean {
  if (!hasAnswer(call)) return isDenied(call) && answer.outcome === 'ok';
  if (byCompletion(answer, call) > 0) return false;
  if (call.outcome !== answer.outcome) return true;
  return (['revision', 'value', 'results'] as const).some((name) => {
    const [one, other] = [call.completion?.[name], answer.completion?.[name]];
    return one != null && other != null && canonicalJson(one) !== canonicalJson(other);
  });
}

/** From the first invocation to the first answer, with all that any answer tells. */
export function joined(first: Operation, answers: readonly Operation[]): Operation {
  const [earliest] = answers;
  if (earliest?.completion === undefined) return first;
  const revision = answers.find((one) => one.completion?.revision != null)?.completion?.revision;
  const results = answers.find((one) => one.completion?.results != null)?.completion?.results;
  return {
    ...earliest,
    invokedAt: first.invokedAt,
    result: answers.find(({ result }) => result != null)?.result,
    completion: {
      ...earliest.completion,
      ...(revision !== undefined && { revision }),
      ...(results && { results }),
    },
  };
}
