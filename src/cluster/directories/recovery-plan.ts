/**
 * Plans `balsa member recover`, which forms a new cluster from the surviving nodes of a closed
 * cluster that has lost its majority. This file only reads, and `recovery.ts` carries out the plan.
 *
 * `remainsIn` reads what is left of the cluster, including the logs. `planRecovery` then picks the
 * most up-to-date log as the source for all survivors, and determines the new membership.
 */

import { RaftError } from '../../base/errors.ts';
import { optionError } from '../../base/options/options.ts';
import type { Configuration, NodeId } from '../../raft/index.ts';
import { rejectNewerFiles } from '../../storage/directory/newer-files.ts';
import type { FileSystem } from '../../storage/file-system/file-system.ts';
import { mostUpToDate } from '../../storage/node-contents.ts';
import { withoutRepairAdvice } from '../../storage/storage-error.ts';
import type { MembershipRecord } from '../membership/membership-record.ts';
import { votersMax } from '../membership/plan.ts';
import { decide } from './decision.ts';
import { type FoundCluster, foldersOf } from './found-clusters.ts';
import { type Directories, pathIn } from './layout.ts';
import {
  type DirectoryWithLog,
  type IdentifiedDirectory,
  readableAmong,
  votersOf,
} from './logged-members.ts';
import { lookUp } from './lookup.ts';
import { rivalRecoveries } from './rival-recoveries.ts';
import { type Finding, findingIn, type Survey } from './survey.ts';
import { isInterrupted } from './upgrade.ts';

/** What is left of a cluster on disk. */
export interface Remains extends FoundCluster {
  readonly survey: Survey;
  /**
   * Whether a replacement of the nodes' files was interrupted after one node had committed to the
   * new files.
   */
  readonly isUnfinished: boolean;
  /** Whether no log is intact, so that the logs that have only lost their end count as readable. */
  readonly acceptsLostEnd: boolean;
}

export interface RecoveryPlan {
  readonly remains: Remains;
  readonly survivors: readonly DirectoryWithLog[];
  /** The directory whose log all survivors get. It may be a copy, or belong to a removed node. */
  readonly source: DirectoryWithLog;
  /** For each node that is not a survivor, the reason why it cannot take part. */
  readonly lost: ReadonlyMap<NodeId, string>;
  /** Whether the cluster can open and elect a leader without a recovery. */
  readonly hasMajority: boolean;
  /** The members of the new cluster. */
  readonly membershipRecord: MembershipRecord;
}

/**
 * Reads the remains of the cluster in `dataDir`. `planRecovery` requires `withLogs`. Throws
 * `RAFT_INVALID_OPTION` unless `dataDir` leads to exactly one cluster, and `RAFT_STORAGE_NEWER`.
 */
export function remainsIn(
  fs: FileSystem,
  dataDir: string | Directories,
  { withLogs = true }: { readonly withLogs?: boolean } = {},
): Remains {
  const remains = readRemains(fs, dataDir, { withLogs, acceptsLostEnd: false });
  if (!withLogs || readableAmong(remains.folders).length > 0) return remains;
  return readRemains(fs, dataDir, { withLogs, acceptsLostEnd: true });
}

function readRemains(
  fs: FileSystem,
  dataDir: string | Directories,
  { withLogs, acceptsLostEnd }: { readonly withLogs: boolean; readonly acceptsLostEnd: boolean },
): Remains {
  const { survey, clusters } = lookUp(fs, dataDir, { withLogs, acceptsLostEnd });
  const meant = clusters.filter(({ names, directories }) => {
    const ids = [...names, ...Object.keys(directories)];
    return !survey.isPerNode || ids.some((id) => pathIn(survey.given, id) !== undefined);
  });
  const named = foldersOf(survey).map(({ directory }) => directory);
  const [cluster] = meant;
  rejectNewerFiles(fs, new Set([...named, ...Object.values(cluster?.directories ?? {})]));
  if (cluster === undefined || meant.length > 1) throw notOneCluster(dataDir, meant.length);
  const { names, founders: initialMembers, directories } = cluster;
  const pathless = names.find((id) => pathIn(initialMembers, id) === undefined);
  if (pathless !== undefined) {
    throw optionError(
      'dataDir',
      `No path was given for ${pathless}. Pass a path for each of ${names.join(', ')}, ` +
        'including the lost nodes.',
    );
  }
  const nodes = Object.values(directories).map((path) => findingIn(survey, path));
  const isUnfinished = nodes.some((node) => isInterrupted(node, nodes));
  return { ...cluster, survey, isUnfinished, acceptsLostEnd };
}

/**
 * Computes the plan without any I/O. Throws `RAFT_STORAGE_LOST` if no node has a readable log, and
 * the error of `rivalRecoveries` if the cluster was recovered twice.
 */
