/**
 * Validates the options of the `Store` methods and fills in their defaults, in the same way for
 * both engines (balsa's own cluster and etcd).
 *
 * `methodOptions` returns one validator for each kind of call. A validator turns a public option
 * type from `store-options.ts` into one of the internal types below, in which every field is
 * present. The rest of the code calls such an object a `call`. Reads and `set` have hand-written
 * fast paths for the common options.
 */

import { isPlain } from '../base/options/fields.js';
import {
  abortSignal,
  callback,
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
  text,
} from '../base/options/options.js';
import type { Clock } from '../base/time/clock.js';
import { fingerprintRules } from '../protocol/encoding/rules.js';
import { type Consistency, consistencyCode } from '../protocol/frames.js';
import { recordKeyOf } from '../protocol/once-keys.js';
import { argumentsHashOf } from '../protocol/once-record.js';
import { isWellFormed } from '../protocol/text.js';
import { valueToBytes } from '../protocol/value.js';
import type { NodeId } from '../raft/index.js';
import type { LeaseId, Lock, ReadOptions, SetOptions, WriteName } from './store.js';

/** Validated `CallOptions`. */
export interface CheckedCall {
  readonly timeoutMs: number;
  readonly signal: AbortSignal | undefined;
  readonly node: NodeId | undefined;
}

/**
 * Starts the call's timeout now. Returns a function that gives a copy of `call` whose `timeoutMs`
 * is the time remaining, at least 1 ms.
 */
export function remainderOf<Call extends CheckedCall>(call: Call, clock: Clock): () => Call {
  const endMs = clock.nowMs() + call.timeoutMs;
  return () => ({ ...call, timeoutMs: Math.max(1, Math.ceil(endMs - clock.nowMs())) });
}

/** A validated idempotency key (the `once` option). */
export interface OnceKey {
  readonly name: string;
  /** The store key of the record that holds the write's result. */
  readonly key: Uint8Array;
  readonly ttlMs: number;
  /** The hash of the fingerprint that the caller passed. */
  readonly fingerprint: Uint8Array | undefined;
  readonly onRepeat: (() => void) | undefined;
}

/** Validated `ReserveOptions`. Not every kind of call accepts them. */
export interface Reserve {
  readonly reserveBytes?: number | undefined;
}

/** Validated `WriteOptions`. */
export interface WriteCall extends CheckedCall {
  readonly once: OnceKey | WriteName | undefined;
  readonly lock: readonly Lock[] | undefined;
}

/** Validated `TransactionOptions`. */
export interface CheckedTransaction extends WriteCall, Reserve {
  readonly once: OnceKey | undefined;
}

export function isOnceKey(once: WriteCall['once']): once is OnceKey {
  return once !== undefined && 'key' in once;
}

/** Whether a write has a lock or an idempotency key. */
export function isGuarded({ once, lock }: WriteCall): boolean {
  return lock !== undefined || isOnceKey(once);
}

/** Validated `ReadOptions`, without the revision. */
export interface ReadCall extends CheckedCall {
  readonly consistency: Consistency;
}

/** Validated `ReadOptions`. */
export interface CheckedRead extends ReadCall {
  /** The revision to read, or 0 for the latest. */
  readonly revision: number;
}

/** Validated `RangeOptions`. */
export interface CheckedRange extends CheckedRead {
  readonly limit: number;
  readonly reverse: boolean;
}

/** Validated `ExpiryOptions`. The three fields are mutually exclusive. */
export interface Expiry {
  readonly ttlMs: number | undefined;
  readonly leaseId: LeaseId | undefined;
  readonly keepTtl: boolean;
}

export function hasExpiry({ ttlMs, leaseId, keepTtl }: Partial<Expiry>): boolean {
  return keepTtl === true || (ttlMs ?? leaseId) !== undefined;
}

/** Validated `SetOptions`. */
export interface CheckedSet extends WriteCall, Expiry {
  readonly ifAbsent: boolean;
  readonly ifPresent: boolean;
  /**
   * The required revision, or `undefined` for none. 0 means that the key must not exist, and is
   * also set by `ifAbsent`.
   */
  readonly ifRevision: number | undefined;
}

/** Validated `DeleteOptions`. */
export interface CheckedDelete extends WriteCall {
  readonly ifRevision: number | undefined;
}

/** Validated `IncrementOptions`. */
export interface CheckedIncrement extends WriteCall, Pick<Expiry, 'ttlMs'> {}

