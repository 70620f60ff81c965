/**
 * Startup cleanup of directories that belong to no current node of the cluster.
 *
 * A process that is killed while it adds or removes a node can leave a directory that contains only
 * its ownership claim (lock file). This file removes the claims of dead processes from such
 * directories, and then the directories themselves if they are empty.
 */
import { removeIfEmpty } from '../../storage/directory/path-checks.ts';
import { isClaimName } from '../../storage/owner/claim.ts';
import { removeDeadClaims } from '../../storage/owner/lock.ts';
import { foldersOf } from './found-clusters.ts';
import type { NodeLocations } from './layout.ts';
import { findingIn, type Survey } from './survey.ts';

/**
 * Removes the leftover directories. Never rejects.
 *
 * Some of them appear in no membership record: a node was about to be created there, or an earlier
 * release was about to remove the directory. These are recognized by containing nothing but claims.
 */
export async function removeLeftoverDirectories(
  survey: Survey,
  places: NodeLocations,
): Promise<void> {
  const { founders: initialMembers, directories, leaving = {} } = places;
  const unnamed = foldersOf(survey).filter(({ names }) => {
    return names.length > 0 && names.every(isClaimName);
  });
  // The directory of a removed initial member may still hold a signpost (a copy of the membership
  // record), so it can have other files besides the claim.
  const named = Object.values(initialMembers)
    .map((directory) => findingIn(survey, directory))
    .filter(({ identity, names }) => identity === undefined && names.some(isClaimName));
  const found = [...unnamed, ...named].map(({ directory }) => directory);
  for (const directory of new Set([...found, ...Object.values(leaving)])) {
    if (Object.values(directories).includes(directory)) continue;
    await removeDeadClaims(directory).catch(() => undefined);
    removeIfEmpty(directory);
  }
}
