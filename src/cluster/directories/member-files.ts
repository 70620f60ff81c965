/** The files of a node that joins a cluster, or leaves it. */

import { basename, dirname, join, resolve } from 'node:path';
import { orNothing } from '../../base/errors.js';
import { checkOption, invalidOption, text } from '../../base/options/options.js';
import type { NodeId } from '../../raft/index.js';
import type { Identity } from '../../storage/descriptions.js';
import {
  directoryIdOf,
  identityPath,
  readIdentity,
  writeIdentity,
} from '../../storage/directory/identity.js';
import {
  membersFilePath,
  readMembersFile,
  type StoredMembership,
  writeMembersFile,
} from '../../storage/directory/members-file.js';
import { isOtherFile, isSameDirectory } from '../../storage/directory/real-directories.js';
import { ballastName } from '../../storage/disk-space.js';
import { type FileSystem, readOnlyFileSystem } from '../../storage/file-system/file-system.js';
import { type FileStorageOptions, openFileStorage } from '../../storage/index.js';
import type { KnownDirectory } from '../../storage/snapshot/backup-file.js';
import { checkFolderName } from '../options.js';
import { type Directories, homeOf, isSignpostName, type Layout } from './layout.js';

const logFile = /^(?:(?:\d{10}|next)\.wal|\d{16}-\d{16}\.snapshot|unfinished\.snapshot-part)/;
/** What follows the name of a draft, and of a staged file. */
const draftEnding = /^(?:\.new)?(?:\.staged)?(?:~\d+)?$/;
const jsonFile = /^(?:identity|members)\.json/;

function isNodeFile(name: string): boolean {
  const [stem] = logFile.exec(name) ?? jsonFile.exec(name) ?? [];
  return stem !== undefined && draftEnding.test(name.slice(stem.length));
}

/** The directory that a new node gets. Throws `RAFT_INVALID_OPTION` if it may not have it. */
export function newDirectoryOf(
  { nodeId, dataDir }: { readonly nodeId: NodeId; readonly dataDir: string | undefined },
  { founders: initialMembers, isPerNode }: Layout,
  nodes: Directories,
): string {
  const home = homeOf(initialMembers);
  if (dataDir === undefined && isPerNode) {
    const expected = 'a path for addNode or replaceNode, because each node has one of its own';
    throw invalidOption('dataDir', 'is missing', expected);
  }
  // Its directory may be moved into the `dataDir` one day.
  if (!isPerNode) checkFolderName('name', nodeId);
  const directory = resolve(checkOption(text('a path'), 'dataDir', dataDir ?? join(home, nodeId)));
  const taken = Object.entries({ ...initialMembers, ...nodes });
  const [owner] = taken.find(([, path]) => isSameDirectory(path, directory)) ?? [];
  if (owner !== undefined) throw refusal(directory, `is the directory of ${owner}`);
  if (isSameDirectory(directory, home)) throw refusal(directory, 'is that of the whole cluster');
  const name = basename(directory);
  if (
    isSameDirectory(dirname(directory), home) &&
    (isSignpostName(name) || /^\.sockets/.test(name))
  ) {
    throw refusal(directory, 'balsa needs for itself');
  }
  assertUnused(directory);
  return directory;
}

/** Throws `RAFT_INVALID_OPTION` if a directory has files of a node, or is no directory. */
export function assertUnused(directory: string): void {
  if (isOtherFile(directory)) throw refusal(directory, 'is a file');
  const names = orNothing(() => readOnlyFileSystem.list(directory)) ?? [];
  if (names.some(isNodeFile)) throw refusal(directory, 'has data');
}

function refusal(directory: string, why: string): Error {
  return invalidOption('dataDir', `names ${directory}, which ${why}`, 'a new directory');
}

/** Makes the files of a new node. The roster comes first: it says whose the others are. */
export function* foundNode(
  fs: FileSystem,
  { directory, identity }: KnownDirectory,
  record: StoredMembership,
  storage: Partial<FileStorageOptions> = {},
): Generator<void> {
  writeMembersFile(fs, membersFilePath(directory), record);
  writeIdentity(fs, directory, { ...identity, state: 'founding' });
  const directoryId = directoryIdOf(identity.clusterId, identity.nodeId);
  const options = { directory, directoryId, logBytesMax: 2 ** 22 };
  openFileStorage({ ...options, ...storage, fileSystem: fs }).close();
  yield;
  writeIdentity(fs, directory, { ...identity, state: 'founded' });
  yield;
}

/**
 * Deletes the files of a node, if they say that they are its own. Those that say it go last. The
 * roster stays if it is one of the `signposts`.
 */
export function* deleteNode(
  fs: FileSystem,
  directory: string,
  { clusterId, nodeId }: Pick<Identity, 'clusterId' | 'nodeId'>,
  signposts: readonly string[],
): Generator<void> {
  const identity = orNothing(() => readIdentity(fs, directory));
  const record = orNothing(() => readMembersFile(fs, membersFilePath(directory)));
  const owner = identity ?? (record && { ...record, nodeId });
  const last = [identityPath(directory), membersFilePath(directory)];
  const paths = fs
    .list(directory)
    .filter((name) => isNodeFile(name) || name === ballastName)
    .map((name) => join(directory, name))
    .filter((path) => !signposts.includes(path));
  // A founding that was cut off may have left nothing but the draft of the roster.
  const isDraft = paths.join() === `${membersFilePath(directory)}.new`;
  if (!isDraft && (owner?.clusterId !== clusterId || owner.nodeId !== nodeId)) return;
  for (const path of paths) if (!last.includes(path)) fs.remove(path);
  fs.syncDirectory(directory);
  for (const path of last) if (paths.includes(path)) fs.remove(path);
  fs.syncDirectory(directory);
  yield;
}
