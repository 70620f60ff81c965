/**
 * The supervisor's side of the corruption check: it compares the digests of the nodes, reports a
 * difference, and stops a node that differs from the majority for good.
 *
 * Without a majority for one state nobody knows which is right, and no node is stopped.
 */
import type { Supervisor } from '../actor/supervisor/supervisor.js';
import { RaftError } from '../base/errors.js';
import { systemClock } from '../base/time/clock.js';
import type { NodeId } from '../raft/index.js';
import { DigestTally } from '../replica/corruption/digest-tally.js';
import type { DigestNotice } from '../replica/node/node.js';
import type { ReplicaLimits } from '../replica/parts.js';
import { MemoryView } from '../state-machine/memory/memory.js';
import { withdrawState } from '../state-machine/memory/published.js';
import type { ClusterEvent } from '../status/event.js';
import { diverged, withRepair } from '../storage/storage-error.js';
import type { NodeDirectories } from './directories/node-directories.js';
import type { ClusterMembers, MemberNode } from './members.js';

interface MonitoredCluster {
  readonly members: ClusterMembers;
  readonly supervisor: Supervisor;
  readonly data: NodeDirectories | undefined;
  readonly closing: AbortSignal;
  emit(event: ClusterEvent): void;
  fail(nodeId: NodeId, error: unknown): void;
}

export class CorruptionMonitor {
  /** When the nodes compute digests. */
  readonly schedule: ReplicaLimits['corruptionCheck'];
  /** Indexes at which the digests of several nodes were compared, and the newest of them. */
  checks = 0;
  #checkedIndex = 0;
  /** Resolves when the nodes that were outvoted have ended, and their directories say so. */
  settled: Promise<unknown> = Promise.resolve();
  readonly #cluster: MonitoredCluster;
  readonly #tally = new DigestTally();
  readonly #refusals = new WeakMap<MemberNode, unknown>();
  /** The index from which on nodes have differed without a majority. */
  #disputedSince: number | undefined;

  /** `intervalMs` is 0 for no check. */
  constructor(cluster: MonitoredCluster, intervalMs: number) {
    this.#cluster = cluster;
    const sinceMs = cluster.supervisor.space.clock.nowMs();
    this.schedule = intervalMs === 0 ? undefined : { intervalMs, sinceMs };
  }

  /** Why this node must not start again, if it was outvoted. */
  refusalOf(node: MemberNode): unknown {
    return this.#refusals.get(node);
  }

  hear(notice: DigestNotice): void {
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
    else this.#noteDispute(disputed, index);
  }

  /** A node that runs may still make a majority, so it gets time until the next check. */
  #noteDispute(disputed: readonly NodeId[], index: number): void {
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

  /** Those that still exist, and were not stopped. */
  #nodes(ids: readonly NodeId[]): MemberNode[] {
    const { nodes } = this.#cluster.members;
    return nodes.filter((node) => ids.includes(node.id) && !this.#refusals.has(node));
  }

  #stop(node: MemberNode, index: number): void {
    const { supervisor, data } = this.#cluster;
    const { id: nodeId } = node;
    const error = withAdvice(diverged(nodeId, index), data?.of(nodeId)?.directory);
    const memory = new MemoryView(node.storeMemory);
    this.#refusals.set(node, error);
    withdrawState(memory);
    this.#cluster.fail(nodeId, error);
    const end = async (): Promise<void> => {
      await supervisor.crash(nodeId, { restart: false });
      // It may have published more in its last turn.
      withdrawState(memory);
      const at = systemClock.nowMs();
      this.#cluster.emit({ kind: 'node-diverged', nodeId, index, isStopped: true, at });
      await data?.markDiverged(nodeId, index);
    };
    // If its disk takes no mark, the check after the next start finds the node again.
    this.settled = Promise.allSettled([this.settled, end()]);
  }
}

function withAdvice(error: RaftError, directory: string | undefined): unknown {
  if (directory !== undefined) return withRepair(error, directory);
  const { code, message, details } = error;
  return new RaftError(code, `${message}. Replace the node with \`replaceNode\``, { details });
}
