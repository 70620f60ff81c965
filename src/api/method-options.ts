/**
 * Validates the options of the `Store` methods and fills in their defaults, in the same way for
 * both engines (balsa's own cluster and etcd).
 *
 * `methodOptions` returns one validator for each kind of call. A validator turns a public option
 * type from `store-options.ts` into one of the internal types in `call-options.ts`.
 */

import {
  abortSignal,
  checkOption,
  flag,
  group,
  integer,
  type Option,
  type OptionTable,
  oneOf,
  optional,
  optionError,
  protective,
} from '../base/options/options.ts';
import { type Consistency, consistencyCode } from '../protocol/frames.ts';
import type {
  CheckedBreak,
  CheckedCall,
  CheckedDelete,
  CheckedIncrement,
  CheckedLease,
  CheckedRange,
  CheckedRead,
  CheckedSet,
  CheckedTransaction,
  CheckedWatch,
  Expiry,
  ReadCall,
  Reserve,
  WriteCall,
} from './call-options.ts';
import { fastReadOptions, fastSetOptions, withFastPath } from './fast-options.ts';
import {
  attachedLease,
  condition,
  fingerprintedKey,
  heldLocks,
  ifRevision,
  keepTtl,
  keyTtl,
  node,
  onceAdvice,
  onceKey,
  onceOrSession,
  revision,
  timeLimit,
  token,
} from './option-fields.ts';

/** The option validators of a store, one for each kind of call. */
export interface MethodOptions {
  readonly call: Option<CheckedCall>;
  readonly write: Option<WriteCall>;
  readonly commit: Option<WriteCall & Reserve>;
  readonly transaction: Option<CheckedTransaction>;
  /** For `cas` and `setMany`. */
  readonly expiring: Option<WriteCall & Expiry>;
  readonly read: Option<CheckedRead>;
  /** For reads that do not accept `revision`, such as `ttl`. */
  readonly present: Option<ReadCall>;
  readonly range: Option<CheckedRange>;
  readonly expiry: Option<Expiry>;
  readonly set: Option<CheckedSet>;
  readonly delete: Option<CheckedDelete>;
  readonly increment: Option<CheckedIncrement>;
  /** For an increment inside an atomic write or a transaction. */
  readonly ttl: Option<Pick<Expiry, 'ttlMs'>>;
  readonly lease: Option<CheckedLease>;
  readonly breakLock: Option<CheckedBreak>;
  readonly watch: Option<CheckedWatch>;
}

const reserve = { reserveBytes: optional(integer({ min: 0, max: 2 ** 20 })) };

const ttl: OptionTable<Pick<Expiry, 'ttlMs'>> = { ttlMs: keyTtl };

const expiry: OptionTable<Expiry> = {
  ...ttl,
  leaseId: ({ ttlMs }) =>
    ttlMs === undefined ? attachedLease : mustBeAbsentWith('ttlMs', undefined),
  keepTtl: ({ ttlMs, leaseId: id }) => {
    if ((ttlMs ?? id) === undefined) return keepTtl;
    return mustBeFalseWith(ttlMs === undefined ? 'leaseId' : 'ttlMs');
  },
};

/** The names of all options that any write method accepts. */
export const writeOptionNames: readonly string[] = [
  ...['timeoutMs', 'signal', 'node', 'once', 'lock', 'ifAbsent', 'ifPresent', 'ifRevision'],
  ...Object.keys({ ...expiry, ...reserve }),
];

/** The store settings that affect validation and defaults. */
export interface MethodSettings {
  /** The default timeout of a call. `Infinity` if the store has `retry`. */
  readonly requestTimeoutMs: number;
  /**
   * Whether `once` may be a session name with a serial number (`WriteName`). Default: it may not.
   */
  readonly hasSessions?: boolean;
}

/**
 * Caches the validators by settings. A simulation opens thousands of stores with only a few
 * distinct settings.
 */
const optionsCache = new Map<string, MethodOptions>();
const knownMax = 8;

