/** Mistakes at internal bounds. Only the seeds that make a bound tiny come near them. */
import type { Mutant } from '../mutant.js';

export const bounds: readonly Mutant[] = [
  {
    id: 'session-evicted-for-its-answers',
    title: 'a session is forgotten for the bytes of its answers, while its client waits for them',
    seen: 'balsa, release 93bf763',
    edits: [
      {
        file: 'state-machine/sessions/session-table.js',
        find: 'rules >= deferringRules',
        replace: 'false',
      },
    ],
  },
  {
    id: 'empty-page-ends-scan',
    title: 'a scan ends at a page that has looked only at deleted keys',
    seen: 'planted',
    edits: [
      {
        file: 'client/reads/message-reads.js',
        find: '(!isCount && entries.length > 0)',
        replace: '!isCount',
      },
    ],
  },
];
