/** The shared memory of the nodes that exist, as the supervisor has last sent it. */

import { collector } from '../../base/memory/collection.js';
import type { NodeId } from '../../raft/index.js';
import { RevisionTimeline } from '../../replica/node/revision-timeline.js';
import { StoreReader } from '../../state-machine/reader.js';
import type { EndedRun } from '../../state-machine/state.js';
import type { GatewayNodes } from './record.js';

export interface NodeMemory {
  readonly gauges: SharedArrayBuffer;
  readonly timeline: RevisionTimeline;
  readonly store: StoreReader;
  readonly storeMemory: SharedArrayBuffer | undefined;
}

export class NodeMemories {
  /** Reads the store of the leader. */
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

  /** The run before this one, once a node has applied all of it. */
  get lastRun(): EndedRun | undefined {
    for (const { timeline } of this.all) this.#lastRun ??= timeline.lastRun;
    return this.#lastRun;
  }

  /** `undefined`: the node is gone, or it has not started yet. */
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
    // The keys of a removed node are freed only when every thread has let go of them.
    if (freedBytes > 0) queueMicrotask(() => collector.atRest(freedBytes));
  }
}
