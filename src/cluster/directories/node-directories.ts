/**
 * Owns the data directories of a cluster's nodes for as long as the cluster is open.
 *
 * Each directory has an identity file that names its cluster and node, and an ownership claim (lock
 * file) that keeps other processes out. At startup, `NodeDirectories.open`:
 *
 * 1. locks every directory, and reads them into plain data, a "survey" (`survey.ts`)
 * 2. finishes any interrupted file replacement, and upgrades old data formats (`upgrade.ts`)
 * 3. carries out the result of `decide` (`decision.ts`): bootstrap a new cluster, open the existing
 *    one, or fail
 *
 * The directories are compared with each other, so that a node that lost its files never starts
 * empty while the others remember the cluster. Such a node gets an error (`refusal`) and stays
 * down.
 *
 * While the cluster runs, this class creates and deletes directories for membership changes
 * (through `MembershipRecorder`), and reports lost claims. The generator methods yield wherever
 * earlier writes must be durable, and are run by `inSteps`.
 */

import { isRaftError, RaftError } from '../../base/errors.js';
import type { NodeId } from '../../raft/index.js';
import type { Identity, StoredCodec } from '../../storage/descriptions.js';
import {
  createAndLockDirectory,
  type DirectoryLock,
} from '../../storage/directory/directory-lock.js';
import { StartupFootprint } from '../../storage/directory/footprint.js';
import { GradualRemoval } from '../../storage/directory/gradual-removal.js';
import {
  checkCodec,
  checkMachines,
  directoryIdOf,
  readIdentity,
  writeIdentity,
} from '../../storage/directory/identity.js';
import { rejectNewerFiles } from '../../storage/directory/newer-files.js';
import { removeIfEmpty } from '../../storage/directory/path-checks.js';
import { discardStaged } from '../../storage/directory/replacement.js';
import { type FileSystem, readOnlyFileSystem } from '../../storage/file-system/file-system.js';
import { dataFormat, sharedFormat } from '../../storage/format.js';
import { type FileStorageOptions, openFileStorage } from '../../storage/index.js';
import type { KnownDirectory } from '../../storage/snapshot/backup-file.js';
import {
  attempt,
  fileRemovedError,
  storageFailure,
  withRepairAdvice,
} from '../../storage/storage-error.js';
import type { MembershipRecord } from '../membership/membership-record.js';
import {
  type Decision,
  decide,
  evaluateNodes,
  initialVerdictOf,
  type NodeVerdict,
  type Verdicts,
} from './decision.js';
import { removeLeftoverDirectories } from './former-nodes.js';
import { inSteps } from './in-steps.js';
import {
  commonParentOf,
  type Directories,
  type Layout,
  type NodeLocations,
  pathIn,
} from './layout.js';
import { hasChanged, hasIdentity } from './logged-members.js';
import { assertUnchanged, surveyAt } from './lookup.js';
import { assertUnused, newDirectoryOf } from './member-files.js';
import { MembershipRecorder } from './membership-recorder.js';
import { isCodecOf, recordedCodec } from './stored-codec.js';
import { initialLimitsOf, replayFormatOf } from './stored-limits.js';
import { findingIn, readLogs, type Survey } from './survey.js';
import {
  catchError,
  hasMissedUpgrade,
  resumeAll,
  type UpgradeOptions,
  upgradeLateNode,
  upgradeNodes,
} from './upgrade.js';

/** A node's directory, with the error that keeps the node from using it, if any. */
export interface NodeDirectory {
  readonly directory: string;
  /** A checksum of the cluster and node ids, which marks the files in this directory. */
  readonly directoryId: number;
  readonly refusal: RaftError | undefined;
}

export interface NodeDirectoryOptions {
  readonly directories: Readonly<Record<NodeId, string>>;
  /**
   * Where the cluster's files are. Default: the nodes are the initial members, each with its own
   * path.
   */
  readonly layout?: Layout | undefined;
  /** The random id to use if a new cluster is bootstrapped. */
  readonly newClusterId: string;
  /** The options for new logs. */
  readonly storage?: Partial<FileStorageOptions>;
  /** The codec of the values. If `undefined`, any codec is accepted and none is recorded. */
  readonly codec?: StoredCodec | undefined;
  /** Whether `codec` is only the default, in which case it is recorded only for a new cluster. */
  readonly isDefaultCodec?: boolean;
  /** The slots (keys of the `machines` option) of the custom state machines. Default: none. */
  readonly machineSlots?: readonly string[];
  /** Whether a backup is restored into the directories before they are opened. Default: false. */
  readonly isRestored?: boolean;
  /** How to convert a log of data format 1. If `undefined`, nodes with such a log are rejected. */
  readonly upgrade?: Omit<UpgradeOptions, 'segmentBytes'>;
}

