/** Removes what a process that was killed has left of nodes that the cluster no longer has. */
import { removeIfEmpty } from '../../storage/directory/real-directories.js';
import { isClaimName } from '../../storage/owner/claim.js';
import { removeDeadClaims } from '../../storage/owner/lock.js';
import { foldersOf } from './found-clusters.js';
import type { Places } from './layout.js';
import { findingIn, type Survey } from './survey.js';

/**
 * No roster names a folder in which a node was about to be founded, or that an earlier release was
 * about to remove. It has nothing but a claim. Never rejects.
 */
export async function sweepFormerNodes(survey: Survey, places: Places): Promise<void> {
  const { founders: initialMembers, directories, leaving = {} } = places;
  const unnamed = foldersOf(survey).filter(({ names }) => {
    return names.length > 0 && names.every(isClaimName);
  });
  // The directory of a founder may stay, for its signpost.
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
