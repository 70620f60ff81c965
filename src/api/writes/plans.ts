/**
 * A write for an engine that cannot decide all of it: etcd, or a host of an earlier release. The
 * plan says which keys to read first, and turns what it finds into operations that the engine has.
 * `commits.ts` carries it out.
 */
import { RaftError } from '../../base/errors.js';
import { numberAt } from '../../protocol/number.js';
import { isSameValue } from '../../protocol/value.js';
import { type Codec, codecs } from '../codec.js';
import { isOneKey, keyText } from '../key-range.js';
import type { RawEntry, StoreOperation } from '../operation.js';
import { notANumber } from '../refusal.js';
import { decodeAt } from '../stored-value.js';
import { type Effect, isDeletion, setOf, type Write } from './write.js';

export interface Step {
  readonly operations: readonly StoreOperation[];
  readonly effect: Effect;
}

export interface Plan {
  /** The keys that `decide` gets. The commit requires that they have not changed. */
  readonly reads: readonly Uint8Array[];
  /** The commit requires only that they still exist, or still do not. It has no other guard. */
  readonly isByPresence: boolean;
  readonly decide: (found: readonly (RawEntry | undefined)[]) => Step;
}

export interface PlanContext {
  readonly codec: Codec;
  /** Whether the engine has a guard or an operation. It has at least those of `isBasic`. */
  readonly has: (operation: StoreOperation) => boolean;
  /** The client writes a record of `once`, so it must know the result before the commit. */
  readonly mustKnow: boolean;
}

/** What every engine has. */
export function isBasic(operation: StoreOperation): boolean {
  const { kind } = operation;
  if (kind === 'set') return !operation.keepTtl;
  return kind === 'check' || kind === 'lock' || kind === 'delete' || kind === 'increment';
}

export function planOf({ method, operations }: Write, context: PlanContext): Plan {
  const reads: Uint8Array[] = [];
  const [first] = operations;
  const isDeleting = context.mustKnow && isDeletion(method);
  // A check says whether its key exists.
  const checked = first?.kind === 'check' ? Math.min(first.revision, 1) : undefined;
  const isCounted = isDeleting && checked === undefined;
  const isAdded = method === 'increment';
  const positions = operations.map((one) => {
    const isKnown = one.kind === 'delete' ? !isCounted : one.kind !== 'increment' || !isAdded;
    const key = isKnown && context.has(one) ? undefined : keyOf(one);
    if (key === undefined) return -1;
    // A guard stands right before the operation of its key.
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

/** What stands for a guard or an operation if its key is as in `entry`. */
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
      const bytes = entry && Buffer.from(entry.value);
      const total = (bytes ? (numberAt(bytes, 0, bytes.length) ?? Number.NaN) : 0) + one.by;
      if (!Number.isFinite(total)) throw notANumber(keyText(one.key));
      return { operations: [one], effect: { succeeded: true, total } };
    }
    default:
      return done(one);
  }
}

/** One value may be stored in more than one encoding. */
export function areEqual(stored: Uint8Array, expected: Uint8Array, codec: Codec): boolean {
  if (codec === codecs.balsa) return isSameValue(stored, expected);
  return Buffer.compare(stored, expected) === 0;
}

/** Single keys cannot stand for a range: nobody knows which ones may appear. */
function noRanges(): RaftError {
  const message =
    'the process that runs the store has a release of balsa before 0.4.0, which cannot commit a ' +
    'transaction that has read a range; upgrade that process';
  return new RaftError('RAFT_WRONG_SERVER', message, { details: { outcome: 'rejected' } });
}
