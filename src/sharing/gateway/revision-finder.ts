/** Finds the revision at which a watch of another process begins (`RevisionTimeline`). */
import { type Clock, sleep } from '../../base/time/clock.js';
import type { NodeMemories } from './node-memories.js';

const lookEveryMs = 5;

export class RevisionFinder {
  readonly #nodes: NodeMemories;
  readonly #clock: Clock;
  readonly #tickMs: number;
  /** The last run had ended by then. */
  readonly #startedAtMs: number;
  #caughtUp: Promise<void> | undefined;

  constructor(nodes: NodeMemories, clock: Clock, tickMs: number) {
    this.#clock = clock;
    this.#nodes = nodes;
    this.#tickMs = tickMs;
    this.#startedAtMs = clock.nowMs();
  }

  /** The newest revision that surely has no change which began after `atMs`. */
  async revisionAt(atMs: number): Promise<number> {
    this.#caughtUp ??= this.#catchUp();
    await this.#caughtUp;
    const { all, lastRun } = this.#nodes;
    // The time in a batch may be a tick behind.
    const isLater =
      lastRun !== undefined && Math.min(lastRun.endMs + this.#tickMs, this.#startedAtMs) < atMs;
    let revision = isLater ? lastRun.revision : 0;
    for (const { timeline, store } of all) {
      revision = Math.max(revision, timeline.revisionAt(atMs, store.newestRevision));
    }
    return revision;
  }

  /** Nodes that still apply the log of the last run would name a revision of long ago. */
  async #catchUp(): Promise<void> {
    while (this.#nodes.lastRun === undefined) await sleep(this.#clock, lookEveryMs);
  }
}
