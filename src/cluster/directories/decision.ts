/**
 * Decides what to do with a cluster's data directories: bootstrap a new cluster, open the existing
 * one, require a recovery, or fail. Every start and every CLI command uses the same function,
 * `decide`.
 *
 * This file does no I/O. Its input is a `Survey` (`survey.ts`), which describes what each directory
 * contains: the identity file, which names the cluster and the node, the saved member list
 * (`members.json`), and optionally the log.
 *
 * An extra copy of the member list, called a signpost, may be stored on a path given in the
 * options. It shows that a cluster exists even if the nodes' directories are somewhere else.
 *
 * If the evidence is unclear, `decide` fails. It never guesses, and never starts an empty cluster
 * where one may have run.
 */
import { basename } from 'node:path';
import { RaftError } from '../../base/errors.ts';
import type { Configuration, NodeId } from '../../raft/index.ts';
import { hasQuorum } from '../../raft/quorum.ts';
import { nodesOfMainCluster } from '../../storage/directory/identity.ts';
import { mostUpToDate } from '../../storage/node-contents.ts';
import {
  appendAdvice,
  isDataLoss,
  repairAdviceFor,
  withRecoveryAdvice,
  withRepairAdvice,
} from '../../storage/storage-error.ts';
import type { MembershipRecord } from '../membership/membership-record.ts';
import { foldersOf } from './found-clusters.ts';
import {
  commonParentOf,
  formatNodeList,
  homeOf,
  type NodeLocations,
  signpostIn,
} from './layout.ts';
import {
  contradicts,
  type DirectoryWithLog,
  hasIdentity,
  type IdentifiedDirectory,
  initialMembershipRecord,
  readableAmong,
  staleCopiesAmong,
  votersOf,
} from './logged-members.ts';
import { rivalRecoveries } from './rival-recoveries.ts';
import { type Finding, findingIn, membershipRecordIn, type Survey } from './survey.ts';

/** A node's directory, with the error that keeps the node from using it, if any. */
export interface NodeVerdict extends Finding {
  readonly nodeId: NodeId;
  readonly refusal: RaftError | undefined;
}

export type Decision =
  /**
   * There is no trace of a cluster that has run. `clusterId` is set if an earlier bootstrap was
   * interrupted.
   */
  | { readonly kind: 'bootstrap'; readonly clusterId: string | undefined }
  /** A majority of the voters can serve. */
  | ({ readonly kind: 'open' } & Verdicts)
  /**
   * The cluster cannot open, but `balsa member recover` can form a new one from the remaining
   * nodes.
   */
  | ({ readonly kind: 'recover'; readonly error: RaftError } & Verdicts)
  | { readonly kind: 'refuse'; readonly error: RaftError };

/** The existing cluster, and whether each of its nodes can use its directory. */
export interface Verdicts {
  readonly clusterId: string;
  /** The directories whose identity has this `clusterId`. */
  readonly leading: readonly IdentifiedDirectory[];
  readonly nodes: readonly NodeVerdict[];
}

/** The errors from locking or updating directories, by node name. */
export type Failures = ReadonlyMap<NodeId, RaftError>;

/**
 * Decides how to proceed with the directories in `places`. The survey may omit the logs, in which
 * case they are not checked here. Each node still checks its own log when it starts.
 */
