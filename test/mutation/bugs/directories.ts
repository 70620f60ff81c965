/** Bugs in opening, bootstrapping and recovering a data directory. */
import type { Mutant } from '../mutant.ts';

const folder = 'cluster/directories';

const bugs: readonly Mutant[] = [
  {
    id: 'no-trace-on-named-paths',
    title:
      'after all initial members were replaced, ' +
      'opening their original directories bootstraps a new, empty cluster',
    seen: 'balsa, release 059256b',
    edits: [
      {
        file: `${folder}/layout.ts`,
        find: 'return Object.values(initialMembers).map(membersFilePath);',
        replace: 'return [];',
      },
    ],
  },
  {
    id: 'founding-ignores-neighbours',
    title:
      'starting with a different node count bootstraps an empty store in a lost ' +
      'directory, next to intact nodes',
    seen: 'balsa, release 059256b',
    edits: [
      { file: `${folder}/decision.ts`, find: 'if (trace !== undefined)', replace: 'if (false)' },
    ],
  },
  {
    id: 'given-up-nodes-serve',
    title:
      'nodes that were abandoned in a recovery serve requests again when their disks come back',
    seen: 'balsa, release 059256b',
    edits: [
      {
        file: `${folder}/rebootstrap.ts`,
        find: 'formerClusterId ? [formerClusterId] : []',
        replace: '[]',
      },
    ],
  },
  {
    id: 'recovery-takes-first-log',
    title: 'recovery uses the first log that it finds instead of the most up-to-date one',
    seen: 'balsa, release 059256b',
    edits: [
      {
        file: `${folder}/recovery-plan.ts`,
        find: 'mostUpToDate([...inPlace, ...readable])',
        replace: '[...inPlace, ...readable][0]',
      },
    ],
  },
  {
    id: 'oldest-roster-counts',
    title: 'startup uses the oldest member list on disk, and misses the nodes that joined later',
    seen: 'possible wherever each node stores its own member list',
    edits: [
      {
        file: `${folder}/found-clusters.ts`,
        find: 'b.version - a.version ||',
        replace: 'a.version - b.version ||',
      },
    ],
  },
];

export const directories: readonly Mutant[] = bugs.map((bug) => ({ ...bug, directories: true }));
