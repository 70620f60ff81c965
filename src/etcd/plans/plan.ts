/**
 * Decides which keys a write must read before it can be committed to etcd. etcd evaluates every
 * guard (precondition of the write) itself, so most writes read nothing. These are the exceptions:
 *
 * - A `cas` whose expected value is large, because that value might not fit in one request together
 *   with the new one. The client compares it instead.
 * - An `increment`, whose result is the new total.
 * - A `delete` or `deleteMany` with an idempotency key (`once`). Its record is part of the commit,
 *   so the number of deleted keys must be known in advance.
 *
 * `plan-execution.ts` executes the plan.
 */
import type { Codec } from '../../api/codec.ts';
import { isOneKey, keyText } from '../../api/key-range.ts';
import type { KeySpan, RawEntry, StoreOperation } from '../../api/operation.ts';
import { notANumber } from '../../api/store-errors.ts';
import { decodeAt } from '../../api/stored-value.ts';
import type { CalledWrite } from '../../api/writes/called-write.ts';
import { type Effect, isDeletion } from '../../api/writes/write.ts';
import { exactSumOf } from '../../protocol/number.ts';
import type { OperationOf } from '../connection/transaction-parts.ts';
import { areEqual } from '../writes/conditions.ts';
import type { PlanEngine } from './plan-engine.ts';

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
   * a commit has no other guard. Default false.
   */
  readonly isByPresence?: boolean;
  /** The range of a delete, if its keys must be counted before the commit. */
  readonly range?: KeySpan;
  readonly decide: (found: readonly (RawEntry | undefined)[]) => Step;
}

export function planOf(write: CalledWrite, { codec, limits }: PlanEngine): Plan {
  const { method, operations, use } = write;
  const [first] = operations;
  if (method === 'increment' && first?.kind === 'increment') return incrementPlan(first);
  if (first?.kind === 'value' && (first.expected?.length ?? 0) > limits.comparedBytesMax) {
    return comparisonPlan(first, operations.slice(1), codec);
  }
  if (use && isDeletion(method)) return deletionPlan(operations);
  return { reads: [], decide: () => ({ operations, effect: { succeeded: true } }) };
}

function incrementPlan(increment: OperationOf<'increment'>): Plan {
  const { key, by } = increment;
  return {
    reads: [key],
    decide([entry]) {
      const total = exactSumOf(entry?.value, by);
      if (total === undefined) throw notANumber(keyText(key));
      return { operations: [increment], effect: { succeeded: true, total } };
    },
  };
}

/** Replaces a guard on a key's value with a comparison on the client. */
function comparisonPlan(
  { key, expected }: OperationOf<'value'>,
  writes: readonly StoreOperation[],
  codec: Codec,
): Plan {
  return {
    reads: [key],
    decide([entry]) {
      if (entry && expected && areEqual(entry.value, expected, codec)) {
        return { operations: writes, effect: { succeeded: true } };
      }
      const current = entry && { ...entry, value: decodeAt(codec, entry.value, key) };
      return { operations: [], effect: { succeeded: false, entries: [current] } };
    },
  };
}

/** Predicts how many keys a deletion removes. */
function deletionPlan(operations: readonly StoreOperation[]): Plan {
  const stepOf = (deleted: number): Step => ({ operations, effect: { succeeded: true, deleted } });
  const [first] = operations;
  // A revision check already determines whether its key exists.
  if (first?.kind === 'check')
    return { reads: [], decide: () => stepOf(Math.min(first.revision, 1)) };
  if (first?.kind === 'delete' && !isOneKey(first.span)) {
    return { reads: [], range: first.span, decide: () => stepOf(0) };
  }
  const reads = operations.flatMap((one) => (one.kind === 'delete' ? [one.span.start] : []));
  return {
    reads,
    isByPresence: reads.length > 0,
    decide: (found) => stepOf(found.filter(Boolean).length),
  };
}
