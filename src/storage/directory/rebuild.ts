/**
 * Rebuilds a node's lost or damaged data directory from the directories of all other nodes, while
 * the cluster is closed. This implements `balsa log rebuild`.
 *
 * The rebuild is safe only if all other nodes are available:
 *
 * - No committed entry is lost. Each one is stored on a majority, so at least one of the other
 *   nodes has it. Their most up-to-date log (§5.4.1) contains all committed entries, like the log
 *   of any leader that they could elect, and that log is copied.
 * - The node cannot vote twice in a term. Every candidate stores its term before it requests votes,
 *   so the other nodes know every term in which the lost node voted for one of them. The rebuilt
 *   node starts one term after the highest of those, in which it has voted for none of them.
 *
 * The other directories are only read. A log in data format 1 (the on-disk layout of balsa's oldest
 * release) is copied as is, and is upgraded later together with the others.
 */

import { join } from 'node:path';
import { isRaftError } from '../../base/errors.ts';
import { optionError } from '../../base/options/options.ts';
import type { Identity } from '../descriptions.ts';
import type { FileStorageOptions } from '../file-storage-options.ts';
import { type FileSystem, nodeFileSystem } from '../file-system/file-system.ts';
import { mostUpToDate, type NodeContents, readContents, writeContents } from '../node-contents.ts';
import { attempt, withRepairAdvice } from '../storage-error.ts';
import { lockDirectories } from './directory-lock.ts';
import { directoryIdOf, isBootstrapped, readIdentity, writeIdentity } from './identity.ts';
import { membersFilePath, readMembersFile, type StoredMembership } from './members-file.ts';
import { rejectNewerFiles } from './newer-files.ts';
import { finishedFiles } from './replacement.ts';

export interface Rebuilt {
  readonly nodeId: string;
  /** The directory from which the log was copied. */
  readonly source: string;
  readonly currentTerm: number;
  readonly lastIndex: number;
  /** The subdirectory to which the old files were moved, if there were any. */
  readonly setAside: string | undefined;
}

interface OtherNode {
  readonly directory: string;
  readonly identity: Identity;
}

/**
 * Writes a new log into `directory` for the one cluster member that is missing from `others`.
 * Existing files are moved aside.
 *
 * Rejects with `RAFT_INVALID_OPTION` unless `others` are the directories of all other nodes of one
 * cluster, with `RAFT_STORAGE_LOCKED` while a cluster is using any of them, and with the
 * corresponding error if one is damaged.
 */
export async function rebuildDirectory(
  directory: string,
  others: readonly string[],
): Promise<Rebuilt> {
  attempt(rebuilding, directory, () => planRebuild(nodeFileSystem, directory, others));
  using _locks = await lockDirectories([directory, ...others]);
  return rebuildFrom(directory, others);
}

const rebuilding = 'rebuilding the node';

/** Like `rebuildDirectory`, but without locking the directories. */
export function rebuildFrom(
  directory: string,
  others: readonly string[],
  options: Partial<FileStorageOptions> = {},
): Rebuilt {
  const { fileSystem: fs = nodeFileSystem } = options;
  return attempt(rebuilding, directory, () => {
    const plan = planRebuild(fs, directory, others);
    return rebuild(fs, directory, plan, options);
  });
}

/** Which node is missing, and the identities of the others. */
interface Plan {
  readonly nodeId: string;
  readonly others: readonly OtherNode[];
}

function planRebuild(fs: FileSystem, directory: string, paths: readonly string[]): Plan {
  rejectNewerFiles(fs, [directory, ...paths]);
  const others = paths.map((path) => ({ directory: path, identity: identityOf(fs, path) }));
  const membershipRecord = newestMembershipRecord(fs, others);
  const nodeId = missingNode(others, directory, membershipRecord);
  if (membershipRecord !== undefined) assertHasOtherVoter(membershipRecord, nodeId);
  fs.makeDirectory(directory);
  assertNotAnotherNode(fs, directory, others[0]?.identity, nodeId);
  return { nodeId, others };
}

function rebuild(
  fs: FileSystem,
  directory: string,
  { nodeId, others }: Plan,
  { segmentBytes }: Partial<FileStorageOptions>,
): Rebuilt {
  const opened = others.map((other) => ({ ...other, contents: contentsOf(fs, other) }));
  const source = mostUpToDate(opened);
  const currentTerm = Math.max(...opened.map(({ contents }) => contents.currentTerm)) + 1;
  const setAside = setFilesAside(fs, directory);
  const identity: Identity = { ...source.identity, nodeId, state: 'founded' };
  const target = {
    directory,
    directoryId: directoryIdOf(identity.clusterId, nodeId),
    segmentBytes,
    ...(identity.format1Log && { version: 1 }),
  };
  // Write the identity last. No node uses a directory without one, so a partial copy is never
  // served.
  for (const _ of writeContents(fs, target, { ...source.contents, currentTerm }));
  writeIdentity(fs, directory, identity);
  const lastIndex = source.contents.last.index;
  return { nodeId, source: source.directory, currentTerm, lastIndex, setAside };
}

