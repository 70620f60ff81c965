/**
 * Shares one recording of a running cluster among all viewers of the dashboard or `balsa top`. A
 * recording is a stream of timestamped events (node status, log changes, messages, faults) that
 * `recorder.ts` produces.
 *
 * Recording starts with the first viewer. A new viewer receives the retained events, about the last
 * five minutes, and then each new event. After the last viewer leaves, recording continues for a
 * grace period, because the browser may only be reloading the page.
 */
import { systemClock, type Timer } from '../../base/time/clock.ts';
import type { RecordedEvent } from '../recording/recording.ts';
import { Projector } from '../recording/scene.ts';
import type { ObservedCluster } from './live-cluster.ts';
import { type ActiveRecording, recordCluster } from './recorder.ts';

/** How much of the recording is retained. */
const retentionMs = 300_000;
/** When the recording exceeds this many events, the older half is dropped. */
const eventsMax = 100_000;
/** How long recording continues after the last viewer leaves. */
const gracePeriodMs = 10_000;

export type Viewer = (events: readonly RecordedEvent[]) => void;

export interface BroadcasterOptions {
  /** Whether to keep recording without viewers, until the broadcaster is disposed. */
  readonly isAlwaysRecording: boolean;
  /** Called when the grace period after the last viewer's departure has elapsed. */
  readonly onEmpty: () => void;
}

export class Broadcaster implements Disposable {
  readonly #cluster: ObservedCluster;
  readonly #options: BroadcasterOptions;
  readonly #viewers = new Set<Viewer>();
  #recording = new Projector();
  #recorder: ActiveRecording | undefined;
  #startedMs = 0;
  #graceTimer: Timer | undefined;

  constructor(cluster: ObservedCluster, options: BroadcasterOptions) {
    this.#cluster = cluster;
    this.#options = options;
  }

  /** Starts recording, unless it is in progress. Throws `RAFT_STOPPED` if the cluster is closed. */
  start(): void {
    if (this.#recorder !== undefined) return;
    this.#recording = new Projector();
    this.#startedMs = systemClock.nowMs();
    this.#recorder = recordCluster(this.#cluster, { onEvents: (events) => this.#add(events) });
  }

  /**
   * Subscribes a viewer until the returned handle is disposed. Throws `RAFT_STOPPED` if the cluster
   * is closed.
   */
  show(viewer: Viewer): Disposable {
    this.#graceTimer?.[Symbol.dispose]();
    this.start();
    viewer(this.#recording.events);
    this.#viewers.add(viewer);
    return { [Symbol.dispose]: () => this.#leave(viewer) };
  }

  /** When the recording began, on the system clock. */
  get startedMs(): number {
    return this.#startedMs;
  }

  /** The time in ms since the recording began. */
  get nowMs(): number {
    return systemClock.nowMs() - this.#startedMs;
  }

  /** Adds events with the current time. They are dropped if no recording is in progress. */
  add(...updates: Update[]): void {
    if (this.#recorder === undefined) return;
    const at = this.nowMs;
    this.#add(updates.map((update) => ({ at, ...update }) as RecordedEvent));
  }

  /** Records an instantaneous fault that the status does not show, after all earlier events. */
  addFault(fault: string, text: string): void {
    this.#recorder?.flush();
    const event = { kind: 'fault', fault, text, nodes: [], links: [], isCut: false } as const;
    this.add({ ...event, isOver: false }, { ...event, isOver: true });
  }

  [Symbol.dispose](): void {
    this.#graceTimer?.[Symbol.dispose]();
    this.#recorder?.[Symbol.dispose]();
    this.#recorder = undefined;
    this.#viewers.clear();
    this.#recording = new Projector();
  }

  #add(events: readonly RecordedEvent[]): void {
    const { endsAt } = this.#recording;
    // Keep times monotonic: an event from `add` may be newer than the recorder's next batch.
    const inOrder = events.map((event) => (event.at < endsAt ? { ...event, at: endsAt } : event));
    this.#recording.add(inOrder);
    for (const viewer of this.#viewers) viewer(inOrder);
    this.#trim();
  }

  /** Drops the oldest events once the recording is too long or too large. */
  #trim(): void {
    const { events, endsAt } = this.#recording;
    const [first] = events;
    const isLong = first !== undefined && first.at < endsAt - 1.2 * retentionMs;
    if (!isLong && events.length <= eventsMax) return;
    const half = events[events.length >> 1]?.at ?? 0;
    const since = events.length > eventsMax ? half : endsAt - retentionMs;
    this.#recording = new Projector(this.#recording.eventsFrom(since));
  }

  #leave(viewer: Viewer): void {
    if (!this.#viewers.delete(viewer) || this.#viewers.size > 0) return;
    const end = (): void => {
      if (!this.#options.isAlwaysRecording) this[Symbol.dispose]();
      this.#options.onEmpty();
    };
    this.#graceTimer = systemClock.setTimer(gracePeriodMs, end, { keepsAlive: false });
  }
}

type Update = RecordedEvent extends infer One
  ? One extends RecordedEvent
    ? Omit<One, 'at'>
    : never
  : never;
