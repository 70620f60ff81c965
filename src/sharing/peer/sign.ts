/** The sign of life of a peer: a socket that listens as long as its leases shall last. */

import { dirname } from 'node:path';
import { orNothing } from '../../base/errors.js';
import { KeepAlive } from '../../base/runtime/keep-alive.js';
import type { Connection } from '../../base/system/system.js';
import { storageFailure } from '../../storage/storage-error.js';
import { newOwner, type SocketFolder } from '../socket/socket-folder.js';

export interface Sign {
  /** Its name, and that of the owner of leases (`isPeerOwner`). */
  readonly owner: string;
  /** The sign keeps its process alive as long as this group does. */
  readonly keepAlive: KeepAlive;
  /** False for a visitor who may not make it. Then no gateway comes by. */
  isShown(): boolean;
  /** Shows it again, if somebody has removed it. */
  renew(): Promise<void>;
  /** Resolves when somebody connects. Only the promise of the last call does. */
  nextVisit(): Promise<void>;
  remove(): void;
  /** The same after a start that was refused. Directories that it has made go, too. */
  withdraw(): void;
}

/**
 * It keeps the process alive, as a cluster does. Rejects with `RAFT_STORAGE_FAILED`.
 *
 * A visitor never hosts, and does without a sign if need be: the directory may be read-only. Nor
 * does it make the folder, which would lock out a program of another user.
 */
export async function showSign(
  folder: SocketFolder,
  { isVisitor }: { readonly isVisitor: boolean },
): Promise<Sign> {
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
    for (const path of made) orNothing(() => files.removeFolder(path));
  };
  const isShown = (): boolean => listener !== undefined;
  const sign = { owner, keepAlive, isShown, renew, nextVisit, remove, withdraw };
  if (isVisitor) return await renew().then(() => sign);
  try {
    // Another place may do.
    if (folder.places.length > 1) orNothing(() => files.makeFolders(directory));
    else files.makeFolders(directory);
    listener = await folder.listen(owner, keep, { group: keepAlive });
    return sign;
  } catch (error) {
    withdraw();
    throw storageFailure(error, 'making a socket', directory);
  }
}