function contentsOf(fs: FileSystem, { directory, identity }: OtherNode): NodeContents {
  try {
    return readContents(finishedFiles(fs, directory, identity), directory, identity);
  } catch (error) {
    throw withRepairAdvice(error, directory);
  }
}

function identityOf(fs: FileSystem, directory: string): Identity {
  const identity = readIdentity(fs, directory);
  if (identity !== undefined && isBootstrapped(identity)) return identity;
  throw optionError(
    'others',
    `${directory} is not a node's data directory. Pass the directories of all the other nodes.`,
  );
}

function newestMembershipRecord(
  fs: FileSystem,
  others: readonly OtherNode[],
): StoredMembership | undefined {
  const records = others.flatMap(({ directory, identity }) => {
    return (
      readMembersFile(finishedFiles(fs, directory, identity), membersFilePath(directory)) ?? []
    );
  });
  return records.toSorted((a, b) => b.version - a.version)[0];
}

/**
 * Throws if the node may have been the only voter, because it could then have committed entries
 * that no other node has.
 */
function assertHasOtherVoter({ configuration, isSettled }: StoredMembership, nodeId: string): void {
  if (isSettled && configuration.voters.some((id) => id !== nodeId)) return;
  const reason = isSettled
    ? 'the other nodes are all learners'
    : 'a membership change was in progress';
  throw optionError(
    'others',
    `Cannot rebuild ${nodeId}: ${reason}, so committed entries may be missing from the other ` +
      'logs. Open the cluster and replace the node. If the cluster has no majority, run "balsa ' +
      'member recover".',
  );
}

/** Returns the id of the one missing node. Throws unless every other node appears exactly once. */
function missingNode(
  others: readonly OtherNode[],
  directory: string,
  membershipRecord?: StoredMembership,
): string {
  const [first] = others;
  if (first === undefined)
    throw optionError('others', 'To rebuild a node, pass the directories of all the other nodes.');
  const { clusterId } = first.identity;
  const { nodes } = membershipRecord ?? first.identity;
  const found = others.map(({ identity }) => identity.nodeId);
  const isOneCluster = others.every(({ identity }) => identity.clusterId === clusterId);
  const missing = nodes.filter((node) => !found.includes(node));
  const [nodeId] = missing;
  if (
    isOneCluster &&
    nodeId !== undefined &&
    missing.length === 1 &&
    found.length === nodes.length - 1
  ) {
    return nodeId;
  }
  throw optionError(
    'others',
    `Cannot rebuild ${directory}. The given directories belong to ` +
      `${found.join(', ')}${isOneCluster ? '' : ' of different clusters'}. ` +
      'Leave out the node to rebuild, and pass the directory of every other node of the same ' +
      `cluster: ${nodes.length - 1} of the nodes ${nodes.join(', ')}.`,
  );
}

/**
 * Throws if `directory` belongs to a different node, as when the arguments are in the wrong order.
 */
function assertNotAnotherNode(
  fs: FileSystem,
  directory: string,
  other: Identity | undefined,
  nodeId: string,
): void {
  const { clusterId, formerClusterId } = other ?? {};
  let identity: Identity | undefined;
  try {
    identity = readIdentity(fs, directory);
  } catch (error) {
    // A corrupt identity is expected, since damage is the reason for rebuilding the node.
    if (!isRaftError(error, 'RAFT_STORAGE_CORRUPT')) throw error;
  }
  if (identity === undefined) return;
  if ([clusterId, formerClusterId].includes(identity.clusterId) && identity.nodeId === nodeId)
    return;
  throw optionError(
    'directory',
    `Cannot rebuild the missing node ${nodeId} of cluster ${clusterId} in ${directory}, because ` +
      `that directory belongs to ${identity.nodeId} of cluster ${identity.clusterId}. Pass an ` +
      `empty directory, or the one that ${nodeId} used before.`,
  );
}

/** Moves the old files into a new subdirectory, where they are kept for diagnosis. */
function setFilesAside(fs: FileSystem, directory: string): string | undefined {
  const names = fs.list(directory).filter((name) => /\.(?:wal|snapshot|json|staged)$/.test(name));
  if (names.length === 0) return undefined;
  // Move the identity first, because the remaining files are ignored without it.
  names.sort((a, b) => Number(b.endsWith('.json')) - Number(a.endsWith('.json')));
  let number = 1;
  while (fs.exists(join(directory, `set-aside-${number}`))) number += 1;
  const target = join(directory, `set-aside-${number}`);
  fs.makeDirectory(target);
  for (const name of names) {
    fs.rename(join(directory, name), join(target, name));
    if (name.endsWith('.json')) fs.syncDirectory(directory);
  }
  fs.syncDirectory(target);
  fs.syncDirectory(directory);
  return target;
}
