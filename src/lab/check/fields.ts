/**
 * The fields of an event that only some operations have. They have the names that the interface of
 * the store gives them. A null means that the field is missing.
 */
import type { Json } from './json.js';

/** Keys that begin with a prefix, that lie within bounds, or both; `{}` stands for all keys. */
export interface SeenRange {
  /** Keys that begin with this. */
  readonly prefix?: string;
  /** Keys after this one. */
  readonly gt?: string;
  /** Keys from this one on. */
  readonly gte?: string;
  /** Keys before this one. */
  readonly lt?: string;
  /** Keys up to this one. */
  readonly lte?: string;
}

/** A key as an answer shows it. What the answer does not tell is left out. */
export interface SeenEntry {
  /** The key. */
  readonly key: string;
  /** `null`: the key is absent, or was deleted. */
  readonly value?: Json;
  /** How often the key was set since it was created. */
  readonly version?: number;
  /** The revision that created the key. */
  readonly createRevision?: number;
  /** The revision of the last change. */
  readonly revision?: number;
  /** `null`: none. */
  readonly leaseId?: string | null;
}

/** A part of a transaction. All checks are made first. The others see what was done before them. */
export type SeenStep =
  /** The key has to have this revision; 0 stands for a key that is absent. */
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

/** Whether a step returns what it finds, and changes nothing. */
export function isRead({ op }: SeenStep): boolean {
  return op === 'get' || op === 'entries' || op === 'keys' || op === 'count';
}

/** The fields of an event beside those that every operation may have. */
export interface StoreFields {
  /**
   * A revision. Invocation: the one to read at. Answer: that of the store after the operation, or
   * for a watch that of the changes.
   */
  readonly revision?: number;
  /** For set and delete: the revision that the key has to have; 0 = absent. */
  readonly ifRevision?: number;
  /** For set: the key is deleted when this lease ends. */
  readonly leaseId?: string | null;
  /** For set, cas and expire: the key may be deleted after this time. */
  readonly ttlMs?: number;
  /** For set and cas: the key keeps its TTL or lease. */
  readonly keepTtl?: boolean;
  /** For set: the key has to exist. */
  readonly ifPresent?: boolean;
  /** For entries, count and watch: the range. */
  readonly range?: SeenRange;
  /** For a range read: the maximum number of entries. */
  readonly limit?: number;
  /** For a range read: in descending key order. */
  readonly reverse?: boolean;
  /** For watch: the changes after this revision. Without it: from now on. */
  readonly since?: number;
  /** For transaction: its steps. */
  readonly steps?: readonly SeenStep[];
  /** For transaction: all its writes of one key are one change. */
  readonly isInteractive?: boolean;
  /** In the ok of transaction: what each step returned, or null. */
  readonly results?: readonly Json[];
  /**
   * In the ok of entries: all of them. In the ok of watch: the changes. After a failed
   * precondition: what is there instead.
   */
  readonly entries?: readonly SeenEntry[];
  /** For get: it reads shared memory, without a promise. */
  readonly peek?: boolean;
  /** For a write: all calls with this name are one write, and its repeats. */
  readonly writeName?: string;
  /** For a write: its idempotency key. Only one write under it takes effect. */
  readonly onceKey?: string;
  /** With `onceKey`: a call with another fingerprint is another write. */
  readonly onceFingerprint?: string;
  /** In the answer to a call with `onceKey`: whether the store reported a repeat. */
  readonly isRepeat?: boolean;
  /** For a write: it takes effect only while this lock has this token. */
  readonly fencedBy?: { readonly name: string; readonly token: number };
  /** For unlock: it breaks the lock, which its holder may also release. */
  readonly isForced?: boolean;
  /** In ok and fail: the outcome of the call was unknown, and this is what `settle()` said. */
  readonly isSettled?: boolean;
}

interface Field {
  readonly expected: string;
  readonly accepts: (value: Json) => boolean;
}

const whole: Field = {
  expected: 'a whole number >= 0',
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

/** The first field that is wrong, or that is missing in `needed`. */
export function wrongField(
  event: { readonly [name: string]: Json },
  needed: readonly string[],
): { readonly name: string; readonly expected: string } | undefined {
  for (const [name, field] of fieldList) {
    const value = event[name];
    if (value === undefined && needed.length === 0) continue;
    const isRight = needed.includes(name)
      ? value !== undefined && value !== null && field.accepts(value)
      : isMissingOr(field, value);
    if (!isRight) return { name, expected: field.expected };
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
