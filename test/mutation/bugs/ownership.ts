/** Who owns a directory. */
import type { Mutant } from '../mutant.js';

const verdict = 'storage/owner/liveness.js';
const lock = 'storage/owner/lock.js';

const bugs: readonly Mutant[] = [
  {
    id: 'lost-socket-means-dead',
    title: 'an owner whose socket a cleaner has removed counts as dead',
    seen: 'balsa, release 059256b; systemd/systemd #30760, for lock files',
    edits: [
      {
        file: verdict,
        find: "isInScope && probeResult === 'refused'",
        replace: "isInScope && probeResult !== 'accepted'",
      },
    ],
  },
  {
    id: 'same-name-means-restart',
    title: 'another boot id under the same host name counts as a restart of the machine',
    seen: 'balsa, release 059256b',
    edits: [
      {
        file: 'storage/directory/process-mark.js',
        find: 'if (!isHere || mark.pidSpace',
        replace: "if (!isHere && mark.host === now.host) return 'dead'; if (mark.pidSpace",
      },
    ],
  },
  {
    id: 'lost-socket-stays-away',
    title: 'a socket that was removed is not made again',
    seen: 'balsa, release 059256b',
    edits: [
      {
        file: 'base/system/persistent-listener.js',
        find: 'if (!isWanted())',
        replace: 'if (true)',
      },
    ],
  },
  {
    id: 'claim-without-second-look',
    title: 'a process that has shown its claim does not look for rivals again',
    seen: 'rethinkdb/rethinkdb #1109, another race of two starts',
    edits: [
      { file: lock, find: '(await rivalsIn(place, own.claim)).length === 0', replace: 'true' },
    ],
  },
  {
    id: 'revoked-shares-files',
    title: 'the successor of a revoked owner writes to the file that the other has open',
    seen: 'gastownhall/beads #2933, for a removed lock file',
    edits: [
      {
        file: 'storage/owner/revocation.js',
        find: '    detachFiles(new',
        replace: '    void (new',
      },
    ],
  },
];

export const ownership: readonly Mutant[] = bugs.map((bug) => ({ ...bug, ownership: true }));
