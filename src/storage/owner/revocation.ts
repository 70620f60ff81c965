/**
 * Frees a directory whose owner cannot be proven dead, on the word of an operator.
 *
 * The operator may be wrong. So the claim first gets another name: from then on its process
 * acknowledges nothing (`fence.ts`), and still nobody else can come. That process may be frozen
 * just before a write. So each file that it may have open is then replaced by a copy.
 */
import { join } from 'node:path';
import { codeOf, type ProcessMark, type System } from '../../base/system/system.js';
import { readFormat1Lock, takeFormat1Lock } from '../../legacy/format-1-lock.js';
import { draftNames } from '../disk-space.js';
import type { FileSystem } from '../file-system/file-system.js';
import { listSegments, preparedName, segmentPath } from '../wal/wal-segment.js';
import { type Claim, type Place, placeOf, removeClaim } from './claim.js';
import { Fence } from './fence.js';
import { lockedBy, rivalsIn } from './lock.js';
import { showClaim } from './own-claim.js';

const revokedSuffix = '~revoked';

/**
 * Removes all claims, and resolves to the processes that were not proven dead. Rejects with
 * `RAFT_STORAGE_LOCKED` if one surely lives. `disk` has the files of the node.
 */
export async function revokeClaims(
  system: System,
  directory: string,
  disk: FileSystem,
): Promise<ProcessMark[]> {
  const place = placeOf(system, directory);
  // Without a claim of its own, a program could start beside a second, slower revocation.
  let own = await showClaim(place);
  while (own === undefined) own = await showClaim(place);
  using _own = own;
  const rivals = await rivalsIn(place, own.claim);
  const [first] = rivals;
  if (first === undefined) return [];
  if (first.verdict === 'alive') throw lockedBy(place, first);
  const revoked = rivals.map(({ claim }) => revoke(place, claim));
  // A second revocation may end this one's claim while it stands still, and let a program in.
  detachFiles(new Fence(join(directory, own.claim.name), disk).disk, directory);
  for (const claim of revoked) {
    if (claim.kind !== 'format-1') removeClaim(place, claim);
    const earlier = claim.kind === 'format-1' && readFormat1Lock(system.files, directory);
    // A later lock is that of another process, which nobody has judged.
    if (earlier && earlier.name === claim.name) {
      takeFormat1Lock(system.files, directory, earlier, undefined);
    }
  }
  return rivals.map(({ claim }) => claim.mark);
}

function revoke({ system, directory }: Place, claim: Claim): Claim {
  if (claim.kind !== 'file' || claim.name.endsWith(revokedSuffix)) return claim;
  const name = claim.name + revokedSuffix;
  try {
    system.files.rename(join(directory, claim.name), join(directory, name));
  } catch (error) {
    // Its process has given it back meanwhile.
    if (codeOf(error) !== 'ENOENT') throw error;
  }
  return { ...claim, name };
}

/** Makes sure that no file of a node is one that another process has open for writing. */
function detachFiles(fs: FileSystem, directory: string): void {
  const drafts = fs.list(directory).filter((name) => draftNames.includes(name.split('~')[0] ?? ''));
  for (const name of drafts) fs.remove(join(directory, name));
  // While a log goes on in its next segment, it writes to both.
  for (const sequence of listSegments(fs, directory).slice(-2)) {
    const [path, draft] = [segmentPath(directory, sequence), join(directory, preparedName)];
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
