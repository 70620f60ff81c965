/**
 * Owns the data directories of a cluster's nodes for as long as the cluster is open.
 *
 * Each directory has an identity file that names its cluster and node, and an ownership claim (lock
 * file) that keeps other processes out. `NodeDirectories` manages them in three phases:
 *
 * 1. `open` locks every directory (`claims.ts`). It then bootstraps or upgrades the cluster, and
 *    decides which nodes may use their files (`admission.ts`). A node that may not gets an error
 *    (`refusal`) and stays down until `retry` finds its directory repaired.
 * 2. While the cluster runs, membership changes create and delete directories
 *    (`membership-recorder.ts`). These changes run one at a time, and only while this process still
 *    has a claim.
 * 3. `close` releases the locks. After a failed start, it also rolls back what the start wrote
 *    (`storage/directory/footprint.ts`).
 */

import { isRaftError, RaftError } from '../../base/errors.ts';
import type { NodeId } from '../../raft/index.ts';
import type { Identity, StoredCodec } from '../../storage/descriptions.ts';
import { StartupFootprint } from '../../storage/directory/footprint.ts';
import { GradualRemoval } from '../../storage/directory/gradual-removal.ts';
import { readIdentity, writeIdentity } from '../../storage/directory/identity.ts';
import { rejectNewerFiles } from '../../storage/directory/newer-files.ts';
import { removeIfEmpty } from '../../storage/directory/path-checks.ts';
import { type FileSystem, readOnlyFileSystem } from '../../storage/file-system/file-system.ts';
import type { MembershipRecord } from '../membership/membership-record.ts';
import { Admission, type AdmissionOptions, type NodeDirectory } from './admission.ts';
import { DirectoryClaims } from './claims.ts';
import { decide } from './decision.ts';
import { removeLeftoverDirectories } from './former-nodes.ts';
import { inSteps } from './in-steps.ts';
import {
  commonParentOf,
  type Directories,
  type Layout,
  type NodeLocations,
  pathIn,
} from './layout.ts';
import { hasIdentity } from './logged-members.ts';
import { surveyAt } from './lookup.ts';
import { assertUnused, newDirectoryOf } from './member-files.ts';
import { MembershipRecorder } from './membership-recorder.ts';
import { findingIn } from './survey.ts';

export interface NodeDirectoryOptions extends AdmissionOptions {
  readonly directories: Readonly<Record<NodeId, string>>;
  /**
   * Where the cluster's files are. Default: the nodes are the initial members, each with its own
   * path.
   */
  readonly layout?: Layout | undefined;
  /** Whether a backup is restored into the directories before they are opened. Default: false. */
  readonly isRestored?: boolean;
}

/**
 * Whether `close` rolls back what the start wrote. `unless-used` is for a failed start during which
 * other processes could have written to the cluster.
 */
type Rollback = 'never' | 'unless-used' | 'always';

/** All directories of one cluster, locked by this process from `open` until `close`. */
export class NodeDirectories {
  /**
   * Called once when the ownership claim on a node's directory was removed or could not be renewed.
   */
  onLost: (nodeId: NodeId, error: RaftError) => void = () => {};
  readonly #options: NodeDirectoryOptions;
  readonly #layout: Layout;
  readonly #recorder: MembershipRecorder;
  readonly #removal = new GradualRemoval();
  readonly #claims: DirectoryClaims;
  readonly #admission: Admission;
  /** The calls of `retry` that are in progress. */
  readonly #retries = new Map<NodeId, Promise<void>>();
  /** The error of each directory that could not be locked or brought up to date. */
  readonly #failures = new Map<NodeId, RaftError>();
  /** The tail of the queue that runs changes to the directories one at a time. Never rejects. */
  #changing: Promise<unknown> = Promise.resolve();
  #isClosed = false;
  #footprint: StartupFootprint | undefined;
  #rollback: Rollback = 'never';

