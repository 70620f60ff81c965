/**
 * The history of one key in numbers: the value that each operation needs, the value that it must
 * not find, and the value that it writes. A search needs no more. Numbers are cheap to send to
 * another thread.
 *
 *                            needs       avoids      writes
 *     get that read v        v
 *     set v                                          v
 *     cas from e to v        e                       v
 *     cas that did not match             e
 *     delete                                         absent
 *     delete that found one              absent      absent
 *     delete that found none absent
 */
import { never, type Positions, positionsOf } from '../entry-list.js';
import { precondition } from '../event.js';
import { groupBy } from '../groups.js';
import type { Operation } from '../operation.js';
import { absent, Values } from '../values.js';

/** The operations of one key that matter; columns are indexed by operation. */
export interface RegisterProblem extends Positions {
  /** This many operations have to be placed. The others have an unknown outcome and may be. */
  readonly required: number;
  /** All values are below this number; 0 is absent. */
  readonly values: number;
  /** `none` if the operation has no such value. */
  readonly needs: Int32Array;
  readonly avoids: Int32Array;
  readonly writes: Int32Array;
  /** The number of the operation in the history. */
  readonly sources: Int32Array;
}

export const none = -1;

interface Act {
  readonly needs: number;
  readonly avoids: number;
  writes: number;
  readonly isRequired: boolean;
  readonly source: number;
}

/** Translates the operations of one key. They are in the order of their invocations. */
export function registerProblem(operations: readonly Operation[]): RegisterProblem {
  const values = new Values();
  const acts: Act[] = [];
  for (const [source, operation] of operations.entries()) {
    const act = values.numbering(operation.line, () => actOf(operation, source, values));
    if (act !== undefined) acts.push(act);
  }
  const required = acts.filter(({ isRequired }) => isRequired);
  const optional = usefulOf(
    acts.filter(({ isRequired }) => !isRequired),
    required,
  );
  const all = [...required, ...optional];
  joinUnseen(all, values.count);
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
 * The problem as it was at a moment. Operations that had returned are required; those that were
 * open may have taken effect. Every beginning of a linearizable history is linearizable.
 */
export function knownAt(problem: RegisterProblem, position: number): RegisterProblem {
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

/** `undefined` for an operation that tells nothing and changes nothing. */
function actOf(operation: Operation, source: number, values: Values): Act | undefined {
  const { op, outcome, result, error } = operation;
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
 * The operations of unknown outcome that may be needed: those that write a value which another one
 * needs. Any other write can be left out, because nobody saw it. But if some operation saw that a
 * value was gone, any write may be the reason.
 */
function usefulOf(optional: readonly Act[], required: readonly Act[]): Act[] {
  if (required.some(({ avoids }) => avoids !== none)) return [...optional];
  const writers = groupBy(optional, ({ writes }) => writes);
  const needed = new Set(required.map(({ needs }) => needs));
  const useful = new Set<Act>();
  // The loop also visits the values that are added meanwhile.
  for (const value of needed) {
    for (const act of writers.get(value) ?? []) {
      useful.add(act);
      needed.add(act.needs);
    }
  }
  return optional.filter((act) => useful.has(act));
}

/** Values that nobody needs or avoids cannot be told apart, so they become one. */
function joinUnseen(acts: readonly Act[], unseen: number): void {
  const seen = new Set([absent, ...acts.map(({ needs }) => needs)]);
  for (const { avoids } of acts) seen.add(avoids);
  for (const act of acts) {
    if (act.writes !== none && !seen.has(act.writes)) act.writes = unseen;
  }
}
