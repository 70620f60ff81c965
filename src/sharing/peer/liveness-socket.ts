/**
 * The liveness socket (`LivenessSocket`) of a peer, which is one process's client of a shared
 * store.
 *
 * A peer's leases and locks must survive a lost connection or a host failover, but must be revoked
 * when its process dies. The peer therefore listens on a dedicated socket, which has the name under
 * which the peer owns its leases. While the peer is disconnected, the gateway (the host's socket
 * server) connects to this socket to learn whether the process is still alive
 * (`gateway/owners.ts`). No data is exchanged. The leases last as long as the socket accepts
 * connections.
 */

import { dirname } from 'node:path';
import { tryOrUndefined } from '../../base/errors.ts';
import { KeepAlive } from '../../base/runtime/keep-alive.ts';
import type { Connection } from '../../base/system/system.ts';
import { storageFailure } from '../../storage/storage-error.ts';
import { newOwner, type SocketFolder } from '../socket/socket-folder.ts';

export interface LivenessSocket {
  /** The name of the socket, which is also the owner name of the peer's leases (`isPeerOwner`). */
  readonly owner: string;
  /** The socket keeps the process alive whenever this group does. */
  readonly keepAlive: KeepAlive;
  /**
   * Whether the socket was created. False for a visitor (a peer that never becomes the host) that
   * could not create it. A new gateway cannot contact such a peer.
   */
  isShown(): boolean;
  /** Recreates the socket if its file has been removed. */
  renew(): Promise<void>;
  /**
   * Resolves when the next connection arrives. Only the promise from the most recent call resolves.
   */
  nextVisit(): Promise<void>;
  remove(): void;
  /**
   * Like `remove`, for a failed start. Also removes the directories that `openLivenessSocket`
   * created.
   */
  withdraw(): void;
}

/**
 * Creates a liveness socket under a new random owner name. Like a cluster, it keeps the process
 * alive. Rejects with `RAFT_STORAGE_FAILED`.
 *
 * A visitor is a peer that never becomes the host. It runs without the socket if necessary, because
 * the data directory may be read-only. A visitor also never creates the socket directory, which
 * would lock out an application run by another user.
 */
export async function openLivenessSocket(
  folder: SocketFolder,
  { isVisitor }: { readonly isVisitor: boolean },
): Promise<LivenessSocket> {
  const { files } = folder.system;
  const owner = newOwner(folder.system);
  const directory = dirname(folder.path);
  const made: string[] = [];
  for (let path = directory; !files.exists(path) && !made.includes(path); path = dirname(path)) {
    made.push(path);
  }
  const keepAlive = new KeepAlive();
  const gateways = new Set<Connection>();
  let onVisit = (): void => {};
  const nextVisit = (): Promise<void> =>
    new Promise((resolve) => {
      onVisit = resolve;
    });
  const keep = (socket: Connection): void => {
    onVisit();
    gateways.add(socket);
    socket.on('error', () => {}).on('close', () => gateways.delete(socket));
    socket.resume().unref?.();
  };
  let listener: Disposable | undefined;
  const remove = (): void => {
    folder.remove(owner);
    if (listener !== undefined || !isVisitor) folder.removeIfEmpty();
    listener?.[Symbol.dispose]();
    for (const socket of gateways) socket.destroy();
  };
  const renew = async (): Promise<void> => {
    if ((listener !== undefined && folder.has(owner)) || (isVisitor && !folder.isOwn)) return;
    const old = listener;
    listener = await folder.listen(owner, keep, { group: keepAlive }).catch(() => old);
    if (listener !== old) old?.[Symbol.dispose]();
  };
  const withdraw = (): void => {
    remove();
    for (const path of made) tryOrUndefined(() => files.removeFolder(path));
  };
  const isShown = (): boolean => listener !== undefined;
  const livenessSocket = { owner, keepAlive, isShown, renew, nextVisit, remove, withdraw };
  if (isVisitor) return await renew().then(() => livenessSocket);
  try {
    // Ignore a failure if the socket directory has other possible locations.
    if (folder.places.length > 1) tryOrUndefined(() => files.makeDirectory(directory));
    else files.makeDirectory(directory);
    listener = await folder.listen(owner, keep, { group: keepAlive });
    return livenessSocket;
  } catch (error) {
    withdraw();
    throw storageFailure(error, 'creating a socket', directory);
  }
}
