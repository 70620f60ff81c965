/**
 * Creates, maintains and withdraws this process's ownership claim on a data directory.
 *
 * A claim is a lock file plus a listening socket that proves to other processes that this one is
 * alive (`claim.ts`). The socket is recreated if something deletes it. Publishing a claim does not
 * by itself grant the lock: `lock.ts` then checks for competing claims.
 */
import { join } from 'node:path';
import { tryOrUndefined } from '../../base/errors.ts';
import { listenPersistently } from '../../base/system/persistent-listener.ts';
import { codeOf } from '../../base/system/system.ts';
import { type Claim, type ClaimSite, claimsIn, newClaim, removeClaim } from './claim.ts';
import { isResourceShortage } from './liveness.ts';

export interface OwnClaim extends Disposable {
  readonly claim: Claim;
  /**
   * Whether the socket file was replaced by a copy. Nothing listens on the copy, so other processes
   * consider the claim dead.
   */
  hasOtherSocket(): boolean;
}

/**
 * Publishes a claim in a directory, regardless of any other claims there. The socket is created
 * before the file, so a file without a socket never belongs to a process that is still setting up.
 * Returns `undefined` if the caller should retry.
 */
export async function publishClaim(place: ClaimSite): Promise<OwnClaim | undefined> {
  const { system, directory } = place;
  let claim = newClaim(place, { hasSocket: true });
  const held: Disposable[] = [];
  let socketId: string | undefined;
  const recordSocketId = (): void => {
    socketId = idOfSocket(place, claim);
  };
  try {
    held.push(await listen(place, claim, recordSocketId));
  } catch (error) {
    // A competing process mistook the socket's temporary file for a dead process's, and removed it.
    if (codeOf(error) === 'ENOENT') return undefined;
    // Fall back to a claim without a socket, unless the error is temporary or this is Windows,
    // where a claim without its named pipe would be considered dead.
    if (isResourceShortage(error) || !system.hasSocketFiles) throw error;
    claim = newClaim(place, { hasSocket: false });
  }
  const withdraw = (): void => {
    // On a failed disk the claim stays behind, like that of a killed process.
    tryOrUndefined(() => removeClaim(place, claim));
    for (const part of held.splice(0)) part[Symbol.dispose]();
  };
  try {
    const file = join(directory, claim.name);
    // Another machine cannot probe the socket, so have the file removed when this thread exits.
    const removal = place.disk.isUsual ? undefined : system.removeWithThread?.(file);
    if (removal !== undefined) held.push(removal);
    system.files.create(file);
    const lock = system.lockFile(file, 'exclusive');
    if (lock !== undefined) held.push(lock);
  } catch (error) {
    withdraw();
    throw error;
  }
  recordSocketId();
  const hasOtherSocket = (): boolean => (idOfSocket(place, claim) ?? socketId) !== socketId;
  return { claim, hasOtherSocket, [Symbol.dispose]: withdraw };
}

/**
 * The socket file's inode identity. Returns `undefined` except on the common local Linux file
 * systems, because others may change a file's inode number while it is in use.
 */
function idOfSocket({ system, disk }: ClaimSite, { socket }: Claim): string | undefined {
  if (socket === undefined || !disk.isUsual) return undefined;
  return tryOrUndefined(() => system.files.idOf(join(disk.path, socket)));
}

/** Listens on the claim's socket. Calls `onReturn` each time the socket has been recreated. */
function listen(place: ClaimSite, claim: Claim, onReturn: () => void): Promise<Disposable> {
  const { system, disk } = place;
  const [path, file] = [join(disk.path, claim.socket ?? ''), join(disk.path, claim.name)];
  // The socket is public so that the directory's owner can probe one that root left behind.
  const options = { isPublic: true, keepsAlive: false };
  // On the common local Linux file systems, an earlier release sees only the socket, and may have
  // locked the directory while the socket was missing. If so, give up this claim. On other file
  // systems, the earlier release sees the claim file.
  const yieldToEarlier = (): void => {
    const isEarlier = ({ kind, id }: Claim): boolean =>
      kind === 'socket' && id.slice(0, 6) !== place.scopeId;
    if (disk.isUsual && claimsIn(place).some(isEarlier)) removeClaim(place, claim);
  };
  return listenPersistently(system, {
    path: () => path,
    listen: () => system.listen(path, (connection) => connection.destroy(), options),
    isWanted: () => system.files.exists(file),
    onReturn: () => {
      onReturn();
      tryOrUndefined(yieldToEarlier);
    },
  });
}
