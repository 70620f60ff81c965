/**
 * Encodes the history of one key as typed arrays for the linearizability search. The encoding is
 * all that the search needs, and it is cheap to send to a worker thread.
 *
 * Each distinct value gets a number. Each operation is reduced to the value that the register must
 * hold (*needs*), the value that it must not hold (*avoids*), and the value that it leaves behind
 * (*writes*):
 *
 *                            needs       avoids      writes
 *     get that read v        v
 *     set v                                          v
 *     cas from e to v        e                       v
 *     cas that did not match             e
 *     set v if absent        absent                  v
 *     delete                                         absent
 *     delete that found one              absent      absent
 *     delete that found none absent
 *
 * An operation with a known outcome is *required* to appear in the linearization. One with an
 * unknown outcome is *optional*. Operations that cannot affect the verdict are dropped.
 */
import { never, type Positions, positionsOf } from '../entry-list.ts';
import { precondition } from '../event.ts';
import type { Operation } from '../operation.ts';
import { absent, ValueTable } from '../values.ts';

/** The encoded operations of one key. Each array is indexed by operation. */
export interface RegisterProblem extends Positions {
  /** The first this many operations are required. The rest are optional. */
  readonly required: number;
  /** An exclusive upper bound on the value numbers. 0 means absent. */
  readonly values: number;
  /** In `needs`, `avoids` and `writes`, `none` means that the column does not apply. */
  readonly needs: Int32Array;
  readonly avoids: Int32Array;
  readonly writes: Int32Array;
  /** The index of each operation in the key's original history. */
  readonly sources: Int32Array;
}

export const none = -1;

/** One encoded operation: a row of `RegisterProblem`. */
interface Act {
  readonly needs: number;
  readonly avoids: number;
  writes: number;
  readonly isRequired: boolean;
  readonly source: number;
}

/** Encodes the operations of one key, which must be in invocation order. */
export function registerProblem(operations: readonly Operation[]): RegisterProblem {
  const values = new ValueTable();
  const acts: Act[] = [];
  for (const [source, operation] of operations.entries()) {
    const act = values.numbering(operation.line, () => actOf(operation, source, values));
    if (act !== undefined) acts.push(act);
  }
  const required = acts.filter(({ isRequired }) => isRequired);
  const optional = selectUseful(
    acts.filter(({ isRequired }) => !isRequired),
    required,
  );
  const all = [...required, ...optional];
  mergeUnobservedValues(all, values.count);
  const column = (numberOf: (act: Act) => number): Int32Array => Int32Array.from(all, numberOf);
  const spans = all.map(({ source, isRequired }) => {
    const { invokedAt, completedAt } = operations[source] as Operation;
    return { invokedAt, returnedAt: isRequired ? completedAt : undefined };
  });
  return {
    ...positionsOf(spans),
    required: required.length,
    values: values.count + 1,
    needs: column(({ needs }) => needs),
    avoids: column(({ avoids }) => avoids),
    writes: column(({ writes }) => writes),
    sources: column(({ source }) => source),
  };
}

/**
 * Returns the prefix of a problem up to an event position. Operations that had returned by then are
 * required, and writes still in progress are optional. Every prefix of a linearizable history is
 * linearizable.
 */
export function prefixAt(problem: RegisterProblem, position: number): RegisterProblem {
  const { calls, returns, required, writes } = problem;
  const isKnown = (operation: number): boolean =>
    operation < required && (returns[operation] as number) <= position;
  const operations = Array.from(calls.keys());
  const known = operations.filter(isKnown);
  const open = operations
    .filter((operation) => !isKnown(operation) && writes[operation] !== none)
    .filter((operation) => (calls[operation] as number) < position)
    .sort((a, b) => (calls[a] as number) - (calls[b] as number));
  const all = [...known, ...open];
  const pick = (column: Int32Array): Int32Array =>
    Int32Array.from(all, (operation) => column[operation] as number);
  return {
    calls: pick(calls),
    returns: Int32Array.from(all, (operation) =>
      isKnown(operation) ? (returns[operation] as number) : never,
    ),
    required: known.length,
    values: problem.values,
    needs: pick(problem.needs),
    avoids: Int32Array.from(all, (operation) =>
      isKnown(operation) ? (problem.avoids[operation] as number) : none,
    ),
    writes: pick(writes),
    sources: pick(problem.sources),
  };
}

/** Encodes one operation. Returns `undefined` if it neither reveals nor changes anything. */
function actOf(operation: Operation, source: number, values: ValueTable): Act | undefined {
  const { outcome, result, error } = operation;
  // A set with `ifAbsent` is a cas without an expected value.
  const op = operation.invocation.ifAbsent ? 'cas' : operation.op;
  const act = (parts: Partial<Act>): Act => {
    const isRequired = outcome !== 'info';
    return { needs: none, avoids: none, writes: none, isRequired, source, ...parts };
  };
  if (outcome === 'fail') {
    if (op !== 'cas' || error !== precondition) return undefined;
    return act({ avoids: values.of(operation.expected) });
  }
  switch (op) {
    case 'get':
      return outcome === 'ok' ? act({ needs: values.of(result) }) : undefined;
    case 'set':
      return act({ writes: values.of(operation.value) });
    case 'cas': {
      const needs = values.of(operation.expected);
      const writes = values.of(operation.value);
      if (needs !== writes) return act({ needs, writes });
      return outcome === 'ok' ? act({ needs }) : undefined;
    }
    case 'delete':
      if (result === true) return act({ avoids: absent, writes: absent });
      return result === false ? act({ needs: absent }) : act({ writes: absent });
    default:
      return undefined;
  }
}

/**
 * Selects the optional operations that a linearization might need: those that write a value which
 * another operation needs. Other optional writes can be dropped, because nobody observed them.
 * However, if a required operation avoids a value, any write could explain that, so all are kept.
 */
function selectUseful(optional: readonly Act[], required: readonly Act[]): Act[] {
  if (required.some(({ avoids }) => avoids !== none)) return [...optional];
  const writers = Map.groupBy(optional, ({ writes }) => writes);
  const needed = new Set(required.map(({ needs }) => needs));
  const useful = new Set<Act>();
  // Iterating a `Set` also visits the values that are added during the loop.
  for (const value of needed) {
    for (const act of writers.get(value) ?? []) {
      useful.add(act);
      needed.add(act.needs);
    }
  }
  return optional.filter((act) => useful.has(act));
}

/**
 * Replaces every value that no operation needs or avoids with the single number `unseen`, since the
 * search cannot distinguish such values.
 */
function mergeUnobservedValues(acts: readonly Act[], unseen: number): void {
  const seen = new Set([absent, ...acts.map(({ needs }) => needs)]);
  for (const { avoids } of acts) seen.add(avoids);
  for (const act of acts) {
    if (act.writes !== none && !seen.has(act.writes)) act.writes = unseen;
  }
}
