/**
 * Rebuilds the directory of a node from those of all others, while the cluster is closed.
 *
 * This is safe, but it needs all of them. A majority has every committed entry, so at least one of
 * the others has it. The most up-to-date log (§5.4.1) has all of them, like the log of any
 * leader that they could elect. Every candidate stores its term before it asks for votes. So the
 * others know the term of each vote that the lost node gave one of them. The node begins one term
 * after the latest that they know: there it has voted for none of them.
 *
 * The others are only read. A log of data format 1 is copied as it is, and upgraded with them.
 */

import { join } from 'node:path';
import { isRaftError } from '../../base/errors.js';
import { invalidOption } from '../../base/options/options.js';
import type { Identity } from '../descriptions.js';
import type { FileStorageOptions } from '../file-storage-options.js';
import { type FileSystem, nodeFileSystem } from '../file-system/file-system.js';
import { mostUpToDate, type NodeContents, readContents, writeContents } from '../node-contents.js';
import { attempt, withRepair } from '../storage-error.js';
import { lockDirectories } from './directory-lock.js';
import { directoryIdOf, isBootstrapped, readIdentity, writeIdentity } from './identity.js';
import { membersFilePath, readMembersFile, type StoredMembership } from './members-file.js';
import { refuseNewerFiles } from './newer-files.js';
import { finishedFiles } from './replacement.js';

export interface Rebuilt {
  readonly nodeId: string;
  /** The directory whose log it got. */
  readonly source: string;
  readonly currentTerm: number;
  readonly lastIndex: number;
  /** Where the old files of the directory are now. */
  readonly setAside: string | undefined;
}

interface Other {
  readonly directory: string;
  readonly identity: Identity;
}

/**
 * Puts a new log into `directory`. It is for the one node that is missing in `others`.
 * Moves existing files aside.
 *
 * Rejects with `RAFT_INVALID_OPTION` unless `others` are the directories of all other nodes of one
 * cluster, with `RAFT_STORAGE_LOCKED` while a cluster uses one of them, and with the errors of
 * damaged ones.
 */
export async function rebuildDirectory(
  directory: string,
  others: readonly string[],
): Promise<Rebuilt> {
  attempt(rebuilding, directory, () => planRebuild(nodeFileSystem, directory, others));
  using _locks = await lockDirectories([directory, ...others]);
  return rebuildFrom(directory, others);
}

const rebuilding = 'rebuilding it';

/** Does what `rebuildDirectory` does, but locks nothing. */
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
  readonly others: readonly Other[];
}

function planRebuild(fs: FileSystem, directory: string, paths: readonly string[]): Plan {
  refuseNewerFiles(fs, [directory, ...paths]);
  const others = paths.map((path) => ({ directory: path, identity: identityOf(fs, path) }));
  const membershipRecord = newestMembershipRecord(fs, others);
  const nodeId = missingNode(others, directory, membershipRecord);
  if (membershipRecord !== undefined) assertWitnessed(membershipRecord, nodeId);
  fs.makeDirectory(directory);
  assertNobodyElses(fs, directory, others[0]?.identity, nodeId);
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
  // Without an identity no node uses the directory, so an interrupted copy is never served.
  for (const _ of writeContents(fs, target, { ...source.contents, currentTerm }));
  writeIdentity(fs, directory, identity);
  const lastIndex = source.contents.last.index;
  return { nodeId, source: source.directory, currentTerm, lastIndex, setAside };
}

function contentsOf(fs: FileSystem, { directory, identity }: Other): NodeContents {
  try {
    return readContents(finishedFiles(fs, directory, identity), directory, identity);
  } catch (error) {
    throw withRepair(error, directory);
  }
}

function identityOf(fs: FileSystem, directory: string): Identity {
  const identity = readIdentity(fs, directory);
  if (identity !== undefined && isBootstrapped(identity)) return identity;
  throw invalidOption(
    'others',
    `names ${directory}, which is not the directory of a node`,
    'directories of nodes',
  );
}

function newestMembershipRecord(
  fs: FileSystem,
  others: readonly Other[],
): StoredMembership | undefined {
  const records = others.flatMap(({ directory, identity }) => {
    return (
      readMembersFile(finishedFiles(fs, directory, identity), membersFilePath(directory)) ?? []
    );
  });
  return records.toSorted((a, b) => b.version - a.version)[0];
}

/** A node that may have been the only voter has committed entries without the others. */
function assertWitnessed({ configuration, isSettled }: StoredMembership, nodeId: string): void {
  if (isSettled && configuration.voters.some((id) => id !== nodeId)) return;
  const found = isSettled
    ? 'has only learners'
    : 'is of a cluster in the midst of a change of members';
  const expected =
    'voters that have every committed entry. Open the cluster and replace the node, or, if it ' +
    'has no majority, run `balsa member recover`';
  throw invalidOption('others', found, expected);
}

/** The missing node. All others must be there, each once. */
function missingNode(
  others: readonly Other[],
  directory: string,
  membershipRecord?: StoredMembership,
): string {
  const [first] = others;
  if (first === undefined)
    throw invalidOption('others', 'is empty', 'the directories of all other nodes');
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
  throw invalidOption(
    'others',
    `names the directories of ${found.join(', ')}`,
    `those of all nodes of one cluster but the one of ${directory}: of ${nodes.length - 1} of ` +
      nodes.join(', '),
  );
}

/** Protects the directory of another node from a mistake in the order of the arguments. */
function assertNobodyElses(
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
    // Damage is the reason to rebuild the node.
    if (!isRaftError(error, 'RAFT_STORAGE_CORRUPT')) throw error;
  }
  if (identity === undefined) return;
  if ([clusterId, formerClusterId].includes(identity.clusterId) && identity.nodeId === nodeId)
    return;
  throw invalidOption(
    'directory',
    `is ${directory}, which is ${identity.nodeId} of cluster ${identity.clusterId}`,
    `an empty one, or that of ${nodeId} of cluster ${clusterId}, which is missing in the others`,
  );
}

/** Keeps the old files as evidence, but moves them aside. */
function setFilesAside(fs: FileSystem, directory: string): string | undefined {
  const names = fs.list(directory).filter((name) => /\.(?:wal|snapshot|json|staged)$/.test(name));
  if (names.length === 0) return undefined;
  // Moves the identity first: without it, the rest of a log does not count.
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
