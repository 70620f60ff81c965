/**
 * The determinism check of `simulate`: compares the store calls of two runs with the same random
 * seed, and describes the first difference and its likely cause.
 *
 * A seed must fully determine a run, or a failure could not be reproduced. Differences usually come
 * from state that the application keeps in a module, or from a library that saved the real
 * `Math.random` or `Date.now` before the simulator could replace them.
 */
import { clientText, type EndedCall } from './calls/call.ts';
import type { SeedResult } from './seed.ts';
import { messageOf, originText } from './simulation-error.ts';

export interface Difference {
  /**
   * Whether only keys and values differ, while the same methods were called and finished at the
   * same times.
   */
  readonly isOnlyInValues: boolean;
  /** Completes a sentence that begins with the seed, and adds the likely causes. */
  readonly text: string;
}

const moduleStateHint =
  'The likely cause is state that survives between runs, such as a module-level counter, cache, ' +
  'queue or pool of random bytes. Create that state inside the test function.';

/**
 * A hint for the error message. It is always included, because calls to a saved real function
 * cannot be detected.
 */
export const importOrderHint: string =
  'Another possible cause is a library, such as lodash, that saved the real Math.random or ' +
  "Date.now when it was loaded. To prevent that, make 'balsa/test' the first import.";

/**
 * Describes how two runs differ, or returns `undefined` if they are the same. `first` must have
 * passed.
 */
export function differenceOf(first: SeedResult, second: SeedResult): Difference | undefined {
  const cause = `${moduleStateHint}${first.timersLeft > 0 ? ` ${pendingTimerHint}` : ''}\n${importOrderHint}`;
  if (second.failure !== undefined) {
    const text = `passed on its first run, but failed on its second: ${messageOf(second.failure.error)}`;
    return { isOnlyInValues: false, text: `${text}${originText(second.failure.error)}\n${cause}` };
  }
  const ofCalls = firstChange(first, second, shapeOf);
  const found = ofCalls ?? firstChange(first, second, (call) => call.text);
  if (found === undefined) return undefined;
  const text =
    'made different store calls or got different results in ' +
    `two runs. The first difference was:\n${found}\n${cause}`;
  return { isOnlyInValues: ofCalls === undefined, text };
}

export const pendingTimerHint: string =
  'An earlier run of the test finished while a timer was pending. That timer will never fire, ' +
  'so a module-level throttle or queue may still be waiting for it.';

function firstChange(
  first: SeedResult,
  second: SeedResult,
  partOf: (call: EndedCall) => string,
): string | undefined {
  for (let at = 0; at < Math.max(first.calls.length, second.calls.length); at += 1) {
    const [one, other] = [first.calls[at], second.calls[at]];
    if (one && other && partOf(one) === partOf(other)) continue;
    return `  first run:  ${textOf(one)}\n  second run: ${textOf(other)}`;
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
  if (call === undefined) return 'no more calls';
  const { begunAt, client, text, line } = call;
  return `at ${begunAt.toFixed(1)} ms, ${clientText(client)}: ${text}${line ? ` (at ${line})` : ''}`;
}
