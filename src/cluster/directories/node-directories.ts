/**
 * The directories of a cluster's nodes. This locks them, founds the cluster when they are new,
 * upgrades them when they are old, and compares them, so that no node begins anew while the others
 * remember the cluster.
 */

import { isRaftError, RaftError } from '../../errors.js';
import type { NodeId } from '../../raft/index.js';
import { hasQuorum } from '../../raft/quorum.js';
import type { Identity, StoredCodec } from '../../storage/descriptions.js';
import {
  type DirectoryLock,
  lockDirectories,
  takeDirectory,
} from '../../storage/directory/directory-lock.js';
import { Footprint } from '../../storage/directory/footprint.js';
import { GradualRemoval } from '../../storage/directory/gradual-removal.js';
import {
  checkCodec,
  checkMachines,
  directoryIdOf,
  leadingNodes,
  readIdentity,
  writeIdentity,
} from '../../storage/directory/identity.js';
import { refuseNewerFiles } from '../../storage/directory/newer-files.js';
import { removeIfEmpty } from '../../storage/directory/real-directories.js';
import { discardStaged } from '../../storage/directory/replacement.js';
import { type FileSystem, readOnlyFileSystem } from '../../storage/file-system/file-system.js';
import { dataFormat, sharedFormat } from '../../storage/format.js';
import { type FileStorageOptions, openFileStorage } from '../../storage/index.js';
import type { KnownDirectory } from '../../storage/snapshot/backup-file.js';
import { removed, storageFailure, withRecovery } from '../../storage/storage-error.js';
import type { Roster } from '../membership/roster.js';
import { allLost, assertUnchanged } from './changed-cluster.js';
import {
  type Candidate,
  isKnown,
  listOf,
  look,
  objectionTo,
  otherNodes,
  resume,
} from './given-directory.js';
import { inSteps } from './in-steps.js';
import { type Directories, type Layout, pathIn } from './layout.js';
import { assertUnused, newDirectoryOf } from './member-files.js';
import { RosterKeeper } from './roster-keeper.js';
import { isCodecOf, orNothing, recordedCodec } from './stored-codec.js';
import { initialLimitsOf } from './stored-limits.js';
import {
  catchUp,
  failureOf,
  hasMissedUpgrade,
  type UpgradeOptions,
  upgradeNodes,
} from './upgrade.js';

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
  /** Default: the nodes are the founders, and each has a path of its own. */
  readonly layout?: Layout | undefined;
  /** The name of a cluster that is founded now, drawn at random. */
  readonly newClusterId: string;
  /** The options for new logs. */
  readonly storage?: Partial<FileStorageOptions>;
  /** The codec that the values have. Absent: any will do, and none is recorded. */
  readonly codec?: StoredCodec | undefined;
  /** Whether the codec is only the default. Then it is recorded only in a new cluster. */
  readonly isDefaultCodec?: boolean;
  /** The slots of the custom state machines. Default: none. */
  readonly machineSlots?: readonly string[];
  /** Whether a backup is put into the directories before they are opened. Default: false. */
  readonly isRestored?: boolean;
  /** How a log of data format 1 is read. Absent: its nodes are refused. */
  readonly upgrade?: Omit<UpgradeOptions, 'segmentBytes'>;
}

/** All directories of one cluster, held by this process until `close`. */
export class NodeDirectories {
  /** What the directories record, once they are open. */
  initialLimits: Identity['initialLimits'];
  /** Called when somebody has removed the claim on the directory of a node. */
  onLost: (nodeId: NodeId, error: RaftError) => void = () => {};
  readonly #options: NodeDirectoryOptions;
  readonly #layout: Layout;
  readonly #keeper: RosterKeeper;
  readonly #removal = new GradualRemoval();
  readonly #nodes = new Map<NodeId, NodeDirectory>();
  readonly #locks = new Map<NodeId, DirectoryLock>();
  readonly #taking = new Map<NodeId, Promise<void>>();
  /** Why a directory could not be locked, or not be brought up to date. */
  readonly #failures = new Map<NodeId, unknown>();
  /** The last change of members. They take turns, and it never rejects. */
  #changing: Promise<unknown> = Promise.resolve();
  #isClosed = false;
  #codec: StoredCodec | undefined;
  #footprint: Footprint | undefined;
  #isRefused = false;