export function decide(
  survey: Survey,
  places: NodeLocations,
  failures: Failures = new Map(),
): Decision {
  const { stored, directories } = places;
  const rivalry = rivalRecoveries(survey, Object.keys(places.founders));
  if (rivalry !== undefined) return reject(rivalry);
  const found = Object.entries(directories).map(([id, path]) =>
    initialVerdictOf(survey, id, path, failures),
  );
  const current = found.filter(hasIdentity).filter(({ identity }) => {
    return !stored?.supersedes.includes(identity.clusterId);
  });
  const leading = nodesOfMainCluster(current);
  const [first] = leading;
  if (first === undefined) return decideWithoutNodes(survey, places, found);
  const { clusterId, nodes: initialMembers } = first.identity;
  const membershipRecord = stored ?? initialMembershipRecord(Object.keys(directories));
  if (formatNodeList(initialMembers) !== formatNodeList(membershipRecord.founders)) {
    return reject(nodeMismatchError(Object.keys(directories), first.directory, initialMembers));
  }
  const logs = readableAmong(leading);
  const best = logs.length > 0 ? mostUpToDate(logs) : undefined;
  const present = best?.configuration ?? membershipRecord.configuration;
  const nodes = evaluateNodes(survey, found, { clusterId, founders: initialMembers, present });
  const serves = (id: NodeId): boolean => nodes.some((one) => one.nodeId === id && !one.refusal);
  const hasMajority = [membershipRecord.configuration, present].every((one) =>
    hasQuorum(one, serves),
  );
  if (hasMajority && !(best && contradicts(membershipRecord, best))) {
    return { kind: 'open', clusterId, leading, nodes };
  }
  const errors = hasMajority ? [] : nodes.flatMap(({ refusal }) => refusal ?? []);
  // Prefer an error other than `RAFT_STORAGE_FAILED`, because that code may be only a symptom: a
  // node whose log is in data format 1 reports it when too few other nodes are available to upgrade
  // the log.
  const cause = errors.find(({ code }) => code !== 'RAFT_STORAGE_FAILED') ?? errors[0];
  const error = cause
    ? (withRecoveryAdvice(cause) as RaftError)
    : recordMismatchError(membershipRecord, best ?? first);
  return { kind: 'recover', error, clusterId, leading, nodes };
}

/** What the directories of an existing cluster are checked against. */
export interface Expectation {
  readonly clusterId: string;
  readonly founders: readonly NodeId[];
  /** The current configuration, or `undefined` if it is not known for certain. */
  readonly present: Configuration | undefined;
}

/**
 * Returns a node's initial verdict, which is an error only if its directory could not be locked,
 * updated or read.
 */
export function initialVerdictOf(
  survey: Survey,
  nodeId: NodeId,
  directory: string,
  failures: Failures,
): NodeVerdict {
  const finding = findingIn(survey, directory);
  const error = finding.error && (withRepairAdvice(finding.error, directory) as RaftError);
  const refusal = failures.get(nodeId) ?? error;
  return { ...finding, nodeId, refusal, ...(refusal && { identity: undefined }) };
}

/**
 * Returns the nodes with an error added for each directory that cannot be used: one that is empty,
 * is damaged, belongs to another node, or is a stale copy that could elect a second leader.
 */
export function evaluateNodes(
  survey: Survey,
  found: readonly NodeVerdict[],
  expected: Expectation,
): NodeVerdict[] {
  const nodes = found.map((node) => {
    return { ...node, refusal: node.refusal ?? directoryErrorOf(survey, node, expected) };
  });
  const { present } = expected;
  const sound = readableAmong(nodes.filter(hasIdentity).filter(({ refusal }) => !refusal));
  const copies = present === undefined ? [] : staleCopiesAmong(sound, present);
  return nodes.map((node) => {
    const copy = copies.find(({ directory }) => directory === node.directory);
    return copy === undefined ? node : { ...node, refusal: staleCopyError(copy) };
  });
}

const wrongDirectoryAdvice = 'Put the correct directory there, or replace the node.';

/** Returns the reason why a directory cannot serve as this node of the expected cluster, if any. */
function directoryErrorOf(
  survey: Survey,
  { nodeId, directory, identity, logError }: NodeVerdict,
  { clusterId, founders: initialMembers }: Expectation,
): RaftError | undefined {
  const details = { nodeId, directory };
  if (identity === undefined) {
    const moved = foldersOf(survey).find(({ identity: other }) => {
      return other?.clusterId === clusterId && other.nodeId === nodeId;
    });
    const hint = moved
      ? `${moved.directory} contains this node: move it back unless it is an outdated copy. `
      : '';
    const message =
      `The log and votes of ${nodeId} (cluster ${clusterId}) are missing: ${directory} is ` +
      `empty or has no identity.json. ${hint}`;
    return new RaftError('RAFT_STORAGE_LOST', message + repairAdviceFor(directory), { details });
  }
  const name = (id: string, cluster: string, nodes: readonly NodeId[]): string =>
    `${id} of cluster ${cluster} (${formatNodeList(nodes)})`;
  const expected = name(nodeId, clusterId, initialMembers);
  const other = name(identity.nodeId, identity.clusterId, identity.nodes);
  if (other !== expected) {
    const message =
      `${directory} should contain ${expected}, but it belongs to ${other}. ` +
      wrongDirectoryAdvice;
    return new RaftError('RAFT_STORAGE_CORRUPT', message, { details });
  }
  if (identity.format1Log !== undefined) return notUpgraded(directory);
  return logError && (withRepairAdvice(logError, directory) as RaftError);
}

