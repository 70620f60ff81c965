/**
 * Types and validation for the store-specific fields of a history event: revisions, ranges, TTLs,
 * leases, transaction steps, idempotency keys and so on. A history is the log of client operations
 * that the linearizability checker reads (see `event.ts`).
 *
 * The fields are named as in the `Store` API. The `Seen…` types describe data as a client sent or
 * observed it. A field that is null counts as missing.
 */
import type { Json } from './json.ts';

export const operationNames = [
  'get',
  'set',
  'cas',
  'delete',
  'increment',
  'entries',
  'count',
  'transaction',
  'watch',
  'revoke',
  'lock',
  'unlock',
  'expire',
  'persist',
  'ttl',
] as const;
/**
 * The name of a store operation, such as `get`, `set` or `cas` (compare-and-set). It is the `op`
 * field of the events that you record for the linearizability checker.
 */
export type OperationName = (typeof operationNames)[number];

/**
 * A range of keys, given by a prefix, bounds, or both. `{}` matches all keys. Use it to describe an
 * operation such as a range read when you record operations for `checkHistory`.
 */
export interface SeenRange {
  /** Limits the range to keys that start with this prefix. */
  readonly prefix?: string;
  /** Limits the range to keys greater than this key. */
  readonly gt?: string;
  /** Limits the range to keys greater than or equal to this key. */
  readonly gte?: string;
  /** Limits the range to keys less than this key. */
  readonly lt?: string;
  /** Limits the range to keys less than or equal to this key. */
  readonly lte?: string;
}

/**
 * A key-value entry that the store returned to a client, recorded for `checkHistory`. Omit any
 * field that the response did not include.
 */
export interface SeenEntry {
  /** The key of the key-value entry that the client saw in a response. */
  readonly key: string;
  /** The entry's value, or `null` if the key does not exist or was deleted. */
  readonly value?: Json;
  /** How many times the key has been set since it was created. */
  readonly version?: number;
  /** The store's revision (its store-wide change counter) when the key was created. */
  readonly createRevision?: number;
  /** The store's revision (its store-wide change counter) when the key was last changed. */
  readonly revision?: number;
  /** The id of the lease that the key is attached to, or `null` if it has none. */
  readonly leaseId?: string | null;
}

/**
 * One step of a transaction that is recorded for `checkHistory`: a revision check, a read or a
 * write. All `check` steps are evaluated first. Every other step sees the effects of the steps
 * before it.
 */
export type SeenStep =
  /**
   * A step that makes its transaction fail unless `key` is at the given `revision`. A
   * key's revision is the value of the store-wide change counter when the key was last changed. 0
   * means that the key must not exist.
   */
  | { readonly op: 'check'; readonly key: string; readonly revision: number }
  | { readonly op: 'get'; readonly key: string }
  | {
      readonly op: 'set';
      readonly key: string;
      readonly value: Json;
      readonly leaseId?: string | null | undefined;
      readonly ttlMs?: number | null | undefined;
      readonly keepTtl?: boolean | null | undefined;
    }
  | {
      readonly op: 'entries' | 'keys' | 'count';
      readonly range: SeenRange;
      readonly limit?: number | null | undefined;
      readonly reverse?: boolean | null | undefined;
    }
  | { readonly op: 'delete'; readonly key: string }
  | { readonly op: 'delete'; readonly range: SeenRange }
  | { readonly op: 'increment'; readonly key: string; readonly value: number };

/** Whether a step is a read: it returns data and changes nothing. */
export function isRead({ op }: SeenStep): boolean {
  return op === 'get' || op === 'entries' || op === 'keys' || op === 'count';
}

/** What a step requires of its key. In a history file, a write step can have conditions too. */
export function conditionsOfStep(step: SeenStep): ({ revision: number } | { has: 'value' })[] {
  if (step.op === 'check') return [{ revision: step.revision }];
  const { ifRevision, ifPresent } = step as Pick<StoreFields, 'ifRevision' | 'ifPresent'>;
  const present = ifPresent ? [{ has: 'value' as const }] : [];
  return ifRevision == null ? present : [...present, { revision: ifRevision }];
}

