/** The arguments that the queue and the cache have in common: a store, a name, a transaction. */
import type { BalsaStore, BalsaTransaction } from '../../api/balsa-store.js';
import { type Bounds, callTimeout } from '../../api/bounds/call-limit.js';
import { toldBy } from '../../api/write-limits.js';
import {
  abortSignal,
  checkOption,
  group,
  invalidOption,
  invalidValue,
  type Option,
  type OptionTable,
  optional,
} from '../../base/options/options.js';
import { type StoreTraits, traitsOf } from './traits.js';

export interface CheckedChange extends Required<Bounds> {
  readonly tx: BalsaTransaction | undefined;
}

export function shortText(bytesMax: number): Option<string> {
  const fits = (value: string): boolean =>
    value !== '' && Buffer.byteLength(value) <= bytesMax && !/\p{Surrogate}/u.test(value);
  return {
    expected: `a well-formed string of 1 to ${bytesMax} bytes`,
    accept: (value) => (typeof value === 'string' && fits(value) ? value : undefined),
  };
}

/** Of a queue, a schedule or a cache. */
export const nameOption: Option<string> = shortText(128);

/** A name as a part of a key. A slash is escaped, so no prefix is the beginning of another one. */
export function escapedName(name: string): string {
  return name.replace(/[%/]/g, encodeURIComponent);
}

export const transaction: Option<BalsaTransaction> = {
  expected: 'the tx of store.transaction or of job.finish',
  accept: (tx) =>
    has(tx, 'get') && has(tx, 'increment') && !has(tx, 'atomic')
      ? (tx as BalsaTransaction)
      : undefined,
};

export const callOptions: OptionTable<Required<Bounds>> = {
  timeoutMs: callTimeout,
  signal: optional(abortSignal),
};

const anyCall = group(callOptions);

/** The options of a call that has no others. An index, as `map` adds it, is none. */
export function boundsOf(options: unknown): Bounds {
  return isObject(options) ? checkOption(anyCall, '', options) : {};
}

export const changeOptions: OptionTable<CheckedChange> = {
  tx: optional(transaction),
  ...callOptions,
};

const anyChange = group(changeOptions, {});

/** As `boundsOf`, with `tx`. */
export function changeOf(options: unknown): CheckedChange {
  return checkOption(anyChange, '', isObject(options) ? options : undefined);
}

/** Accepts any wrapper. One that hides `info` gets limits that hold on every engine. */
export function checkStore(store: BalsaStore): StoreTraits {
  if (has(store, 'lease') && has(store, 'atomic') && has(store.atomic(), 'commit')) {
    return traitsOf(store);
  }
  const expected = has(store, 'then')
    ? 'a store of balsa; await the result of openStore'
    : 'a store of balsa, or a wrapper that passes on all its methods';
  throw invalidValue('store', store, expected);
}

/** The write would go to the store of the transaction, where nobody looks for it. */
export function checkOwn(traits: StoreTraits, tx: BalsaTransaction, opener: string): void {
  const client = toldBy(tx)?.client;
  // A wrapper that hides `info` stands for itself, and cannot tell.
  if (client === undefined || client === traits.client || 'atomic' in traits.client) return;
  const expected = `a transaction of the store that was given to ${opener}`;
  throw invalidOption('tx', 'belongs to another store', expected);
}

function has(object: unknown, method: string): boolean {
  return typeof Object(object)[method] === 'function';
}

function isObject(options: unknown): boolean {
  return typeof options === 'object' && options !== null;
}
