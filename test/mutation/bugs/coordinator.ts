/** The coordinator of a change of members, and the roster that it stores. */
import type { Mutant } from '../mutant.js';

const change = 'cluster/membership/change.js';
const coordinatorFile = 'cluster/membership/coordinator.js';

const bugs: readonly Mutant[] = [
  {
    id: 'change-before-resume',
    title: 'a change begins while its process starts, and the start settles it half way',
    seen: 'balsa, release 059256b',
    edits: [
      { file: coordinatorFile, find: 'if (this.#starting !== undefined)', replace: 'if (false)' },
    ],
  },
  {
    id: 'shrink-onto-damaged-copy',
    title: 'a membership change removes the sound nodes, and leaves only a damaged one',
    seen: 'balsa, release 059256b',
    edits: [{ file: 'storage/file-storage.js', find: 'yield* readBack(', replace: 'readBack(' }],
  },
  {
    id: 'take-back-in-doubt',
    title: 'a change is taken back although its proposal can still win',
    seen: 'a danger of `takeBack`',
    edits: [
      {
        file: change,
        find: 'if (response === undefined || response.accepted)',
        replace: 'this.isInDoubt = false; if (response === undefined || response.accepted)',
      },
    ],
  },
  {
    id: 'settle-in-joint-phase',
    title: 'a change is settled by a view whose configuration is not committed',
    seen: 'a danger of `settle`',
    edits: [
      {
        file: 'cluster/membership/leader-connection.js',
        find: 'view.isStable && isWanted(view)',
        replace: 'isWanted(view)',
      },
    ],
  },
  {
    id: 'settle-leaves-learner',
    title: 'the learner of a failed change is ended, and stays in the configuration',
    seen: 'a danger of `settle`',
    edits: [{ file: change, find: 'if (gone.length === 0)', replace: 'if (true)' }],
  },
  {
    id: 'removal-not-recorded',
    title: 'a removal is proposed while the roster on disk says that no change is open',
    seen: 'a danger of the roster',
    edits: [
      { file: change, find: 'await directories?.record(list.membershipRecord);', replace: ';' },
    ],
  },
];

export const coordinator: readonly Mutant[] = bugs.map((bug) => ({ ...bug, coordinator: true }));
