/**
 * Option validation for API functions that applications also pass directly as callbacks, for
 * example to `map`, `then` or an event emitter. Such a function receives unrelated values in place
 * of its options. It must ignore those, but still report misspelt options.
 */
import { isRecord } from './fields.js';
import { checkOption, group, type OptionTable } from './options.js';
import { isWithinEdits } from './similar-names.js';

/**
 * The parameter type in a hidden overload that lets a method be used as a callback. It cannot be
 * `unknown`: TypeScript infers the arguments of a wrapper such as
 * `(...args) => cluster.port(...args)` from all overloads, and would then reject the call inside
 * the wrapper.
 */
// biome-ignore lint/suspicious/noExplicitAny: Only `any` absorbs `unknown` in a union.
export type PassedOn = any;

/** A key counts as a misspelt option if it differs from the name by this many edits or fewer. */
const typoEdits = 2;

/**
 * Like `checkOptions`, for a function whose first parameter is its options. As a callback, such a
 * function receives an array element, a promise's result or an event, which may be a plain object.
 * The argument is therefore ignored unless it contains an option or a misspelling of one.
 */
export function checkCallbackOptions<T>(table: OptionTable<T>, given: unknown): T {
  const { expected, accept } = group(table);
  const ignoringOthers = (value: unknown): T | undefined =>
    accept(mentionsOption(value, Object.keys(table)) ? value : {}, '');
  return checkOption({ expected, accept: ignoringOthers }, '', given);
}

function mentionsOption(given: unknown, names: readonly string[]): boolean {
  if (!isRecord(given, names)) return false;
  const keys = Object.keys(given).map((key) => key.toLowerCase());
  return names.some(
    (name) =>
      name in given || keys.some((key) => isWithinEdits(key, name.toLowerCase(), typoEdits)),
  );
}
