/** Surveys a `dataDir`, and names the clusters in it. It only looks. */

import { RaftError } from '../../base/errors.js';
import type { FileSystem } from '../../storage/file-system/file-system.js';
import { clustersIn, type FoundCluster } from './found-clusters.js';
import { type Directories, homeOf, type Layout, listOf } from './layout.js';
import { readLogs, type Survey, surveyOf } from './survey.js';

export interface Lookup {
  readonly survey: Survey;
  readonly clusters: readonly FoundCluster[];
}

/**
 * Reads logs only if the small files do not say who the members are, or `withLogs`. Throws as
 * `clustersIn` does.
 */
export function lookUp(
  fs: FileSystem,
  dataDir: string | Directories,
  { withLogs = false }: { readonly withLogs?: boolean } = {},
): Lookup {
  const first = surveyOf(fs, dataDir);
  const clusters = clustersIn(first);
  const folders = clusters.flatMap((one) => (withLogs || one.isDisputed ? one.folders : []));
  if (folders.length === 0) return { survey: first, clusters };
  const directories = folders.map(({ directory }) => directory);
  const reading = readLogs(fs, first, directories);
  let step = reading.next();
  while (!step.done) step = reading.next();
  return { survey: step.value, clusters: clustersIn(step.value) };
}

/** The survey of a cluster whose options are known. */
export function surveyAt(fs: FileSystem, layout: Layout, nodes: Directories): Survey {
  const { founders: initialMembers, isPerNode } = layout;
  const dataDir = isPerNode ? { ...initialMembers, ...nodes } : homeOf(initialMembers);
  return surveyOf(fs, dataDir, Object.values(nodes));
}

/** Throws `RAFT_STORAGE_LOCKED` if another process has changed the members since the options. */
export function assertUnchanged(survey: Survey, layout: Layout): void {
  const { founders: initialMembers, stored, version = stored?.version ?? 0, isTemporary } = layout;
  if (isTemporary) return;
  const found = clustersIn(survey).find(({ names }) => {
    return listOf(names) === listOf(Object.keys(initialMembers));
  });
  if ((found?.version ?? 0) <= version) return;
  const directory = homeOf(initialMembers);
  const message = `${directory} was in use by a process that has changed its members; open it again`;
  throw new RaftError('RAFT_STORAGE_LOCKED', message, { details: { directory } });
}
