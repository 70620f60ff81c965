/**
 * Each write as a plan: what it has to know of its keys, and what it commits then. `commits.ts`
 * carries a plan out on any engine. An engine has quicker ways for writes with the usual options.
 */
import { numberAt } from '../../protocol/number.js';
import { isSameValue } from '../../protocol/value.js';
import type { Expiry } from '../call-options.js';
import { type Codec, codecs } from '../codec.js';
import { keyText, spanOfKey } from '../key-range.js';
import type { KeySpan, RawEntry, StoreOperation } from '../operation.js';
import { notANumber } from '../refusal.js';
import type { StoreEntry } from '../store.js';
import { decodeAt } from '../stored-value.js';

/** What a write has come to. It is plain data, which the record of `once` keeps. */
export interface Effect {
  readonly succeeded: boolean;
  /** What is there, if a condition did not hold. */
  readonly entries?: readonly (StoreEntry | undefined)[];
  readonly deleted?: number;
  /** The number after an increment. */
  readonly total?: number;
}

export interface Step {
  readonly operations: readonly StoreOperation[];
  readonly effect: Effect;
}

export interface Plan extends Pick<Step, 'operations'> {
  /** The method of the store. */
  readonly method: string;
  /** What tells it from other calls of the method, beside its operations and `reads`. */
  readonly extra?: readonly (Uint8Array | number | undefined)[];
  /** The keys that `decide` gets. The commit requires that they have not changed. */
  readonly reads?: readonly Uint8Array[];
  /** Default: the operations as they are. */
  readonly decide?: (found: readonly (RawEntry | undefined)[]) => Step;
}

const done: Effect = { succeeded: true };

export function setOf(key: Uint8Array, value: Uint8Array, expiry: Expiry): StoreOperation {
  const { ttlMs, leaseId, keepTtl } = expiry;
  return { kind: 'set', key, value, ttlMs, leaseId, keepTtl };
}

export function checkOf(key: Uint8Array, revision: number | undefined): StoreOperation[] {
  return revision === undefined ? [] : [{ kind: 'check', key, revision }];
}

/** Operations as they are, except that `keepTtl` has to know the lease of its key. */
export function commitPlan(method: string, operations: readonly StoreOperation[]): Plan {
  const kept = operations.filter((one) => one.kind === 'set').filter(({ keepTtl }) => keepTtl);
  if (kept.length === 0) return { method, operations };
  const decide = (found: readonly (RawEntry | undefined)[]): Step => {
    const leases = new Map(kept.map((one, at) => [one as StoreOperation, found[at]?.leaseId]));
    const withLease = (one: StoreOperation): StoreOperation =>
      one.kind === 'set' && one.keepTtl ? { ...one, leaseId: leases.get(one) } : one;
    return { operations: operations.map(withLease), effect: done };
  };
  return { method, operations, reads: kept.map(({ key }) => key), decide };
}

/** `mustKnow`: the count is needed before the commit. */
export function deletePlan(
  method: string,
  keys: readonly Uint8Array[],
  {
    ifRevision,
    mustKnow,
  }: { readonly ifRevision?: number | undefined; readonly mustKnow: boolean },
): Plan {
  const operations = keys.flatMap((key): StoreOperation[] => [
    ...checkOf(key, ifRevision),
    { kind: 'delete', span: spanOfKey(key) },
  ]);
  if (!mustKnow) return { method, operations };
  const decide = (found: readonly (RawEntry | undefined)[]): Step => {
    return { operations, effect: { ...done, deleted: found.filter(Boolean).length } };
  };
  return { method, operations, reads: keys, decide };
}

export function rangePlan(span: KeySpan): Plan {
  return { method: 'delete', operations: [{ kind: 'delete', span }] };
}

export function incrementPlan(key: Uint8Array, by: number, ttlMs: number | undefined): Plan {
  const operations = [{ kind: 'increment', key, by, ttlMs }] as const;
  const decide = ([entry]: readonly (RawEntry | undefined)[]): Step => {
    const bytes = entry && Buffer.from(entry.value);
    const total = (bytes ? (numberAt(bytes, 0, bytes.length) ?? Number.NaN) : 0) + by;
    if (!Number.isFinite(total)) throw notANumber(keyText(key));
    return { operations, effect: { ...done, total } };
  };
  return { method: 'increment', operations, reads: [key], decide };
}

/** The values are encoded. `undefined` stands for a key that does not exist. */
export interface Swap {
  readonly key: Uint8Array;
  readonly expected: Uint8Array | undefined;
  readonly value: Uint8Array | undefined;
}

export function casPlan({ key, expected, value }: Swap, expiry: Expiry, codec: Codec): Plan {
  const write = value
    ? setOf(key, value, expiry)
    : ({ kind: 'delete', span: spanOfKey(key) } as const);
  const { operations, decide: keep } = commitPlan('cas', [write]);
  const decide = (found: readonly (RawEntry | undefined)[]): Step => {
    const [entry] = found;
    const isExpected =
      entry && expected ? areEqual(entry.value, expected, codec) : !entry && !expected;
    if (isExpected) return keep?.(found) ?? { operations, effect: done };
    const there = entry && { ...entry, value: decodeAt(codec, entry.value, key) };
    return { operations: [], effect: { succeeded: false, entries: [there] } };
  };
  return { method: 'cas', operations, extra: [expected], reads: [key], decide };
}

/** One value may be stored in more than one encoding. */
export function areEqual(stored: Uint8Array, expected: Uint8Array, codec: Codec): boolean {
  if (codec === codecs.balsa) return isSameValue(stored, expected);
  return Buffer.compare(stored, expected) === 0;
}

/** Sets a key to the bytes that it has, with another end. Without `ttlMs` it has none. */
export function expiryPlan(key: Uint8Array, ttlMs: number | undefined): Plan {
  const decide = ([entry]: readonly (RawEntry | undefined)[]): Step => {
    if (entry === undefined || (ttlMs ?? entry.leaseId) === undefined) {
      return { operations: [], effect: { succeeded: false } };
    }
    const set = setOf(key, entry.value, { ttlMs, leaseId: undefined, keepTtl: false });
    return { operations: [set], effect: done };
  };
  return { method: ttlMs ? 'expire' : 'persist', operations: [], reads: [key], decide };
}
