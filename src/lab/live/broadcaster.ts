/**
 * The recording of a live cluster, for as long as somebody watches it.
 *
 * Who comes gets all that is remembered, and then what is new. When the last viewer has gone, the
 * recording goes on for a moment, because a page may only be loaded again.
 */
import { systemClock, type Timer } from '../../base/time/clock.js';
import type { RecordedEvent } from '../recording/recording.js';
import { Projector } from '../recording/scene.js';
import type { SeenCluster } from './live-cluster.js';
import { recordCluster } from './recorder.js';

/** So much of the recording is remembered. */
const rememberedMs = 300_000;
/** A recording of more events is cut to half. */
const eventsMax = 100_000;
/** How long the recording goes on when nobody watches. */
const patienceMs = 10_000;

export type Viewer = (events: readonly RecordedEvent[]) => void;

export interface BroadcasterOptions {
  /** Whether the recording goes on for as long as the broadcaster. */
  readonly isAlwaysRecording: boolean;
  /** Called some time after the last viewer has gone. */
  readonly onEmpty: () => void;
}

export class Broadcaster implements Disposable {
  readonly #cluster: SeenCluster;
  readonly #options: BroadcasterOptions;
  readonly #viewers = new Set<Viewer>();
  #recording = new Projector();
  #recorder: Disposable | undefined;
  #startedMs = 0;
  #patience: Timer | undefined;

  constructor(cluster: SeenCluster, options: BroadcasterOptions) {
    this.#cluster = cluster;
    this.#options = options;
  }

  /** Begins a recording, unless one is being made. Throws `RAFT_STOPPED` for a closed cluster. */
  start(): void {
    if (this.#recorder !== undefined) return;
    this.#recording = new Projector();
    this.#startedMs = systemClock.nowMs();
    this.#recorder = recordCluster(this.#cluster, { onEvents: (events) => this.#add(events) });
  }

  /** Shows the recording until disposed. Throws `RAFT_STOPPED` for a closed cluster. */
  show(viewer: Viewer): Disposable {
    this.#patience?.[Symbol.dispose]();
    this.start();
    viewer(this.#recording.events);
    this.#viewers.add(viewer);
    return { [Symbol.dispose]: () => this.#leave(viewer) };
  }

  /** When the recording began, on the clock of the machine. */
  get startedMs(): number {
    return this.#startedMs;
  }

  /** The time of the recording. */
  get nowMs(): number {
    return systemClock.nowMs() - this.#startedMs;
  }

  /** Adds something that happens now. If nobody records, it is forgotten. */
  add(updates: Update): void {
    if (this.#recorder !== undefined) this.#add([{ at: this.nowMs, ...updates } as RecordedEvent]);
  }

  [Symbol.dispose](): void {
    this.#patience?.[Symbol.dispose]();
    this.#recorder?.[Symbol.dispose]();
    this.#recorder = undefined;
    this.#viewers.clear();
    this.#recording = new Projector();
  }

  #add(events: readonly RecordedEvent[]): void {
    const { endsAt } = this.#recording;
    // An event that the controls have added may be newer than those of the recorder.
    const inOrder = events.map((event) => (event.at < endsAt ? { ...event, at: endsAt } : event));
    this.#recording.add(inOrder);
    for (const viewer of this.#viewers) viewer(inOrder);
    this.#forget();
  }

  #forget(): void {
    const { events, endsAt } = this.#recording;
    const [first] = events;
    const isLong = first !== undefined && first.at < endsAt - 1.2 * rememberedMs;
    if (!isLong && events.length <= eventsMax) return;
    const half = events[events.length >> 1]?.at ?? 0;
    const since = events.length > eventsMax ? half : endsAt - rememberedMs;
    this.#recording = new Projector(this.#recording.eventsFrom(since));
  }

  #leave(viewer: Viewer): void {
    if (!this.#viewers.delete(viewer) || this.#viewers.size > 0) return;
    const end = (): void => {
      if (!this.#options.isAlwaysRecording) this[Symbol.dispose]();
      this.#options.onEmpty();
    };
    this.#patience = systemClock.setTimer(patienceMs, end, { keepsAlive: false });
  }
}

type Update = RecordedEvent extends infer One
  ? One extends RecordedEvent
    ? Omit<One, 'at'>
    : never
  : never;
