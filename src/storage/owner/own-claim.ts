/** The claim of this process, from its making to its end. */
import { join } from 'node:path';
import { orNothing } from '../../base/errors.js';
import { listenLastingly } from '../../base/system/lasting-listener.js';
import { codeOf } from '../../base/system/system.js';
import { type Claim, claimsIn, newClaim, type Place, removeClaim } from './claim.js';
import { isShortage } from './verdict.js';

export interface OwnClaim extends Disposable {
  readonly claim: Claim;
  /** Whether a copy has replaced its socket. Nobody listens there, so the claim counts as dead. */
  hasOtherSocket(): boolean;
}

/**
 * Puts a claim into a directory, whatever is there. The socket comes first, so a file without one
 * is never that of a process that is just beginning. `undefined`: try again.
 */
export async function showClaim(place: Place): Promise<OwnClaim | undefined> {
  const { system, directory } = place;
  let claim = newClaim(place, { hasSocket: true });
  const held: Disposable[] = [];
  let socketId: string | undefined;
  const noteSocket = (): void => {
    socketId = idOfSocket(place, claim);
  };
  try {
    held.push(await listen(place, claim, noteSocket));
  } catch (error) {
    // A rival has taken the draft of the socket for that of a dead process.
    if (codeOf(error) === 'ENOENT') return undefined;
    // Without its pipe, a claim would count as dead.
    if (isShortage(error) || !system.hasSocketFiles) throw error;
    claim = newClaim(place, { hasSocket: false });
  }
  const withdraw = (): void => {
    // On a disk that has failed it stays, like that of a process that was killed.
    orNothing(() => removeClaim(place, claim));
    for (const part of held.splice(0)) part[Symbol.dispose]();
  };
  try {
    const file = join(directory, claim.name);
    // Another machine cannot ask the socket.
    const removal = place.disk.isUsual ? undefined : system.removeWithThread?.(file);
    if (removal !== undefined) held.push(removal);
    system.files.create(file);
    const lock = system.lockFile(file, 'exclusive');
    if (lock !== undefined) held.push(lock);
  } catch (error) {
    withdraw();
    throw error;
  }
  noteSocket();
  const hasOtherSocket = (): boolean => (idOfSocket(place, claim) ?? socketId) !== socketId;
  return { claim, hasOtherSocket, [Symbol.dispose]: withdraw };
}

/** Other file systems may give a file a new number while it is in use. */
function idOfSocket({ system, disk }: Place, { socket }: Claim): string | undefined {
  if (socket === undefined || !disk.isUsual) return undefined;
  return orNothing(() => system.files.idOf(join(disk.path, socket)));
}

function listen(place: Place, claim: Claim, onReturn: () => void): Promise<Disposable> {
  const { system, disk } = place;
  const [path, file] = [join(disk.path, claim.socket ?? ''), join(disk.path, claim.name)];
  // The owner of the directory must be able to ask a socket that root has left there.
  const options = { isPublic: true, keepsAlive: false };
  // On a usual disk, an earlier release knows only the socket. It may have taken the directory
  // while that was gone. Elsewhere it has seen the file.
  const yieldToEarlier = (): void => {
    const isEarlier = ({ kind, id }: Claim): boolean =>
      kind === 'socket' && id.slice(0, 6) !== place.scopeId;
    if (disk.isUsual && claimsIn(place).some(isEarlier)) removeClaim(place, claim);
  };
  return listenLastingly(system, {
    path: () => path,
    listen: () => system.listen(path, (connection) => connection.destroy(), options),
    isWanted: () => system.files.exists(file),
    onReturn: () => {
      onReturn();
      orNothing(yieldToEarlier);
    },
  });
}
