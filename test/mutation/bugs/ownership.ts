/** Bugs in deciding which process owns a data directory. */
import type { Mutant } from '../mutant.ts';

const verdict = 'storage/owner/liveness.ts';
const lock = 'storage/owner/lock.ts';

const bugs: readonly Mutant[] = [
  {
    id: 'lost-socket-means-dead',
    title:
      'the owner of a data directory is considered dead because a cleanup job ' +
      'deleted its socket file',
    seen: 'balsa, release 059256b; systemd/systemd #30760 (with lock files)',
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
    title:
      "a data directory's owner with the same hostname but another boot id is assumed " +
      'to have died in a reboot',
    seen: 'balsa, release 059256b',
    edits: [
      {
        file: 'storage/directory/process-mark.ts',
        find: 'if (!isHere || mark.pidSpace',
        replace: "if (!isHere && mark.host === now.host) return 'dead'; if (mark.pidSpace",
      },
    ],
  },
  {
    id: 'lost-socket-stays-away',
    title:
      'the owner of a data directory does not recreate its socket file after the file is deleted',
    seen: 'balsa, release 059256b',
    edits: [
      {
        file: 'base/system/persistent-listener.ts',
        find: 'if (!isWanted())',
        replace: 'if (true)',
      },
    ],
  },
  {
    id: 'claim-without-second-look',
    title:
      'after publishing its claim on a data directory, ' +
      'a process does not check again for competing claims',
    seen: 'rethinkdb/rethinkdb #1109 (a different race between two starting processes)',
    edits: [
      { file: lock, find: '(await rivalsIn(place, own.claim)).length === 0', replace: 'true' },
    ],
  },
  {
    id: 'revoked-shares-files',
    title:
      "a data directory's new owner writes to files that the previous, " +
      'revoked owner still has open',
    seen: 'gastownhall/beads #2933 (with a deleted lock file)',
    edits: [
      {
        file: 'storage/owner/revocation.ts',
        find: 'detachFiles(new',
        replace: '    void (new',
      },
    ],
  },
];

export const ownership: readonly Mutant[] = bugs.map((bug) => ({ ...bug, ownership: true }));
