/**
 * Records the state of simulated nodes for people who inspect a run: as events for the dashboard,
 * which a `Probe` collects, and as remarks about leader changes in the text trace. The recorder
 * only reads the nodes, so it has no effect on the run.
 */

import type { SimNode } from './node.ts';
import type { Probe } from './recording/probe.ts';
import type { Trace } from './trace.ts';
import type { VirtualTime } from './virtual-time.ts';

export class NodeRecorder {
  readonly #time: VirtualTime;
  readonly #trace: Trace;
  readonly #probe: Probe | undefined;
  /** The nodes that were leaders when last seen. Used only to trace leader changes. */
  readonly #leading = new Set<string>();

  constructor(time: VirtualTime, trace: Trace, probe: Probe | undefined) {
    this.#time = time;
    this.#trace = trace;
    this.#probe = probe;
  }

  /** Lets the probe, if there is one, record the current state of a node. */
  record({ id, booted, isPaused, isRefused, storage }: SimNode): void {
    const probe = this.#probe;
    if (probe === undefined) return;
    const state = booted === undefined ? 'down' : isPaused ? 'paused' : 'running';
    const failure = isRefused ? 'its storage failed' : undefined;
    const log = booted && storage?.log;
    probe.inspect(this.#time.nowMs(), { id, state, booted, log, failure });
  }

  /** Adds a remark to the trace if the node has gained or lost leadership since the last call. */
  traceLeadership({ id, booted }: SimNode): void {
    const { role, currentTerm } = booted?.raft ?? {};
    const isLeading = role === 'leader';
    if (isLeading === this.#leading.has(id)) return;
    if (isLeading) this.#leading.add(id);
    else this.#leading.delete(id);
    const text = isLeading
      ? `${id} becomes the leader in term ${currentTerm}`
      : `${id} is no longer the leader`;
    this.#trace.remark(this.#time.nowMs(), text);
  }
}
