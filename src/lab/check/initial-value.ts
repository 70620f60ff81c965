/** A history whose keys do not begin absent. */

import type { Json } from './json.js';
import { compare, hasKnownOutcome, type Operation, pairEvents } from './operation.js';

/** The operations, after a set of each of their keys to `value`. These sets have the line 0. */
export function withInitialValue(operations: readonly Operation[], value: Json): Operation[] {
  // The sets must not make a history pass that has nothing to check.
  if (value === null || !operations.some(hasKnownOutcome)) return [...operations];
  const first = operations.map(({ invokedAt }) => invokedAt).reduce(earlier);
  const time = typeof first === 'bigint' ? first - 1n : first - 1;
  const process = operations.reduce((least, { process }) => Math.min(least, process), 0) - 1;
  const onKeys = operations.filter(({ op }) => onOneKey.includes(op));
  const events = [...new Set(onKeys.map(({ key }) => key))].flatMap((key) =>
    (['invoke', 'ok'] as const).map((type) => {
      return { event: { process, type, op: 'set' as const, key, value, time }, line: 0 };
    }),
  );
  return [...pairEvents(events), ...operations];
}

const onOneKey: readonly string[] = ['get', 'set', 'cas', 'delete', 'increment'];

function earlier<T extends number | bigint>(one: T, other: T): T {
  return compare(one, other) <= 0 ? one : other;
}
