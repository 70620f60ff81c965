/**
 * Adapts a real data directory and a real `Cluster` to the interfaces of the process-sharing layer
 * (`sharing/peer/hosted.ts`), which does not depend on either and so also runs in the simulator.
 *
 * In that layer, a peer is a process's connection to a shared store. It uses `SharedDirectory` to
 * find the host, the process that runs the nodes. If it becomes the host itself, it uses `Hosted`
 * to reach and restart its own nodes.
 */
import { openGuest } from '../../actor/guest.ts';
import { MemberTable } from '../../base/memory/member-table.ts';
import { type FeedRecord, MemoryFeed } from '../../client/reads/memory-feed.ts';
import { FailureBoard } from '../../client/routing/failure-board.ts';
import type { Hosted, SharedDirectory } from '../../sharing/peer/hosted.ts';
import { SocketFolder, socketPlacesOf } from '../../sharing/socket/socket-folder.ts';
import { isLocked } from '../../storage/directory/directory-lock.ts';
import { readIdentity } from '../../storage/directory/identity.ts';
import { readOnlyFileSystem } from '../../storage/file-system/file-system.ts';
import type { Cluster } from '../cluster.ts';
import type { Directories } from '../directories/layout.ts';
import { ensureWorkingDirectory } from './working-directory.ts';

/**
 * Creates the `SharedDirectory` for a cluster. The sockets are located by the directories of the
 * `initialMembers`, even if those were removed. `present` reads the current nodes on each use,
 * because a host may have changed the membership.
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

/**
 * Whether a directory may belong to this cluster. A damaged directory counts as a match, so that
 * opening it reports the damage.
 */
function mayBeOf(clusterId: string, directory: string): boolean {
  try {
    return readIdentity(readOnlyFileSystem, directory)?.clusterId === clusterId;
  } catch {
    return true;
  }
}

/**
 * Wraps a running cluster, so that the peer in this process can reach its nodes through shared
 * memory.
 */
export async function hostedOf(cluster: Cluster): Promise<Hosted> {
  const port = await cluster.port();
  const members = new MemberTable(port.members);
  return {
    members,
    keepAlive: cluster,
    failures: new FailureBoard(port.failures as SharedArrayBuffer, members),
    // Joins the cluster's actors as a guest on this thread, and forwards each loop iteration
    // (`turn`) to the client.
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
