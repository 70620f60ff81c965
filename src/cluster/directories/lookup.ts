/**
 * Read-only discovery of the clusters in a `dataDir`, for starts and CLI commands.
 *
 * `lookUp` combines two steps: `survey.ts` reads the directories into plain data (a survey), and
 * `found-clusters.ts` works out the clusters and their nodes from it. The first lookup happens
 * before the directories are locked, when another process could still change the membership. A
 * start therefore checks the result again afterwards with `assertUnchanged`.
 */

import { RaftError } from '../../base/errors.ts';
import type { FileSystem } from '../../storage/file-system/file-system.ts';
import type { RecoveryOptions } from '../../storage/wal/wal-recovery.ts';
import { clustersIn, type FoundCluster } from './found-clusters.ts';
import { type Directories, formatNodeList, homeOf, type Layout } from './layout.ts';
import { readLogs, type Survey, surveyOf } from './survey.ts';

export interface Lookup {
  readonly survey: Survey;
  readonly clusters: readonly FoundCluster[];
}

/**
 * Surveys `dataDir` and returns the clusters in it. Reads logs only if `withLogs` is set, or if the
 * identity files and membership records contradict each other. Throws the errors of `clustersIn`.
 */
export function lookUp(
  fs: FileSystem,
  dataDir: string | Directories,
  { withLogs = false, ...options }: RecoveryOptions & { readonly withLogs?: boolean } = {},
): Lookup {
  const first = surveyOf(fs, dataDir);
  const clusters = clustersIn(first);
  const folders = clusters.flatMap((one) => (withLogs || one.isDisputed ? one.folders : []));
  if (folders.length === 0) return { survey: first, clusters };
  const directories = folders.map(({ directory }) => directory);
  const reading = readLogs(fs, first, directories, options);
  let step = reading.next();
  while (!step.done) step = reading.next();
  return { survey: step.value, clusters: clustersIn(step.value) };
}

/** Surveys the directories of a cluster whose layout and nodes are already known. */
export function surveyAt(fs: FileSystem, layout: Layout, nodes: Directories): Survey {
  const { founders: initialMembers, isPerNode } = layout;
  const dataDir = isPerNode ? { ...initialMembers, ...nodes } : homeOf(initialMembers);
  return surveyOf(fs, dataDir, Object.values(nodes));
}

/**
 * Throws `RAFT_STORAGE_LOCKED` if another process has changed the membership since `layout` was
 * read.
 */
export function assertUnchanged(survey: Survey, layout: Layout): void {
  const { founders: initialMembers, stored, version = stored?.version ?? 0, isTemporary } = layout;
  if (isTemporary) return;
  const found = clustersIn(survey).find(({ names }) => {
    return formatNodeList(names) === formatNodeList(Object.keys(initialMembers));
  });
  if ((found?.version ?? 0) <= version) return;
  const directory = homeOf(initialMembers);
  const message =
    `Another process changed the members of the cluster in ${directory} while this process was ` +
    'opening it. Open it again.';
  throw new RaftError('RAFT_STORAGE_LOCKED', message, { details: { directory } });
}
