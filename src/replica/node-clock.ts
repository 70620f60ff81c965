/**
 * The monotonic clock that all nodes of a run share, as one node has last read it. The core counts
 * whole ticks. Deadlines need the rest of the tick too.
 */

export interface NodeClockOptions {
  /** When this incarnation of the node began. Its ticks count from here. */
  readonly startedAtMs: number;
  readonly tickMs: number;
}

export class NodeClock {
  /**
   * The time since the last whole tick. The caller of a replica sets it before each turn and each
   * frame.
   */
  restMs = 0;
  readonly #options: NodeClockOptions;
  readonly #core: { readonly ticks: number };

  constructor(options: NodeClockOptions, core: { readonly ticks: number }) {
    this.#options = options;
    this.#core = core;
  }

  /** When the last whole tick ended. */
  get tickedMs(): number {
    return this.#options.startedAtMs + this.#core.ticks * this.#options.tickMs;
  }

  get nowMs(): number {
    return this.tickedMs + this.restMs;
  }
}