/** All directories of one cluster, locked by this process from `open` until `close`. */
export class NodeDirectories {
  /** This field and `replayFormat` are read from the identity files, and are set by `open`. */
  initialLimits: Identity['initialLimits'];
  replayFormat: Identity['replayFormat'];
  /**
   * Called once when the ownership claim on a node's directory was removed or could not be renewed.
   */
  onLost: (nodeId: NodeId, error: RaftError) => void = () => {};
  readonly #options: NodeDirectoryOptions;
  readonly #layout: Layout;
  readonly #recorder: MembershipRecorder;
  readonly #removal = new GradualRemoval();
  readonly #nodes = new Map<NodeId, NodeDirectory>();
  readonly #locks = new Map<NodeId, DirectoryLock>();
  readonly #taking = new Map<NodeId, Promise<void>>();
  /** The error of each directory that could not be locked or brought up to date. */
  readonly #failures = new Map<NodeId, RaftError>();
  /** The tail of the queue that runs changes to the directories one at a time. Never rejects. */
  #changing: Promise<unknown> = Promise.resolve();
  #isClosed = false;
  #codec: StoredCodec | undefined;
  #footprint: StartupFootprint | undefined;
  #hasFailed = false;
  #hadPeers = false;

  constructor(options: NodeDirectoryOptions) {
    this.#options = options;
    this.#layout = options.layout ?? { founders: options.directories, isPerNode: true };
    this.#recorder = new MembershipRecorder(this.#layout, options.directories, options.storage);
    this.#recorder.onDeleted = (nodeId, directory) => this.#forget(nodeId, directory);
  }

  get directories(): Directories {
    return this.#recorder.directories;
  }

