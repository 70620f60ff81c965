/**
 * The determinism check of `simulate`: compares the store calls of two runs with the same random
 * seed, and describes the first difference and its likely cause.
 *
 * A seed must fully determine a run, or a failure could not be reproduced. Differences usually come
 * from state that the application keeps in a module, or from a library that saved the real
 * `Math.random` or `Date.now` before the simulator could replace them.
 */
import type { EndedCall } from './calls/call.js';
import type { SeedResult } from './seed.js';
import { messageOf, originText } from './simulation-error.js';

export interface Difference {
  /**
   * Whether only keys and values differ, while the same methods were called and finished at the
   * same times.
   */
  readonly isOnlyInValues: boolean;
  readonly text: string;
}

const moduleStateHint =
  'The likely cause is state that an earlier run has left in a module or outside the function, ' +
  'such as a counter, a cache, a queue or a pool of random bytes. Make it anew in each run.';

/**
 * A hint for the error message. It is always included, because calls to a saved real function
 * cannot be detected.
 */
export const importOrderHint: string =
  'A module that was loaded before balsa/test may also have kept the real Math.random or Date.now, ' +
  "as lodash does. Then make 'balsa/test' the first import.";

/**
 * Describes how two runs differ, or returns `undefined` if they are the same. `first` must have
 * passed.
 */
export function differenceOf(first: SeedResult, second: SeedResult): Difference | undefined {
  const cause = `${moduleStateHint}${first.timersLeft > 0 ? ` ${pendingTimerHint}` : ''}\n${importOrderHint}`;
  if (second.failure !== undefined) {
    const text = `it passed, and failed when it ran again: ${messageOf(second.failure.error)}`;
    return { isOnlyInValues: false, text: `${text}${originText(second.failure.error)}\n${cause}` };
  }
  const ofCalls = firstChange(first, second, shapeOf);
  const found = ofCalls ?? firstChange(first, second, (call) => call.text);
  if (found === undefined) return undefined;
  const text = `two runs of it differ:\n${found}\n${cause}`;
  return { isOnlyInValues: ofCalls === undefined, text };
}

export const pendingTimerHint: string =
  'An earlier run has ended while a timer was pending. That timer never fires, and a throttle or ' +
  'a queue at the top of a module may still wait for it.';

function firstChange(
  first: SeedResult,
  second: SeedResult,
  partOf: (call: EndedCall) => string,
): string | undefined {
  for (let at = 0; at < Math.max(first.calls.length, second.calls.length); at += 1) {
    const [one, other] = [first.calls[at], second.calls[at]];
    if (one && other && partOf(one) === partOf(other)) continue;
    return `  first:  ${textOf(one)}\n  second: ${textOf(other)}`;
  }
  return undefined;
}

/**
 * Summarizes a call without its keys and values: client, method, start and end time, and outcome.
 */
function shapeOf({ client, text, begunAt, at, outcome }: EndedCall): string {
  return `${client} ${/^\w*/.exec(text)} ${begunAt} ${at} ${outcome}`;
}

function textOf(call: EndedCall | undefined): string {
  if (call === undefined) return 'no further call';
  const { begunAt, client, text, line } = call;
  return `after ${begunAt.toFixed(1)} ms, ${client}: ${text}${line ? ` (at ${line})` : ''}`;
}