/** Returns the option validators for a store with these settings. */
export function methodOptions(settings: MethodSettings): MethodOptions {
  const key = `${settings.requestTimeoutMs} ${settings.hasSessions}`;
  const options = optionsCache.get(key) ?? tablesOf(settings);
  if (optionsCache.size === knownMax) optionsCache.clear();
  optionsCache.set(key, options);
  return options;
}

function tablesOf({ requestTimeoutMs, hasSessions }: MethodSettings): MethodOptions {
  const call: OptionTable<CheckedCall> = {
    timeoutMs: { ...integer({ ...timeLimit, default: requestTimeoutMs }), rejectsNull: true },
    signal: optional(abortSignal),
    node,
  };
  const write: OptionTable<WriteCall> = {
    ...call,
    once: protective(hasSessions ? onceOrSession : onceKey, onceAdvice),
    lock: heldLocks,
  };
  const present: OptionTable<ReadCall> = {
    ...call,
    consistency: {
      ...oneOf(Object.keys(consistencyCode) as Consistency[]),
      default: 'linearizable',
    },
  };
  const read: OptionTable<CheckedRead> = {
    ...present,
    revision: { ...integer({ min: 1, default: 0 }), rejectsNull: true },
  };
  const range: OptionTable<CheckedRange> = {
    ...read,
    limit: integer({ min: 1, default: Number.MAX_SAFE_INTEGER }),
    reverse: flag(false),
  };
  const set: OptionTable<CheckedSet> = {
    ...write,
    ...expiry,
    ifAbsent: condition,
    ifRevision: ({ ifAbsent }) => (ifAbsent ? mustBeAbsentWith('ifAbsent', 0) : ifRevision),
    ifPresent: ({ ifAbsent, ifRevision }) =>
      ifRevision === undefined ? condition : mustBeFalseWith(ifAbsent ? 'ifAbsent' : 'ifRevision'),
  };
  const lease: OptionTable<CheckedLease> = {
    ...call,
    ...reserve,
    ttlMs: integer({ ...timeLimit, default: 10_000 }),
  };
  return {
    call: withDefaults(call),
    write: withDefaults(write),
    commit: withDefaults<WriteCall & Reserve>({ ...write, ...reserve }),
    transaction: withDefaults<CheckedTransaction>({
      ...write,
      once: protective(fingerprintedKey, onceAdvice),
      ...reserve,
    }),
    expiring: withDefaults<WriteCall & Expiry>({ ...write, ...expiry }),
    present: withDefaults(present),
    read: withFastPath(withDefaults(read), (given) => fastReadOptions(given, requestTimeoutMs)),
    range: withDefaults(range),
    expiry: withDefaults(expiry),
    set: withFastPath(withDefaults(set), (given) => fastSetOptions(given, requestTimeoutMs)),
    delete: withDefaults<CheckedDelete>({ ...write, ifRevision }),
    increment: withDefaults<CheckedIncrement>({ ...write, ...ttl }),
    ttl: withDefaults(ttl),
    lease: withDefaults(lease),
    breakLock: group<CheckedBreak>({ ...call, token }, {}),
    watch: group<CheckedWatch>({ since: revision, node, signal: optional(abortSignal) }, {}),
  };
}

/**
 * Returns a validator for an options object that may be omitted. All calls that omit it share one
 * default object.
 */
function withDefaults<T>(table: OptionTable<T>): Option<T> {
  const option = group(table);
  return { ...option, default: checkOption(option, '', {}) };
}

/** Returns a validator for a flag that must be false or absent because option `name` is set. */
function mustBeFalseWith(name: string): Option<boolean> {
  const accept = (given: unknown, option: string): false =>
    given === false ? given : rejectCombination(option, name);
  return { expected: `false when '${name}' is set`, default: false, accept };
}

/** Returns a validator for an option that must be absent because option `name` is set. */
function mustBeAbsentWith<T>(name: string, defaultValue: T): Option<T> {
  const accept = (_: unknown, option: string): never => rejectCombination(option, name);
  return { expected: `undefined when '${name}' is set`, default: defaultValue, accept };
}

function rejectCombination(option: string, other: string): never {
  const message = `The options '${option}' and '${other}' cannot be combined. Pass only one of them.`;
  throw optionError(option, message);
}
