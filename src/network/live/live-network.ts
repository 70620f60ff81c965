/**
 * Network fault injection for a running cluster, as seen from the application's thread.
 *
 * Frames on a healthy link go straight to their destination. Frames on a link with a fault pass
 * through the cluster's single `Router`, which drops, delays or holds them. `LiveNetwork` forwards
 * fault changes to that router, decides which thread it runs in, and moves it between threads
 * together with its faults and waiting frames:
 *
 *                         a rule exists, and no application callback is needed
 *     application thread ─────────────────────────────────────────────────────▶ router thread
 *                        ◀─────────────────────────────────────────────────────
 *                         a rule has a `content` function, or traffic is watched
 *
 * A dedicated thread keeps a busy application from delaying frames. Partitions alone do not need
 * one, because they let no frame through. An application callback must see each frame before it is
 * delivered, and cannot be moved to another thread, so the router then has to return to the
 * application's thread.
 */

import type { ActorId } from '../../actor/space.ts';
import type { Supervisor } from '../../actor/supervisor/supervisor.ts';
import type { Filled } from '../../base/options/options.ts';
import { nextTick, systemClock } from '../../base/time/clock.ts';
import { isDelivered, type ReleaseOptions } from '../installed.ts';
import { type CheckedFault, Installer } from '../installer.ts';
import { LocalRouter } from './local-router.ts';
import {
  type FrameReader,
  Router,
  type RouterHost,
  type RouterOptions,
  type RouterState,
  type SeenFrame,
} from './router.ts';
import type { Endpoint } from './router-links.ts';
import { RouterThread, type ThreadSpec } from './router-thread.ts';

export interface LiveNetworkOptions extends FrameReader {
  /** The component that starts the cluster's threads and owns the links between them. */
  readonly supervisor: Supervisor;
  /** The router's actor id, from `Supervisor.allocateRouter`. */
  readonly actor: ActorId;
  readonly seed: number | string;
  /** Returns how to start the router thread, or `undefined` if no such thread should be used. */
  readonly threadSpec: () => ThreadSpec | undefined;
  /** Called when faults or endpoints have changed, so that different links may be blocked. */
  readonly onChange: () => void;
  readonly onSeen: (seen: SeenFrame) => void;
}

export class LiveNetwork extends Installer {
  protected readonly participants: Record<Endpoint['group'], Set<string>> = {
    nodes: new Set(),
    clients: new Set(),
  };
  readonly #options: LiveNetworkOptions;
  readonly #routerOptions: RouterOptions;
  readonly #faults = new Map<number, CheckedFault>();
  /** Runs the router, either in this thread or in the router thread. */
  #host: LocalRouter | RouterThread;
  /** The router thread, started on first use. `failed` means that it could not be created. */
  #thread: RouterThread | 'failed' | undefined;
  #isWatched = false;
  #isClosed = false;

  constructor(options: LiveNetworkOptions) {
    super();
    const { space } = options.supervisor;
    this.#options = options;
    this.#routerOptions = {
      ...options,
      space,
      nowMs: systemClock.nowMs,
      onRuleChange: options.onChange,
    };
    this.#host = this.#localRouter();
  }

  /**
   * The router, for calls that change neither faults nor endpoints. Do not cache the result,
   * because the router may move to another thread.
   */
  get router(): Pick<RouterHost, 'call'> {
    return this.#host;
  }

  get hasFaults(): boolean {
    return this.#faults.size > 0;
  }

  add(fault: CheckedFault): number {
    // Move the router first. Links keep bypassing it while its thread starts, so the startup delay
    // cannot depose a leader.
    this.#placeRouter([...this.#faults.values(), fault]);
    const id = this.#host.call('add', fault);
    this.#faults.set(id, fault);
    this.#options.onChange();
    return id;
  }

  remove(id: number, options: Filled<ReleaseOptions>): void {
    this.#host.call('remove', id, options);
    this.#faults.delete(id);
    this.#options.onChange();
    this.#placeRouter();
  }

  protected has(id: number): boolean {
    return this.#faults.has(id);
  }

  heal(options?: ReleaseOptions): void {
    this.#host.call('heal', { deliver: isDelivered(options) });
    this.#faults.clear();
    this.#options.onChange();
  }

  /** Registers a node or a client. Its shared-memory links must already exist. */
  addEnd(end: Endpoint): void {
    if (this.#isClosed) return;
    this.#host.call('addEnd', end, this.#options.supervisor.linksOf(end.actor));
    this.participants[end.group].add(end.id);
    this.#options.onChange();
  }

  removeEnd(id: string): void {
    this.#host.call('removeEnd', id);
    for (const ids of Object.values(this.participants)) ids.delete(id);
    this.#options.onChange();
  }

  /**
   * Turns traffic watching on or off. While it is on, each routed frame is reported to `onSeen`.
   */
  setWatched(isWatched: boolean): void {
    this.#isWatched = isWatched;
    this.#placeRouter();
  }

  /**
   * Stops routing and drops all references to ring buffers. Faults can still be queried and
   * released afterwards.
   */
  async close(): Promise<void> {
    this.#isClosed = true;
    const isLost = this.#host instanceof RouterThread && !this.#host.isReady;
    const state = isLost ? undefined : this.#host.handOver();
    const links = { ends: state?.links.ends ?? [], buffers: [] };
    this.#host = this.#localRouter(state && { ...state, links, waiting: new Map() });
    if (typeof this.#thread === 'object') await this.#thread.close();
  }

  /** Moves the router to the thread that these faults require (see the diagram above). */
  #placeRouter(faults: readonly CheckedFault[] = [...this.#faults.values()]): void {
    if (this.#isClosed) return;
    // A fault without an `effect` is a partition.
    const rules = faults.filter((fault) => 'effect' in fault);
    const callsApplication =
      this.#isWatched || rules.some(({ content }) => typeof content === 'function');
    const host = this.#host;
    if (host instanceof RouterThread) {
      if (callsApplication) this.#host = this.#localRouter(host.handOver());
    } else if (host.isInTurn) nextTick(() => this.#placeRouter());
    else if (rules.length > 0 && !callsApplication) this.#moveToThread();
    const isUsed = faults.length > 0 || this.#host !== host;
    if (isUsed && this.#host instanceof LocalRouter) this.#host.start();
  }

  #moveToThread(): void {
    this.#thread ??= this.#startThread();
    if (typeof this.#thread !== 'object' || !this.#thread.isReady) return;
    this.#thread.takeOver(this.#host.handOver());
    this.#host = this.#thread;
  }

  #startThread(): RouterThread | 'failed' | undefined {
    const { threadSpec, supervisor, onChange } = this.#options;
    try {
      const spec = threadSpec();
      if (spec === undefined) return undefined;
      const thread = new RouterThread(spec, this.#routerOptions);
      if (!thread.isReady) warnOfNoThread('The thread did not start in time.');
      supervisor.onTurn = () => {
        if (thread.takeRuleChange()) onChange();
        return false;
      };
      return thread;
    } catch (error) {
      warnOfNoThread((error as Error).message);
      return 'failed';
    }
  }

  #localRouter(state?: RouterState): LocalRouter {
    return new LocalRouter(new Router(this.#routerOptions, state), this.#options.supervisor.loop);
  }
}

function warnOfNoThread(reason: string): void {
  const message =
    "Could not start the thread that applies network faults, so they run on the application's " +
    `thread, and messages are delayed while it is busy. ${reason}`;
  process.emitWarning(message, { code: 'RAFT_WORKER_FAILED' });
}
