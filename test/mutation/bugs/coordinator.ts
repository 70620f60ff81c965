/** Bugs in the coordinator of membership changes, and in the member list that it persists. */
import type { Mutant } from '../mutant.ts';

const change = 'cluster/membership/change.ts';
const coordinatorFile = 'cluster/membership/coordinator.ts';

const bugs: readonly Mutant[] = [
  {
    id: 'change-before-resume',
    title:
      'a membership change begins during startup, ' +
      'and startup cleanup treats it as an interrupted change',
    seen: 'balsa, release 059256b',
    edits: [
      { file: coordinatorFile, find: 'if (this.#starting !== undefined)', replace: 'if (false)' },
    ],
  },
  {
    id: 'shrink-onto-damaged-copy',
    title: 'a membership change removes the healthy nodes and keeps only a node with corrupt data',
    seen: 'balsa, release 059256b',
    edits: [{ file: 'storage/file-storage.ts', find: 'yield* readBack(', replace: 'readBack(' }],
  },
  {
    id: 'take-back-in-doubt',
    title: 'a membership change is rolled back even though its proposal can still be committed',
    seen: 'a risk of rolling back a membership change',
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
    title:
      'the cleanup after a membership change relies on a configuration that is not yet committed',
    seen: 'a risk of cleaning up after a membership change',
    edits: [
      {
        file: 'cluster/membership/leader-connection.ts',
        find: 'view.isStable && isWanted(view)',
        replace: 'isWanted(view)',
      },
    ],
  },
  {
    id: 'settle-leaves-learner',
    title:
      'after a failed membership change, the new learner is stopped but stays in the configuration',
    seen: 'a risk of cleaning up after a membership change',
    edits: [{ file: change, find: 'if (gone.length === 0)', replace: 'if (true)' }],
  },
  {
    id: 'removal-not-recorded',
    title:
      "a node's removal is proposed without first recording on disk that a membership " +
      'change is in progress',
    seen: 'a risk of storing the member list on disk',
    edits: [
      { file: change, find: 'await directories?.record(list.membershipRecord);', replace: ';' },
    ],
  },
];

export const coordinator: readonly Mutant[] = bugs.map((bug) => ({ ...bug, coordinator: true }));
