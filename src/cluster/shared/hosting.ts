/** The real directory and the real cluster, as a peer takes them (`sharing/peer/hosted.ts`). */
import { openGuest } from '../../actor/guest.js';
import { MemberTable } from '../../base/memory/member-table.js';
import { type FeedRecord, MemoryFeed } from '../../client/reads/memory-feed.js';
import { FailureBoard } from '../../client/routing/failure-board.js';
import type { Hosted, SharedDirectory } from '../../sharing/peer/hosted.js';
import { SocketFolder, socketPlacesOf } from '../../sharing/socket/socket-folder.js';
import { isLocked } from '../../storage/directory/directory-lock.js';
import { readIdentity } from '../../storage/directory/identity.js';
import { readOnlyFileSystem } from '../../storage/file-system/file-system.js';
import type { Cluster } from '../cluster.js';
import type { Directories } from '../directories/layout.js';
import { ensureWorkingDirectory } from './working-directory.js';

/**
 * The directories of the `initialMembers` place the sockets, also those that are gone. `present` reads
 * the nodes anew, because a host may have changed the members.
 */
export function sharedDirectoryOf(
  initialMembers: Directories,
  present: () => Directories,
): SharedDirectory {
  const folder = new SocketFolder(socketPlacesOf(initialMembers));
  return {
    folder,
    isInUse: async () => {
      for (const directory of Object.values(present())) if (await isLocked(directory)) return true;
      return false;
    },
    mayHold: (clusterId) => Object.values(present()).some((path) => mayBeOf(clusterId, path)),
  };
}

/** Whoever opens a damaged directory reports what is wrong with it. */
function mayBeOf(clusterId: string, directory: string): boolean {
  try {
    return readIdentity(readOnlyFileSystem, directory)?.clusterId === clusterId;
  } catch {
    return true;
  }
}

export async function hostedOf(cluster: Cluster): Promise<Hosted> {
  const port = await cluster.port();
  const members = new MemberTable(port.members);
  return {
    members,
    keepAlive: cluster,
    failures: new FailureBoard(port.failures as SharedArrayBuffer, members),
    enter: (client) =>
      openGuest(port.guest, (context) => {
        const feed = new MemoryFeed(context.data as FeedRecord);
        client.begin(context, feed);
        return {
          turn: () => {
            client.turn();
            return false;
          },
          peerDown: client.peerDown,
          close: () => feed.close(),
        };
      }),
    restart: async (node) => {
      ensureWorkingDirectory();
      await cluster.restart(node);
    },
    onAny: (listener) => cluster.onAny(listener),
    close: () => cluster.close(),
  };
}
