/**
 * The directories of a cluster's nodes. This locks them, founds the cluster when they are new, and
 * compares them, so that no node begins anew while the others remember the cluster.
 */

import { isRaftError, RaftError } from '../errors.js';
import type { NodeId } from '../raft/index.js';
import { lockDirectories } from '../storage/directory-lock.js';
import type { FileSystem } from '../storage/file-system.js';
import { directoryIdOf, type Identity, readIdentity, writeIdentity } from '../storage/identity.js';
import { type FileStorageOptions, openFileStorage } from '../storage/index.js';
import { repairOf, storageFailure, withRepair } from '../storage/storage-error.js';
import { inTurns } from './in-turns.js';

/** A node's directory, and why the node cannot use it, if so. */
export interface NodeDirectory {
  readonly directory: string;
  /** The number that marks the files of this directory. */
  readonly directoryId: number;
  readonly refusal: RaftError | undefined;
}

export interface NodeDirectoryOptions {
  /** Where each node keeps its files. */
  readonly directories: Readonly<Record<NodeId, string>>;
  /** The name of a cluster that is founded now, drawn at random. */
  readonly newClusterId: string;
  /** The options for new logs. */
  readonly storage?: Partial<FileStorageOptions>;
}

interface Candidate {
  readonly nodeId: NodeId;
  readonly directory: string;
  readonly identity: Identity | undefined;
  readonly refusal: RaftError | undefined;
}

/** All directories of one cluster, held by this process until `close`. */
export class NodeDirectories {
  readonly #options: NodeDirectoryOptions;
  readonly #names: readonly NodeId[];
  readonly #nodes = new Map<NodeId, NodeDirectory>();
  readonly #locks = new Map<NodeId, Disposable>();
  readonly #taking = new Map<NodeId, Promise<void>>();
  /** Why a directory could not be locked. */
  readonly #failures = new Map<NodeId, unknown>();
  #clusterId = '';

  constructor(options: NodeDirectoryOptions) {
    this.#options = options;
    this.#names = Object.keys(options.directories);
  }