/** Validated `BreakLockOptions`. */
export interface CheckedBreak extends CheckedCall {
  readonly token: number | undefined;
}

/** Validated `LeaseOptions`. */
export interface CheckedLease extends CheckedCall, Reserve {
  readonly ttlMs: number;
}

/** Validated `WatchOptions`. */
export interface CheckedWatch extends Pick<CheckedCall, 'node' | 'signal'> {
  readonly since: number | undefined;
}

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

const timeLimit = { min: 1, max: 86_400_000 };
const node: Option<NodeId | undefined> = optional(text('a node id'));
const revision: Option<number | undefined> = optional(integer({ min: 0 }));

const ifRevision = protective(
  revision,
  'To require that the key does not exist, pass 0, as in entry?.revision ?? 0. For an ' +
    'unconditional write, omit the option.',
);
const condition = protective(flag(false), 'Pass true or false, or omit the option.');
const token = protective(
  optional(integer({ min: 1 })),
  "Pass the holder's fencing token. To break the lock whoever holds it, omit the option.",
);

const leaseId: Option<LeaseId | undefined> = {
  expected: 'a lease id (a string of up to 16 lowercase hexadecimal digits)',
  default: undefined,
  accept: (id) => (typeof id === 'string' && /^[1-9a-f][\da-f]{0,15}$/.test(id) ? id : undefined),
};

function nameOf(what: string, bytesMax: number): Option<string> {
  return {
    expected: `${what} (a well-formed Unicode string of 1 to ${bytesMax} bytes)`,
    accept: (name, option) => {
      if (typeof name !== 'string' || name === '') return undefined;
      const fits =
        3 * name.length <= bytesMax ||
        (name.length <= bytesMax && Buffer.byteLength(name) <= bytesMax);
      if (fits) return isWellFormed(name) ? name : undefined;
      const message = `The option '${option}' is too long: ${what} can have at most ${bytesMax} bytes in UTF-8.`;
      throw optionError(option, message);
    },
  };
}

export const writeName: Option<WriteName> = group<WriteName>({
  session: nameOf('a session name', 1_024),
  serial: integer({ min: 1 }),
});

export const timeToLive: Option<number> = integer({ ...timeLimit, max: Number.MAX_SAFE_INTEGER });

const keyName = nameOf('an idempotency key', 1_000);
const onceTtlMs = 86_400_000;

const fingerprint: Option<Uint8Array | undefined> = {
  expected: 'a value',
  default: undefined,
  accept: (value) => argumentsHashOf([valueToBytes(value, Infinity, fingerprintRules)]),
};

export const idempotencyKey: Option<Omit<OnceKey, 'name' | 'key'> & { readonly key: string }> =
  group({
    key: keyName,
    ttlMs: { ...timeToLive, default: onceTtlMs },
    fingerprint: protective(
      fingerprint,
      'Pass a value that describes the request, or null if the request has no contents.',
    ),
    onRepeat: optional(callback as Option<() => void>),
  });

const onceKey: Option<OnceKey | undefined> = {
  expected: `${keyName.expected} or { key, ttlMs, fingerprint, onRepeat }`,
  default: undefined,
  accept: (given, option) => {
    if (typeof given === 'object' && given !== null && 'key' in given) {
      const { key: name, ...rest } = checkOption(idempotencyKey, option, given);
      return { name, key: recordKeyOf(name), ...rest };
    }
    const name = keyName.accept(given, option);
    if (name === undefined) return undefined;
    const key = recordKeyOf(name);
    return { name, key, ttlMs: onceTtlMs, fingerprint: undefined, onRepeat: undefined };
  },
};

const onceOrSession: Option<WriteCall['once']> = {
  expected: `${keyName.expected}, { key, ttlMs, fingerprint, onRepeat } or { session, serial }`,
  default: undefined,
  accept: (given, option) => onceKey.accept(given, option) ?? writeName.accept(given, option),
};

const lock: Option<readonly Lock[] | undefined> = {
  expected: 'a lock returned by lock(), or an array of such locks',
  default: undefined,
  accept: (given) => {
    const locks = [given].flat() as Partial<Lock>[];
    const isLock = (one: Partial<Lock> | undefined): boolean =>
      typeof one?.name === 'string' && Number.isSafeInteger(one.token) && one.signal !== undefined;
    return locks.every(isLock) ? (locks as Lock[]) : undefined;
  },
};

const onceAdvice =
  'Pass an idempotency key. For a write that may be applied again when it is retried, omit the ' +
  'option, as in { ...(key && { once: key }) }.';
