/** Lists its commands, so its last state says which were applied, and in which order. */
import type { Machine } from '../../../src/index.js';

/** Tells a test whether its seeds have reached a snapshot. No result depends on it. */
export const seen = { restores: 0 };

export function createStateMachine(): Machine {
  let rows = [];
  return {
    apply({ id, chars, throws }, index, context) {
      if (throws) throw new Error(`refused ${id}`);
      rows.push({ id, index, position: rows.length, random: context.random() });
      return { row: rows.at(-1), padding: ''.padEnd(chars, `${id} `) };
    },
    query({ id, chars, throws, isAll }) {
      if (throws) throw new Error(`refused ${id}`);
      return isAll ? rows : { row: rows.at(-1), padding: ''.padEnd(chars, `${id} `) };
    },
    snapshot: () => Buffer.from(JSON.stringify(rows)),
    restore(bytes) {
      rows = JSON.parse(Buffer.from(bytes).toString());
      if (rows.length > 0) seen.restores += 1;
    },
  };
}