  /**
   * Locks all directories, and founds the cluster if there is none.
   *
   * Rejects with `RAFT_STORAGE_LOCKED` if another process uses one of them, with
   * `RAFT_INVALID_OPTION` if the cluster was founded with other nodes, and with the first refusal
   * if no majority of the nodes can be served.
   */
  async open(): Promise<void> {
    for (const nodeId of this.#names) await this.#take(nodeId);
    for (const failure of this.#failures.values()) {
      if (isRaftError(failure, 'RAFT_STORAGE_LOCKED')) throw failure;
    }
    await inTurns((fs) => this.admitAll(fs));
  }

  /** Checks the directory of a node that is down again: somebody may have repaired it. */
  async retry(nodeId: NodeId): Promise<void> {
    const admit = (): Promise<void> => inTurns((fs) => this.#admit(fs, this.#look(fs, nodeId)));
    // Two attempts at once would lock each other out.
    const taking = this.#taking.get(nodeId) ?? this.#take(nodeId).then(admit);
    this.#taking.set(nodeId, taking);
    await taking.finally(() => this.#taking.delete(nodeId));
  }

  of(nodeId: NodeId): NodeDirectory | undefined {
    return this.#nodes.get(nodeId);
  }

  async close(): Promise<void> {
    await Promise.allSettled(this.#taking.values());
    for (const lock of this.#locks.values()) lock[Symbol.dispose]();
    this.#locks.clear();
  }

  /**
   * Locks a directory anew. Another one may have its path by now, which the old lock does not
   * cover.
   */
  async #take(nodeId: NodeId): Promise<void> {
    const directory = this.#options.directories[nodeId] ?? '';
    this.#locks.get(nodeId)?.[Symbol.dispose]();
    this.#locks.delete(nodeId);
    this.#failures.delete(nodeId);
    try {
      this.#locks.set(nodeId, await lockDirectories([directory]));
    } catch (error) {
      this.#failures.set(nodeId, error);
    }
  }

  /** Does what `open` does, but locks nothing. */
  *admitAll(fs: FileSystem): Generator<void> {
    const candidates = this.#names.map((nodeId) => this.#look(fs, nodeId));
    const founded = candidates.filter(({ identity }) => identity?.state === 'founded');
    const clusterId = mostCommon(founded.map(({ identity }) => identity?.clusterId ?? ''));
    if (clusterId === undefined) {
      yield* this.#found(fs, candidates);
      return;
    }
    this.#clusterId = clusterId;
    const known = candidates.find(({ identity }) => identity?.clusterId === clusterId);
    if (listOf(known?.identity?.nodes ?? []) !== listOf(this.#names)) {
      throw otherNodes(this.#names, known);
    }
    for (const candidate of candidates) yield* this.#admit(fs, candidate);
    const refusals = [...this.#nodes.values()].map(({ refusal }) => refusal).filter(isPresent);
    if (2 * refusals.length >= this.#names.length) throw refusals[0];
  }

  /** Reads to which node a directory belongs. An error concerns this node only. */
  #look(fs: FileSystem, nodeId: NodeId): Candidate {
    const directory = this.#options.directories[nodeId] ?? '';
    try {
      if (this.#failures.has(nodeId)) throw this.#failures.get(nodeId);
      fs.makeDirectory(directory);
      const identity = readIdentity(fs, directory);
      return { nodeId, directory, identity, refusal: undefined };
    } catch (error) {
      return {
        nodeId,
        directory,
        identity: undefined,
        refusal: storageFailure(withRepair(error, directory), 'opening it', directory),
      };
    }
  }

  /** Founds a new cluster. Every directory is marked before the first one counts as founded. */
  *#found(fs: FileSystem, candidates: readonly Candidate[]): Generator<void> {
    // An unreadable directory may belong to an earlier cluster.
    for (const { refusal } of candidates) if (refusal !== undefined) throw refusal;
    const unfinished = candidates.find(({ identity }) => identity?.state === 'restoring');
    if (unfinished !== undefined) throw interruptedRestore(unfinished.directory);
    const known = candidates.find(({ identity }) => identity !== undefined)?.identity;
    const clusterId = known?.clusterId ?? this.#options.newClusterId;
    this.#clusterId = clusterId;
    const identityOf = (nodeId: NodeId, state: Identity['state']): Identity => {
      return { format: 1, clusterId, nodeId, nodes: this.#names, state };
    };
    for (const { nodeId, directory } of candidates) {
      writeIdentity(fs, directory, identityOf(nodeId, 'founding'));
      const directoryId = directoryIdOf(clusterId, nodeId);
      const options = { directory, directoryId, logBytesMax: 2 ** 22 };
      openFileStorage({ ...options, ...this.#options.storage, fileSystem: fs }).close();
      yield* untilDurable(directory);
      this.#nodes.set(nodeId, { directory, directoryId, refusal: undefined });
    }
    for (const { nodeId, directory } of candidates) {
      writeIdentity(fs, directory, identityOf(nodeId, 'founded'));
      yield* untilDurable(directory);
    }
  }

  *#admit(fs: FileSystem, candidate: Candidate): Generator<void> {
    const { nodeId, directory, identity } = candidate;
    const clusterId = this.#clusterId;
    const refusal = candidate.refusal ?? objectionTo(candidate, clusterId, this.#names);
    if (refusal === undefined && identity !== undefined && identity.state !== 'founded') {
      // Founding was interrupted between two nodes, when all directories were complete.
      writeIdentity(fs, directory, { ...identity, state: 'founded' });
      yield* untilDurable(directory);
    }
    this.#nodes.set(nodeId, { directory, directoryId: directoryIdOf(clusterId, nodeId), refusal });
  }
}

function* untilDurable(directory: string): Generator<void> {
  try {
    yield;
  } catch (error) {
    throw storageFailure(error, 'founding its cluster', directory);
  }
}

/** Why a node must not be served from its directory, if there is a reason. */
function objectionTo(
  { nodeId, directory, identity }: Candidate,
  clusterId: string,
  nodes: readonly NodeId[],
): RaftError | undefined {
  if (identity === undefined) {
    return new RaftError(
      'RAFT_STORAGE_LOST',
      `${directory} is empty, but ${nodeId} belongs to a cluster that has run: what it voted for ` +
        `and stored is gone. ${repairOf(directory)}`,
      { details: { nodeId, directory } },
    );
  }
  const isOwn = identity.clusterId === clusterId && identity.nodeId === nodeId;
  if (isOwn && listOf(identity.nodes) === listOf(nodes)) return undefined;
  const found = `${identity.nodeId} of cluster ${identity.clusterId} (${listOf(identity.nodes)})`;
  const expected = `${nodeId} of cluster ${clusterId} (${listOf(nodes)})`;
  return new RaftError(
    'RAFT_STORAGE_CORRUPT',
    `${directory} belongs to ${found}; expected ${expected}`,
    { details: { nodeId, directory } },
  );
}

function listOf(nodes: readonly NodeId[]): string {
  return [...nodes].sort().join(', ');
}

function otherNodes(nodes: readonly NodeId[], known: Candidate | undefined): RaftError {
  const founded = `${known?.directory} has ${listOf(known?.identity?.nodes ?? [])}`;
  return new RaftError(
    'RAFT_INVALID_OPTION',
    `nodes is ${nodes.join(', ')}; the cluster in ${founded}`,
    { details: { option: 'nodes' } },
  );
}

function interruptedRestore(directory: string): RaftError {
  return new RaftError(
    'RAFT_INVALID_OPTION',
    `${directory} has a part of a backup: its restore was interrupted; expected \`restoreFrom\` ` +
      'once more, or other directories',
    { details: { option: 'dataDir', directory } },
  );
}

function mostCommon(names: readonly string[]): string | undefined {
  const count = (name: string): number => names.filter((other) => other === name).length;
  return [...names].sort((a, b) => count(b) - count(a))[0];
}

function isPresent<T>(value: T | undefined): value is T {
  return value !== undefined;
}
