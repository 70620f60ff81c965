/**
 * Validation of the arguments that the job queue and the cache have in common: the store, the
 * instance's name, a transaction, and the `timeoutMs` and `signal` options of a call. Invalid
 * arguments throw an error that says what was expected.
 */

import {
  abortSignal,
  checkOption,
  describe,
  group,
  invalidValue,
  type Option,
  type OptionTable,
  optional,
  optionError,
  protective,
} from '../../base/options/options.ts';
import {
  type CallLimitOptions,
  callTimeout,
  reportedInfoOf,
  type Store,
  type Transaction,
} from '../../for-features.ts';
import { type StoreTraits, traitsOf } from './traits.ts';

export interface CheckedChange extends Required<CallLimitOptions> {
  readonly tx: Transaction | undefined;
}

/**
 * An option that accepts a non-empty, well-formed string of at most `bytesMax` UTF-8 bytes. `what`
 * names the string's purpose in error messages, such as 'a namespace'.
 */
export function shortText(bytesMax: number, what: string): Option<string> {
  const problemOf = (value: string): string | undefined => {
    if (value === '') return `An empty string cannot be used as ${what}.`;
    const bytes = Buffer.byteLength(value);
    if (bytes > bytesMax) {
      const start = describe(`${value.slice(0, 20)}…`);
      return (
        `${start} is too long for ${what}: ` +
        `it has ${bytes} bytes, and the limit is ${bytesMax}.`
      );
    }
    if (!/\p{Surrogate}/u.test(value)) return undefined;
    return (
      `${describe(value)} cannot be used as ${what}, because it contains a lone surrogate. ` +
      'Use well-formed Unicode.'
    );
  };
  return {
    expected: `a well-formed Unicode string of 1 to ${bytesMax} bytes`,
    accept: (value, name) => {
      if (typeof value !== 'string') return undefined;
      const problem = problemOf(value);
      if (problem !== undefined) throw optionError(name, problem);
      return value;
    },
  };
}

/** The name of a queue, a schedule or a cache. */
export const nameOption: Option<string> = shortText(128, 'the name of a queue, schedule or cache');

/**
 * Escapes a name for use as one segment of a key. Slashes are escaped, so that one name's key
 * prefix is never a prefix of another's.
 */
export function escapedName(name: string): string {
  return name.replace(/[%/]/g, encodeURIComponent);
}

const transaction: Option<Transaction> = {
  expected: 'the transaction that store.transaction() or job.finish() passes to its callback',
  accept: (tx) =>
    hasMethod(tx, 'get') && hasMethod(tx, 'increment') && !hasMethod(tx, 'atomic')
      ? (tx as Transaction)
      : undefined,
};

export const txOption: Option<Transaction | undefined> = protective(
  optional(transaction),
  'Pass the transaction. To make the change immediately, outside any transaction, omit the ' +
    'option, as in { ...(tx && { tx }) }.',
);

export const callOptions: OptionTable<Required<CallLimitOptions>> = {
  timeoutMs: callTimeout,
  signal: optional(abortSignal),
};

const anyCall = group(callOptions);

/**
 * Validates the options of a call that takes only `timeoutMs` and `signal`. A non-object, such as
 * the index that `Array.map` passes, counts as no options.
 */
export function checkCallOptions(options: unknown): CallLimitOptions {
  return isObject(options) ? checkOption(anyCall, '', options) : {};
}

export const changeOptions: OptionTable<CheckedChange> = {
  tx: txOption,
  ...callOptions,
};

const anyChange = group(changeOptions, {});

/** Like `checkCallOptions`, but also accepts `tx`. */
export function checkChangeOptions(options: unknown): CheckedChange {
  return checkOption(anyChange, '', isObject(options) ? options : undefined);
}

/**
 * Validates the `store` argument and returns its traits. Any wrapper around a store is accepted.
 * One that hides `info` gets conservative limits that hold on every engine.
 */
export function checkStore(store: Store): StoreTraits {
  if (
    hasMethod(store, 'lease') &&
    hasMethod(store, 'atomic') &&
    hasMethod(store.atomic(), 'commit')
  ) {
    return traitsOf(store);
  }
  if (hasMethod(store, 'then')) {
    throw optionError(
      'store',
      "'store' is a promise, not a store. Await the result of openStore() first.",
    );
  }
  throw invalidValue('store', store, 'a balsa store, or a wrapper that forwards all its methods');
}

/**
 * Throws if `tx` belongs to a different store. The write would otherwise go to that store, where
 * the feature never looks for it. `opener` is the function to name in the error, such as
 * `openQueue`.
 */
export function checkSameStore(traits: StoreTraits, tx: Transaction, opener: string): void {
  const client = reportedInfoOf(tx)?.client;
  // If a wrapper hides `info`, `traits.client` is the wrapper itself, and the stores cannot be
  // compared.
  if (client === undefined || client === traits.client || 'atomic' in traits.client) return;
  const advice = `Use a transaction of the store that you passed to ${opener}().`;
  throw optionError('tx', `The transaction in 'tx' belongs to a different store. ${advice}`);
}

function hasMethod(object: unknown, method: string): boolean {
  return typeof Object(object)[method] === 'function';
}

function isObject(options: unknown): boolean {
  return typeof options === 'object' && options !== null;
}
