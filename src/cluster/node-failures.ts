/**
 * Tracks the nodes of a running cluster that cannot serve, and the disk faults injected into nodes.
 *
 * A node fails when it cannot open or write its storage. A state machine that cannot be loaded, a
 * lost directory lock and a diverged state are treated in the same way. `NodeFailures` records the
 * error, publishes it to clients in shared memory, emits `storage-failed`, and stops the node. The
 * node stays down until it is restarted explicitly.
 *
 * A failure belongs to one incarnation of a node, which is one run from start to exit. The record
 * is kept until a later incarnation is ready.
 */

import type { Supervisor } from '../actor/supervisor/supervisor.ts';
import { type ErrorRecord, unpackError } from '../base/errors.ts';
import { systemClock } from '../base/time/clock.ts';
import { FailureBoard } from '../client/routing/failure-board.ts';
import type { NodeId } from '../raft/index.ts';
import { hasQuorum } from '../raft/quorum.ts';
import type { StorageNotice } from '../replica/node/failed-node.ts';
import type { ClusterEvent } from '../status/event.ts';
import type { DiskFaults } from '../storage/file-system/faulty.ts';
import { withRecoveryAdvice } from '../storage/storage-error.ts';
import type { NodeDirectories } from './directories/node-directories.ts';
import type { ClusterMembers } from './members.ts';

/** The storage error that stopped one incarnation of a node. */
interface StorageFailure {
  readonly incarnation: number;
  readonly code: string;
  readonly message: string;
  readonly error: Error;
}

/** The parts of `Assembly` that `NodeFailures` uses. */
interface FailureParts {
  readonly supervisor: Supervisor;
  readonly members: ClusterMembers;
  readonly data: NodeDirectories | undefined;
  readonly isClosing: boolean;
  emit(event: ClusterEvent): void;
}

export class NodeFailures {
  /** The disk faults injected into each node. They are cleared when the node starts again. */
  readonly diskFaults: Map<NodeId, DiskFaults> = new Map();
  readonly #assembly: FailureParts;
  readonly #failures = new Map<NodeId, StorageFailure>();
  /** Publishes node failures in shared memory, so that clients see them immediately. */
  readonly #board: FailureBoard;

  constructor(assembly: FailureParts) {
    this.#assembly = assembly;
    this.#board = new FailureBoard(assembly.members.failures, assembly.members.table);
  }

  get(nodeId: NodeId): StorageFailure | undefined {
    return this.#failures.get(nodeId);
  }

  has(nodeId: NodeId): boolean {
    return this.#failures.has(nodeId);
  }

  /** Discards the recorded failure and the disk faults of a node that is about to be removed. */
  forget(nodeId: NodeId): void {
    this.#board.clear(nodeId);
    this.#failures.delete(nodeId);
    this.diskFaults.delete(nodeId);
  }

