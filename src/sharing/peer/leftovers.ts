/**
 * Cleans up what killed processes have left in a shared store's socket directory: dead sockets,
 * lock files, and drafts (sockets that still have their temporary name). The processes that share a
 * store use this directory to find each other. It can have several locations, called _places_.
 *
 * The gateway is the actor that serves the store to other processes, and each client listens on a
 * _liveness socket_ to show that it is alive. Those sockets and the gateway's own are left for the
 * gateway to remove. The gateway must see that a liveness socket is dead in order to revoke its
 * owner's leases immediately. If the socket were simply missing, the leases would last for their
 * full TTL.
 */
import { basename, dirname, join } from 'node:path';
import { tryOrUndefined } from '../../base/errors.ts';
import { codeOf, type System } from '../../base/system/system.ts';
import { isPeerOwner } from '../../protocol/frames.ts';
import { lockDirectory } from '../../storage/owner/lock.ts';
import { SocketFolder, yieldName } from '../socket/socket-folder.ts';
import { busyName } from './busy-signal.ts';

/**
 * Removes a socket directory that belongs to another user, since only its owner can use it. This is
 * done only if no process holds a node's directory and no socket in it accepts connections. If the
 * directory cannot be emptied, it is renamed instead. Dead liveness sockets are recreated as empty
 * files. Never rejects.
 */
export async function reclaimFolder(
  { places, system }: SocketFolder,
  isInUse: () => Promise<boolean>,
): Promise<void> {
  const { files } = system;
  for (const place of places) {
    if (!files.isOfOtherUser?.(place) || (await isInUse().catch(() => true))) continue;
    const states = await probeAll(system, place);
    // Check the owner again, because another process may have replaced the directory in the
    // meantime.
    if (isAnyAlive(states) || !files.isOfOtherUser(place)) continue;
    if (!remove(system, place, states)) {
      // Concurrent processes choose the same new name, so only the first rename can succeed.
      tryOrUndefined(() => files.rename(place, `${place}~${files.idOf(place).replace(/\D/g, '')}`));
    }
    for (const [name, state] of states) {
      if (!isPeerOwner(name) || state !== 'dead') continue;
      tryOrUndefined(() => {
        files.makePrivateFolder(place);
        files.create(join(place, name));
      });
    }
  }
}

/**
 * Removes all leftovers. The caller must hold the locks on the nodes' directories. Never rejects.
 */
export async function cleanFolder(folder: SocketFolder): Promise<void> {
  const { places, system } = folder;
  await reclaimFolder(folder, async () => false);
  for (const place of places) {
    for (const name of namesIn(system, dirname(place))) {
      if (!name.startsWith(`${basename(place)}~`)) continue;
      const aside = join(dirname(place), name);
      const states = await probeAll(system, aside);
      if (!isAnyAlive(states)) remove(system, aside, states);
    }
    if (namesIn(system, place).length > 0) await cleanPlace(system, place);
  }
}

async function cleanPlace(system: System, place: string): Promise<void> {
  const folder = new SocketFolder([place], system);
  for (const name of namesIn(system, place)) {
    const [owner = '', ending] = name.split('.');
    if (ending === undefined || !isPeerOwner(owner)) continue;
    // This is the draft of a liveness socket. If its peer is alive but not listening yet, it
    // creates another.
    const isDead = (await probe(system, join(place, name))) === 'dead';
    if (isDead && (await probe(system, join(place, owner))) === 'dead') folder.remove(name);
  }
  // Taking the lock removes dead ownership claims. If another process holds the lock, the remaining
  // sockets belong to that process.
  using lock = await lockDirectory(place, system).catch(() => undefined);
  if (lock !== undefined) for (const name of [busyName, yieldName]) folder.removeWithDrafts(name);
}

/**
 * The state of a socket. `closed` means that this user may not connect, in which case the process
 * behind the socket could not work with this one anyway.
 */
type SocketState = 'alive' | 'dead' | 'closed';
type SocketStates = ReadonlyMap<string, SocketState>;

async function probe(system: System, path: string): Promise<SocketState> {
  try {
    (await system.connect(path)).destroy();
    return 'alive';
  } catch (error) {
    const code = codeOf(error);
    if (code === 'EACCES') return 'closed';
    return code === 'ECONNREFUSED' || code === 'ENOENT' ? 'dead' : 'alive';
  }
}

async function probeAll(system: System, folder: string): Promise<SocketStates> {
  const states = new Map<string, SocketState>();
  for (const name of namesIn(system, folder)) {
    states.set(name, await probe(system, join(folder, name)));
  }
  return states;
}

function isAnyAlive(states: SocketStates): boolean {
  return [...states.values()].includes('alive');
}

/**
 * Removes the listed files and then the directory. Returns false if another user's directory
 * remains.
 */
function remove({ files }: System, folder: string, states: SocketStates): boolean {
  for (const name of states.keys()) tryOrUndefined(() => files.remove(join(folder, name)));
  tryOrUndefined(() => files.removeFolder(folder));
  return files.isOfOtherUser?.(folder) !== true;
}

function namesIn({ files }: System, folder: string): string[] {
  return (tryOrUndefined(() => files.list(folder)) ?? []).map(({ name }) => name);
}