  get #names(): readonly NodeId[] {
    return Object.keys(this.directories);
  }

  get #places(): NodeLocations {
    return { ...this.#layout, directories: this.directories };
  }

  /** The id of the cluster, available once the directories are open. */
  get clusterId(): string {
    return this.#recorder.clusterId;
  }

  /** The codec that is recorded in the directories. */
  get codec(): StoredCodec | undefined {
    return this.#codec;
  }

  /**
   * Records what is on disk before anything is written, so that a failed start can be rolled back.
   */
  recordFootprint(): void {
    const { directories, newClusterId } = this.#options;
    this.#footprint = new StartupFootprint(Object.values(directories), newClusterId);
  }

  /**
   * Marks the start as failed, so that `close` rolls back what was written. `hadPeers` means that
   * other processes could have written to the cluster in the meantime.
   */
  markStartFailed(error: unknown, { hadPeers }: { readonly hadPeers: boolean }): void {
    this.#hadPeers = hadPeers;
    // Never roll back after a lock conflict: the lock holder may be bootstrapping a cluster here.
    this.#hasFailed = !isRaftError(error, 'RAFT_STORAGE_LOCKED');
  }

  /**
   * Locks all directories, and bootstraps a cluster if there is none. `restoredIndex` is the last
   * index of the log that this start has restored from a backup.
   *
   * Rejects with `RAFT_STORAGE_NEWER` if a later release wrote a file, with `RAFT_STORAGE_LOCKED`
   * if another process uses a directory, with `RAFT_INVALID_OPTION` if the cluster has other nodes
   * or another codec, and with the first node's error if no majority of the nodes can serve.
   */
  async open(restoredIndex: number = 0): Promise<void> {
    // Check this before locking, because taking a lock already modifies the directory.
    rejectNewerFiles(readOnlyFileSystem, Object.values(this.directories));
    const survey = surveyAt(readOnlyFileSystem, this.#layout, this.directories);
    const early = decide(survey, this.#places);
    if (early.kind === 'refuse' && early.error.details.option === 'nodes') throw early.error;
    // Lock existing directories first, and create missing ones only if that succeeds.
    const isMissing = (id: NodeId): number =>
      Number(!hasIdentity(findingIn(survey, this.directories[id] ?? '')));
    for (const nodeId of this.#names.toSorted((a, b) => isMissing(a) - isMissing(b))) {
      await this.#take(nodeId);
      const failure = this.#failures.get(nodeId);
      if (isRaftError(failure, 'RAFT_STORAGE_LOCKED')) throw failure;
    }
    this.#footprint?.recordLocked(restoredIndex);
    await inSteps((fs) => this.admitAll(fs));
    await removeLeftoverDirectories(survey, this.#places);
  }

  /**
   * If the nodes have separate paths, writes a membership record to each of them. A CLI command can
   * then find all nodes from any one, even if a disk is lost. Call this after the nodes have
   * started.
   */
  async recordPaths(): Promise<void> {
    if (commonParentOf(this.#layout.founders) !== undefined) return;
    await this.#enqueue(() => this.#asOwner((fs) => this.#recorder.recordInitialMembers(fs)));
  }

  /**
   * Locks and checks the directory of a node that is down once more, because it may have been
   * repaired.
   */
  async retry(nodeId: NodeId): Promise<void> {
    rejectNewerFiles(readOnlyFileSystem, [this.directories[nodeId] ?? '']);
    const admit = (): Promise<void> => inSteps((fs) => this.#admitAgain(fs, nodeId));
    // Share an attempt in progress, because two concurrent ones would lock each other out.
    const taking = this.#taking.get(nodeId) ?? this.#take(nodeId).then(admit);
    this.#taking.set(nodeId, taking);
    await taking.finally(() => this.#taking.delete(nodeId));
  }

  /** Throws `RAFT_INVALID_OPTION` unless a new node can use this directory. Writes nothing. */
  checkNew(nodeId: NodeId, dataDir: string | undefined): void {
    newDirectoryOf({ nodeId, dataDir }, this.#layout, this.directories);
  }

  /**
   * Stores the membership record, which must include the new node, and creates that node's
   * directory. Rejects as `checkNew` and `record` do, or with `RAFT_STORAGE_LOCKED`. After a
   * failure, the node has no directory.
   */
  add(
    nodeId: NodeId,
    dataDir: string | undefined,
    membershipRecord: MembershipRecord,
  ): Promise<void> {
    return this.#enqueue(async () => {
      const directory = newDirectoryOf({ nodeId, dataDir }, this.#layout, this.directories);
      try {
        await this.#lock(nodeId, directory);
        assertUnused(directory);
        await this.#asOwner((fs) =>
          this.#recorder.add(fs, { nodeId, directory }, membershipRecord),
        );
      } catch (error) {
        this.#forget(nodeId, directory);
        throw error;
      }
      const directoryId = directoryIdOf(this.clusterId, nodeId);
      this.#nodes.set(nodeId, { directory, directoryId, refusal: undefined });
    });
  }

  /**
   * Stores the membership record. Rejects with `RAFT_STORAGE_FAILED` unless a majority of the
   * voters has it.
   */
  record(membershipRecord: MembershipRecord): Promise<void> {
    return this.#enqueue(() => this.#asOwner((fs) => this.#recorder.record(fs, membershipRecord)));
  }

  /**
   * Stores the membership record, and deletes the files of a stopped node. Rejects as `record`
   * does.
   */
  remove(nodeId: NodeId, membershipRecord: MembershipRecord): Promise<void> {
    return this.#enqueue(async () => {
      await Promise.allSettled([this.#taking.get(nodeId)]);
      const directory = pathIn(this.directories, nodeId);
      const remove = (): Promise<void> =>
        this.#asOwner((fs) => this.#recorder.remove(fs, nodeId, membershipRecord));
      if (directory === undefined) await remove();
      else
        await this.#removal.run(directory, remove).finally(() => this.#forget(nodeId, directory));
    });
  }

  /**
   * Marks a stopped node's directory as diverged from the majority, so that no later start uses it.
   * Rejects if the disk fails.
   */
  markDiverged(nodeId: NodeId, divergedAt: number): Promise<void> {
    const mark = function* (fs: FileSystem, directory: string | undefined): Generator<void> {
      const identity = directory && readIdentity(fs, directory);
      if (identity) writeIdentity(fs, directory, { ...identity, divergedAt });
      yield;
    };
    return this.#enqueue(() => this.#asOwner((fs) => mark(fs, this.of(nodeId)?.directory)));
  }

  #forget(nodeId: NodeId, directory: string): void {
    this.#locks.get(nodeId)?.[Symbol.dispose]();
    for (const known of [this.#locks, this.#nodes, this.#failures]) known.delete(nodeId);
    removeIfEmpty(directory);
  }

  /**
   * Runs disk work, and aborts it if this process has lost all of its ownership claims. Another
   * process may then own the directories, and its files must not be changed.
   */
  #asOwner(work: (fs: FileSystem) => Generator<unknown>): Promise<void> {
    return inSteps(work, () => {
      this.checkClaims();
      const files = [...this.#nodes.keys()].flatMap((id) => this.claimFileOf(id) ?? []);
      if (files[0] && !files.some(readOnlyFileSystem.exists)) throw fileRemovedError(files[0]);
    });
  }

  #enqueue(change: () => Promise<void>): Promise<void> {
    if (this.#isClosed) return Promise.reject(closed());
    const done = this.#changing.then(change);
    this.#changing = done.catch(() => undefined);
    return done;
  }

  of(nodeId: NodeId): NodeDirectory | undefined {
    return this.#nodes.get(nodeId);
  }

  /** Returns the path of the ownership claim that this process has on a node's directory. */
  claimFileOf(nodeId: NodeId): string | undefined {
    return this.#locks.get(nodeId)?.file;
  }

  /** Whether a node's claim file exists but no longer protects its directory. */
  hasVoidClaim(nodeId: NodeId): boolean {
    return this.#locks.get(nodeId)?.state() === 'void';
  }

  /** Calls `onLost` now for each claim file that is gone, without waiting for the file watcher. */
  checkClaims(): void {
    for (const lock of this.#locks.values()) lock.check();
  }

  async #lock(nodeId: NodeId, directory: string): Promise<void> {
    const lock = await createAndLockDirectory(directory);
    this.#locks.set(nodeId, lock);
    lock.onLost(() => this.onLost(nodeId, fileRemovedError(lock.file)));
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await Promise.allSettled([this.#changing, ...this.#taking.values()]);
    await this.#removal.close();
    const footprint = this.#hasFailed ? this.#footprint : undefined;
    if (this.#locks.size === this.#names.length) {
      if (this.#hadPeers) footprint?.keepIfUsed();
      footprint?.removeFiles(this.#options.isRestored ? 'restoring' : 'founding');
      footprint?.restoreIdentities();
    }
    for (const lock of this.#locks.values()) lock[Symbol.dispose]();
    this.#locks.clear();
    footprint?.removeDirectories();
  }

  /**
   * Locks a node's directory, and records a failure instead of throwing. An intact lock is kept,
   * because another process could get in between releasing it and locking again.
   */
  async #take(nodeId: NodeId): Promise<void> {
    const directory = this.directories[nodeId] ?? '';
    const old = this.#locks.get(nodeId);
    const state = old?.state();
    this.checkClaims();
    this.#failures.delete(nodeId);
    if (state === 'intact') return;
    old?.[Symbol.dispose]();
    this.#locks.delete(nodeId);
    try {
      await this.#lock(nodeId, directory);
    } catch (error) {
      const failure = storageFailure(error, 'taking it', directory);
      this.#failures.set(nodeId, failure);
      if (state === 'void') this.onLost(nodeId, failure);
    }
  }

  /**
   * The part of `open` that follows the locking: bootstraps or upgrades the cluster, and decides
   * for each node whether it can use its directory.
   */
  *admitAll(fs: FileSystem): Generator<unknown> {
    rejectNewerFiles(fs, Object.values(this.directories));
    let survey = this.#survey(fs);
    assertUnchanged(survey, this.#layout);
    survey = yield* this.#resume(fs, survey, this.#names);
    const first = decide(survey, this.#places, this.#failures);
    if (first.kind === 'bootstrap') return yield* this.#bootstrap(fs, first.clusterId);
    let decision = verdictsOf(first);
    this.#checkOptions(decision.leading);
    const { upgrade, storage } = this.#options;
    if (upgrade && decision.leading.some(({ identity }) => identity.format1Log !== undefined)) {
      const sizes = { size: this.#names.length, segmentBytes: storage?.segmentBytes };
      const own = decision.leading.filter(({ identity, directory }) => {
        return pathIn(this.directories, identity.nodeId) === directory;
      });
      yield* upgradeNodes(fs, own, { ...upgrade, ...sizes });
      survey = this.#survey(fs);
      decision = verdictsOf(decide(survey, this.#places, this.#failures));
    }
    const { leading, clusterId } = decision;
    this.#recorder.clusterId = clusterId;
    this.initialLimits = initialLimitsOf(leading.map(({ identity }) => identity));
    this.replayFormat = replayFormatOf(leading.map(({ identity }) => identity));
    this.#codec = recordedCodec(leading) ?? this.#provenCodec(fs, leading);
    survey = yield* this.#catchUp(fs, survey, this.#names);
    // Read the logs also if a node lacks its files: it may be an initial member that was removed,
    // with all membership records lost since.
    const known = Object.values(this.directories).map((path) =>
      hasIdentity(findingIn(survey, path)),
    );
    if (hasChanged(this.#layout.stored) || known.includes(false)) {
      survey = yield* readLogs(fs, survey, Object.values(this.directories));
    }
    decision = verdictsOf(decide(survey, this.#places, this.#failures));
    if (decision.kind === 'recover') throw decision.error;
    for (const node of decision.nodes) yield* this.#admit(fs, node);
    yield* this.#recorder.refresh(fs);
    // Release 0.2.0 cannot read the node names in a newer identity file. Unless a node is named
    // `n1`, it would bootstrap an empty cluster next to them. A membership record directs it to
    // this cluster.
    const isUpgrade = leading.some(({ identity }) => identity.format === sharedFormat);
    if (isUpgrade && !this.#names.includes('n1')) yield* this.#recorder.recordInitialMembers(fs);
  }

  /** Repeats the checks of `admitAll` for a single node while the cluster is running. */
  *#admitAgain(fs: FileSystem, nodeId: NodeId): Generator<void> {
    const directory = this.directories[nodeId] ?? '';
    let survey = yield* this.#resume(fs, this.#survey(fs), [nodeId]);
    survey = yield* this.#catchUp(fs, survey, [nodeId]);
    const { clusterId, initialMembers, recorded } = this.#recorder;
    const present =
      hasChanged(recorded) && recorded?.isSettled ? recorded.configuration : undefined;
    // Stale copies are dangerous only as a group, so include the other nodes that are still down.
    const down = this.#names.filter((id) => id === nodeId || this.of(id)?.refusal !== undefined);
    const paths = down.map((id) => this.directories[id] ?? '');
    if (present !== undefined) survey = yield* readLogs(fs, survey, paths);
    const found = down.map((id, at) =>
      initialVerdictOf(survey, id, paths[at] ?? '', this.#failures),
    );
    const nodes = evaluateNodes(survey, found, { clusterId, founders: initialMembers, present });
    for (const node of nodes) if (node.directory === directory) yield* this.#admit(fs, node);
  }

  #survey(fs: FileSystem): Survey {
    return surveyAt(fs, this.#layout, this.directories);
  }

  /** Returns the nodes whose directories could be locked. */
  #usable(survey: Survey): NodeVerdict[] {
    const ids = this.#names.filter((id) => !this.#failures.has(id));
    return ids.map((id) =>
      initialVerdictOf(survey, id, this.directories[id] ?? '', this.#failures),
    );
  }

  /** Throws unless the codec and the custom state machines in the options match these nodes. */
  #checkOptions(nodes: readonly KnownDirectory[]): void {
    const { codec, machineSlots = [] } = this.#options;
    for (const { directory, identity } of nodes) {
      checkCodec(identity.codec, codec, directory);
      if (identity.format1Log === undefined) continue;
      // Check only the slots, because only the nodes know the state machines' declared names.
      const own = machineSlots.map((slot) => [slot, identity.machines?.[slot] ?? '']);
      checkMachines(identity.machines, Object.fromEntries(own), directory);
    }
  }

  /**
   * For data without a recorded codec, returns the codec that the caller set if sample values
   * confirm it.
   */
  #provenCodec(fs: FileSystem, nodes: readonly KnownDirectory[]): StoredCodec | undefined {
    const { codec, isDefaultCodec } = this.#options;
    if (codec === undefined || isDefaultCodec) return undefined;
    return nodes.every((node) => isCodecOf(fs, node, codec)) ? codec : undefined;
  }

  /**
   * Finishes interrupted file replacements, and returns an updated survey. An error affects only
   * its own node.
   */
  *#resume(fs: FileSystem, survey: Survey, ids: readonly NodeId[]): Generator<void, Survey> {
    const nodes = this.#usable(survey);
    const chosen = nodes.filter(({ nodeId }) => ids.includes(nodeId));
    const results = yield* resumeAll(fs, chosen, nodes);
    for (const { nodeId, directory } of chosen) {
      const failure = results.get(directory);
      if (failure !== undefined) this.#failures.set(nodeId, failure as RaftError);
    }
    return results.size === 0 ? survey : this.#survey(fs);
  }

  /**
   * Upgrades nodes that missed the upgrade of the others, and returns an updated survey. An error
   * affects only its own node.
   */
  *#catchUp(fs: FileSystem, survey: Survey, ids: readonly NodeId[]): Generator<void, Survey> {
    const known = this.#usable(survey).filter(hasIdentity);
    let hasWritten = false;
    for (const node of known) {
      const { nodeId, directory } = node;
      if (!ids.includes(nodeId) || node.identity.nodeId !== nodeId) continue;
      const upgraded = known.filter(({ identity }) => {
        return identity.clusterId === this.clusterId && hasMissedUpgrade(node.identity, identity);
      });
      if (upgraded.length === 0) continue;
      hasWritten = true;
      const failure = yield* catchError(
        upgradeLateNode(fs, node, upgraded, this.#options.storage ?? {}),
      );
      if (failure === undefined) continue;
      this.#failures.set(
        nodeId,
        storageFailure(withRepairAdvice(failure, directory), 'opening it', directory),
      );
    }
    return hasWritten ? this.#survey(fs) : survey;
  }

  /**
   * Bootstraps a new cluster in two passes. Every directory gets a `founding` identity and an empty
   * log before any of them is marked as `founded`.
   */
  *#bootstrap(fs: FileSystem, clusterId = this.#options.newClusterId): Generator<void> {
    const { codec } = this.#options;
    this.#recorder.clusterId = clusterId;
    this.#codec = codec;
    const identityOf = (nodeId: NodeId, state: Identity['state']): Identity => {
      return { format: dataFormat, clusterId, nodeId, nodes: this.#names, state, codec };
    };
    for (const [nodeId, directory] of Object.entries(this.directories)) {
      attempt('opening it', directory, () => fs.makeDirectory(directory));
      writeIdentity(fs, directory, identityOf(nodeId, 'founding'));
      const directoryId = directoryIdOf(clusterId, nodeId);
      const options = { directory, directoryId, logBytesMax: 2 ** 22 };
      openFileStorage({ ...options, ...this.#options.storage, fileSystem: fs }).close();
      yield* untilDurable(directory);
      this.#nodes.set(nodeId, { directory, directoryId, refusal: undefined });
    }
    for (const [nodeId, directory] of Object.entries(this.directories)) {
      writeIdentity(fs, directory, identityOf(nodeId, 'founded'));
      yield* untilDurable(directory);
    }
  }

  /**
   * Records a node's verdict and, if the node may use its directory, brings the directory up to
   * date.
   */
  *#admit(fs: FileSystem, { nodeId, directory, identity, refusal }: NodeVerdict): Generator<void> {
    const codec = this.#codec;
    if (refusal === undefined && identity !== undefined) {
      // The node continues with its old files, so any staged replacements would become outdated.
      yield* untilDurable(directory, discardStaged(fs, directory));
      // A bootstrap may have stopped in its second pass, with all directories complete.
      if (identity.state !== 'founded' || identity.codec !== codec) {
        writeIdentity(fs, directory, { ...identity, state: 'founded', codec });
        yield* untilDurable(directory);
      }
    }
    const directoryId = directoryIdOf(this.clusterId, nodeId);
    this.#nodes.set(nodeId, { directory, directoryId, refusal });
  }
}

/** Yields until the queued writes are durable, and converts a failure into a storage error. */
function* untilDurable(directory: string, steps: Iterable<void> = [undefined]): Generator<void> {
  try {
    for (const _ of steps) yield;
  } catch (error) {
    throw storageFailure(error, 'founding its cluster', directory);
  }
}

/** Returns a decision about an existing cluster, and throws for any other decision. */
function verdictsOf(decision: Decision): Decision & Verdicts {
  if ('nodes' in decision) return decision;
  if (decision.kind === 'refuse') throw decision.error;
  throw new RaftError('RAFT_STORAGE_LOST', 'the directories were emptied while the cluster opened');
}

function closed(): RaftError {
  return new RaftError('RAFT_STOPPED', 'the cluster is closed; create another one');
}