/** Decides the case in which no directory holds a node of a cluster that has run. */
function decideWithoutNodes(
  survey: Survey,
  places: NodeLocations,
  found: readonly NodeVerdict[],
): Decision {
  if (places.stored !== undefined) return reject(allNodesLostError(places));
  // Do not bootstrap if a directory is unreadable, because it may hold an existing cluster's data.
  for (const { refusal, error } of found) {
    if (refusal === undefined) continue;
    const cause = error?.code === 'RAFT_STORAGE_CORRUPT' ? error : refusal;
    return reject(isDataLoss(cause) ? withoutOthers(cause) : cause);
  }
  const unfinished = found.find(({ identity }) => identity?.state === 'restoring');
  if (unfinished !== undefined) return reject(interruptedRestore(unfinished.directory));
  const trace = findEarlierCluster(survey, places, found);
  if (trace !== undefined) return reject(trace);
  return { kind: 'bootstrap', clusterId: found.find(hasIdentity)?.identity.clusterId };
}

const dataFile = /^(?:\d{10}\.wal|\d{16}-\d{16}\.snapshot)$/;

/**
 * Looks for evidence that a cluster has run here, and returns it as an error. A bootstrap writes
 * the identity first, so data files without an identity are such evidence.
 */
function findEarlierCluster(
  survey: Survey,
  { founders: initialMembers }: NodeLocations,
  found: readonly NodeVerdict[],
): RaftError | undefined {
  for (const { directory, identity, names } of found) {
    const name = identity ? undefined : names.find(isOfNode);
    if (name !== undefined) return earlierClusterError(directory, `${name} but no identity.json`);
  }
  const root = commonParentOf(initialMembers);
  if (root === undefined) return undefined;
  const home = findingIn(survey, root);
  const ids = Object.keys(initialMembers);
  const signpost = home.membershipRecords.find(({ path }) => path === signpostIn(root, ids));
  if (signpost?.error !== undefined)
    return earlierClusterError(root, `a damaged ${basename(signpost.path)}`);
  if (survey.isPerNode) return undefined;
  if (home.identity !== undefined)
    return earlierClusterError(root, `the files of ${home.identity.nodeId}`);
  // Do not bootstrap if any subdirectory has data files but neither an identity file nor a member
  // list. Whatever its name, it may hold a node that joined this cluster as a replacement.
  const nameless = foldersOf(survey).find((folder) => {
    const isNamed = folder.identity ?? membershipRecordIn(folder)?.record;
    return !isNamed && folder.names.some((name) => dataFile.test(name));
  });
  if (nameless)
    return earlierClusterError(
      root,
      `a log without a valid identity.json in ${nameless.directory}`,
    );
  // Consider only clusters that share a node name with this one, because another cluster with
  // different node names may use the same parent directory.
  const stray = nodesOfMainCluster(foldersOf(survey).filter(hasIdentity).filter(hasOneOf(ids)))[0];
  if (stray === undefined) return undefined;
  const { nodeId, nodes } = stray.identity;
  if (basename(stray.directory) === nodeId) return nodeMismatchError(ids, root, nodes);
  return earlierClusterError(root, `the files of ${nodeId} in ${stray.directory}`);
}

function isOfNode(name: string): boolean {
  return name === 'members.json' || dataFile.test(name);
}

