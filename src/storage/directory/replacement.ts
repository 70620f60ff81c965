/**
 * Atomically replaces all files in a node's data directory, so that a crash at any moment leaves
 * either the old files or the new ones. Format upgrades, backup imports and cluster recovery use
 * it. The switch is recorded in the directory's _identity file_ (`identity.json`), which names its
 * cluster and node. There are three steps:
 *
 *     stage    write the new files as NAME.staged, with the identity file last
 *     commit   rename the staged identity, whose state is "replacing", over the old one
 *     finish   remove the old files, rename the new ones, and set the state to "founded"
 *
 * After a crash, `discardStaged` rolls back an uncommitted replacement, and `finish` completes a
 * committed one.
 *
 * The new files always have a different cluster id from the old ones, so a node that has been
 * replaced never serves together with one that has not.
 *
 * The functions are generators that yield between disk operations.
 * `cluster/directories/in-steps.ts` runs them without blocking the thread.
 */
import { join } from 'node:path';
import { isRaftError } from '../../base/errors.ts';
import type { Identity } from '../descriptions.ts';
import type { FileSystem } from '../file-system/file-system.ts';
import { type NodeContents, writeContents } from '../node-contents.ts';
import { segmentPath } from '../wal/wal-segment.ts';
import { directoryIdOf, readIdentity, writeIdentity } from './identity.ts';
import { membersFilePath, type StoredMembership, writeMembersFile } from './members-file.ts';

const suffix = '.staged';
const identityName = 'identity.json';

/** A node's directory, and the identity and membership record that it should get. */
export interface Replacement {
  readonly directory: string;
  readonly identity: Identity;
  /** The new membership record. Absent if the members are the initial members. */
  readonly record?: StoredMembership;
  readonly segmentBytes?: number | undefined;
}

/** Writes the new files alongside the old ones, which remain in effect. */
export function* stage(
  fs: FileSystem,
  { directory, identity, record, segmentBytes }: Replacement,
  contents: NodeContents,
): Generator<void> {
  yield* discardStaged(fs, directory);
  const directoryId = directoryIdOf(identity.clusterId, identity.nodeId);
  yield* writeContents(stagedFiles(fs), { directory, directoryId, segmentBytes }, contents);
  if (record !== undefined) writeMembersFile(stagedFiles(fs), membersFilePath(directory), record);
  writeIdentity(stagedFiles(fs), directory, { ...identity, state: 'replacing' });
  yield;
}

/** Returns the identity of a complete but uncommitted set of staged files, if there is one. */
export function stagedIdentity(fs: FileSystem, directory: string): Identity | undefined {
  try {
    return readIdentity(stagedFiles(fs), directory);
  } catch (error) {
    if (isRaftError(error, 'RAFT_STORAGE_FAILED')) throw error;
    return undefined;
  }
}

/** Commits the staged files by renaming their identity, and then finishes the replacement. */
export function* commit(fs: FileSystem, directory: string): Generator<void> {
  fs.rename(join(directory, identityName + suffix), join(directory, identityName));
  fs.syncDirectory(directory);
  yield;
  yield* finish(fs, directory);
}

/** Completes a committed replacement. Does nothing if none is in progress. */
export function* finish(fs: FileSystem, directory: string): Generator<void> {
  const identity = readIdentity(fs, directory);
  if (identity?.state !== 'replacing') return;
  const first = segmentPath(directory, 1);
  if (hasOldFiles(fs, directory)) {
    for (const name of fs.list(directory)) {
      if (/\.(?:wal|snapshot|snapshot-part)$|^holder-\d+\.lock$/.test(name))
        fs.remove(join(directory, name));
    }
    fs.syncDirectory(directory);
    fs.rename(first + suffix, first);
    fs.syncDirectory(directory);
    yield;
  }
  for (const name of stagedFiles(fs).list(directory)) {
    fs.rename(join(directory, name + suffix), join(directory, name));
  }
  fs.syncDirectory(directory);
  writeIdentity(fs, directory, { ...identity, state: 'founded' });
  yield;
}

/**
 * Removes uncommitted staged files. The identity is removed first, because its presence means that
 * the set is complete.
 */
export function* discardStaged(fs: FileSystem, directory: string): Generator<void> {
  const staged = stagedFiles(fs);
  const names = staged.list(directory);
  if (names.length === 0) return;
  if (names.includes(identityName)) staged.remove(join(directory, identityName));
  fs.syncDirectory(directory);
  for (const name of names) if (name !== identityName) staged.remove(join(directory, name));
  fs.syncDirectory(directory);
  yield;
}

/** Returns a view for readers that shows a node's files as they will be after `finish`. */
export function finishedFiles(
  fs: FileSystem,
  directory: string,
  identity: Identity | undefined,
): FileSystem {
  if (identity?.state !== 'replacing') return fs;
  const staged = stagedFiles(fs);
  const named = hasOldFiles(fs, directory) ? [identityName] : fs.list(directory);
  const names = [...named, ...staged.list(directory)];
  return {
    ...staged,
    open: (path, mode) => (staged.exists(path) ? staged : fs).open(path, mode),
    exists: (path) => names.some((name) => join(directory, name) === path),
    list: () => names,
  };
}

/**
 * Whether old files may remain. The first staged segment is renamed after the last old file is
 * removed and before the remaining staged files, so its presence shows how far `finish` got.
 */
function hasOldFiles(fs: FileSystem, directory: string): boolean {
  return fs.exists(segmentPath(directory, 1) + suffix);
}

/** A view of the file system that shows only the staged files, under their final names. */
function stagedFiles(fs: FileSystem): FileSystem {
  return {
    open: (path, mode) => fs.open(path + suffix, mode),
    exists: (path) => fs.exists(path + suffix),
    rename: (from, to) => fs.rename(from + suffix, to + suffix),
    remove: (path) => fs.remove(path + suffix),
    list: (directory) =>
      fs
        .list(directory)
        .filter((name) => name.endsWith(suffix))
        .map((name) => name.slice(0, -suffix.length)),
    makeDirectory: (path) => fs.makeDirectory(path),
    syncDirectory: (path) => fs.syncDirectory(path),
  };
}
