/**
 * Plans a write for an engine that cannot evaluate all of it on the server: etcd, or a store shared
 * between processes whose host (the process that runs its nodes) has an earlier release.
 *
 * A `Plan` lists the keys to read first. Its `decide` function then uses their entries to replace
 * unsupported guards and operations with basic ones. For example, `expire` becomes a `set` of the
 * current value with a new TTL. `plan-execution.ts` executes the plan.
 */
import { RaftError } from '../../base/errors.js';
import { withoutBufferMarks } from '../../protocol/encoding/tags.js';
import { exactSumOf } from '../../protocol/number.js';
import { isSameValue } from '../../protocol/value.js';
import { type Codec, codecs } from '../codec.js';
import { isOneKey, keyText } from '../key-range.js';
import type { RawEntry, StoreOperation } from '../operation.js';
import { notANumber } from '../store-errors.js';
import { decodeAt } from '../stored-value.js';
import { type Effect, isDeletion, setOf, type Write } from './write.js';

/** The operations to commit, and the result to report if the commit succeeds. */
export interface Step {
  readonly operations: readonly StoreOperation[];
  readonly effect: Effect;
}

export interface Plan {
  /** The keys whose entries are passed to `decide`. The commit requires that they are unchanged. */
  readonly reads: readonly Uint8Array[];
  /**
   * Whether the commit requires only that each of those keys still exists, or still does not. Such
   * a commit has no other guard.
   */
  readonly isByPresence: boolean;
  readonly decide: (found: readonly (RawEntry | undefined)[]) => Step;
}

export interface PlanContext {
  readonly codec: Codec;
  /**
   * Whether the engine supports a guard or an operation. It supports at least those that `isBasic`
   * accepts.
   */
  readonly has: (operation: StoreOperation) => boolean;
  /**
   * Whether the result must be known before the commit, because the client writes it into an
   * idempotency record (`once`).
   */
  readonly needsResult: boolean;
}

/** Whether every engine supports the operation. */
export function isBasic(operation: StoreOperation): boolean {
  const { kind } = operation;
  if (kind === 'set') return !operation.keepTtl;
  return kind === 'check' || kind === 'lock' || kind === 'delete' || kind === 'increment';
}

export function planOf({ method, operations }: Write, context: PlanContext): Plan {
  const reads: Uint8Array[] = [];
  const [first] = operations;
  const isDeleting = context.needsResult && isDeletion(method);
  // A revision check already determines whether its key exists, and thus how many keys are deleted.
  const checked = first?.kind === 'check' ? Math.min(first.revision, 1) : undefined;
  const isCounted = isDeleting && checked === undefined;
  const isAdded = method === 'increment';
  // For each operation, the index of its key in `reads`, or -1 if it needs no read.
  const positions = operations.map((one) => {
    const isKnown = one.kind === 'delete' ? !isCounted : one.kind !== 'increment' || !isAdded;
    const key = isKnown && context.has(one) ? undefined : keyOf(one);
    if (key === undefined) return -1;
    // A guard comes directly before the operation on its key, so comparing with the last key is
    // enough to avoid duplicates.
    if (reads.at(-1) !== key) reads.push(key);
    return reads.length - 1;
  });
  const decide = (found: readonly (RawEntry | undefined)[]): Step => {
    const lowered: StoreOperation[] = [];
    let effect: Effect = { succeeded: true };
    if (isDeleting) effect = { ...effect, deleted: checked ?? found.filter(Boolean).length };
    for (const [at, one] of operations.entries()) {
      const position = positions[at] ?? -1;
      const step = position < 0 ? undefined : lower(one, found[position], context.codec);
      if (step?.effect.succeeded === false) return step;
      lowered.push(...(step?.operations ?? [one]));
      if (step?.effect.total !== undefined) effect = step.effect;
    }
    return { operations: lowered, effect };
  };
  const isByPresence = isCounted && reads.some((key) => context.has({ kind: 'present', key }));
  return { reads, isByPresence, decide };
}

function keyOf(operation: StoreOperation): Uint8Array | undefined {
  if (operation.kind === 'range') throw noRanges();
  if (operation.kind === 'delete')
    return isOneKey(operation.span) ? operation.span.start : undefined;
  return 'key' in operation ? operation.key : undefined;
}

const failed: Step = { operations: [], effect: { succeeded: false } };

/**
 * Returns the basic operations that replace a guard or an operation, given the key's current entry.
 */
function lower(one: StoreOperation, entry: RawEntry | undefined, codec: Codec): Step {
  const done = (...operations: StoreOperation[]): Step => {
    return { operations, effect: { succeeded: true } };
  };
  switch (one.kind) {
    case 'present':
      return entry ? done() : failed;
    case 'value': {
      const { key, expected } = one;
      if (entry && expected ? areEqual(entry.value, expected, codec) : !entry && !expected) {
        return done();
      }
      const there = entry && { ...entry, value: decodeAt(codec, entry.value, key) };
      return { operations: [], effect: { succeeded: false, entries: [there] } };
    }
    case 'set':
      return done({ ...one, keepTtl: false, leaseId: entry?.leaseId });
    case 'expire': {
      const { key, ttlMs } = one;
      if (entry === undefined || (ttlMs ?? entry.leaseId) === undefined) return failed;
      return done(setOf(key, entry.value, { ttlMs, leaseId: undefined, keepTtl: false }));
    }
    case 'increment': {
      const total = exactSumOf(entry?.value, one.by);
      if (total === undefined) throw notANumber(keyText(one.key));
      return { operations: [one], effect: { succeeded: true, total } };
    }
    default:
      return done(one);
  }
}

/**
 * Whether two encoded values are equal. With balsa's codec, one value can have several encodings.
 */
export function areEqual(stored: Uint8Array, expected: Uint8Array, codec: Codec): boolean {
  if (codec === codecs.balsa)
    return isSameValue(withoutBufferMarks(stored), withoutBufferMarks(expected));
  return Buffer.compare(stored, expected) === 0;
}

/**
 * The error for a range guard on a host that does not support one. Checks on single keys cannot
 * replace it, because the keys that might be added are unknown.
 */
function noRanges(): RaftError {
  const message =
    'The process that hosts the store runs a balsa release older than 0.4.0, which cannot commit ' +
    'a transaction that reads a key range. Upgrade that process.';
  return new RaftError('RAFT_WRONG_SERVER', message, { details: { outcome: 'rejected' } });
}