/** The fields of an event that apply only to certain operations. */
export interface StoreFields {
  /**
   * A store revision, which is a value of the store-wide change counter. Each operation is recorded
   * as two events, its start and its completion. In the start event (`invoke`), this is the
   * revision that the client asked to read at. In the completion event, this is the store's
   * revision after the operation. For a completed `watch`, this is the revision of the reported
   * changes.
   */
  readonly revision?: number;
  /**
   * The revision that the key must have for this `set` or `delete` to take effect. A key's revision
   * is the value of the store-wide change counter when the key was last changed. 0 means that the
   * key must not exist.
   */
  readonly ifRevision?: number;
  /**
   * The lease that a `set` attaches the key to. The key is deleted when the lease expires or is
   * revoked.
   */
  readonly leaseId?: string | null;
  /**
   * The time to live, in milliseconds, that this write gives the key. Applies to the operations
   * `set`, `cas` (compare-and-swap) and `expire`.
   */
  readonly ttlMs?: number;
  /**
   * Whether this write keeps the key's existing time to live or lease. Applies to the operations
   * `set` and `cas` (compare-and-swap).
   */
  readonly keepTtl?: boolean;
  /** Whether this `set` operation takes effect only if the key already exists. */
  readonly ifPresent?: boolean;
  /** Whether this `set` operation takes effect only if the key does not exist. */
  readonly ifAbsent?: boolean;
  /** The key range that the operation lists (`entries`), counts (`count`) or watches (`watch`). */
  readonly range?: SeenRange;
  /** The maximum number of entries that a range read may return. */
  readonly limit?: number;
  /** Whether a range read returns its entries in descending key order. */
  readonly reverse?: boolean;
  /**
   * The store revision (store-wide change counter) after which a `watch` reports changes. If
   * omitted, the watch starts at the current revision.
   */
  readonly since?: number;
  /** The checks, reads and writes of a `transaction` operation, in order. */
  readonly steps?: readonly SeenStep[];
  /**
   * Whether the recorded transaction ran as a callback passed to `store.transaction()`. In such a
   * transaction, all writes to one key count as a single change. False means that the transaction
   * was a fixed list of steps.
   */
  readonly isInteractive?: boolean;
  /** The results of a successful transaction, one per step. A step without a result has `null`. */
  readonly results?: readonly Json[];
  /**
   * The key-value entries that the store returned to the client. For a range read (the `entries`
   * operation), these are all the entries that were read. For a `watch`, they are the changes. For
   * a conditional write whose condition failed, they are the entries that the store held at the
   * time.
   */
  readonly entries?: readonly SeenEntry[];
  /**
   * Whether the recorded read used `store.peek()`, the synchronous form of `store.get()`. `peek()`
   * takes the value from shared memory instead of sending a request to a node.
   */
  readonly peek?: boolean;
  /**
   * A name shared by a write and its retries. The linearizability checker treats all calls with the
   * same name as one write, which must take effect at most once.
   */
  readonly writeName?: string;
  /** The idempotency key of a write. At most one write with this key may take effect. */
  readonly onceKey?: string;
  /**
   * A string that identifies the content of a write that has an idempotency key (`onceKey`). The
   * client sends the string along with the key. Calls with the same idempotency key but different
   * fingerprints count as different writes, not as retries.
   */
  readonly onceFingerprint?: string;
  /**
   * Whether the store reported the write as a duplicate of an earlier write. This field appears in
   * the event that completes a call, if the call has an idempotency key (`onceKey`).
   */
  readonly isRepeat?: boolean;
  /**
   * The lock name and fencing token that guard a write. The write may take effect only while the
   * lock is held with this token.
   */
  readonly fencedBy?: { readonly name: string; readonly token: number };
  /**
   * Whether this `unlock` operation forcibly releases a lock that another client holds. The history
   * may also contain the holder's own `unlock`, with the same fencing token.
   */
  readonly isForced?: boolean;
  /**
   * Whether the client learned this operation's outcome by calling `error.settle()`. After an error
   * such as a timeout, a client does not know whether its request took effect. The error's
   * `settle()` method finds that out.
   */
  readonly isSettled?: boolean;
}

interface Field {
  readonly expected: string;
  readonly accepts: (value: Json) => boolean;
}

