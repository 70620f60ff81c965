/**
 * Types and validation for the store-specific fields of a history event: revisions, ranges, TTLs,
 * leases, transaction steps, idempotency keys and so on. A history is the log of client operations
 * that the linearizability checker reads (see `event.ts`).
 *
 * The fields are named as in the `Store` API. The `Seen…` types describe data as a client sent or
 * observed it. A field that is null counts as missing.
 */
import type { Json } from './json.js';

/** A key range: a prefix, bounds, or both. `{}` matches all keys. */
export interface SeenRange {
  /** Keys that start with this prefix. */
  readonly prefix?: string;
  /** Keys greater than this one. */
  readonly gt?: string;
  /** Keys greater than or equal to this one. */
  readonly gte?: string;
  /** Keys less than this one. */
  readonly lt?: string;
  /** Keys less than or equal to this one. */
  readonly lte?: string;
}

/** An entry as reported in a response. Fields that were not reported are omitted. */
export interface SeenEntry {
  /** The key. */
  readonly key: string;
  /** The value, or `null` if the key is absent or was deleted. */
  readonly value?: Json;
  /** How many times the key has been set since it was created. */
  readonly version?: number;
  /** The revision that created the key. */
  readonly createRevision?: number;
  /** The revision of the last change. */
  readonly revision?: number;
  /** The key's lease, or `null` if it has none. */
  readonly leaseId?: string | null;
}

/**
 * One step of a transaction. All checks are evaluated first. Each other step sees the effects of
 * the steps before it.
 */
export type SeenStep =
  /** Requires the key to have this revision. 0 means that the key must be absent. */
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

/** The fields of an event that apply only to certain operations. */
export interface StoreFields {
  /**
   * A revision of the store. In an invocation, the revision to read at. In a completion, the
   * store's revision after the operation, or for a watch the revision of the changes.
   */
  readonly revision?: number;
  /** For set and delete: the revision that the key must have; 0 = absent. */
  readonly ifRevision?: number;
  /** For set: the key is deleted when this lease expires or is revoked. */
  readonly leaseId?: string | null;
  /** For set, cas and expire: the key may be deleted after this time. */
  readonly ttlMs?: number;
  /** For set and cas: the key keeps its TTL or lease. */
  readonly keepTtl?: boolean;
  /** For set: the key must already exist. */
  readonly ifPresent?: boolean;
  /** For entries, count and watch: the range. */
  readonly range?: SeenRange;
  /** For a range read: the maximum number of entries. */
  readonly limit?: number;
  /** For a range read: in descending key order. */
  readonly reverse?: boolean;
  /** For watch: reports changes after this revision. If omitted, the watch starts now. */
  readonly since?: number;
  /** For transaction: its steps. */
  readonly steps?: readonly SeenStep[];
  /** For transaction: whether all its writes to one key count as a single change. */
  readonly isInteractive?: boolean;
  /** In the `ok` of a transaction: what each step returned, or null. */
  readonly results?: readonly Json[];
  /**
   * The entries in a response. In the `ok` of entries, all that were read. In the `ok` of watch,
   * the changes. After a failed precondition, the entries that were found instead.
   */
  readonly entries?: readonly SeenEntry[];
  /** For get: whether it was a synchronous read from shared memory. */
  readonly peek?: boolean;
  /** For a write: calls with the same name are one write and its retries. */
  readonly writeName?: string;
  /** For a write: its idempotency key. At most one write with this key takes effect. */
  readonly onceKey?: string;
  /** With `onceKey`: calls with different fingerprints are different writes. */
  readonly onceFingerprint?: string;
  /** In the completion of a call with `onceKey`: whether the store reported a duplicate. */
  readonly isRepeat?: boolean;
  /** For a write: it takes effect only while this token holds this lock. */
  readonly fencedBy?: { readonly name: string; readonly token: number };
  /** For unlock: whether it breaks the lock by force. The holder may also release it. */
  readonly isForced?: boolean;
  /** In `ok` and `fail`: the outcome was unknown at first, and `settle()` determined it. */
  readonly isSettled?: boolean;
}

interface Field {
  readonly expected: string;
  readonly accepts: (value: Json) => boolean;
}

const whole: Field = {
  expected: 'an integer >= 0',
  accepts: (value) => Number.isSafeInteger(value) && (value as number) >= 0,
};
const text: Field = { expected: 'a string', accepts: (value) => typeof value === 'string' };
const flag: Field = {
  expected: 'true or false',
  accepts: (value) => typeof value === 'boolean',
};

const range: Field = {
  expected: 'an object with any of prefix, gt, gte, lt and lte, all strings',
  accepts: (value) => isRecord(value) && ends.every((end) => isMissingOr(text, value[end])),
};
const ends = ['prefix', 'gt', 'gte', 'lt', 'lte'];

const entries: Field = {
  expected: 'a list of objects with a key and what is known of it',
  accepts: (value) => Array.isArray(value) && value.every(isEntry),
};

const steps: Field = {
  expected:
    'a list of check, get, entries, keys, count, set, delete and increment with what they need',
  accepts: (value) => Array.isArray(value) && value.every(isStep),
};

const fields: { readonly [name in keyof StoreFields]-?: Field } = {
  revision: whole,
  ifRevision: whole,
  leaseId: text,
  ttlMs: {
    expected: 'a number of ms > 0',
    accepts: (value) => typeof value === 'number' && value > 0,
  },
  keepTtl: flag,
  ifPresent: flag,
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
    expected: 'an object with the name and the token of a lock',
    accepts: (value) =>
      isRecord(value) && typeof value['name'] === 'string' && whole.accepts(value['token'] ?? null),
  },
  isForced: flag,
  isSettled: flag,
};

const fieldList = Object.entries(fields);

/** Returns the first field that is invalid, or that is listed in `needed` but missing. */
export function findInvalidField(
  event: { readonly [name: string]: Json },
  needed: readonly string[],
): { readonly name: string; readonly expected: string } | undefined {
  for (const [name, field] of fieldList) {
    const value = event[name];
    if (value === undefined && needed.length === 0) continue;
    const isValid = needed.includes(name)
      ? value !== undefined && value !== null && field.accepts(value)
      : isMissingOr(field, value);
    if (!isValid) return { name, expected: field.expected };
  }
  return undefined;
}

function isMissingOr({ accepts }: Field, value: Json | undefined): boolean {
  return value === undefined || value === null || accepts(value);
}

function isRecord(value: Json | undefined): value is { readonly [name: string]: Json } {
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
