/**
 * The simulated cluster behind `balsa bench --virtual-time`.
 *
 * balsa's deterministic simulator is built to find bugs, so it normally adds random delays and
 * checks invariants. `BenchWorld` turns both off and uses the settings of a production cluster, so
 * that latency depends only on the network, disk and timers of the benchmark configuration (the
 * `Point`). It also emits leadership events, as a real `Cluster` does.
 */
import { RaftError } from '../../../src/base/errors.ts';
import {
  forwardsMax,
  partialBytesMin,
  raftOptionsOf,
  serialWindowOf,
} from '../../../src/cluster/node-spec.ts';
import { type ResolvedOptions, withDefaults } from '../../../src/cluster/options.ts';
import { SimClient } from '../../../src/lab/sim/client.ts';
import { SimulatedCluster } from '../../../src/lab/sim/cluster.ts';
import type { BlockingDisk } from '../../../src/lab/sim/disk/blocking-disk.ts';
import type { SimNode } from '../../../src/lab/sim/node.ts';
import type { ScenarioOptions } from '../../../src/lab/sim/scenario.ts';
import type { Machine } from '../../../src/protocol/custom-machine.ts';
import { failoverCandidate } from '../../../src/replica/failover.ts';
import { memoryBytesMax } from '../../../src/state-machine/memory/memory.ts';
import type { ClusterEvent } from '../../../src/status/event.ts';
import { entriesMaxDefault } from '../../../src/storage/memory/layout.ts';
import { clusterOptionsOf, resendIntervalOf } from '../cluster-options.ts';
import type { Point } from '../point.ts';

/**
 * How long a node or client takes to wake up. It is not 0, so a busy node cannot stop the clock.
 */
const wakeMs = 0.001;
/**
 * The ring buffer size of each link, large enough not to be a bottleneck. On real threads, delayed
 * frames wait in the router and take no space in the ring.
 */
const linkBytes = 2 ** 26;

export class BenchWorld extends SimulatedCluster {
  readonly listeners: Set<(event: ClusterEvent) => void> = new Set();
  elections = 0;
  readonly #point: Point;
  readonly #leaders = new Set<SimNode>();

  constructor(point: Point, seed: number, makeMachine: (() => Machine) | undefined) {
    const options = withDefaults({ ...clusterOptionsOf(point), seed });
    super({
      seed,
      nodes: options.nodes,
      clients: 0,
      clientsMax: point.clients + 1,
      machines: new Map(makeMachine && [['', makeMachine]]),
      options: scenarioOptionsOf(options),
      checksInvariants: false,
    });
    this.#point = point;
  }

  connect({ readsMemory }: { readonly readsMemory: boolean }): SimClient['store'] {
    const limits = { resendMs: resendIntervalOf(this.#point) };
    const options = { isMain: false, isNamed: true, readsMemory, limits, drawWakeMs: () => wakeMs };
    const id = `c${this.clients.length + 1}`;
    return this.addClient(id, (self) => new SimClient(this, self, options)).store;
  }

  /** Explains why the simulation has stopped before the end of the benchmark. */
  error(): RaftError {
    const { violation } = this;
    if (violation?.error instanceof RaftError) return violation.error;
    const reason = violation
      ? `the invariant '${violation.invariant}' was violated: ${violation.text}`
      : 'it ran out of events before the benchmark finished.';
    return new RaftError('RAFT_BROKEN_INVARIANT', `The simulation stopped because ${reason}`, {
      cause: violation?.error,
    });
  }

  setSyncMs(syncMs: number): void {
    for (const { disk } of this.nodes) (disk as BlockingDisk).slowMs = syncMs;
  }

  /**
   * Notifies the running nodes that `endedTerm` has no leader, and has one of them start an
   * election immediately.
   */
  callElection(endedTerm: number, candidate?: string): void {
    const running = this.nodes.filter(({ isUp, isPaused }) => isUp && !isPaused);
    const id =
      candidate ?? failoverCandidate(running.flatMap(({ booted }) => booted?.raft.status() ?? []));
    for (const node of running) {
      node.notify(({ raft }) => raft.leaderEnded(endedTerm, { campaigns: node.id === id }));
    }
  }

  /**
   * Announces a node's death promptly, as a real supervisor does. The base class delays or drops
   * some announcements in order to find bugs.
   */
  override announceDeath(endedTerm: number | undefined): void {
    super.announceDeath(undefined);
    for (const node of this.#leaders) if (!node.isUp) this.#leaders.delete(node);
    if (endedTerm !== undefined) this.time.setTimer(wakeMs, () => this.callElection(endedTerm));
  }

  /**
   * Called after each loop iteration of a node. Emits an event if the node gained or lost
   * leadership.
   */
  override turned(node: SimNode): void {
    super.turned(node);
    const { role, currentTerm: term = 0 } = node.booted?.raft ?? {};
    const isLeader = role === 'leader';
    if (isLeader === this.#leaders.has(node)) return;
    if (isLeader) this.elections += 1;
    if (isLeader) this.#leaders.add(node);
    else this.#leaders.delete(node);
    const kind = isLeader ? 'leader-elected' : 'leader-stepped-down';
    for (const listener of this.listeners)
      listener({ kind, nodeId: node.id, term, at: this.time.nowMs() });
  }
}

function scenarioOptionsOf(options: ResolvedOptions): ScenarioOptions {
  const { tickMs, entryBytesMax, logBytesMax, checkpointBytes, storeBytesMax } = options;
  const { sessionsMax, requestTimeoutMs, corruptionCheckMs } = options;
  return {
    ...raftOptionsOf(options),
    // Virtual time measures the protocol, and waking a node costs nothing in it.
    sparesPeers: false,
    ...{ tickMs, entryBytesMax, logBytesMax, checkpointBytes, storeBytesMax, partialBytesMin },
    ...{ sessionsMax, requestTimeoutMs, corruptionCheckMs, forwardsMax, wakeMs },
    ...{ controlBytes: linkBytes, bulkBytes: linkBytes, responseBytes: linkBytes },
    serialWindowMax: serialWindowOf(options),
    logEntriesMax: entriesMaxDefault,
    storeMemoryBytes: memoryBytesMax,
    latencyMs: { minMs: 0, maxMs: 0 },
    hasBlockingDisk: true,
  };
}
