/** How a directory is read, and what becomes of it. */
import type { Mutant } from '../mutant.js';

const folder = 'cluster/directories';

const bugs: readonly Mutant[] = [
  {
    id: 'no-trace-on-named-paths',
    title: 'when all founders are replaced, their paths found a new, empty cluster',
    seen: 'balsa, release 059256b',
    edits: [
      {
        file: `${folder}/layout.js`,
        find: 'return Object.values(initialMembers).map(membersFilePath);',
        replace: 'return [];',
      },
    ],
  },
  {
    id: 'founding-ignores-neighbours',
    title: 'a start with another size founds an empty store in a lost folder, beside sound nodes',
    seen: 'balsa, release 059256b',
    edits: [
      { file: `${folder}/decision.js`, find: 'if (trace !== undefined)', replace: 'if (false)' },
    ],
  },
  {
    id: 'given-up-nodes-serve',
    title: 'nodes that a recovery has given up serve again when their disks return',
    seen: 'balsa, release 059256b',
    edits: [
      {
        file: `${folder}/rebootstrap.js`,
        find: 'formerClusterId ? [formerClusterId] : []',
        replace: '[]',
      },
    ],
  },
  {
    id: 'recovery-takes-first-log',
    title: 'a recovery takes the first log that it finds, and ignores complete ones',
    seen: 'balsa, release 059256b',
    edits: [
      {
        file: `${folder}/recovery-plan.js`,
        find: 'mostUpToDate([...inPlace, ...readable])',
        replace: '[...inPlace, ...readable][0]',
      },
    ],
  },
  {
    id: 'oldest-roster-counts',
    title: 'the roster of an old copy counts, and hides the nodes that have joined since',
    seen: 'possible wherever each node keeps a list of members',
    edits: [
      {
        file: `${folder}/found-clusters.js`,
        find: 'b.version - a.version ||',
        replace: 'a.version - b.version ||',
      },
    ],
  },
];

export const directories: readonly Mutant[] = bugs.map((bug) => ({ ...bug, directories: true }));
