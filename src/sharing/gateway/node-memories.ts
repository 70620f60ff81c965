/**
 * Gives the gateway, the socket server for clients in other processes, access to the shared memory
 * of each Raft node: its keys and values, its status counters (gauges), and its timeline, which
 * maps times to revisions. The gateway can thus serve reads and status queries without messaging
 * the nodes. The supervisor, which starts the cluster's threads, sends a new set of buffers
 * whenever a node is added or removed.
 */

import { collector } from '../../base/memory/collection.ts';
import type { NodeId } from '../../raft/index.ts';
import { RevisionTimeline } from '../../replica/node/revision-timeline.ts';
import { StoreReader } from '../../state-machine/reader.ts';
import type { EndedRun } from '../../state-machine/state.ts';
import type { GatewayNodes } from './startup-record.ts';

export interface NodeMemory {
  readonly gauges: SharedArrayBuffer;
  readonly timeline: RevisionTimeline;
  readonly store: StoreReader;
  readonly storeMemory: SharedArrayBuffer | undefined;
}

export class NodeMemories {
  /** Reads keys from the leader's memory. */
  readonly reader: StoreReader;
  #nodes = new Map<NodeId, NodeMemory>();
  #lastRun: EndedRun | undefined;

  constructor(nodes: GatewayNodes, clock: { nowMs(): number }) {
    this.reader = new StoreReader([], clock);
    this.replace(nodes);
  }

  get all(): Iterable<NodeMemory> {
    return this.#nodes.values();
  }

  /**
   * The state in which the cluster's previous run (from start to stop) left the store. `undefined`
   * until a node has applied that run's whole log.
   */
  get lastRun(): EndedRun | undefined {
    for (const { timeline } of this.all) this.#lastRun ??= timeline.lastRun;
    return this.#lastRun;
  }

  /**
   * Returns a node's memory, or `undefined` if the node has been removed or has not started yet.
   */
  of(id: NodeId): NodeMemory | undefined {
    return this.#nodes.get(id);
  }

  replace({ all, stores, lastRun }: GatewayNodes): void {
    this.#lastRun ??= lastRun;
    let freedBytes = 0;
    for (const [id, { storeMemory }] of this.#nodes) {
      if (!all.some((node) => node.id === id)) freedBytes += storeMemory?.byteLength ?? 0;
    }
    this.#nodes = new Map();
    for (const { id, slot, gauges, timeline } of all) {
      const store = new StoreReader(stores.slice(slot, slot + 1));
      this.#nodes.set(id, {
        gauges,
        store,
        storeMemory: stores[slot],
        timeline: new RevisionTimeline(timeline),
      });
    }
    this.reader.open(stores);
    // A removed node's memory is freed only after every thread has garbage collected its reference.
    if (freedBytes > 0) queueMicrotask(() => collector.collectWhenIdle(freedBytes));
  }
}
