/**
 * Reads and writes `members.json`, the membership record that lists a cluster's nodes and their
 * directories. The file is first written when the membership first changes.
 *
 * The Raft logs remain the authority on who votes. This file only says which directories to open
 * before any log has been read. Every node has a copy, and the copy with the highest `version`
 * wins.
 */
import { join } from 'node:path';
import type { Configuration, NodeId } from '../../raft/index.ts';
import type { FileSystem } from '../file-system/file-system.ts';
import { mayBeFlipped, rejectNewerFormat } from '../format.ts';
import { attempt } from '../storage-error.ts';
import { corruptionError } from '../wal/wal-segment.ts';
import { checksumOf, readJsonObject, writeChecked } from './checked-json.ts';

/**
 * The contents of `members.json`. The fields after `founders` are documented in
 * `cluster/membership/membership-record.ts`.
 */
export interface StoredMembership {
  readonly clusterId: string;
  /**
   * Earlier ids of the cluster, as in the identity file. They are repeated here because a signpost
   * (a copy of this file in a directory without a node) has no identity file next to it.
   */
  readonly supersedes: readonly string[];
  /** Increases with each change to the record. */
  readonly version: number;
  /**
   * The `dataDir` when the record was written. If each node has its own path, the first initial
   * member's.
   */
  readonly home: string;
  /** The directories of nodes that are not at `home/NAME`. Relative paths start at `home`. */
  readonly paths: Readonly<Record<NodeId, string>>;
  /** Removed nodes whose files may not have been deleted yet. */
  readonly leaving: readonly NodeId[];
  /** The initial members: the voters that the cluster was bootstrapped with. */
  readonly founders: readonly NodeId[];
  readonly nodes: readonly NodeId[];
  readonly tentative: readonly NodeId[];
  readonly former: readonly NodeId[];
  readonly configuration: Configuration;
  readonly isSettled: boolean;
}

/**
 * The file keeps format 3: later data formats did not change it, and a client process of format 3
 * must be able to read it.
 */
const membersFileFormat = 3;

export const membersFileName = 'members.json';
/** The names of former nodes are kept permanently. This limit allows for a million of them. */
const bytesMax = 2 ** 26;

export function membersFilePath(directory: string): string {
  return join(directory, membersFileName);
}

/**
 * Reads the record, or returns `undefined` if there is none. Throws `RAFT_STORAGE_CORRUPT` if the
 * file is damaged, `RAFT_STORAGE_NEWER` if a later release wrote it, and `RAFT_STORAGE_FAILED` if
 * it cannot be read.
 */
export function readMembersFile(fs: FileSystem, path: string): StoredMembership | undefined {
  if (!fs.exists(path)) return undefined;
  const read = (): Record<string, unknown> => readJsonObject(fs, path, bytesMax);
  const { checksum, format, ...record } = attempt('reading the member list', path, read);
  const isSound = checksum === checksumOf({ format: membersFileFormat, ...record });
  if (isSound && format === membersFileFormat) return record as unknown as StoredMembership;
  if (typeof format === 'number' && !(isSound && mayBeFlipped(format)))
    rejectNewerFormat(path, format);
  throw corruptionError(path, 0, 'the file does not contain a valid list of cluster members');
}

/** Atomically replaces the file. The file is durable on return. */
export function writeMembersFile(fs: FileSystem, path: string, record: StoredMembership): void {
  const members = { format: membersFileFormat, ...record };
  attempt('writing the member list', path, () => writeChecked(fs, path, members));
}
