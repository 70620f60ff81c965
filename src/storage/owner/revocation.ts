/**
 * Forcibly unlocks a data directory whose owner cannot be proven dead. This implements
 * `balsa unlock`.
 *
 * The owner is the process that holds the directory's lock. The person who unlocks it may be wrong,
 * and the owner may still be running, so revocation takes three steps:
 *
 * 1. Rename the owner's claim (its lock file). From then on the owner acknowledges no writes
 *    (`fence.ts`), while the renamed claim still keeps other processes out.
 * 2. Replace each file that the owner may have open for writing with a copy. If the owner was
 *    frozen just before a write, that write then goes to an unlinked file.
 * 3. Remove the claim.
 */
import { join } from 'node:path';
import { codeOf, type ProcessIdentity, type System } from '../../base/system/system.ts';
import { draftNames } from '../disk-space.ts';
import type { FileSystem } from '../file-system/file-system.ts';
import { listSegments, segmentPath, spareSegmentName } from '../wal/wal-segment.ts';
import { type Claim, type ClaimSite, claimSiteOf, removeClaim } from './claim.ts';
import { Fence } from './fence.ts';
import { readFormat1Lock, takeFormat1Lock } from './format-1-lock.ts';
import { lockedError, rivalsIn } from './lock.ts';
import { publishClaim } from './own-claim.ts';

const revokedSuffix = '~revoked';

/**
 * Removes all claims, and resolves to the processes that were not proven dead. Rejects with
 * `RAFT_STORAGE_LOCKED` if one of them is known to be alive. `disk` is the file system that holds
 * the node's files.
 */
export async function revokeClaims(
  system: System,
  directory: string,
  disk: FileSystem,
): Promise<ProcessIdentity[]> {
  const place = claimSiteOf(system, directory);
  // Hold a claim during the revocation. Otherwise an application could start while a second, slower
  // revocation is still running.
  let own = await publishClaim(place);
  while (own === undefined) own = await publishClaim(place);
  using _own = own;
  const rivals = await rivalsIn(place, own.claim);
  const [first] = rivals;
  if (first === undefined) return [];
  if (first.verdict === 'alive') throw lockedError(place, first);
  const revoked = rivals.map(({ claim }) => revoke(place, claim));
  // Use a fence, because a second revocation may revoke this claim while this process is suspended,
  // and let an application in.
  detachFiles(new Fence(join(directory, own.claim.name), disk).disk, directory);
  for (const claim of revoked) {
    if (claim.kind !== 'format-1') removeClaim(place, claim);
    const earlier = claim.kind === 'format-1' && readFormat1Lock(system.files, directory);
    // Release a format 1 lock (a numbered lock file of balsa's oldest release) only if it is still
    // the same one. A later one belongs to a different process, which has not been evaluated.
    if (earlier && earlier.name === claim.name) {
      takeFormat1Lock(system.files, directory, earlier, undefined);
    }
  }
  return rivals.map(({ claim }) => claim.mark);
}

function revoke({ system, directory }: ClaimSite, claim: Claim): Claim {
  if (claim.kind !== 'file' || claim.name.endsWith(revokedSuffix)) return claim;
  const name = claim.name + revokedSuffix;
  try {
    system.files.rename(join(directory, claim.name), join(directory, name));
  } catch (error) {
    // The owner has released the claim in the meantime.
    if (codeOf(error) !== 'ENOENT') throw error;
  }
  return { ...claim, name };
}

/**
 * Ensures that no other process has any of the node's files open for writing, by removing temporary
 * files and replacing the newest log segments with copies.
 */
function detachFiles(fs: FileSystem, directory: string): void {
  const drafts = fs.list(directory).filter((name) => draftNames.includes(name.split('~')[0] ?? ''));
  for (const name of drafts) fs.remove(join(directory, name));
  // Copy the last two segments, because a log writes to both while it rolls over.
  for (const sequence of listSegments(fs, directory).slice(-2)) {
    const [path, draft] = [segmentPath(directory, sequence), join(directory, spareSegmentName)];
    {
      using from = fs.open(path, 'existing');
      using to = fs.open(draft, 'create');
      const bytes = Buffer.alloc(from.size());
      from.read(bytes, 0);
      to.write(bytes, 0);
      to.sync();
    }
    fs.rename(draft, path);
    fs.syncDirectory(directory);
  }
}