export function planRecovery(remains: Remains): RecoveryPlan {
  const { survey, names: initialMembers, directories, folders, stored } = remains;
  const old = folders.find(({ identity }) => identity.format1Log !== undefined);
  if (old !== undefined) throw notUpgraded(old.directory);
  const rivalry = rivalRecoveries(survey, initialMembers);
  if (rivalry !== undefined) throw rivalry;
  const readable = readableAmong(folders);
  const inPlace = readable.filter((node) => pathIn(directories, idOf(node)) === node.directory);
  if (readable.length === 0) throw noSurvivor(directories);
  const source = mostUpToDate([...inPlace, ...readable]);
  const survivors = inPlace.length > 0 ? inPlace : [source];
  const expected = pathIn(remains.founders, idOf(source)) ?? source.directory;
  if (inPlace.length === 0 && expected !== source.directory) throw misplaced(source, expected);
  const ids = survivors.map(idOf);
  const absent = Object.entries(directories).filter(([id]) => !ids.includes(id));
  const lost = new Map(absent.map(([id, path]) => [id, describeLoss(findingIn(survey, path))]));
  const hasMajority = !remains.acceptsLostEnd && decide(survey, remains).kind === 'open';
  const { tentative = [], former = initialMembers } = stored ?? {};
  const { configuration } = source;
  const named = [...votersOf(configuration), ...configuration.learners, ...folders.map(idOf)];
  const gone = [...former, ...lost.keys(), ...named].filter((id) => !ids.includes(id));
  const members = membersOf(ids, configuration, tentative);
  const membershipRecord = { founders: initialMembers, ...members, former: [...new Set(gone)] };
  return { remains, survivors, source, lost, hasMajority, membershipRecord };
}

function idOf({ identity }: IdentifiedDirectory): NodeId {
  return identity.nodeId;
}

/**
 * Assigns roles to the survivors. Voters remain voters, and learners are promoted only if no voter
 * is left. `wasTentative` are the nodes that an unfinished membership change had added.
 */
function membersOf(
  nodes: readonly NodeId[],
  { voters: incoming, outgoing = [] }: Configuration,
  wasTentative: readonly NodeId[],
): Omit<MembershipRecord, 'founders' | 'former'> {
  const old = nodes.filter((id) => incoming.includes(id) || outgoing.includes(id));
  const voters = (old.length > 0 ? old : nodes).slice(0, votersMax);
  const learners = nodes.filter((id) => !voters.includes(id));
  const tentative = wasTentative.filter((id) => learners.includes(id));
  return {
    nodes,
    tentative,
    configuration: { voters, learners },
    isSettled: tentative.length === 0,
  };
}

/** Describes why a directory has no usable node. */
function describeLoss({ directory, identity, error, logError = error }: Finding): string {
  // Advice on repairing a single node does not help here.
  if (logError !== undefined) return withoutRepairAdvice(logError.message).replace(/\.$/, '');
  if (identity === undefined) return `${directory} is missing or empty`;
  return `${directory} belongs to ${identity.nodeId} of cluster ${identity.clusterId}`;
}

function notOneCluster(dataDir: string | Directories, count: number): RaftError {
  const where = typeof dataDir === 'string' ? dataDir : Object.values(dataDir).join(', ');
  const found = count === 0 ? 'no node data' : `the nodes of ${count} different clusters`;
  return optionError(
    'dataDir',
    `Found ${found} in ${where}. Pass the directories of exactly one cluster.`,
  );
}

function noSurvivor(directories: Directories): RaftError {
  const message =
    'Cannot recover the cluster: there is no readable log in ' +
    `${Object.values(directories).join(', ')}. Restore a backup with "balsa snapshot import".`;
  return new RaftError('RAFT_STORAGE_LOST', message, { details: { outcome: 'rejected' } });
}

/**
 * The error for a sole log in the wrong place. A start looks for an initial member only at the path
 * that the options give.
 */
function misplaced(
  { directory, identity: { nodeId } }: IdentifiedDirectory,
  expected: string,
): RaftError {
  const message =
    `The only readable log is in ${directory}, but the cluster looks for ${nodeId} in ` +
    `${expected}. Move the directory there, replacing any existing one, and run this command ` +
    'again.';
  const details = { outcome: 'rejected', directory, expected } as const;
  return new RaftError('RAFT_STORAGE_LOST', message, { details });
}

function notUpgraded(directory: string): RaftError {
  return optionError(
    'dataDir',
    `Cannot recover the cluster: the log in ${directory} is still in the old data format 1. ` +
      'The cluster must be upgraded first, which needs a majority of its nodes.',
  );
}
