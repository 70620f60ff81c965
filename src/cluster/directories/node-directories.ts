/**
 * The directories of a cluster's nodes. This locks them, founds the cluster when they are new,
 * upgrades them when they are old, and compares them, so that no node begins anew while the others
 * remember the cluster.
 */

import { isRaftError, RaftError } from '../../base/errors.js';
import type { NodeId } from '../../raft/index.js';
import type { Identity, StoredCodec } from '../../storage/descriptions.js';
import { type DirectoryLock, takeDirectory } from '../../storage/directory/directory-lock.js';
import { Footprint } from '../../storage/directory/footprint.js';
import { GradualRemoval } from '../../storage/directory/gradual-removal.js';
import {
  checkCodec,
  checkMachines,
  directoryIdOf,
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
import { attempt, removed, storageFailure, withRepair } from '../../storage/storage-error.js';
import type { MembershipRecord } from '../membership/membership-record.js';
import {
  type Decision,
  decide,
  evaluate,
  look,
  type NodeVerdict,
  type Verdicts,
} from './decision.js';
import { sweepFormerNodes } from './former-nodes.js';
import { inSteps } from './in-steps.js';
import { commonParentOf, type Directories, type Layout, type Places, pathIn } from './layout.js';
import { hasChanged, isKnown } from './logged-members.js';
import { assertUnchanged, surveyAt } from './lookup.js';
import { assertUnused, newDirectoryOf } from './member-files.js';
import { MembershipRecorder } from './membership-recorder.js';
import { isCodecOf, recordedCodec } from './stored-codec.js';
import { initialLimitsOf, replayFormatOf } from './stored-limits.js';
import { findingIn, readLogs, type Survey } from './survey.js';
import {
  catchUp,
  failureOf,
  hasMissedUpgrade,
  resumeAll,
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
  replayFormat: Identity['replayFormat'];
  /** Called once when the claim on the directory of a node was removed, or could not be renewed. */
  onLost: (nodeId: NodeId, error: RaftError) => void = () => {};
  readonly #options: NodeDirectoryOptions;
  readonly #layout: Layout;
  readonly #keeper: MembershipRecorder;
  readonly #removal = new GradualRemoval();
  readonly #nodes = new Map<NodeId, NodeDirectory>();
  readonly #locks = new Map<NodeId, DirectoryLock>();
  readonly #taking = new Map<NodeId, Promise<void>>();
  /** Why a directory could not be locked, or not be brought up to date. */
  readonly #failures = new Map<NodeId, RaftError>();
  /** The last change of members. They take turns, and it never rejects. */
  #changing: Promise<unknown> = Promise.resolve();
  #isClosed = false;
  #codec: StoredCodec | undefined;
  #footprint: Footprint | undefined;
  #isRefused = false;
  #hadPeers = false;

  constructor(options: NodeDirectoryOptions) {
    this.#options = options;
    this.#layout = options.layout ?? { founders: options.directories, isPerNode: true };
    this.#keeper = new MembershipRecorder(this.#layout, options.directories, options.storage);
    this.#keeper.onDeleted = (nodeId, directory) => this.#forget(nodeId, directory);
  }

  /** Where each node keeps its files now. */
  get directories(): Directories {
    return this.#keeper.directories;
  }

  get #names(): readonly NodeId[] {
    return Object.keys(this.directories);
  }

  get #places(): Places {
    return { ...this.#layout, directories: this.directories };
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
  refuse(error: unknown, { hadPeers }: { readonly hadPeers: boolean }): void {
    this.#hadPeers = hadPeers;
    // The holder of the lock may be founding a cluster in these directories.
    this.#isRefused = !isRaftError(error, 'RAFT_STORAGE_LOCKED');
  }

  /**
   * Locks all directories, and founds the cluster if there is none. `restoredIndex` is the end of
   * the log that this start has made of a backup.
   *
   * Rejects with `RAFT_STORAGE_NEWER` if a later release wrote a file, with `RAFT_STORAGE_LOCKED`
   * if another process uses a directory, with `RAFT_INVALID_OPTION` if the cluster has other nodes
   * or another codec, and with the first refusal if no majority of the nodes can be served.
   */
  async open(restoredIndex: number = 0): Promise<void> {
    // A lock is a change, too.
    refuseNewerFiles(readOnlyFileSystem, Object.values(this.directories));
    const survey = surveyAt(readOnlyFileSystem, this.#layout, this.directories);
    const early = decide(survey, this.#places);
    if (early.kind === 'refuse' && early.error.details.option === 'nodes') throw early.error;
    // A missing directory is made only when nobody else has the others.
    const isMissing = (id: NodeId): number =>
      Number(!isKnown(findingIn(survey, this.directories[id] ?? '')));
    for (const nodeId of this.#names.toSorted((a, b) => isMissing(a) - isMissing(b))) {
      await this.#take(nodeId);
      const failure = this.#failures.get(nodeId);
      if (isRaftError(failure, 'RAFT_STORAGE_LOCKED')) throw failure;
    }
    this.#footprint?.noteLocked(restoredIndex);
    await inSteps((fs) => this.admitAll(fs));
    await sweepFormerNodes(survey, this.#places);
  }

  /**
   * The nodes have started. If they have paths of their own, a roster on each leads to the others,
   * so a lost disk hides nothing from a command.
   */
  async showPaths(): Promise<void> {
    if (commonParentOf(this.#layout.founders) !== undefined) return;
    await this.#inTurn(() => this.#asOwner((fs) => this.#keeper.showInitialMembers(fs)));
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
  add(
    nodeId: NodeId,
    dataDir: string | undefined,
    membershipRecord: MembershipRecord,
  ): Promise<void> {
    return this.#inTurn(async () => {
      const directory = newDirectoryOf({ nodeId, dataDir }, this.#layout, this.directories);
      try {
        await this.#lock(nodeId, directory);
        assertUnused(directory);
        await this.#asOwner((fs) => this.#keeper.add(fs, { nodeId, directory }, membershipRecord));
      } catch (error) {
        this.#forget(nodeId, directory);
        throw error;
      }
      const directoryId = directoryIdOf(this.clusterId, nodeId);
      this.#nodes.set(nodeId, { directory, directoryId, refusal: undefined });
    });
  }

  /** Rejects with `RAFT_STORAGE_FAILED` unless a majority of the voters has stored the roster. */
  record(membershipRecord: MembershipRecord): Promise<void> {
    return this.#inTurn(() => this.#asOwner((fs) => this.#keeper.record(fs, membershipRecord)));
  }

  /** Records the roster, and deletes the files of a node that has ended. Rejects as `record`. */
  remove(nodeId: NodeId, membershipRecord: MembershipRecord): Promise<void> {
    return this.#inTurn(async () => {
      await Promise.allSettled([this.#taking.get(nodeId)]);
      const directory = pathIn(this.directories, nodeId);
      const remove = (): Promise<void> =>
        this.#asOwner((fs) => this.#keeper.remove(fs, nodeId, membershipRecord));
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
    return this.#inTurn(() => this.#asOwner((fs) => mark(fs, this.of(nodeId)?.directory)));
  }

  #forget(nodeId: NodeId, directory: string): void {
    this.#locks.get(nodeId)?.[Symbol.dispose]();
    for (const known of [this.#locks, this.#nodes, this.#failures]) known.delete(nodeId);
    removeIfEmpty(directory);
  }

  /** Without any of its claims this process may have a successor, whose files it must not change. */
  #asOwner(work: (fs: FileSystem) => Generator<unknown>): Promise<void> {
    return inSteps(work, () => {
      this.checkClaims();
      const files = [...this.#nodes.keys()].flatMap((id) => this.claimFileOf(id) ?? []);
      if (files[0] && !files.some(readOnlyFileSystem.exists)) throw removed(files[0]);
    });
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

  hasVoidClaim(nodeId: NodeId): boolean {
    return this.#locks.get(nodeId)?.state() === 'void';
  }

  /** Calls `onLost` now for each such file that is gone. Its watch would be later. */
  checkClaims(): void {
    for (const lock of this.#locks.values()) lock.check();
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
      if (this.#hadPeers) footprint?.keepIfUsed();
      footprint?.removeFiles(this.#options.isRestored ? 'restoring' : 'founding');
      footprint?.restoreIdentities();
    }
    for (const lock of this.#locks.values()) lock[Symbol.dispose]();
    this.#locks.clear();
    footprint?.removeDirectories();
  }

  /** Locks a directory, unless the old lock covers it: a successor could get in between the two. */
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

  /** Does what `open` does, but locks nothing. */
  *admitAll(fs: FileSystem): Generator<unknown> {
    refuseNewerFiles(fs, Object.values(this.directories));
    let survey = this.#survey(fs);
    assertUnchanged(survey, this.#layout);
    survey = yield* this.#resume(fs, survey, this.#names);
    const first = decide(survey, this.#places, this.#failures);
    if (first.kind === 'bootstrap') return yield* this.#found(fs, first.clusterId);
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
    this.#keeper.clusterId = clusterId;
    this.initialLimits = initialLimitsOf(leading.map(({ identity }) => identity));
    this.replayFormat = replayFormatOf(leading.map(({ identity }) => identity));
    this.#codec = recordedCodec(leading) ?? this.#provenCodec(fs, leading);
    survey = yield* this.#catchUp(fs, survey, this.#names);
    // A founder may lack its files because it was removed, and all rosters may be lost since.
    const known = Object.values(this.directories).map((path) => isKnown(findingIn(survey, path)));
    if (hasChanged(this.#layout.stored) || known.includes(false)) {
      survey = yield* readLogs(fs, survey, Object.values(this.directories));
    }
    decision = verdictsOf(decide(survey, this.#places, this.#failures));
    if (decision.kind === 'recover') throw decision.error;
    for (const node of decision.nodes) yield* this.#admit(fs, node);
    yield* this.#keeper.refresh(fs);
    // Release 0.2.0 cannot read the names of the nodes in a later identity. Unless one is `n1`, it
    // would found an empty cluster beside them. A roster leads it to this one.
    const isUpgrade = leading.some(({ identity }) => identity.format === sharedFormat);
    if (isUpgrade && !this.#names.includes('n1')) yield* this.#keeper.showInitialMembers(fs);
  }

  *#admitAgain(fs: FileSystem, nodeId: NodeId): Generator<void> {
    const directory = this.directories[nodeId] ?? '';
    let survey = yield* this.#resume(fs, this.#survey(fs), [nodeId]);
    survey = yield* this.#catchUp(fs, survey, [nodeId]);
    const { clusterId, initialMembers, recorded } = this.#keeper;
    const present =
      hasChanged(recorded) && recorded?.isSettled ? recorded.configuration : undefined;
    // Old copies are a danger together, so those that are still down count, too.
    const down = this.#names.filter((id) => id === nodeId || this.of(id)?.refusal !== undefined);
    const paths = down.map((id) => this.directories[id] ?? '');
    if (present !== undefined) survey = yield* readLogs(fs, survey, paths);
    const found = down.map((id, at) => look(survey, id, paths[at] ?? '', this.#failures));
    const nodes = evaluate(survey, found, { clusterId, founders: initialMembers, present });
    for (const node of nodes) if (node.directory === directory) yield* this.#admit(fs, node);
  }

  #survey(fs: FileSystem): Survey {
    return surveyAt(fs, this.#layout, this.directories);
  }

  /** The directories that could be locked. */
  #usable(survey: Survey): NodeVerdict[] {
    const ids = this.#names.filter((id) => !this.#failures.has(id));
    return ids.map((id) => look(survey, id, this.directories[id] ?? '', this.#failures));
  }

  /** Throws unless the options fit the cluster of these nodes. */
  #checkOptions(nodes: readonly KnownDirectory[]): void {
    const { codec, machineSlots = [] } = this.#options;
    for (const { directory, identity } of nodes) {
      checkCodec(identity.codec, codec, directory);
      if (identity.format1Log === undefined) continue;
      // Only the nodes load the machines and know their own names.
      const own = machineSlots.map((slot) => [slot, identity.machines?.[slot] ?? '']);
      checkMachines(identity.machines, Object.fromEntries(own), directory);
    }
  }

  #provenCodec(fs: FileSystem, nodes: readonly KnownDirectory[]): StoredCodec | undefined {
    const { codec, isDefaultCodec } = this.#options;
    if (codec === undefined || isDefaultCodec) return undefined;
    return nodes.every((node) => isCodecOf(fs, node, codec)) ? codec : undefined;
  }

  /** Ends a replacement of files that was interrupted. An error concerns its node only. */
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

  /** Upgrades nodes that have missed the upgrade of the others. An error concerns its node only. */
  *#catchUp(fs: FileSystem, survey: Survey, ids: readonly NodeId[]): Generator<void, Survey> {
    const known = this.#usable(survey).filter(isKnown);
    let hasWritten = false;
    for (const node of known) {
      const { nodeId, directory } = node;
      if (!ids.includes(nodeId) || node.identity.nodeId !== nodeId) continue;
      const upgraded = known.filter(({ identity }) => {
        return identity.clusterId === this.clusterId && hasMissedUpgrade(node.identity, identity);
      });
      if (upgraded.length === 0) continue;
      hasWritten = true;
      const failure = yield* failureOf(catchUp(fs, node, upgraded, this.#options.storage ?? {}));
      if (failure === undefined) continue;
      this.#failures.set(
        nodeId,
        storageFailure(withRepair(failure, directory), 'opening it', directory),
      );
    }
    return hasWritten ? this.#survey(fs) : survey;
  }

  /** Founds a new cluster. Every directory is marked before the first one counts as founded. */
  *#found(fs: FileSystem, clusterId = this.#options.newClusterId): Generator<void> {
    const { codec } = this.#options;
    this.#keeper.clusterId = clusterId;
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

  *#admit(fs: FileSystem, { nodeId, directory, identity, refusal }: NodeVerdict): Generator<void> {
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

/** Throws unless the directories have a cluster. */
function verdictsOf(decision: Decision): Decision & Verdicts {
  if ('nodes' in decision) return decision;
  if (decision.kind === 'refuse') throw decision.error;
  throw new RaftError('RAFT_STORAGE_LOST', 'the directories were emptied while the cluster opened');
}

function closed(): RaftError {
  return new RaftError('RAFT_STOPPED', 'the cluster is closed; create another one');
}