const heldLocks = protective(
  lock,
  'Pass a lock returned by lock(). To write without a lock, pass [] or omit the option.',
);
const attachedLease = protective(
  leaseId,
  "Pass the 'id' of a lease. To keep the key's current lease, use 'keepTtl'. For a key without a " +
    'lease, omit the option.',
);

const reserve = { reserveBytes: optional(integer({ min: 0, max: 2 ** 20 })) };

const ttl: OptionTable<Pick<Expiry, 'ttlMs'>> = { ttlMs: optional(timeToLive) };

const expiry: OptionTable<Expiry> = {
  ...ttl,
  leaseId: ({ ttlMs }) =>
    ttlMs === undefined ? attachedLease : mustBeAbsentWith('ttlMs', undefined),
  keepTtl: ({ ttlMs, leaseId: id }) => {
    if ((ttlMs ?? id) === undefined) return flag(false);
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
      once: protective(onceKey, onceAdvice),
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

/**
 * Adds a fast path to a validator, because general validation takes longer than a read from shared
 * memory. `fastPath` handles the common cases and returns `undefined` for the rest, which go to
 * `general`. All errors therefore come from `general`.
 */
function withFastPath<T>(
  general: Option<T>,
  fastPath: (given: object) => T | undefined,
): Option<T> {
  const accept = (given: unknown, name: string): T | undefined => {
    const isObject = typeof given === 'object' && given !== null && isPlain(given);
    return (isObject ? fastPath(given) : undefined) ?? general.accept(given, name);
  };
  return { ...general, accept };
}

function fastReadOptions(given: object, defaultTimeoutMs: number): CheckedRead | undefined {
  for (const key in given) {
    const isKnown = key === 'timeoutMs' || key === 'signal' || key === 'consistency';
    if (!isKnown && key !== 'revision') return undefined;
  }
  const options: ReadOptions = given;
  const { timeoutMs, signal, node, consistency = 'linearizable', revision } = options;
  const isUsual =
    isUsualLimit(timeoutMs, signal) &&
    node === undefined &&
    (consistency === 'linearizable' || consistency === 'lease' || consistency === 'stale') &&
    isAbsentOrFrom(revision, 1);
  if (!isUsual) return undefined;
  return {
    timeoutMs: timeoutMs ?? defaultTimeoutMs,
    signal,
    node,
    consistency,
    revision: revision ?? 0,
  };
}

function fastSetOptions(given: object, defaultTimeoutMs: number): CheckedSet | undefined {
  for (const key in given) {
    if (key === 'timeoutMs' || key === 'signal' || key === 'ttlMs') continue;
    const isProtective =
      key === 'once' || key === 'leaseId' || key === 'ifAbsent' || key === 'ifRevision';
    if (!isProtective || (given as SetOptions)[key] === undefined) return undefined;
  }
  const options: SetOptions = given;
  const { timeoutMs, signal, node, once: name, ttlMs, leaseId: id } = options;
  const once = typeof name === 'string' ? onceKey.accept(name, 'once') : undefined;
  const { ifAbsent = false, ifRevision: wanted } = options;
  const isUsual =
    isUsualLimit(timeoutMs, signal) &&
    node === undefined &&
    (once !== undefined || name === undefined) &&
    isAbsentOrFrom(ttlMs, timeLimit.min) &&
    (id === undefined || (ttlMs === undefined && leaseId.accept(id, '') !== undefined)) &&
    (ifAbsent === false ? isAbsentOrFrom(wanted, 0) : ifAbsent === true && wanted === undefined);
  if (!isUsual) return undefined;
  const ifRevision = ifAbsent ? 0 : wanted;
  return {
    timeoutMs: timeoutMs ?? defaultTimeoutMs,
    signal,
    node,
    once,
    lock: undefined,
    ttlMs,
    leaseId: id,
    keepTtl: false,
    ifAbsent,
    ifRevision,
    ifPresent: false,
  };
}

function isUsualLimit(timeoutMs: number | undefined, signal: unknown): boolean {
  return (
    isAbsentOrFrom(timeoutMs, timeLimit.min) &&
    (timeoutMs ?? 0) <= timeLimit.max &&
    (signal === undefined || signal instanceof AbortSignal)
  );
}

function isAbsentOrFrom(value: number | undefined, min: number): boolean {
  return value === undefined || (Number.isSafeInteger(value) && value >= min);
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
