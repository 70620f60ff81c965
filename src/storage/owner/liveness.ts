/**
 * Decides whether the process that holds an ownership claim on a data directory is still alive. A
 * claim is a lock file plus a socket on which the process listens (`claim.ts`). Its *scope* is the
 * set of processes that can reach that socket, such as all users of one local disk.
 *
 * A wrong `dead` would give the directory two owners, so that verdict requires proof from a kernel.
 * The first matching rule decides:
 *
 * 1. The socket accepts a connection: `alive`.
 * 2. The claim no longer exists: `dead`.
 * 3. The socket refuses the connection, and the claim was made in this process's scope: `dead`,
 *    unless the file is still locked (macOS).
 * 4. The claim is in scope, and is a lock of balsa's oldest release (data format 1) that names a
 *    socket: `dead`.
 * 5. The claim is in scope, the disk is local, and the claim file predates a reboot or was copied
 *    from another directory: `dead`.
 * 6. Otherwise the process table decides if it can, and the verdict is `unknown` if it cannot.
 */
import { join } from 'node:path';
import { codeOf } from '../../base/system/system.ts';
import { lookUpProcess, type Verdict } from '../directory/process-mark.ts';
import type { Claim, ClaimSite } from './claim.ts';

export async function evaluateClaim(place: ClaimSite, claim: Claim): Promise<Verdict> {
  const { system, directory, disk, scopeId, placeId } = place;
  const { kind, id, mark } = claim;
  const probeResult = await probeSocket(place, claim.socket);
  if (probeResult === 'accepted') return 'alive';
  const path = join(directory, claim.name);
  if (!system.files.exists(path)) return 'dead';
  // The id of a claim file begins with its 6-character scope id. Other claims count as in scope on
  // the common local Linux file systems, the only ones where earlier releases created sockets.
  const isInScope = kind === 'file' ? id.slice(0, 6) === scopeId : disk.isUsual;
  if (isInScope && probeResult === 'refused') {
    // macOS also refuses connections when a frozen process's backlog is full, so check the file
    // lock.
    using lock = system.lockFile(path, 'shared');
    return lock === undefined ? 'alive' : 'dead';
  }
  if (isInScope && kind === 'format-1' && claim.socket !== undefined) return 'dead';
  const { boot } = system.markOf();
  if (isInScope && kind === 'file' && disk.isLocal) {
    const isCopy = !id.startsWith(placeId ?? '');
    const hasRestarted = boot !== undefined && mark.boot !== undefined && boot !== mark.boot;
    if (isCopy || hasRestarted) return 'dead';
  }
  return boot !== undefined || disk.isLocal ? lookUpProcess(system, mark) : 'unknown';
}

/**
 * Probes a socket in the directory by connecting to it. `silent` means that the probe was
 * inconclusive. Rejects if this process is out of file descriptors or memory.
 */
export async function probeSocket(
  { system, disk }: ClaimSite,
  name: string | undefined,
): Promise<'accepted' | 'refused' | 'silent'> {
  if (name === undefined) return 'silent';
  try {
    (await system.connect(join(disk.path, name))).destroy();
    return 'accepted';
  } catch (error) {
    if (isResourceShortage(error)) throw error;
    if (codeOf(error) === 'EAGAIN') return 'accepted';
    return codeOf(error) === 'ECONNREFUSED' ? 'refused' : 'silent';
  }
}

/** Whether a call failed because of a temporary shortage of file descriptors or memory. */
export function isResourceShortage(error: unknown): boolean {
  return ['EMFILE', 'ENFILE', 'ENOMEM', 'ENOBUFS'].includes(codeOf(error) ?? '');
}
