/**
 * Writes the membership record (`members.json`) of an open cluster to disk, and creates and deletes
 * node directories in step with it. The record lists the nodes and their paths, so that a start can
 * find them before it reads any log.
 *
 *     adding a node     record that lists it ──> create its files
 *     removing a node   record that marks it as leaving ──> delete its files ──> record without it
 *
 * With this order, the record names every directory that has files, even after a crash.
 *
 * Every node's directory holds a copy, and a record counts as written once a majority of the voters
 * has it. A start needs a majority, so it always finds that record. Further copies, called
 * signposts, go to the paths that the application's options name.
 *
 * The caller must hold the directory locks and run the generators with `inSteps` (`in-steps.ts`).
 */

import { dirname } from 'node:path';
import { RaftError, tryOrUndefined } from '../../base/errors.ts';
import type { NodeId } from '../../raft/index.ts';
import { hasQuorum } from '../../raft/quorum.ts';
import type { Identity } from '../../storage/descriptions.ts';
import { readIdentity } from '../../storage/directory/identity.ts';
import {
  membersFilePath,
  readMembersFile,
  type StoredMembership,
  writeMembersFile,
} from '../../storage/directory/members-file.ts';
import type { FileSystem } from '../../storage/file-system/file-system.ts';
import type { FileStorageOptions } from '../../storage/index.ts';
import { storageFailure } from '../../storage/storage-error.ts';
import type { MembershipRecord } from '../membership/membership-record.ts';
import { type Directories, type Layout, recordedPlaces, signpostsOf } from './layout.ts';
import { initialMembershipRecord } from './logged-members.ts';
import { createNodeFiles, deleteNodeFiles } from './member-files.ts';
import { membershipRecordOf } from './stored-membership.ts';
import { catchError } from './upgrade.ts';

export class MembershipRecorder {
  /** Empty until `Admission` has read or chosen the cluster's id. */
  clusterId = '';
  /** Called after a node's files have been deleted, while the record still lists its directory. */
  onDeleted: (nodeId: NodeId, directory: string) => void = () => {};
  readonly initialMembers: readonly NodeId[];
  readonly #layout: Layout;
  readonly #storage: Partial<FileStorageOptions> | undefined;
  readonly #nodes: Map<NodeId, string>;
  /** The directories of removed nodes whose files have yet to be deleted. */
  readonly #leaving: Map<NodeId, string>;
  #record: StoredMembership | undefined;
  /** The highest version that may exist in any directory, including that of a failed write. */
  #version: number;

  constructor(layout: Layout, nodes: Directories, storage?: Partial<FileStorageOptions>) {
    this.initialMembers = layout.stored?.founders ?? Object.keys(nodes);
    this.#layout = layout;
    this.#storage = storage;
    this.#nodes = new Map(Object.entries(nodes));
    this.#leaving = new Map(Object.entries(layout.leaving ?? {}));
    this.#record = layout.stored;
    this.#version = layout.stored?.version ?? 0;
  }

  /** The last record that was written to a majority. */
  get recorded(): StoredMembership | undefined {
    return this.#record;
  }

