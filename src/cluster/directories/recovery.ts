/**
 * Carries out `balsa member recover`: forms a new cluster from the survivors of a closed cluster
 * that has permanently lost its majority.
 *
 * `recovery-plan.ts` chooses the survivors and the source, the node with the most up-to-date log.
 * This file checks that the cluster is closed, locks its directories, and rewrites them under a new
 * cluster id. Writes that only the lost nodes had are gone, so the new log ends with an entry that
 * skips ahead in the revision numbers to avoid reusing theirs.
 */
import { RaftError } from '../../base/errors.ts';
import { skipEntry } from '../../state-machine/commands/revision-skip.ts';
import { lockDirectories } from '../../storage/directory/directory-lock.ts';
import type { FileSystem } from '../../storage/file-system/file-system.ts';
import { whyLocked } from '../../storage/owner/lock.ts';
import { endingWith, rebootstrap } from './rebootstrap.ts';
import type { RecoveryPlan, Remains } from './recovery-plan.ts';

/** Rejects with `RAFT_STORAGE_LOCKED` if a process is running one of the nodes. Writes nothing. */
export async function assertClosed({ folders }: Remains): Promise<void> {
  for (const { directory } of folders) {
    // A directory that cannot be listed is treated as lost.
    const locked = await whyLocked(directory).catch(() => undefined);
    if (locked === undefined) continue;
    // `isUnproven` means that it is unknown whether the lock's holder is still alive.
    if (locked.details['isUnproven']) throw locked;
    const message = `${directory} is in use. Stop the application that runs the cluster first.`;
    throw new RaftError('RAFT_STORAGE_LOCKED', message, {
      details: { outcome: 'rejected', directory },
    });
  }
}

/**
 * Locks the cluster's directories, skipping those that fail. Rejects with `RAFT_STORAGE_LOCKED` if
 * another process holds one.
 */
export async function lockRemains({ folders }: Remains): Promise<Disposable> {
  using locks = new DisposableStack();
  for (const { directory } of folders) {
    try {
      locks.use(await lockDirectories([directory]));
    } catch (error) {
      if ((error as RaftError).code === 'RAFT_STORAGE_LOCKED') throw error;
    }
  }
  return locks.move();
}

interface NewIdentity {
  readonly clusterId: string;
  /** The current time. The new cluster's revisions continue from a number that grows with it. */
  readonly wallClockMs: number;
  readonly segmentBytes?: number;
}

/**
 * Gives all survivors the log of the source. The logs of lost nodes are not touched. The caller
 * must hold the locks and run this generator with `inSteps`. Throws `RAFT_STORAGE_FAILED`.
 */
export function* recover(
  fs: FileSystem,
  { remains, survivors, source, membershipRecord }: RecoveryPlan,
  { clusterId, wallClockMs, segmentBytes }: NewIdentity,
): Generator<void> {
  // Merge the state machine names of all survivors, because a node that missed a start may lack a
  // state machine or its name. The sort makes the longest name win.
  const named = survivors.flatMap(({ identity }) => Object.entries(identity.machines ?? {}));
  const cluster = {
    ...source.identity,
    clusterId,
    formerClusterId: source.identity.clusterId,
    machines: Object.fromEntries(named.toSorted(([, a], [, b]) => a.length - b.length)),
  };
  const nodes = survivors.map(({ directory, identity: former }) => {
    return { directory, former, identity: { ...cluster, nodeId: former.nodeId }, segmentBytes };
  });
  const currentTerm = Math.max(
    ...[source, ...survivors].map(({ contents }) => contents.currentTerm),
  );
  const skip = skipEntry({ index: source.contents.last.index, term: currentTerm + 1 }, wallClockMs);
  yield* rebootstrap(
    fs,
    { layout: remains, membershipRecord, nodes },
    endingWith(source.contents, skip),
  );
}
