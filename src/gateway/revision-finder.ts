/** Finds the revision at which a watch of another process begins (`RevisionTimeline`). */
import { sleep, systemClock } from '../clock.js';
import { RevisionTimeline } from '../replica/node/revision-timeline.js';
import { StoreReader } from '../store/reader.js';
import type { GatewayRecord } from './record.js';

const lookEveryMs = 5;

export class RevisionFinder {
  readonly #nodes: readonly { readonly timeline: RevisionTimeline; readonly store: StoreReader }[];
  readonly #tickMs: number;
  #caughtUp: Promise<void> | undefined;

  constructor({ timelines, stores, settings }: GatewayRecord) {
    this.#tickMs = settings.tickMs;
    this.#nodes = timelines.map((memory, slot) => ({
      timeline: new RevisionTimeline(memory),
      store: new StoreReader(stores.slice(slot, slot + 1)),
    }));
  }

  /** The newest revision that surely has no change which began after `atMs`. */
  async revisionAt(atMs: number): Promise<number> {
    this.#caughtUp ??= this.#catchUp();
    await this.#caughtUp;
    let revision = 0;
    for (const { timeline, store } of this.#nodes) {
      revision = Math.max(revision, timeline.revisionAt(atMs, store.newestRevision));
      // The time in a batch may be a tick behind.
      const { lastRun } = timeline;
      const isLater = lastRun !== undefined && lastRun.endMs + this.#tickMs < atMs;
      if (isLater) revision = Math.max(revision, lastRun.revision);
    }
    return revision;
  }

  /** Nodes that still apply the log of the last run would name a revision of long ago. */
  async #catchUp(): Promise<void> {
    while (this.#nodes.every(({ timeline }) => timeline.lastRun === undefined)) {
      await sleep(systemClock, lookEveryMs);
    }
  }
}
