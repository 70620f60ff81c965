/** The options of the methods: checked in the same way whatever the engine is. */

import { isPlain } from '../options/fields.js';
import {
  abortSignal,
  checkOption,
  flag,
  group,
  type Option,
  type OptionTable,
  oneOf,
  optional,
  text,
  whole,
} from '../options/options.js';
import { type Consistency, consistencyCode } from '../protocol/frames.js';
import { isWellFormed } from '../protocol/text.js';
import type { NodeId } from '../raft/index.js';
import type { LeaseId, ReadOptions, SetOptions, WriteName } from './store.js';

/** `CallOptions`, checked. */
export interface CheckedCall {
  readonly timeoutMs: number;
  readonly signal: AbortSignal | undefined;
  readonly node: NodeId | undefined;
}

/** `WriteOptions`, checked. */
export interface WriteCall extends CheckedCall {
  readonly once: WriteName | undefined;
}

/** What a read has besides its key and its revision. */
export interface ReadCall extends CheckedCall {
  readonly consistency: Consistency;
}

/** `ReadOptions`, checked. */
export interface CheckedRead extends ReadCall {
  /** 0 for the present. */
  readonly revision: number;
}

/** `RangeOptions`, checked. */
export interface CheckedRange extends CheckedRead {
  readonly limit: number;
  readonly reverse: boolean;
}

/** How long a key stays: `ttlMs` and `leaseId` exclude each other. */
export interface Expiry {
  readonly ttlMs: number | undefined;
  readonly leaseId: LeaseId | undefined;
}

/** `SetOptions`, checked. */
export interface CheckedSet extends WriteCall, Expiry {
  readonly ifAbsent: boolean;
  /** 0 for a key that must not exist, also with `ifAbsent`; `undefined` for no condition. */
  readonly ifRevision: number | undefined;
}

/** `DeleteOptions`, checked. */
export interface CheckedDelete extends WriteCall {
  readonly ifRevision: number | undefined;
}

/** `IncrementOptions`, checked. */
export interface CheckedIncrement extends WriteCall, Pick<Expiry, 'ttlMs'> {}

/** `BreakLockOptions`, checked. */
export interface CheckedBreak extends CheckedCall {
  readonly token: number | undefined;
}

/** `LeaseOptions`, checked. */
export interface CheckedLease extends CheckedCall {
  readonly ttlMs: number;
}

/** `WatchOptions`, checked. */
export interface CheckedWatch extends Pick<CheckedCall, 'node' | 'signal'> {
  readonly since: number | undefined;
}

/** What each method accepts. */
export interface MethodOptions {
  readonly call: Option<CheckedCall>;
  readonly write: Option<WriteCall>;
  readonly read: Option<CheckedRead>;
  readonly range: Option<CheckedRange>;
  readonly expiry: Option<Expiry>;
  readonly set: Option<CheckedSet>;
  readonly delete: Option<CheckedDelete>;
  readonly increment: Option<CheckedIncrement>;
  /** Of an increment within an atomic write. */
  readonly ttl: Option<Pick<Expiry, 'ttlMs'>>;
  readonly lease: Option<CheckedLease>;
  readonly breakLock: Option<CheckedBreak>;
  readonly watch: Option<CheckedWatch>;
}

const timeLimit = { min: 1, max: 86_400_000 };
const node: Option<NodeId | undefined> = optional(text('the name of a node'));
const revision: Option<number | undefined> = optional(whole({ min: 0 }));

const leaseId: Option<LeaseId | undefined> = {
  expected: 'the id of a lease: up to 16 hexadecimal digits in lower case',
  default: undefined,
  accept: (id) => (typeof id === 'string' && /^[1-9a-f][\da-f]{0,15}$/.test(id) ? id : undefined),
};

const sessionBytesMax = 1_024;

const writeName: OptionTable<WriteName> = {
  session: {
    expected: `the name of a session: well-formed text of 1 to ${sessionBytesMax} bytes`,
    accept: (name) => {
      if (typeof name !== 'string' || name === '' || !isWellFormed(name)) return undefined;
      return Buffer.byteLength(name) <= sessionBytesMax ? name : undefined;
    },
  },
  serial: whole({ min: 1 }),
};

const ttl: OptionTable<Pick<Expiry, 'ttlMs'>> = {
  ttlMs: optional(whole({ ...timeLimit, max: Number.MAX_SAFE_INTEGER })),
};

const expiry: OptionTable<Expiry> = {
  ...ttl,
  leaseId: ({ ttlMs }) => (ttlMs === undefined ? leaseId : nothingBeside('ttlMs', undefined)),
};

const unnamed: Option<WriteName | undefined> = {
  expected: 'no `once`: this store cannot continue a session',
  default: undefined,
  accept: () => undefined,
};

/** What the options depend on. */
export interface MethodSettings {
  /** Time limit of a call that states none. */
  readonly requestTimeoutMs: number;
  /** Whether writes may have names. Default: they are refused. */
  readonly hasSessions?: boolean;
}

/** The tables for the latest settings. A simulation opens thousands of stores with a few. */
const known = new Map<string, MethodOptions>();
const knownMax = 8;

export function methodOptions(settings: MethodSettings): MethodOptions {
  const key = `${settings.requestTimeoutMs} ${settings.hasSessions}`;
  const options = known.get(key) ?? tablesOf(settings);
  if (known.size === knownMax) known.clear();
  known.set(key, options);
  return options;
}