  /** Whether the nodes that are not known to have failed are a majority. */
  get hasMajority(): boolean {
    return hasQuorum(this.#assembly.members.table.configuration, (id) => !this.has(id));
  }

  /** Throws unless a majority of the nodes can serve. */
  async assertMajorityCanServe(): Promise<void> {
    const { ids, configuration } = this.#assembly.members.table;
    const startErrors = await this.startErrorsOf(ids);
    const [first] = startErrors.values();
    if (!hasQuorum(configuration, (id) => !startErrors.has(id))) throw withRecoveryAdvice(first);
  }

  /**
   * Checks whether each node could open its storage and its state machines, and stops the nodes
   * that could not. Resolves to their errors.
   */
  async startErrorsOf(ids: readonly NodeId[]): Promise<Map<NodeId, Error>> {
    const { supervisor, members } = this.#assembly;
    const startErrors = await Promise.all(
      ids.map(async (nodeId) => {
        const child = supervisor.child(nodeId);
        const error = (await child.call('refusal').catch(() => undefined)) as unknown;
        if (error !== undefined && members.table.withId(nodeId) !== undefined) {
          const { incarnation } = child;
          this.handleStorageFailure({ nodeId, incarnation, error: error as ErrorRecord });
        }
        const failure = this.#failures.get(nodeId);
        // Wait until the node is down, so that a caller who gets this error finds it down.
        if (failure !== undefined) await supervisor.crash(nodeId, { restart: false });
        return failure === undefined ? [] : [[nodeId, failure.error] as const];
      }),
    );
    return new Map(startErrors.flat());
  }

  /**
   * Injects faults into a node's disk. Resolves to false if the node has no disk. Rejects with
   * `RAFT_NODE_DOWN`.
   */
  async failDisk(nodeId: NodeId, faults: DiskFaults): Promise<boolean> {
    const child = this.#assembly.supervisor.child(nodeId);
    const { incarnation } = child;
    const hadFailed = this.#hasFailed(nodeId, incarnation);
    try {
      if (!(await child.call('failDisk', [faults]))) return false;
    } catch (error) {
      // A fault that strikes immediately may stop the node before its response arrives.
      if (hadFailed || !this.#hasFailed(nodeId, incarnation)) throw error;
    }
    const { seed: _, ...kinds } = faults;
    const activeFaults = Object.entries(kinds).filter(([, value]) => value !== undefined);
    if (activeFaults.length === 0) this.diskFaults.delete(nodeId);
    else this.diskFaults.set(nodeId, Object.fromEntries(activeFaults));
    return true;
  }

  /**
   * Records and reports a storage failure, and stops the node. The node is not restarted
   * automatically.
   */
  handleStorageFailure(notice: Omit<StorageNotice, 'kind'>): void {
    const { members, data } = this.#assembly;
    const { nodeId, incarnation } = notice;
    if (this.#hasFailed(nodeId, incarnation)) return;
    const error = unpackError(notice.error);
    const { code = 'RAFT_STORAGE_FAILED', message } = notice.error;
    this.#failures.set(nodeId, { incarnation, code, message, error });
    data?.checkClaims();
    this.#board.set({ nodeId, code, message });
    if (notice.error.details?.['divergedAt']) members.node(nodeId).board.isDiverged = true;
    this.#assembly.emit({ kind: 'storage-failed', nodeId, code, message, at: systemClock.nowMs() });
    this.#stopIfFailed(nodeId);
  }

  /** Called when a node starts, before it is ready. */
  handleStarted(nodeId: NodeId): void {
    this.#board.clear(nodeId);
    this.diskFaults.delete(nodeId);
  }

  /** Discards the failure of an earlier incarnation, or stops the node if this one has failed. */
  handleReady(nodeId: NodeId, incarnation: number): void {
    if (!this.#hasFailed(nodeId, incarnation)) this.#failures.delete(nodeId);
    this.#stopIfFailed(nodeId);
  }

  /** Tells the clients that the supervisor no longer restarts a node. */
  handleGivenUp(nodeId: NodeId): void {
    const message =
      `${nodeId} crashed more often than the 'restart' option allows, and will not be ` +
      'restarted automatically. Fix the cause of the crashes, and then call restart().';
    this.#board.set({ nodeId, code: 'RAFT_NODE_DOWN', message });
  }

  #hasFailed(nodeId: NodeId, incarnation: number): boolean {
    return this.#failures.get(nodeId)?.incarnation === incarnation;
  }

  /**
   * Stops a node whose storage has failed, but only once the node is ready. That way, the caller
   * who started the node gets the storage error instead of a report that its thread died.
   */
  #stopIfFailed(nodeId: NodeId): void {
    const { supervisor, isClosing } = this.#assembly;
    const { state, incarnation } = supervisor.child(nodeId);
    if (state !== 'ready' || !this.#hasFailed(nodeId, incarnation) || isClosing) return;
    void supervisor.crash(nodeId, { restart: false });
  }
}
