/**
 * Provides a linearizability check for small histories that tries every order. It is slow, but
 * simple enough to serve as the reference for the real checker.
 */

import type { Json } from '../../../src/lab/check/json.ts';
import { registerModel } from '../../../src/lab/check/model.ts';
import type { Operation } from '../../../src/lab/check/operation.ts';

export function isLinearizable(operations: readonly Operation[]): boolean {
  const relevant = operations.filter(
    ({ outcome, error }) => outcome !== 'fail' || error === 'precondition',
  );
  return canPlace(relevant, registerModel.initial);
}

function canPlace(left: readonly Operation[], state: Json): boolean {
  if (left.every(({ outcome }) => outcome === 'info')) return true;
  return left.some((next) => {
    const mayBeNext = left.every((other) => other === next || !isBefore(other, next));
    const after = mayBeNext ? registerModel.step(state, next as never, outputOf(next)) : undefined;
    return (
      after !== undefined &&
      canPlace(
        left.filter((other) => other !== next),
        after,
      )
    );
  });
}

/** Equal times are concurrent. */
function isBefore(a: Operation, b: Operation): boolean {
  return a.outcome !== 'info' && a.completedAt !== undefined && a.completedAt < b.invokedAt;
}

/** Returns an operation's output in the register model's format, or `undefined` if unknown. */
export function outputOf({ op, outcome, result }: Operation): Json | undefined {
  if (outcome === 'info') return undefined;
  if (op === 'cas') return outcome === 'ok';
  return result ?? null;
}
