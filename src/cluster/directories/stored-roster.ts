/** The roster with which a cluster on disk starts. */
import type { Roster } from '../membership/roster.js';
import type { ResolvedOptions } from '../options.js';

/** `undefined` if the members have never changed. `resolveStored` has read it. */
export function storedRoster({ layout }: ResolvedOptions): Roster | undefined {
  return layout?.stored && rosterOf(layout.stored);
}

/** Only the members of a roster, in a fixed order. */
export function rosterOf(record: Roster): Roster {
  const { founders, nodes, tentative, former, configuration, isSettled } = record;
  return { founders, nodes, tentative, former, configuration, isSettled };
}
