/**
 * Implements `balsa check --initial`. The linearizability checker assumes that every key starts out
 * absent. To check a history whose keys start with a value, synthetic writes of that value are
 * inserted before the first real operation.
 */

import type { Json } from './json.ts';
import { compareTimes, hasKnownOutcome, type Operation, pairEvents } from './operation.ts';

/** Prepends a successful set of `value` for each key. The synthetic sets have line number 0. */
export function withInitialValue(operations: readonly Operation[], value: Json): Operation[] {
  // The synthetic sets must not turn a history with nothing to check into one that passes.
  if (value === null || !operations.some(hasKnownOutcome)) return [...operations];
  const first = operations.map(({ invokedAt }) => invokedAt).reduce(earlier);
  const time = typeof first === 'bigint' ? first - 1n : first - 1;
  const process = operations.reduce((least, { process }) => Math.min(least, process), 0) - 1;
  const events = [...new Set(operations.flatMap(keysOf))].flatMap((key) =>
    (['invoke', 'ok'] as const).map((type) => {
      return { event: { process, type, op: 'set' as const, key, value, time }, line: 0 };
    }),
  );
  return [...pairEvents(events), ...operations];
}

/** Returns the keys that an operation names, in its arguments or in the entries that it saw. */
function keysOf({ op, key, invocation, completion }: Operation): string[] {
  if (op === 'lock' || op === 'unlock' || op === 'revoke') return [];
  const { steps, range } = invocation;
  if (steps === undefined && range === undefined) return [key];
  const parts = [...(steps ?? []), ...(completion?.entries ?? [])];
  return parts.flatMap((part) => ('key' in part ? part.key : []));
}

function earlier<T extends number | bigint>(one: T, other: T): T {
  return compareTimes(one, other) <= 0 ? one : other;
}
