/**
 * The file operations for a single node that joins or leaves an on-disk cluster: choosing and
 * validating its directory, creating its initial files, and deleting them.
 *
 * A node's directory holds its identity (`identity.json`, which names the cluster and the node), a
 * copy of the membership record (`members.json`), its log and its snapshots. The files that show
 * ownership are written first and deleted last, so that leftovers can be attributed after a crash.
 * The generators yield wherever earlier writes must be durable (see `in-steps.ts`).
 */

import { basename, dirname, join, resolve } from 'node:path';
import { tryOrUndefined } from '../../base/errors.ts';
import { checkOption, optionError, text } from '../../base/options/options.ts';
import type { NodeId } from '../../raft/index.ts';
import type { Identity, KnownDirectory } from '../../storage/descriptions.ts';
import {
  directoryIdOf,
  identityPath,
  readIdentity,
  writeIdentity,
} from '../../storage/directory/identity.ts';
import {
  membersFilePath,
  readMembersFile,
  type StoredMembership,
  writeMembersFile,
} from '../../storage/directory/members-file.ts';
import { isNonDirectory, isSameDirectory } from '../../storage/directory/path-checks.ts';
import { ballastName } from '../../storage/disk-space.ts';
import { type FileSystem, readOnlyFileSystem } from '../../storage/file-system/file-system.ts';
import { type FileStorageOptions, openFileStorage } from '../../storage/index.ts';
import { checkDirectoryName } from '../data-dir-names.ts';
import { checkFolderName } from '../options.ts';
import { type Directories, homeOf, isSignpostName, type Layout } from './layout.ts';

const logFile = /^(?:(?:\d{10}|next)\.wal|\d{16}-\d{16}\.snapshot|unfinished\.snapshot-part)/;
/**
 * The suffixes of temporary files: drafts that are being written, and files staged as replacements.
 */
const draftEnding = /^(?:\.new)?(?:\.staged)?(?:~\d+)?$/;
const jsonFile = /^(?:identity|members)\.json/;

function isNodeFile(name: string): boolean {
  const [stem] = logFile.exec(name) ?? jsonFile.exec(name) ?? [];
  return stem !== undefined && draftEnding.test(name.slice(stem.length));
}

/**
 * Returns the directory for a new node. Throws `RAFT_INVALID_OPTION` if it is taken, reserved or
 * not usable.
 */
export function newDirectoryOf(
  { nodeId, dataDir }: { readonly nodeId: NodeId; readonly dataDir: string | undefined },
  { founders: initialMembers, isPerNode }: Layout,
  nodes: Directories,
): string {
  const home = homeOf(initialMembers);
  if (dataDir === undefined && isPerNode) {
    throw optionError(
      'dataDir',
      "The new node needs a 'dataDir', because this cluster was opened with a separate path " +
        'for each node. Pass one to addNode() or replaceNode().',
    );
  }
  // Check the name even if a path is given, because the directory may later be moved into the
  // `dataDir`.
  if (!isPerNode) checkFolderName('name', nodeId);
  checkDirectoryName(dataDir);
  const directory = resolve(checkOption(text('a path'), 'dataDir', dataDir ?? join(home, nodeId)));
  const taken = Object.entries({ ...initialMembers, ...nodes });
  const [owner] = taken.find(([, path]) => isSameDirectory(path, directory)) ?? [];
  if (owner !== undefined) throw invalidDirectory(directory, `is already used by ${owner}`);
  if (isSameDirectory(directory, home))
    throw invalidDirectory(directory, "is the whole cluster's directory");
  const name = basename(directory);
  if (
    isSameDirectory(dirname(directory), home) &&
    (isSignpostName(name) || /^\.sockets/.test(name))
  ) {
    throw invalidDirectory(directory, 'has a name that balsa reserves');
  }
  assertUnused(directory);
  return directory;
}

/** Throws `RAFT_INVALID_OPTION` if the path is not a directory or already contains node files. */
export function assertUnused(directory: string): void {
  if (isNonDirectory(directory)) throw invalidDirectory(directory, 'is a file');
  const names = tryOrUndefined(() => readOnlyFileSystem.list(directory)) ?? [];
  if (names.some(isNodeFile)) throw invalidDirectory(directory, 'already contains node data');
}

function invalidDirectory(directory: string, why: string): Error {
  return optionError(
    'dataDir',
    `Cannot use ${directory} for a new node, because it ${why}. Choose a new directory.`,
  );
}

/**
 * Creates the files of a new node. The membership record is written first, because it shows which
 * cluster the other files belong to.
 */
export function* createNodeFiles(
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
 * Deletes a node's files, provided that its identity or membership record confirms that they are
 * this node's. Those two files are deleted last. The record is kept if it is one of the
 * `signposts`, the copies through which the application's options lead to the cluster.
 */
export function* deleteNodeFiles(
  fs: FileSystem,
  directory: string,
  { clusterId, nodeId }: Pick<Identity, 'clusterId' | 'nodeId'>,
  signposts: readonly string[],
): Generator<void> {
  const identity = tryOrUndefined(() => readIdentity(fs, directory));
  const record = tryOrUndefined(() => readMembersFile(fs, membersFilePath(directory)));
  const owner = identity ?? (record && { ...record, nodeId });
  const last = [identityPath(directory), membersFilePath(directory)];
  // The ballast is a file that holds disk space in reserve for when the disk is full.
  const paths = fs
    .list(directory)
    .filter(
      (name) => isNodeFile(name) || name === ballastName || /\.(?:receipts|inputs)$/.test(name),
    )
    .map((name) => join(directory, name))
    .filter((path) => !signposts.includes(path));
  // An interrupted creation may have left nothing but the draft of the membership record.
  const isDraft = paths.join() === `${membersFilePath(directory)}.new`;
  if (!isDraft && (owner?.clusterId !== clusterId || owner.nodeId !== nodeId)) return;
  for (const path of paths) if (!last.includes(path)) fs.remove(path);
  fs.syncDirectory(directory);
  for (const path of last) if (paths.includes(path)) fs.remove(path);
  fs.syncDirectory(directory);
  yield;
}
