/**
 * Validates one call in a history, the log of client calls that the linearizability checker reads.
 * Each call has two events, its invocation and its completion. The completion must match the
 * invocation, and must not report a result that the checker would skip, because an incorrect
 * history could then pass. `operation.ts` calls this for each pair of events.
 */
import { firstDifference } from '../text/typography.ts';
import {
  formatValue,
  type HistoryEvent,
  invalidHistory,
  precondition,
  strayFieldError,
} from './event.ts';
import type { SeenStep } from './fields.ts';
import { canonicalJson, type Json } from './json.ts';
import { argumentsOf, findInEntries, isOutcome, type StrayField } from './operation-fields.ts';

type Fields = { readonly [name: string]: Json | undefined };

/** Throws `RAFT_INVALID_HISTORY` if the event on `line` cannot complete the invocation. */
export function checkCompletion(
  event: HistoryEvent,
  line: number,
  invocation: { readonly event: HistoryEvent; readonly line: number },
): void {
  const call = invocation.event;
  if (event.op !== call.op || event.key !== call.key) {
    throw mismatchError(event, line, call, invocation.line);
  }
  const stray = findChangedArgument(call, event) ?? findStrayOutcome(call, event);
  if (stray !== undefined) throw strayFieldError(line, event, stray);
}

function mismatchError(
  event: HistoryEvent,
  line: number,
  { op, key }: HistoryEvent,
  invokedOn: number,
): Error {
  const isPlain = formatValue(event.key) !== formatValue(key) && /^[ -~]*$/.test(event.key + key);
  const difference = isPlain ? undefined : firstDifference(event.key, key);
  return invalidHistory(
    line,
    `completes ${event.op} ${formatValue(event.key)}, but process ${event.process} invoked ` +
      `${op} ${formatValue(key)} on line ${invokedOn}. ` +
      (difference ? `The keys ${difference}.` : "Both events must have the same 'op' and 'key'."),
  );
}

function findChangedArgument(call: HistoryEvent, event: HistoryEvent): StrayField | undefined {
  const [asked, repeated] = [call, event] as unknown as [Fields, Fields];
  const names = argumentsOf[call.op];
  for (const name in repeated) {
    const value = repeated[name];
    if (value == null || !names.includes(name) || isOutcome(name, repeated)) continue;
    const original = asked[name] ?? (name === 'value' || name === 'expected' ? null : false);
    if (value === original || canonicalJson(value) === canonicalJson(original)) continue;
    const values = `${formatValue(value)} here, but ${formatValue(asked[name])} in the invoke event`;
    return { name, advice: `It is ${values}. A completion cannot change an argument.` };
  }
  return undefined;
}

function findStrayOutcome(call: HistoryEvent, event: HistoryEvent): StrayField | undefined {
  const { type, error, isRepeat, revision, results } = event;
  const isKeyWrite = argumentsOf[call.op].includes('onceKey');
  if (type === 'fail' && error === precondition && !isKeyWrite) {
    return { name: 'error', advice: `Only a write to keys can fail with "${precondition}".` };
  }
  if (isRepeat && call.onceKey === undefined) {
    return { name: 'isRepeat', advice: "It requires an 'onceKey' in the invoke event." };
  }
  if (revision !== undefined && revision < (call.revision ?? 0)) {
    return {
      name: 'revision',
      advice: `It is before the revision that was read (${call.revision}).`,
    };
  }
  for (const [at, result] of results?.entries() ?? []) {
    const stray = findStrayResult(`results[${at}]`, call.steps?.[at], result);
    if (stray !== undefined) return stray;
  }
  return undefined;
}

function findStrayResult(
  name: string,
  step: SeenStep | undefined,
  result: Json,
): StrayField | undefined {
  if (step === undefined) return { name, advice: 'There are more results than steps.' };
  if (result == null) return undefined;
  if (step.op === 'set' || step.op === 'check') {
    return { name, advice: `The result of a ${step.op} step must be null.` };
  }
  if (step.op === 'delete' && typeof result !== 'boolean' && typeof result !== 'number') {
    return { name, advice: 'The result of a delete step must be a boolean, a count or null.' };
  }
  return step.op === 'entries' ? findInEntries(name, result) : undefined;
}
