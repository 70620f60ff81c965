/**
 * The validators of the individual options of the `Store` methods, such as `once` and `lock`.
 * `method-options.ts` combines them into one validator for each kind of call.
 */

import {
  callback,
  checkOption,
  describe,
  flag,
  group,
  integer,
  invalidValue,
  type Option,
  optional,
  optionError,
  protective,
  text,
  undefinedValue,
} from '../base/options/options.ts';
import { fingerprintRules } from '../protocol/encoding/rules.ts';
import { recordKeyOf } from '../protocol/once-keys.ts';
import { argumentsHashOf } from '../protocol/once-record.ts';
import { isWellFormed } from '../protocol/text.ts';
import { valueToBytes } from '../protocol/value.ts';
import type { NodeId } from '../raft/index.ts';
import type { OnceKey, WriteCall } from './call-options.ts';
import type { LeaseId, Lock, WriteName } from './store.ts';

export const timeLimit = { min: 1, max: 86_400_000 } as const;
export const node: Option<NodeId | undefined> = optional(text('a node id'));
export const revision: Option<number | undefined> = optional(integer({ min: 0 }));

export const ifRevision: Option<number | undefined> = protective(
  revision,
  'To require that the key does not exist, pass 0, as in entry?.revision ?? 0. For an ' +
    'unconditional write, omit the option.',
);
export const condition: Option<boolean> = protective(
  flag(false),
  'Pass true or false, or omit the option.',
);
export const token: Option<number | undefined> = protective(
  optional(integer({ min: 1 })),
  "Pass the holder's fencing token. To break the lock whoever holds it, omit the option.",
);

export const leaseId: Option<LeaseId | undefined> = {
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

/** The TTL of a key. `Infinity` stands for none, as in the result of `ttl()`. */
export const keyTtl: Option<number | undefined> = protective(
  optional({
    expected: `${timeToLive.expected}, or Infinity`,
    accept: (ms, name) => (ms === Infinity ? ms : timeToLive.accept(ms, name)),
  }),
  'Pass a number of milliseconds. For a key that never expires, pass ttlMs: Infinity.',
);

export const keepTtl: Option<boolean> = protective(
  flag(false),
  "To keep the key's TTL, pass keepTtl: true. To make the key permanent, pass keepTtl: false.",
);

/** Validates the arguments that follow the key of `increment`, and returns the amount. */
export function amountIn(args: readonly unknown[]): number {
  const [by] = args.length === 0 ? [1] : args;
  if (Number.isFinite(by)) return by as number;
  throw by === undefined
    ? undefinedValue('by', 'To add 1, call increment(key) or increment(key, 1, options).')
    : invalidValue('by', by, 'a finite number for increment() to add');
}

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

export const onceKey: Option<OnceKey | undefined> = {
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

/** Two callbacks cannot be compared, so the idempotency key of a transaction needs a fingerprint. */
export const fingerprintedKey: Option<OnceKey | undefined> = {
  expected: '{ key, fingerprint, ttlMs, onRepeat }',
  default: undefined,
  accept: (given, option) => {
    const once = onceKey.accept(given, option);
    if (once === undefined || once.fingerprint) return once;
    throw optionError(
      option,
      "The idempotency key of a transaction needs a 'fingerprint', which tells a retry from a " +
        `different request. Pass once: { key: ${describe(once.name)}, fingerprint: request }, ` +
        'where request is any value that describes what the transaction does.',
    );
  },
};

export const onceOrSession: Option<WriteCall['once']> = {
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

export const onceAdvice: string =
  'Pass an idempotency key. For a write that may be applied again when it is retried, omit the ' +
  'option, as in { ...(key && { once: key }) }.';
export const heldLocks: Option<readonly Lock[] | undefined> = protective(
  lock,
  'Pass a lock returned by lock(). To write without a lock, pass [] or omit the option.',
);
export const attachedLease: Option<LeaseId | undefined> = protective(
  leaseId,
  "Pass the 'id' of a lease. To keep the key's current lease, use 'keepTtl'. For a key without a " +
    'lease, omit the option.',
);
