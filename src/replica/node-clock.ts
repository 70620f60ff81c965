/**
 * A node's latest reading of the monotonic clock that all nodes of a cluster share.
 *
 * The Raft core counts only whole ticks, but expiry times need more precision. `NodeClock`
 * therefore adds the time since the last tick. It never reads a real clock: the code that drives
 * the replica sets that remainder.
 */

export interface NodeClockOptions {
  /** When the node last started. Its ticks are counted from this time. */
  readonly startedAtMs: number;
  readonly tickMs: number;
}

export class NodeClock {
  /**
   * The time since the last whole tick. The replica's caller sets it before each loop iteration and
   * before each frame.
   */
  restMs = 0;
  readonly #options: NodeClockOptions;
  readonly #core: { readonly ticks: number };

  constructor(options: NodeClockOptions, core: { readonly ticks: number }) {
    this.#options = options;
    this.#core = core;
  }

  /** The time of the last whole tick. */
  get tickedMs(): number {
    return this.#options.startedAtMs + this.#core.ticks * this.#options.tickMs;
  }

  get nowMs(): number {
    return this.tickedMs + this.restMs;
  }
}
