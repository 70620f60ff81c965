/**
 * `members.json`: which nodes a cluster has, and where. The first change of members writes it.
 *
 * The logs decide who votes. This file says which directories to open before any log is read. Every
 * node has a copy, and the highest version counts.
 */
import { join } from 'node:path';
import type { Configuration, NodeId } from '../../raft/index.js';
import type { FileSystem } from '../file-system/file-system.js';
import { mayBeFlipped, refuseNewer } from '../format.js';
import { attempt } from '../storage-error.js';
import { corrupt } from '../wal/wal-segment.js';
import { checksumOf, readMembers, writeChecked } from './checked-json.js';

/** `cluster/membership/membership-record.ts` describes the members from `founders` on. */
export interface StoredMembership {
  readonly clusterId: string;
  /** As in the identity. A signpost has no identity beside it. */
  readonly supersedes: readonly string[];
  /** It grows with each change of the record. */
  readonly version: number;
  /** The `dataDir` at that time. With a path for each node, that of the first founder. */
  readonly home: string;
  /** The directories that are not `home/NAME`. A relative one starts at `home`. */
  readonly paths: Readonly<Record<NodeId, string>>;
  /** Removed nodes whose files may not be deleted yet. */
  readonly leaving: readonly NodeId[];
  readonly founders: readonly NodeId[];
  readonly nodes: readonly NodeId[];
  readonly tentative: readonly NodeId[];
  readonly former: readonly NodeId[];
  readonly configuration: Configuration;
  readonly isSettled: boolean;
}

/** Data format 4 has not changed this file, and a guest of format 3 must be able to read it. */
const membersFileFormat = 3;

export const membersFileName = 'members.json';
/** The names of former nodes are kept for ever. This is room for a million of them. */
const bytesMax = 2 ** 26;

export function membersFilePath(directory: string): string {
  return join(directory, membersFileName);
}

/**
 * `undefined` if there is none. Throws `RAFT_STORAGE_CORRUPT` if the file is damaged,
 * `RAFT_STORAGE_NEWER`, and `RAFT_STORAGE_FAILED` if it cannot be read.
 */
export function readMembersFile(fs: FileSystem, path: string): StoredMembership | undefined {
  if (!fs.exists(path)) return undefined;
  const read = (): Record<string, unknown> => readMembers(fs, path, bytesMax);
  const { checksum, format, ...record } = attempt('reading its members', path, read);
  const isSound = checksum === checksumOf({ format: membersFileFormat, ...record });
  if (isSound && format === membersFileFormat) return record as unknown as StoredMembership;
  if (typeof format === 'number' && !(isSound && mayBeFlipped(format))) refuseNewer(path, format);
  throw corrupt(path, 0, 'the file does not say which nodes the cluster has');
}

/** Replaces the file, completely or not at all; durable on return. */
export function writeMembersFile(fs: FileSystem, path: string, record: StoredMembership): void {
  const members = { format: membersFileFormat, ...record };
  attempt('writing its members', path, () => writeChecked(fs, path, members));
}
