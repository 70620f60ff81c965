/** Inputs of the state machine that are not in the log. */
import type { Mutant } from '../mutant.js';

export const settings: readonly Mutant[] = [
  {
    id: 'replay-under-own-options',
    pitfall: 61,
    title: 'a node applies the log under the options of its own start',
    seen: 'balsa, release 059256b',
    edits: [
      {
        file: 'replica/boot.js',
        find: 'machine.promisedTerm =',
        replace: 'machine.budget.own = record.store; machine.promisedTerm =',
      },
      {
        file: 'state-machine/commands/clock-commands.js',
        find: 'limitTo(settings,',
        replace: 'limitTo({ ...settings, ...budget.own },',
      },
    ],
  },
  {
    id: 'snapshot-without-limits',
    pitfall: 61,
    title: 'the sessions of a snapshot are restored without their limits',
    seen: 'balsa, release 059256b',
    edits: [
      {
        file: 'state-machine/snapshot/state-snapshot.js',
        find: 'new SessionTable(settings, empty.bounds)',
        replace: 'new SessionTable()',
      },
    ],
  },
];
