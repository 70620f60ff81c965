/**
 * Finds the revision at which a watch from another process starts. This is part of the gateway, the
 * actor that serves such processes over a socket.
 *
 * A watch must include every change that starts after `watch` was called, but the gateway learns of
 * the call only later. The client therefore sends the time of the call on the computer's monotonic
 * clock, and this class looks it up in each node's `RevisionTimeline`, which maps times to
 * revisions. When in doubt, the result is too early rather than too late.
 */
import { type Clock, sleep } from '../../base/time/clock.ts';
import type { NodeMemories } from './node-memories.ts';

const pollEveryMs = 5;

export class RevisionFinder {
  readonly #nodes: NodeMemories;
  readonly #clock: Clock;
  readonly #tickMs: number;
  /** When the gateway started. The cluster's previous run had stopped by then. */
  readonly #startedAtMs: number;
  #caughtUp: Promise<void> | undefined;

  constructor(nodes: NodeMemories, clock: Clock, tickMs: number) {
    this.#clock = clock;
    this.#nodes = nodes;
    this.#tickMs = tickMs;
    this.#startedAtMs = clock.nowMs();
  }

  /**
   * Resolves to the newest revision that is certain to include no change that started after `atMs`.
   */
  async revisionAt(atMs: number): Promise<number> {
    this.#caughtUp ??= this.#catchUp();
    await this.#caughtUp;
    const { all, lastRun } = this.#nodes;
    // If `atMs` is after the end of the cluster's previous run, the result is at least that run's
    // last revision. `endMs` is a timestamp from the log, which can be up to one tick behind.
    const isLater =
      lastRun !== undefined && Math.min(lastRun.endMs + this.#tickMs, this.#startedAtMs) < atMs;
    let revision = isLater ? lastRun.revision : 0;
    for (const { timeline, store } of all) {
      revision = Math.max(revision, timeline.revisionAt(atMs, store.newestRevision));
    }
    return revision;
  }

  /**
   * Waits until a node has replayed the log of the previous run. Until then, the nodes would report
   * a revision that is far too old.
   */
  async #catchUp(): Promise<void> {
    while (this.#nodes.lastRun === undefined) await sleep(this.#clock, pollEveryMs);
  }
}
