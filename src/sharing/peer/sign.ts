/** The sign of life of a peer: a socket that listens as long as its leases shall last. */
import { existsSync } from 'node:fs';
import type { Socket } from 'node:net';
import { dirname } from 'node:path';
import { Footprint } from '../../storage/directory/footprint.js';
import { nodeFileSystem } from '../../storage/file-system/file-system.js';
import { storageFailure } from '../../storage/storage-error.js';
import { newOwner, type SocketFolder } from '../socket/socket-folder.js';

export interface Sign {
  /** Its name, and that of the owner of leases (`isPeerOwner`). */
  readonly owner: string;
  /** Shows it again, if somebody has removed it. */
  renew(): Promise<void>;
  remove(): void;
  /** The same after a start that was refused. Directories that it has made go, too. */
  withdraw(): void;
}

/** It keeps the process alive, as a cluster does. Rejects with `RAFT_STORAGE_FAILED`. */
export async function showSign(folder: SocketFolder): Promise<Sign> {
  const owner = newOwner();
  const directory = dirname(folder.path);
  const footprint = new Footprint([directory], '');
  const gateways = new Set<Socket>();
  const keep = (socket: Socket): void => {
    gateways.add(socket);
    socket.on('error', () => {}).on('close', () => gateways.delete(socket));
    socket.resume();
  };
  let listener: Disposable | undefined;
  const remove = (): void => {
    folder.remove(owner);
    folder.removeIfEmpty();
    listener?.[Symbol.dispose]();
    for (const socket of gateways) socket.destroy();
  };
  const renew = async (): Promise<void> => {
    if (folder.has(owner)) return;
    const old = listener;
    listener = await folder.listen(owner, keep).catch(() => old);
    if (listener !== old) old?.[Symbol.dispose]();
  };
  const withdraw = (): void => {
    remove();
    footprint.removeDirectories();
  };
  try {
    makeTogether(directory);
    listener = await folder.listen(owner, keep);
    return { owner, renew, remove, withdraw };
  } catch (error) {
    withdraw();
    throw storageFailure(error, 'making a socket', directory);
  }
}

/** Other processes may be making the same folders. */
function makeTogether(directory: string): void {
  for (;;) {
    try {
      nodeFileSystem.makeDirectory(directory);
      return;
    } catch (error) {
      const { code, path = '' } = error as NodeJS.ErrnoException;
      if (code !== 'EEXIST' || !existsSync(`${path}/.`)) throw error;
    }
  }
}
