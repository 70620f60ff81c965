/** Whether the process behind a claim lives. It says `dead` only if a kernel has proven that. */
import { join } from 'node:path';
import { codeOf } from '../../base/system/system.js';
import { lookUp, type Verdict } from '../directory/process-mark.js';
import type { Claim, Place } from './claim.js';

export async function evaluateClaim(place: Place, claim: Claim): Promise<Verdict> {
  const { system, directory, disk, scopeId, placeId } = place;
  const { kind, id, mark } = claim;
  const answer = await ask(place, claim.socket);
  if (answer === 'accepted') return 'alive';
  const path = join(directory, claim.name);
  if (!system.files.exists(path)) return 'dead';
  // Earlier releases made sockets only on the usual disks.
  const isInScope = kind === 'file' ? id.slice(0, 6) === scopeId : disk.isUsual;
  if (isInScope && answer === 'refused') {
    // macOS also refuses when too many connections wait for a frozen process.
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
  return boot !== undefined || disk.isLocal ? lookUp(system, mark) : 'unknown';
}

/** Connects to a socket of the directory. Rejects if this process lacks the means. */
export async function ask(
  { system, disk }: Place,
  name: string | undefined,
): Promise<'accepted' | 'refused' | 'silent'> {
  if (name === undefined) return 'silent';
  try {
    (await system.connect(join(disk.path, name))).destroy();
    return 'accepted';
  } catch (error) {
    if (isShortage(error)) throw error;
    if (codeOf(error) === 'EAGAIN') return 'accepted';
    return codeOf(error) === 'ECONNREFUSED' ? 'refused' : 'silent';
  }
}

/** Whether a call has failed for a reason that passes. */
export function isShortage(error: unknown): boolean {
  return ['EMFILE', 'ENFILE', 'ENOMEM', 'ENOBUFS'].includes(codeOf(error) ?? '');
}