  constructor(options: NodeDirectoryOptions) {
    this.#options = options;
    this.#layout = options.layout ?? { founders: options.directories, isPerNode: true };
    this.#keeper = new RosterKeeper(this.#layout, options.directories, options.storage);
  }

  /** Where each node keeps its files now. */
  get directories(): Directories {
    return this.#keeper.directories;
  }

  get #names(): readonly NodeId[] {
    return Object.keys(this.directories);
  }

  /** The name of the cluster in the directories, once they are open. */
  get clusterId(): string {
    return this.#keeper.clusterId;
  }

  /** The codec that the directories record. */
  get codec(): StoredCodec | undefined {
    return this.#codec;
  }

  /** Remembers what is on disk before anything is written, for `refuse`. */
  noteFootprint(): void {
    const { directories, newClusterId } = this.#options;
    this.#footprint = new Footprint(Object.values(directories), newClusterId);
  }

  /** The cluster does not start, because of this error. `close` takes back what was written. */
  refuse(error: unknown): void {
    // The holder of the lock may be founding a cluster in these directories.
    this.#isRefused = !isRaftError(error, 'RAFT_STORAGE_LOCKED');
  }

  /**
   * Locks all directories, and founds the cluster if there is none.
   *
   * Rejects with `RAFT_STORAGE_NEWER` if a later release wrote a file, with `RAFT_STORAGE_LOCKED`
   * if another process uses a directory, with `RAFT_INVALID_OPTION` if the cluster has other nodes
   * or another codec, and with the first refusal if no majority of the nodes can be served.
   */
  async open(): Promise<void> {
    // A lock is a change, too.
    refuseNewerFiles(readOnlyFileSystem, Object.values(this.directories));
    const found = Object.entries(this.directories).map(([nodeId, directory]): Candidate => {
      const identity = orNothing(() => readIdentity(readOnlyFileSystem, directory));
      return { nodeId, directory, identity, refusal: undefined };
    });
    const known = found.filter(isKnown);
    this.#checkNodes(leadingNodes(known));
    // A missing directory is made only when nobody else has the others.
    for (const { nodeId } of [...known, ...found.filter((node) => !isKnown(node))]) {
      await this.#take(nodeId);
      const failure = this.#failures.get(nodeId);
      if (isRaftError(failure, 'RAFT_STORAGE_LOCKED')) throw failure;
    }
    assertUnchanged(readOnlyFileSystem, this.#layout, this.directories);
    await inSteps((fs) => this.admitAll(fs));
    for (const directory of Object.values(this.#layout.leaving ?? {})) {
      if (!readOnlyFileSystem.exists(directory)) continue;
      // Taking the lock removes the sign of the process that was killed.
      (await lockDirectories([directory]).catch(() => undefined))?.[Symbol.dispose]();
      removeIfEmpty(directory);
    }
  }

  /** Checks the directory of a node that is down again: somebody may have repaired it. */
  async retry(nodeId: NodeId): Promise<void> {
    refuseNewerFiles(readOnlyFileSystem, [this.directories[nodeId] ?? '']);
    const admit = (): Promise<void> => inSteps((fs) => this.#admitAgain(fs, nodeId));
    // Two attempts at once would lock each other out.
    const taking = this.#taking.get(nodeId) ?? this.#take(nodeId).then(admit);
    this.#taking.set(nodeId, taking);
    await taking.finally(() => this.#taking.delete(nodeId));
  }

  /** Throws `RAFT_INVALID_OPTION` unless a new node can have this directory. It only looks. */
  checkNew(nodeId: NodeId, dataDir: string | undefined): void {
    newDirectoryOf({ nodeId, dataDir }, this.#layout, this.directories);
  }

  /**
   * Records the roster, which has the new node, and founds the directory of that node. Rejects as
   * `checkNew` and `record` do, and with `RAFT_STORAGE_LOCKED`. Then the node has no directory.
   */
  add(nodeId: NodeId, dataDir: string | undefined, roster: Roster): Promise<void> {
    return this.#inTurn(async () => {
      const directory = newDirectoryOf({ nodeId, dataDir }, this.#layout, this.directories);
      try {
        await this.#lock(nodeId, directory);
        assertUnused(directory);
        await inSteps((fs) => this.#keeper.add(fs, { nodeId, directory }, roster));
      } catch (error) {
        this.#forget(nodeId, directory);
        throw error;
      }
      const directoryId = directoryIdOf(this.clusterId, nodeId);
      this.#nodes.set(nodeId, { directory, directoryId, refusal: undefined });
    });
  }

  /** Rejects with `RAFT_STORAGE_FAILED` unless a majority of the voters has stored the roster. */
  record(roster: Roster): Promise<void> {
    return this.#inTurn(() => inSteps((fs) => this.#keeper.record(fs, roster)));
  }

  /** Records the roster, and deletes the files of a node that has ended. Rejects as `record`. */
  remove(nodeId: NodeId, roster: Roster): Promise<void> {
    return this.#inTurn(async () => {
      await Promise.allSettled([this.#taking.get(nodeId)]);
      const directory = pathIn(this.directories, nodeId);
      const remove = (): Promise<void> => inSteps((fs) => this.#keeper.remove(fs, nodeId, roster));
      if (directory === undefined) await remove();
      else
        await this.#removal.run(directory, remove).finally(() => this.#forget(nodeId, directory));
    });
  }

  /** No later start uses the files of this node, which has ended. Rejects if its disk fails. */
  markDiverged(nodeId: NodeId, divergedAt: number): Promise<void> {
    const mark = function* (fs: FileSystem, directory: string | undefined): Generator<void> {
      const identity = directory && readIdentity(fs, directory);
      if (identity) writeIdentity(fs, directory, { ...identity, divergedAt });
      yield;
    };
    return this.#inTurn(() => inSteps((fs) => mark(fs, this.of(nodeId)?.directory)));
  }

  #forget(nodeId: NodeId, directory: string): void {
    this.#locks.get(nodeId)?.[Symbol.dispose]();
    for (const known of [this.#locks, this.#nodes, this.#failures]) known.delete(nodeId);
    removeIfEmpty(directory);
  }

  #inTurn(change: () => Promise<void>): Promise<void> {
    if (this.#isClosed) return Promise.reject(closed());
    const done = this.#changing.then(change);
    this.#changing = done.catch(() => undefined);
    return done;
  }

  of(nodeId: NodeId): NodeDirectory | undefined {
    return this.#nodes.get(nodeId);
  }

  /** The file that makes this process the owner of a node's directory. */
  claimFileOf(nodeId: NodeId): string | undefined {
    return this.#locks.get(nodeId)?.file;
  }

  async #lock(nodeId: NodeId, directory: string): Promise<void> {
    const lock = await takeDirectory(directory);
    this.#locks.set(nodeId, lock);
    lock.onLost(() => this.onLost(nodeId, removed(lock.file)));
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await Promise.allSettled([this.#changing, ...this.#taking.values()]);
    await this.#removal.close();
    const footprint = this.#isRefused ? this.#footprint : undefined;
    if (this.#locks.size === this.#names.length) {
      footprint?.removeFiles(this.#options.isRestored ? 'restoring' : 'founding');
      footprint?.restoreIdentities();
    }
    for (const lock of this.#locks.values()) lock[Symbol.dispose]();
    this.#locks.clear();
    footprint?.removeDirectories();
  }

  /**
   * Locks a directory anew. Another one may have its path by now, which the old lock does not
   * cover.
   */
  async #take(nodeId: NodeId): Promise<void> {
    const directory = this.directories[nodeId] ?? '';
    this.#locks.get(nodeId)?.[Symbol.dispose]();
    this.#locks.delete(nodeId);
    this.#failures.delete(nodeId);
    try {
      await this.#lock(nodeId, directory);
    } catch (error) {
      this.#failures.set(nodeId, error);
    }
  }

  /** Does what `open` does, but locks nothing. */
  *admitAll(fs: FileSystem): Generator<unknown> {
    refuseNewerFiles(fs, Object.values(this.directories));
    for (const nodeId of this.#names) yield* this.#resume(fs, nodeId);
    let nodes = leadingNodes(this.#lookAtAll(fs).filter(isKnown));
    const { stored } = this.#layout;
    if (nodes.length === 0 && stored !== undefined) throw allLost(this.#layout, this.directories);
    if (nodes.length === 0) {
      yield* this.#found(fs, this.#lookAtAll(fs));
      return;
    }
    this.#checkOptions(nodes);
    const { upgrade, storage } = this.#options;
    if (upgrade && nodes.some(({ identity }) => identity.format1Log !== undefined)) {
      const sizes = { size: this.#names.length, segmentBytes: storage?.segmentBytes };
      const own = nodes.filter((node) => !objectionTo(node, node.identity.clusterId, this.#names));
      yield* upgradeNodes(fs, own, { ...upgrade, ...sizes });
      nodes = leadingNodes(this.#lookAtAll(fs).filter(isKnown));
    }
    this.#keeper.clusterId = nodes[0]?.identity.clusterId ?? '';
    this.initialLimits = initialLimitsOf(nodes.map(({ identity }) => identity));
    this.#codec = recordedCodec(nodes) ?? this.#provenCodec(fs, nodes);
    for (const nodeId of this.#names) yield* this.#catchUp(fs, nodeId);
    const candidates = this.#lookAtAll(fs).map((candidate) => this.#judge(candidate));
    const refusals = candidates.flatMap(({ refusal }) => refusal ?? []);
    const serves = (id: NodeId): boolean =>
      candidates.some(({ nodeId, refusal }) => nodeId === id && refusal === undefined);
    if (!hasQuorum(stored?.configuration ?? { voters: this.#names, learners: [] }, serves)) {
      // The nodes of format 1 are refused only because of the others.
      throw withRecovery(
        refusals.find(({ code }) => code !== 'RAFT_STORAGE_FAILED') ?? refusals[0],
      );
    }
    for (const candidate of candidates) yield* this.#admit(fs, candidate);
    yield* this.#keeper.refresh(fs);
    const isUpgrade = nodes.some(({ identity }) => identity.format === sharedFormat);
    if (isUpgrade) yield* this.#keeper.showFounders(fs);
  }

  *#admitAgain(fs: FileSystem, nodeId: NodeId): Generator<void> {
    yield* this.#resume(fs, nodeId);
    yield* this.#catchUp(fs, nodeId);
    yield* this.#admit(fs, this.#judge(this.#look(fs, nodeId)));
  }

  #look(fs: FileSystem, nodeId: NodeId): Candidate {
    const directory = this.directories[nodeId] ?? '';
    return look(fs, { nodeId, directory }, this.#failures.get(nodeId));
  }

  #lookAtAll(fs: FileSystem): Candidate[] {
    return this.#names.map((nodeId) => this.#look(fs, nodeId));
  }

  /** Throws unless the options fit the cluster of these nodes. */
  #checkOptions(nodes: readonly KnownDirectory[]): void {
    const { codec, machineSlots = [] } = this.#options;
    this.#checkNodes(nodes);
    for (const { directory, identity } of nodes) {
      checkCodec(identity.codec, codec, directory);
      if (identity.format1Log === undefined) continue;
      // Only the nodes load the machines and know their own names.
      const own = machineSlots.map((slot) => [slot, identity.machines?.[slot] ?? '']);
      checkMachines(identity.machines, Object.fromEntries(own), directory);
    }
  }

  #checkNodes([known]: readonly KnownDirectory[]): void {
    if (known === undefined || listOf(known.identity.nodes) === listOf(this.#keeper.founders))
      return;
    throw otherNodes(this.#names, known.directory, known.identity.nodes);
  }

  #provenCodec(fs: FileSystem, nodes: readonly KnownDirectory[]): StoredCodec | undefined {
    const { codec, isDefaultCodec } = this.#options;
    if (codec === undefined || isDefaultCodec) return undefined;
    return nodes.every((node) => isCodecOf(fs, node, codec)) ? codec : undefined;
  }

  /** Ends a replacement of files that was interrupted. An error concerns this node only. */
  *#resume(fs: FileSystem, nodeId: NodeId): Generator<void> {
    if (this.#failures.has(nodeId)) return;
    const failure = yield* failureOf(resume(fs, this.#look(fs, nodeId), this.#lookAtAll(fs)));
    if (failure !== undefined) this.#failures.set(nodeId, failure);
  }

  /** Upgrades a node that has missed the upgrade of the others. An error concerns it only. */
  *#catchUp(fs: FileSystem, nodeId: NodeId): Generator<void> {
    const node = this.#look(fs, nodeId);
    if (!isKnown(node) || node.identity.nodeId !== nodeId) return;
    const upgraded = this.#lookAtAll(fs)
      .filter(isKnown)
      .filter(({ identity }) => identity.clusterId === this.clusterId)
      .filter(({ identity }) => hasMissedUpgrade(node.identity, identity));
    if (upgraded.length === 0) return;
    const failure = yield* failureOf(catchUp(fs, node, upgraded, this.#options.storage ?? {}));
    if (failure !== undefined) this.#failures.set(nodeId, failure);
  }

  /** Founds a new cluster. Every directory is marked before the first one counts as founded. */
  *#found(fs: FileSystem, candidates: readonly Candidate[]): Generator<void> {
    // An unreadable directory may belong to an earlier cluster.
    for (const { refusal } of candidates) if (refusal !== undefined) throw refusal;
    const unfinished = candidates.find(({ identity }) => identity?.state === 'restoring');
    if (unfinished !== undefined) throw interruptedRestore(unfinished.directory);
    const known = candidates.find(isKnown)?.identity;
    const clusterId = known?.clusterId ?? this.#options.newClusterId;
    const { codec } = this.#options;
    this.#keeper.clusterId = clusterId;
    this.#codec = codec;
    const identityOf = (nodeId: NodeId, state: Identity['state']): Identity => {
      return { format: dataFormat, clusterId, nodeId, nodes: this.#names, state, codec };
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

  #judge(candidate: Candidate): Candidate {
    const refusal =
      candidate.refusal ??
      objectionTo(candidate, this.clusterId, this.#keeper.founders) ??
      (candidate.identity?.format1Log && notUpgraded(candidate.directory));
    return { ...candidate, refusal };
  }

  *#admit(fs: FileSystem, { nodeId, directory, identity, refusal }: Candidate): Generator<void> {
    const codec = this.#codec;
    if (refusal === undefined && identity !== undefined) {
      // The node goes on with its old files, so staged ones would fall behind.
      yield* untilDurable(directory, discardStaged(fs, directory));
      // Founding may have been interrupted between two nodes, when all directories were complete.
      if (identity.state !== 'founded' || identity.codec !== codec) {
        writeIdentity(fs, directory, { ...identity, state: 'founded', codec });
        yield* untilDurable(directory);
      }
    }
    const directoryId = directoryIdOf(this.clusterId, nodeId);
    this.#nodes.set(nodeId, { directory, directoryId, refusal });
  }
}

function* untilDurable(directory: string, steps: Iterable<void> = [undefined]): Generator<void> {
  try {
    for (const _ of steps) yield;
  } catch (error) {
    throw storageFailure(error, 'founding its cluster', directory);
  }
}

function closed(): RaftError {
  return new RaftError('RAFT_STOPPED', 'the cluster is closed; create another one');
}

function interruptedRestore(directory: string): RaftError {
  return new RaftError(
    'RAFT_INVALID_OPTION',
    `${directory} has a part of a backup: its restore was interrupted; expected \`restoreFrom\` ` +
      'once more, or other directories',
    { details: { option: 'dataDir', directory } },
  );
}

function notUpgraded(directory: string): RaftError {
  return new RaftError(
    'RAFT_STORAGE_FAILED',
    `${directory} has a log of data format 1. Open the cluster again, with the directories of a ` +
      'majority of its nodes, to upgrade it',
    { details: { directory } },
  );
}
