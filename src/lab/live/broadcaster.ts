/**
 * The film of a live cluster, for as long as somebody watches it.
 *
 * Who comes gets all that is remembered, and then what is new. When the last viewer has gone, the
 * recording goes on for a moment, because a page may only be loaded again.
 */
import { systemClock, type Timer } from '../../clock.js';
import type { Cluster } from '../../cluster/cluster.js';
import type { Shot } from '../recording/recording.js';
import { Projector } from '../recording/scene.js';
import { recordCluster } from './recorder.js';

/** So much of the film is remembered. */
const rememberedMs = 300_000;
/** A film of more shots is cut to half. */
const shotsMax = 100_000;
/** How long the recording goes on when nobody watches. */
const patienceMs = 10_000;

export type Viewer = (shots: readonly Shot[]) => void;

export interface StudioOptions {
  /** Whether the recording goes on for as long as the studio. */
  readonly isAlwaysFilming: boolean;
  /** Called some time after the last viewer has gone. */
  readonly onEmpty: () => void;
}

export class Studio implements Disposable {
  readonly #cluster: Cluster;
  readonly #options: StudioOptions;
  readonly #viewers = new Set<Viewer>();
  #film = new Projector();
  #recording: Disposable | undefined;
  #startedMs = 0;
  #patience: Timer | undefined;

  constructor(cluster: Cluster, options: StudioOptions) {
    this.#cluster = cluster;
    this.#options = options;
  }

  /** Begins a film, unless one is being made. Throws `RAFT_STOPPED` for a closed cluster. */
  start(): void {
    if (this.#recording !== undefined) return;
    this.#film = new Projector();
    this.#startedMs = systemClock.nowMs();
    this.#recording = recordCluster(this.#cluster, { onShots: (shots) => this.#add(shots) });
  }

  /** Shows the film until disposed. Throws `RAFT_STOPPED` for a closed cluster. */
  show(viewer: Viewer): Disposable {
    this.#patience?.[Symbol.dispose]();
    this.start();
    viewer(this.#film.shots);
    this.#viewers.add(viewer);
    return { [Symbol.dispose]: () => this.#leave(viewer) };
  }

  /** When the film began, on the clock of the machine. */
  get startedMs(): number {
    return this.#startedMs;
  }

  /** The time of the film. */
  get nowMs(): number {
    return systemClock.nowMs() - this.#startedMs;
  }

  /** Adds something that happens now. If nobody films, it is forgotten. */
  add(news: News): void {
    if (this.#recording !== undefined) this.#add([{ at: this.nowMs, ...news } as Shot]);
  }

  [Symbol.dispose](): void {
    this.#patience?.[Symbol.dispose]();
    this.#recording?.[Symbol.dispose]();
    this.#recording = undefined;
    this.#viewers.clear();
    this.#film = new Projector();
  }

  #add(shots: readonly Shot[]): void {
    const { endsAt } = this.#film;
    // A shot that was added by hand may be newer than those of the recorder.
    const inOrder = shots.map((shot) => (shot.at < endsAt ? { ...shot, at: endsAt } : shot));
    this.#film.add(inOrder);
    for (const viewer of this.#viewers) viewer(inOrder);
    this.#forget();
  }

  #forget(): void {
    const { shots, endsAt } = this.#film;
    const [first] = shots;
    const isLong = first !== undefined && first.at < endsAt - 1.2 * rememberedMs;
    if (!isLong && shots.length <= shotsMax) return;
    const half = shots[shots.length >> 1]?.at ?? 0;
    const since = shots.length > shotsMax ? half : endsAt - rememberedMs;
    this.#film = new Projector(this.#film.shotsFrom(since));
  }

  #leave(viewer: Viewer): void {
    if (!this.#viewers.delete(viewer) || this.#viewers.size > 0) return;
    const end = (): void => {
      if (!this.#options.isAlwaysFilming) this[Symbol.dispose]();
      this.#options.onEmpty();
    };
    this.#patience = systemClock.setTimer(patienceMs, end, { keepsAlive: false });
  }
}

type News = Shot extends infer One ? (One extends Shot ? Omit<One, 'at'> : never) : never;