  get directories(): Directories {
    return Object.fromEntries(this.#nodes);
  }

  /**
   * Rewrites the current record at startup. This finishes an interrupted removal, records moved
   * directories, and updates nodes that missed the record. Disk errors are left for the affected
   * node to report.
   */
  *refresh(fs: FileSystem): Generator<void> {
    if (this.#record === undefined || this.#layout.isTemporary) return;
    yield* catchError(this.record(fs, this.#record));
  }

  /**
   * Writes a record, and then deletes the files of removed nodes. Throws `RAFT_STORAGE_FAILED`
   * unless a majority of the voters has stored the record.
   */
  *record(fs: FileSystem, membershipRecord: MembershipRecord): Generator<void> {
    yield* this.#write(fs, membershipRecord);
    // A node's files may be deleted only now, when no start can find a record that lists it as a
    // member.
    if (this.#leaving.size === 0) return;
    const kept = signpostsOf(this.#layout.founders);
    for (const [nodeId, directory] of this.#leaving) {
      yield* catchError(
        deleteNodeFiles(fs, directory, { clusterId: this.clusterId, nodeId }, kept),
      );
      this.onDeleted(nodeId, directory);
    }
    this.#leaving.clear();
    yield* catchError(this.#write(fs, membershipRecord));
  }

  /**
   * Writes a first record, listing the initial members, if the cluster has none. Ignores disk
   * errors.
   */
  *recordInitialMembers(fs: FileSystem): Generator<void> {
    if (this.#record !== undefined || this.#layout.isTemporary) return;
    yield* catchError(this.#write(fs, initialMembershipRecord(this.initialMembers)));
  }

  *#write(fs: FileSystem, membershipRecord: MembershipRecord): Generator<void> {
    const record = this.#recordOf(membershipRecord);
    this.#version = record.version;
    const failures = new Map<NodeId, unknown>();
    for (const [nodeId, directory] of this.#nodes) {
      const failure = yield* catchError(this.#writeTo(fs, { nodeId, directory }, record));
      if (failure !== undefined) failures.set(nodeId, storageFailure(failure, writing, directory));
    }
    for (const signpost of signpostsOf(this.#layout.founders)) {
      yield* catchError(putSignpost(fs, signpost, record));
    }
    if (
      !hasQuorum(membershipRecord.configuration, (id) => this.#nodes.has(id) && !failures.has(id))
    ) {
      throw withoutMajority([...failures.values()]);
    }
    this.#record = record;
  }

  /**
   * Records a new node and creates its files. On failure, removes the node again as far as the
   * disks allow, and throws `RAFT_STORAGE_FAILED`.
   */
  *add(
    fs: FileSystem,
    { nodeId, directory }: Place,
    membershipRecord: MembershipRecord,
  ): Generator<void> {
    const identities = [...this.#nodes].flatMap(([id, path]) => {
      return this.#identityAt(fs, { nodeId: id, directory: path }) ?? [];
    });
    const model = identities.find(({ machines }) => machines !== undefined) ?? identities[0];
    if (model === undefined) throw withoutMajority([]);
    this.#nodes.set(nodeId, directory);
    this.#leaving.delete(nodeId);
    try {
      yield* this.record(fs, membershipRecord);
      const record = this.#record as StoredMembership;
      // The signpost must be written. Without it, a start would bootstrap an empty cluster in the
      // `dataDir` once the nodes there are gone.
      const signposts = this.#layout.isPerNode ? [] : signpostsOf(this.#layout.founders);
      for (const signpost of signposts) yield* putSignpost(fs, signpost, record);
      yield* createNodeFiles(
        fs,
        { directory, identity: { ...model, nodeId } },
        record,
        this.#storage,
      );
    } catch (error) {
      const others = (ids: readonly NodeId[]): NodeId[] => ids.filter((id) => id !== nodeId);
      const before = {
        ...membershipRecord,
        nodes: others(membershipRecord.nodes),
        tentative: others(membershipRecord.tentative),
      };
      yield* catchError(this.remove(fs, nodeId, before));
      throw storageFailure(error, 'creating the files of a new node', directory);
    }
  }

  /**
   * Records the removal of a node and deletes its files. Throws as `record` does. Files that cannot
   * be deleted are left behind and do no harm.
   */
  *remove(fs: FileSystem, nodeId: NodeId, membershipRecord: MembershipRecord): Generator<void> {
    const directory = this.#nodes.get(nodeId);
    if (directory !== undefined) this.#leaving.set(nodeId, directory);
    this.#nodes.delete(nodeId);
    yield* this.record(fs, membershipRecord);
  }

  /**
   * Builds the stored form of a record. The version is incremented only if something has changed,
   * so that a normal start writes nothing.
   */
  #recordOf(membershipRecord: MembershipRecord): StoredMembership {
    const nodes = Object.fromEntries([...this.#leaving, ...this.#nodes]);
    const record = {
      clusterId: this.clusterId,
      supersedes: this.#layout.stored?.supersedes ?? [],
      version: this.#version,
      ...recordedPlaces(this.#layout.founders, nodes),
      leaving: [...this.#leaving.keys()],
      ...membershipRecordOf(membershipRecord),
    };
    return isEqual(record, this.#record) ? record : { ...record, version: this.#version + 1 };
  }

  *#writeTo(fs: FileSystem, node: Place, record: StoredMembership): Generator<void> {
    if (this.#identityAt(fs, node) === undefined) {
      throw new Error(
        `The directory's identity.json is missing or does not belong to ${node.nodeId}. Check ` +
          "that the node's disk is mounted and that its directory was not moved.",
      );
    }
    yield* update(fs, membersFilePath(node.directory), record);
  }

  /**
   * Reads the identity in a directory. Returns `undefined` unless it is that of this node and
   * cluster.
   */
  #identityAt(fs: FileSystem, { nodeId, directory }: Place): Identity | undefined {
    const identity = tryOrUndefined(() => readIdentity(fs, directory));
    const isOwn = identity?.clusterId === this.clusterId && identity.nodeId === nodeId;
    return isOwn ? identity : undefined;
  }
}

interface Place {
  readonly nodeId: NodeId;
  readonly directory: string;
}

const writing = 'writing the member list';

/**
 * Writes a signpost, creating its directory if necessary. A node of another cluster keeps its own
 * record, unless that cluster was superseded. In that case, the signpost prevents the old node from
 * ever serving again.
 */
export function* putSignpost(
  fs: FileSystem,
  path: string,
  record: StoredMembership,
): Generator<void> {
  const directory = dirname(path);
  const { clusterId = record.clusterId } = tryOrUndefined(() => readIdentity(fs, directory)) ?? {};
  if (clusterId !== record.clusterId && !record.supersedes.includes(clusterId)) return;
  if (!fs.exists(directory)) fs.makeDirectory(directory);
  yield* update(fs, path, record);
}

/** Writes the record to `path` unless the file already has the same contents. */
function* update(fs: FileSystem, path: string, record: StoredMembership): Generator<void> {
  if (
    isEqual(
      tryOrUndefined(() => readMembersFile(fs, path)),
      record,
    )
  )
    return;
  writeMembersFile(fs, path, record);
  yield;
}

function isEqual(one: StoredMembership | undefined, other: StoredMembership | undefined): boolean {
  return JSON.stringify(one) === JSON.stringify(other);
}

function withoutMajority(failures: readonly unknown[]): RaftError {
  const reasons = failures.map((failure) => ` ${(failure as Error).message}`);
  const message = `Could not save the member list on a majority of the nodes.${reasons[0] ?? ''}`;
  return new RaftError('RAFT_STORAGE_FAILED', message, { cause: failures[0] });
}
