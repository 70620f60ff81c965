/** Bugs at internal limits. Only seeds that make a limit very small can trigger them. */
import type { Mutant } from '../mutant.ts';

export const bounds: readonly Mutant[] = [
  {
    id: 'session-evicted-for-its-answers',
    title:
      'a session is evicted because of the size of its cached responses, ' +
      'while its client still waits for them',
    seen: 'balsa, release 93bf763',
    edits: [
      {
        file: 'state-machine/sessions/session-table.ts',
        find: 'rules >= deferringRules',
        replace: 'false',
      },
    ],
  },
  {
    id: 'empty-page-ends-scan',
    title: 'a range scan stops early at a page that covered only deleted keys',
    seen: 'not observed; written for these tests',
    edits: [
      {
        file: 'client/reads/message-reads.ts',
        find: '(!isCount && entries.length > 0)',
        replace: '!isCount',
      },
    ],
  },
];