function tablesOf({ requestTimeoutMs, hasSessions }: MethodSettings): MethodOptions {
  const call: OptionTable<CheckedCall> = {
    timeoutMs: { ...whole({ ...timeLimit, default: requestTimeoutMs }), refusesNull: true },
    signal: optional(abortSignal),
    node,
  };
  const write: OptionTable<WriteCall> = {
    ...call,
    once: hasSessions ? optional(group(writeName)) : unnamed,
  };
  const read: OptionTable<CheckedRead> = {
    ...call,
    consistency: {
      ...oneOf(Object.keys(consistencyCode) as Consistency[]),
      default: 'linearizable',
    },
    revision: { ...whole({ min: 1, default: 0 }), refusesNull: true },
  };
  const range: OptionTable<CheckedRange> = {
    ...read,
    limit: whole({ min: 1, default: Number.MAX_SAFE_INTEGER }),
    reverse: flag(false),
  };
  const set: OptionTable<CheckedSet> = {
    ...write,
    ...expiry,
    ifAbsent: flag(false),
    ifRevision: ({ ifAbsent }) => (ifAbsent ? nothingBeside('ifAbsent', 0) : revision),
  };
  const lease: OptionTable<CheckedLease> = {
    ...call,
    ttlMs: whole({ ...timeLimit, default: 10_000 }),
  };
  return {
    call: withDefaults(call),
    write: withDefaults(write),
    read: quick(withDefaults(read), (given) => usualRead(given, requestTimeoutMs)),
    range: withDefaults(range),
    expiry: withDefaults(expiry),
    set: quick(withDefaults(set), (given) => usualSet(given, requestTimeoutMs)),
    delete: withDefaults<CheckedDelete>({ ...write, ifRevision: revision }),
    increment: withDefaults<CheckedIncrement>({ ...write, ...ttl }),
    ttl: withDefaults(ttl),
    lease: withDefaults(lease),
    breakLock: group<CheckedBreak>({ ...call, token: optional(whole({ min: 1 })) }, {}),
    watch: group<CheckedWatch>({ since: revision, node, signal: optional(abortSignal) }, {}),
  };
}

/** Options that need not be given. Calls without any share one result. */
function withDefaults<T>(table: OptionTable<T>): Option<T> {
  const option = group(table);
  return { ...option, default: checkOption(option, '', {}) };
}

/**
 * The same option. The general check takes longer than a read of shared memory, so `usual`
 * accepts the usual cases. It leaves every other one, and so every refusal, to `general`.
 */
function quick<T>(general: Option<T>, usual: (given: object) => T | undefined): Option<T> {
  const accept = (given: unknown, name: string): T | undefined => {
    const isObject = typeof given === 'object' && given !== null && isPlain(given);
    return (isObject ? usual(given) : undefined) ?? general.accept(given, name);
  };
  return { ...general, accept };
}

function usualRead(given: object, standardMs: number): CheckedRead | undefined {
  for (const key in given) {
    const isKnown = key === 'timeoutMs' || key === 'signal' || key === 'consistency';
    if (!isKnown && key !== 'revision') return undefined;
  }
  const options: ReadOptions = given;
  const { timeoutMs = standardMs, signal, node, consistency = 'linearizable', revision } = options;
  const isUsual =
    isUsualLimit(timeoutMs, signal) &&
    node === undefined &&
    (consistency === 'linearizable' || consistency === 'lease' || consistency === 'stale') &&
    isAbsentOrFrom(revision, 1);
  return isUsual ? { timeoutMs, signal, node, consistency, revision: revision ?? 0 } : undefined;
}

function usualSet(given: object, standardMs: number): CheckedSet | undefined {
  for (const key in given) {
    const isOfCall = key === 'timeoutMs' || key === 'signal';
    const isOfKey = key === 'ttlMs' || key === 'leaseId' || key === 'ifAbsent';
    if (!isOfCall && !isOfKey && key !== 'ifRevision') return undefined;
  }
  const options: SetOptions = given;
  const { timeoutMs = standardMs, signal, node, once, ttlMs, leaseId: id } = options;
  const { ifAbsent = false, ifRevision: wanted } = options;
  const isUsual =
    isUsualLimit(timeoutMs, signal) &&
    node === undefined &&
    once === undefined &&
    isAbsentOrFrom(ttlMs, timeLimit.min) &&
    (id === undefined || (ttlMs === undefined && leaseId.accept(id, '') !== undefined)) &&
    (ifAbsent === false ? isAbsentOrFrom(wanted, 0) : ifAbsent === true && wanted === undefined);
  if (!isUsual) return undefined;
  const ifRevision = ifAbsent ? 0 : wanted;
  return { timeoutMs, signal, node, once, ttlMs, leaseId: id, ifAbsent, ifRevision };
}

function isUsualLimit(timeoutMs: number, signal: unknown): boolean {
  return (
    Number.isInteger(timeoutMs) &&
    timeoutMs >= timeLimit.min &&
    timeoutMs <= timeLimit.max &&
    (signal === undefined || signal instanceof AbortSignal)
  );
}

function isAbsentOrFrom(value: number | undefined, min: number): boolean {
  return value === undefined || (Number.isSafeInteger(value) && value >= min);
}

function nothingBeside<T>(name: string, standard: T): Option<T> {
  return { expected: `nothing beside ${name}`, default: standard, accept: () => undefined };
}