const whole: Field = {
  expected: 'a non-negative integer',
  accepts: (value) => Number.isSafeInteger(value) && (value as number) >= 0,
};
const text: Field = { expected: 'a string', accepts: (value) => typeof value === 'string' };
const flag: Field = {
  expected: 'true or false',
  accepts: (value) => typeof value === 'boolean',
};

const range: Field = {
  expected: 'an object with any of the string fields prefix, gt, gte, lt and lte',
  accepts: (value) => isRecord(value) && ends.every((end) => isMissingOr(text, value[end])),
};
const ends = ['prefix', 'gt', 'gte', 'lt', 'lte'];

const entries: Field = {
  expected:
    'a list of objects with a key, and optionally a value, version, createRevision, revision ' +
    'and leaseId',
  accepts: (value) => Array.isArray(value) && value.every(isEntry),
};

const steps: Field = {
  expected:
    'a list of steps, each with an op (check, get, entries, keys, count, set, delete or ' +
    'increment) and the arguments of that op',
  accepts: (value) => Array.isArray(value) && value.every(isStep),
};

const fields: { readonly [name in keyof StoreFields]-?: Field } = {
  revision: whole,
  ifRevision: whole,
  leaseId: text,
  ttlMs: {
    expected: 'a positive number of milliseconds',
    accepts: (value) => typeof value === 'number' && value > 0,
  },
  keepTtl: flag,
  ifPresent: flag,
  ifAbsent: flag,
  range,
  limit: whole,
  reverse: flag,
  since: whole,
  steps,
  isInteractive: flag,
  results: { expected: 'a list', accepts: (value) => Array.isArray(value) },
  entries,
  peek: flag,
  writeName: text,
  onceKey: text,
  onceFingerprint: text,
  isRepeat: flag,
  fencedBy: {
    expected: "an object with a lock's name and token",
    accepts: (value) =>
      isRecord(value) && typeof value['name'] === 'string' && whole.accepts(value['token'] ?? null),
  },
  isForced: flag,
  isSettled: flag,
};

const fieldsByName: ReadonlyMap<string, Field> = new Map(Object.entries(fields));

/** Returns the first field that is invalid, or that is listed in `needed` but missing. */
export function findInvalidField(
  event: { readonly [name: string]: Json },
  needed: readonly string[],
): { readonly name: string; readonly expected: string } | undefined {
  for (const name in event) {
    const field = fieldsByName.get(name);
    if (field && !isMissingOr(field, event[name])) return { name, expected: field.expected };
  }
  const name = needed.find((one) => event[one] == null);
  return name ? { name, expected: fields[name as keyof StoreFields].expected } : undefined;
}

function isMissingOr({ accepts }: Field, value: Json | undefined): boolean {
  return value === undefined || value === null || accepts(value);
}

export function isRecord(value: Json | undefined): value is { readonly [name: string]: Json } {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

export function isEntry(entry: Json): boolean {
  return (
    isRecord(entry) &&
    typeof entry['key'] === 'string' &&
    ['version', 'createRevision', 'revision'].every((name) => isMissingOr(whole, entry[name])) &&
    isMissingOr(text, entry['leaseId'])
  );
}

function isStep(step: Json): boolean {
  if (!isRecord(step)) return false;
  const { op, key, value, revision } = step;
  if (!isMissingOr(whole, step['ifRevision']) || !isMissingOr(flag, step['ifPresent']))
    return false;
  if (op === 'delete' && key === undefined)
    return isRecord(step['range']) && range.accepts(step['range']);
  if (op === 'entries' || op === 'keys' || op === 'count') {
    return (
      range.accepts(step['range'] ?? null) &&
      isMissingOr(whole, step['limit']) &&
      isMissingOr(flag, step['reverse'])
    );
  }
  if (typeof key !== 'string') return false;
  switch (op) {
    case 'get':
      return isMissingOr(flag, step['peek']);
    case 'delete':
      return true;
    case 'check':
      return whole.accepts(revision ?? null);
    case 'increment':
      return typeof value === 'number';
    case 'set':
      return (
        value !== undefined &&
        value !== null &&
        isMissingOr(text, step['leaseId']) &&
        isMissingOr(flag, step['keepTtl']) &&
        isMissingOr(fields.ttlMs, step['ttlMs'])
      );
    default:
      return false;
  }
}
