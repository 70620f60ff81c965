/**
 * Replaces all files of a node, so that a crash at any moment leaves the old ones or the new ones.
 *
 *     stage    the new files are written as NAME.staged, the identity last
 *     commit   the staged identity, whose state is "replacing", takes the place of the old one
 *     finish   the old files go, the new ones get their names, and the identity says "founded"
 *
 * The new files always belong to another cluster id than the old ones. So a node that has them
 * never serves together with one that has not.
 *
 * `cluster/directories/in-steps.ts` runs the generators of this file.
 */
import { join } from 'node:path';
import { isRaftError } from '../../base/errors.js';
import type { Identity } from '../descriptions.js';
import type { FileSystem } from '../file-system/file-system.js';
import { type NodeContents, writeContents } from '../node-contents.js';
import { segmentPath } from '../wal/wal-segment.js';
import { directoryIdOf, readIdentity, writeIdentity } from './identity.js';
import { membersFilePath, type StoredMembership, writeMembersFile } from './members-file.js';

const suffix = '.staged';
const identityName = 'identity.json';

/** A node and what it is to become. */
export interface Replacement {
  readonly directory: string;
  readonly identity: Identity;
  /** Absent: the members are the founders. */
  readonly record?: StoredMembership;
  readonly segmentBytes?: number | undefined;
}

/** Writes the new files beside the old ones, which go on counting. */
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

/** The identity of staged files that are complete and not committed, if there are any. */
export function stagedIdentity(fs: FileSystem, directory: string): Identity | undefined {
  try {
    return readIdentity(stagedFiles(fs), directory);
  } catch (error) {
    if (isRaftError(error, 'RAFT_STORAGE_FAILED')) throw error;
    return undefined;
  }
}

/** Makes the staged files those of the node. */
export function* commit(fs: FileSystem, directory: string): Generator<void> {
  fs.rename(join(directory, identityName + suffix), join(directory, identityName));
  fs.syncDirectory(directory);
  yield;
  yield* finish(fs, directory);
}

/** Does what is left after a commit, if anything. */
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

/** Removes staged files that were not committed. The identity goes first: it vouches for them. */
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

/** For a reader: the files of a node as they will be after `finish`. */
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

/** The first segment gets its name when the last old file is gone, and before any other. */
function hasOldFiles(fs: FileSystem, directory: string): boolean {
  return fs.exists(segmentPath(directory, 1) + suffix);
}

/** The staged files of a disk, under the names that they will get. */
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
