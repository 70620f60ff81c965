/**
 * Detects nodes whose replicated state has diverged from the rest of the cluster.
 *
 * Each node periodically reports a digest (hash) of its state at a log index. The monitor, which
 * runs on the thread that created the cluster, compares the digests for each index:
 *
 * - A node that differs from a majority is "outvoted". It is stopped permanently, and its directory
 *   is marked so that no later start uses it.
 * - If the nodes differ and no state has a majority, they are "disputed". Nobody can tell which
 *   state is right, so the nodes are reported but keep running.
 *
 * Both cases emit a `node-diverged` event.
 */
import type { Supervisor } from '../actor/supervisor/supervisor.ts';
import { RaftError } from '../base/errors.ts';
import { systemClock } from '../base/time/clock.ts';
import type { NodeId } from '../raft/index.ts';
import { DigestTally } from '../replica/corruption/digest-tally.ts';
import type { DigestNotice } from '../replica/node/node-notices.ts';
import type { ReplicaLimits } from '../replica/replica-options.ts';
import { MemoryView } from '../state-machine/memory/memory.ts';
import { withdrawState } from '../state-machine/memory/published.ts';
import type { ClusterEvent } from '../status/event.ts';
import { divergedError, withRepairAdvice } from '../storage/storage-error.ts';
import type { NodeDirectories } from './directories/node-directories.ts';
import type { ClusterMembers, MemberNode } from './members.ts';

interface MonitoredCluster {
  readonly members: ClusterMembers;
  readonly supervisor: Supervisor;
  readonly data: NodeDirectories | undefined;
  readonly closing: AbortSignal;
  emit(event: ClusterEvent): void;
  fail(nodeId: NodeId, error: unknown): void;
}

export class CorruptionMonitor {
  /** The schedule on which the nodes compute digests, or `undefined` if the check is disabled. */
  readonly schedule: ReplicaLimits['corruptionCheck'];
  /**
   * The number of log indexes at which several nodes' digests were compared. `#checkedIndex` is the
   * latest of these.
   */
  checks = 0;
  #checkedIndex = 0;
  /** Resolves when all outvoted nodes have stopped and their directories have been marked. */
  settled: Promise<unknown> = Promise.resolve();
  readonly #cluster: MonitoredCluster;
  readonly #tally = new DigestTally();
  readonly #divergenceErrors = new WeakMap<MemberNode, unknown>();
  /** The first index of the current run of checks in which no state had a majority. */
  #disputedSince: number | undefined;

  /** An `intervalMs` of 0 disables the check. */
  constructor(cluster: MonitoredCluster, intervalMs: number) {
    this.#cluster = cluster;
    const sinceMs = cluster.supervisor.space.clock.nowMs();
    this.schedule = intervalMs === 0 ? undefined : { intervalMs, sinceMs };
  }

  /** Returns the error that keeps an outvoted node from starting again, or `undefined`. */
  refusalOf(node: MemberNode): unknown {
    return this.#divergenceErrors.get(node);
  }

  /** Handles a digest that a node reported, and acts on the comparison at its index. */
  handleDigest(notice: DigestNotice): void {
    const { members, closing } = this.#cluster;
    if (closing.aborted) return;
    const { index, nodeId } = notice;
    const { agreeing, outvoted, disputed } = this.#tally.add(
      nodeId,
      notice,
      members.table.configuration,
    );
    for (const node of this.#nodes(outvoted)) this.#stop(node, index);
    if (index < this.#checkedIndex || agreeing.length + disputed.length === 0) return;
    if (index > this.#checkedIndex) this.checks += 1;
    this.#checkedIndex = index;
    for (const { board } of this.#nodes(agreeing)) board.isDiverged = false;
    if (disputed.length === 0) this.#disputedSince = undefined;
    else this.#reportDispute(disputed, index);
  }

  /**
   * Reports nodes that differ without a majority. If a running node has yet to send its digest, it
   * may still complete a majority, so the report is put off until the next check.
   */
  #reportDispute(disputed: readonly NodeId[], index: number): void {
    const { members, supervisor } = this.#cluster;
    this.#disputedSince ??= index;
    const isAwaited = (id: NodeId): boolean =>
      !disputed.includes(id) && supervisor.child(id).state === 'ready';
    if (index === this.#disputedSince && members.table.ids.some(isAwaited)) return;
    for (const { id: nodeId, board } of this.#nodes(disputed)) {
      if (board.isDiverged) continue;
      board.isDiverged = true;
      const at = systemClock.nowMs();
      this.#cluster.emit({ kind: 'node-diverged', nodeId, index, isStopped: false, at });
    }
  }

  /** Returns the nodes with these ids that are still members and have not been outvoted. */
  #nodes(ids: readonly NodeId[]): MemberNode[] {
    const { nodes } = this.#cluster.members;
    return nodes.filter((node) => ids.includes(node.id) && !this.#divergenceErrors.has(node));
  }

  /**
   * Takes an outvoted node out of service. Its state is withdrawn first, so that clients stop
   * reading it from shared memory.
   */
  #stop(node: MemberNode, index: number): void {
    const { supervisor, data } = this.#cluster;
    const { id: nodeId } = node;
    const error = withAdvice(divergedError(nodeId, index), data?.of(nodeId)?.directory);
    const memory = new MemoryView(node.storeMemory);
    this.#divergenceErrors.set(node, error);
    withdrawState(memory);
    this.#cluster.fail(nodeId, error);
    const end = async (): Promise<void> => {
      await supervisor.crash(nodeId, { restart: false });
      // The node may have published its state again in its last loop iteration.
      withdrawState(memory);
      const at = systemClock.nowMs();
      this.#cluster.emit({ kind: 'node-diverged', nodeId, index, isStopped: true, at });
      await data?.markDiverged(nodeId, index);
    };
    // If the mark cannot be written, the check will catch the node again after the next start.
    this.settled = Promise.allSettled([this.settled, end()]);
  }
}

function withAdvice(error: RaftError, directory: string | undefined): unknown {
  if (directory !== undefined) return withRepairAdvice(error, directory);
  const { code, message, details } = error;
  return new RaftError(code, `${message} Replace the node with replaceNode().`, { details });
}