function hasOneOf(ids: readonly NodeId[]): (folder: IdentifiedDirectory) => boolean {
  return (folder) => {
    const { identity, directory } = folder;
    // Ignore a node that a cluster with a different `dataDir` has placed here.
    const isForeign = Object.values(membershipRecordIn(folder)?.record?.paths ?? {}).includes(
      directory,
    );
    return !isForeign && identity.nodes.some((id) => ids.includes(id));
  };
}

function reject(error: RaftError): Decision {
  return { kind: 'refuse', error };
}

function earlierClusterError(directory: string, found: string): RaftError {
  const message =
    `${directory} contains ${found}, so a cluster has run there, but its nodes cannot be ` +
    "found. Put each node's files back in a subdirectory named after the node, or restore a " +
    'backup into a new directory. To start with an empty store, use a new directory.';
  return new RaftError('RAFT_STORAGE_LOST', message, { details: { directory } });
}

/**
 * Adds advice for the case that no other node is left from which to replace or rebuild this one.
 */
function withoutOthers(error: RaftError): RaftError {
  const message = appendAdvice(
    error.message,
    'No other node has usable data either. If a cluster has run here, bring its disks back, ' +
      'or restore a backup into a new directory.',
  );
  return new RaftError(error.code, message, { cause: error, details: error.details });
}

/** The error for a cluster whose member list still exists, but whose nodes' data is all missing. */
export function allNodesLostError({
  founders: initialMembers,
  directories,
}: NodeLocations): RaftError {
  const directory = homeOf(initialMembers);
  const places = Object.entries(directories).map(([id, path]) => `${id} in ${path}`);
  const message =
    `The data of every node of the cluster in ${directory} is missing ` +
    `(${places.join(', ')}). Bring the disks back, or restore a backup into a new directory.`;
  return new RaftError('RAFT_STORAGE_LOST', message, { details: { directory } });
}

/** The error for a membership record that contradicts the newest log. */
function recordMismatchError(
  membershipRecord: MembershipRecord,
  { directory, log }: IdentifiedDirectory,
): RaftError {
  const logged = formatNodeList(votersOf(log?.configuration ?? membershipRecord.configuration));
  const message =
    `The newest log, in ${directory}, lists the voters ${logged}, but the saved member list ` +
    `(members.json) has ${formatNodeList(membershipRecord.nodes)}, so one of the two is an ` +
    'outdated copy. Put the up-to-date directories back. If they are permanently lost, run ' +
    '"balsa member recover".';
  return new RaftError('RAFT_STORAGE_CORRUPT', message, { details: { directory } });
}

function staleCopyError({
  directory,
  identity: { nodeId },
  configuration,
}: DirectoryWithLog): RaftError {
  const message =
    `${directory} is an outdated copy: its log still lists the voters ` +
    `${formatNodeList(votersOf(configuration))}, but the membership has changed since then. ` +
    repairAdviceFor(directory);
  return new RaftError('RAFT_STORAGE_CORRUPT', message, { details: { nodeId, directory } });
}

function interruptedRestore(directory: string): RaftError {
  return new RaftError(
    'RAFT_INVALID_OPTION',
    `${directory} contains an incomplete backup, because a restore was interrupted. Restore ` +
      "it again with 'restoreFrom', or use a different 'dataDir'.",
    { details: { option: 'dataDir', directory } },
  );
}

function notUpgraded(directory: string): RaftError {
  return new RaftError(
    'RAFT_STORAGE_FAILED',
    `The log in ${directory} is still in the old data format 1. To upgrade it, open the ` +
      'cluster again with the directories of a majority of its nodes available.',
    { details: { directory } },
  );
}

/** The error for options that name different nodes than the cluster in `where` has. */
export function nodeMismatchError(
  named: readonly NodeId[],
  where: string,
  present: readonly NodeId[],
): RaftError {
  return new RaftError(
    'RAFT_INVALID_OPTION',
    `The options specify the nodes ${named.join(', ')}, but the existing cluster in ${where} ` +
      `has ${formatNodeList(present)}. Omit 'size' and 'nodes' to open it. You can then call ` +
      `cluster.resize(${named.length}) to change its size, or replaceNode() to replace a node. ` +
      'For another store, use another directory.',
    { details: { option: 'nodes' } },
  );
}
