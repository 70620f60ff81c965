/** Bugs that make the state machine depend on inputs that are not in the log. */
import type { Mutant } from '../mutant.ts';

export const settings: readonly Mutant[] = [
  {
    id: 'replay-under-own-options',
    pitfall: 61,
    title:
      'a node applies log entries using its own startup options instead of the ' +
      'settings recorded in the log',
    seen: 'balsa, release 059256b',
    edits: [
      {
        file: 'replica/boot.ts',
        find: 'machine.promisedTerm =',
        replace: 'machine.budget.own = record.store; machine.promisedTerm =',
      },
      {
        file: 'state-machine/commands/clock-commands.ts',
        find: 'limitTo(settings,',
        replace: 'limitTo({ ...settings, ...budget.own },',
      },
    ],
  },
  {
    id: 'snapshot-without-limits',
    pitfall: 61,
    title: 'restoring a snapshot loses the configured limits on sessions',
    seen: 'balsa, release 059256b',
    edits: [
      {
        file: 'state-machine/snapshot/state-snapshot.ts',
        find: 'new SessionTable(settings, empty.bounds)',
        replace: 'new SessionTable()',
      },
    ],
  },
];