  constructor(options: NodeDirectoryOptions) {
    this.#options = options;
    this.#layout = options.layout ?? { founders: options.directories, isPerNode: true };
    this.#recorder = new MembershipRecorder(this.#layout, options.directories, options.storage);
    this.#recorder.onDeleted = (nodeId, directory) => this.#forget(nodeId, directory);
    this.#claims = new DirectoryClaims(this.#failures, (nodeId, error) =>
      this.onLost(nodeId, error),
    );
    this.#admission = new Admission(options, {
      layout: this.#layout,
      recorder: this.#recorder,
      failures: this.#failures,
    });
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
    return this.#admission.codec;
  }

  /** The session limits at the start of the log. `open` reads them from the identity files. */
  get initialLimits(): Identity['initialLimits'] {
    return this.#admission.initialLimits;
  }

  /** Identifies the earlier release whose behaviour a replay of the log must reproduce. */
  get replayFormat(): Identity['replayFormat'] {
    return this.#admission.replayFormat;
  }

  of(nodeId: NodeId): NodeDirectory | undefined {
    return this.#admission.nodes.get(nodeId);
  }

  /** Returns the path of the ownership claim that this process has on a node's directory. */
  claimFileOf(nodeId: NodeId): string | undefined {
    return this.#claims.fileOf(nodeId);
  }

  /** Whether a node's claim file exists but no longer protects its directory. */
  hasVoidClaim(nodeId: NodeId): boolean {
    return this.#claims.isVoid(nodeId);
  }

  /** Calls `onLost` now for each claim file that is gone, without waiting for the file watcher. */
  checkClaims(): void {
    this.#claims.check();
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
    // Never roll back after a lock conflict: the lock holder may be bootstrapping a cluster here.
    if (isRaftError(error, 'RAFT_STORAGE_LOCKED')) this.#rollback = 'never';
    else this.#rollback = hadPeers ? 'unless-used' : 'always';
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
      await this.#claims.take(nodeId, this.directories[nodeId] ?? '');
      const failure = this.#failures.get(nodeId);
      if (isRaftError(failure, 'RAFT_STORAGE_LOCKED')) throw failure;
    }
    this.#footprint?.recordLocked(restoredIndex);
    await inSteps((fs) => this.admitAll(fs));
    await removeLeftoverDirectories(survey, this.#places);
  }

  /** The part of `open` that follows the locking. Tests run it alone, on simulated disks. */
  admitAll(fs: FileSystem): Generator<unknown> {
    return this.#admission.admitAll(fs);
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
    const directory = this.directories[nodeId] ?? '';
    rejectNewerFiles(readOnlyFileSystem, [directory]);
    const admit = (): Promise<void> => inSteps((fs) => this.#admission.admitAgain(fs, nodeId));
    // Share an attempt in progress, because two concurrent ones would lock each other out.
    const retry = this.#retries.getOrInsertComputed(nodeId, () =>
      this.#claims.take(nodeId, directory).then(admit),
    );
    await retry.finally(() => this.#retries.delete(nodeId));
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
        await this.#claims.lock(nodeId, directory);
        assertUnused(directory);
        await this.#asOwner((fs) =>
          this.#recorder.add(fs, { nodeId, directory }, membershipRecord),
        );
      } catch (error) {
        this.#forget(nodeId, directory);
        throw error;
      }
      this.#admission.register(nodeId, directory);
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
      await Promise.allSettled([this.#retries.get(nodeId)]);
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

  async close(): Promise<void> {
    this.#isClosed = true;
    await Promise.allSettled([this.#changing, ...this.#retries.values()]);
    await this.#removal.close();
    const footprint = this.#rollback === 'never' ? undefined : this.#footprint;
    if (this.#claims.size === this.#names.length) {
      if (this.#rollback === 'unless-used') footprint?.keepIfUsed();
      footprint?.removeFiles(this.#options.isRestored ? 'restoring' : 'founding');
      footprint?.restoreIdentities();
    }
    this.#claims.releaseAll();
    footprint?.removeDirectories();
  }

  #forget(nodeId: NodeId, directory: string): void {
    this.#claims.release(nodeId);
    this.#admission.nodes.delete(nodeId);
    this.#failures.delete(nodeId);
    removeIfEmpty(directory);
  }

  /**
   * Runs disk work, and aborts it if this process has lost all of its ownership claims. Another
   * process may then own the directories, and its files must not be changed.
   */
  #asOwner(work: (fs: FileSystem) => Generator<unknown>): Promise<void> {
    return inSteps(work, () => {
      this.#claims.check();
      this.#claims.assertAnyRemains([...this.#admission.nodes.keys()]);
    });
  }

  #enqueue(change: () => Promise<void>): Promise<void> {
    if (this.#isClosed) return Promise.reject(closed());
    const done = this.#changing.then(change);
    this.#changing = done.catch(() => undefined);
    return done;
  }
}

function closed(): RaftError {
  return new RaftError('RAFT_STOPPED', 'The cluster is closed. Create a new one.');
}
