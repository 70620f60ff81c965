/**
 * The network of a live cluster, as the program's thread sees it. It decides where the one router
 * runs, and moves it with all its faults and frames:
 *
 *                      there is a rule, and no function to call
 *     program's thread ───────────────────────────────────────────▶ its own thread
 *                      ◀───────────────────────────────────────────
 *                      there is a `content` function, or a viewer
 *
 * In its own thread a busy program cannot hold frames up. Partitions alone need no thread, because
 * they let no frame through. A function of the program must see a frame before it arrives, and
 * cannot leave its thread.
 */
import type { ActorId } from '../../actor/space.js';
import type { Supervisor } from '../../actor/supervisor/supervisor.js';
import { nextTick, systemClock } from '../../base/time/clock.js';
import { isDelivered, type ReleaseOptions } from '../installed.js';
import { type CheckedFault, Installer } from '../installer.js';
import { LocalRouter } from './local-router.js';
import {
  type FrameReader,
  Router,
  type RouterHost,
  type RouterOptions,
  type RouterState,
  type SeenFrame,
} from './router.js';
import type { End } from './router-links.js';
import { RouterThread, type ThreadSpec } from './router-thread.js';

export interface LiveNetworkOptions extends FrameReader {
  readonly supervisor: Supervisor;
  /** From `Supervisor.allocateRouter`. */
  readonly actor: ActorId;
  readonly seed: number | string;
  /** How to start the router's thread; `undefined` if it is to have none. */
  readonly threadSpec: () => ThreadSpec | undefined;
  /** Faults or ends have changed, so other links may be blocked. */
  readonly onChange: () => void;
  readonly onSeen: (seen: SeenFrame) => void;
}

export class LiveNetwork extends Installer {
  protected readonly participants: Record<End['group'], Set<string>> = {
    nodes: new Set(),
    clients: new Set(),
  };
  readonly #options: LiveNetworkOptions;
  readonly #routerOptions: RouterOptions;
  readonly #faults = new Map<number, CheckedFault>();
  #host: LocalRouter | RouterThread;
  /** `failed`: the system has refused a thread. */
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
      onRuleTurned: options.onChange,
    };
    this.#host = this.#localRouter();
  }

  /** For the calls that change neither faults nor ends. Do not keep it. */
  get router(): Pick<RouterHost, 'call'> {
    return this.#host;
  }

  get hasFaults(): boolean {
    return this.#faults.size > 0;
  }

  add(fault: CheckedFault): number {
    // The links stay express while the thread starts, so the start deposes no leader.
    this.#place([...this.#faults.values(), fault]);
    const id = this.#host.call('add', fault);
    this.#faults.set(id, fault);
    this.#options.onChange();
    return id;
  }

  remove(id: number, options: Required<ReleaseOptions>): void {
    this.#host.call('remove', id, options);
    this.#faults.delete(id);
    this.#options.onChange();
    this.#place();
  }

  protected has(id: number): boolean {
    return this.#faults.has(id);
  }

  heal(options?: ReleaseOptions): void {
    this.#host.call('heal', { deliver: isDelivered(options) });
    this.#faults.clear();
    this.#options.onChange();
  }

  /** Call it when the links of the end exist. */
  addEnd(end: End): void {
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

  /** While it is watched, each routed frame passes `onSeen`. */
  setWatched(isWatched: boolean): void {
    this.#isWatched = isWatched;
    this.#place();
  }

  /** Routes no more, and lets go of all rings. Faults can still be asked for and released. */
  async close(): Promise<void> {
    this.#isClosed = true;
    const isLost = this.#host instanceof RouterThread && !this.#host.isReady;
    const state = isLost ? undefined : this.#host.handOver();
    const links = { ends: state?.links.ends ?? [], buffers: [] };
    this.#host = this.#localRouter(state && { ...state, links, waiting: new Map() });
    if (typeof this.#thread === 'object') await this.#thread.close();
  }

  /** Brings the router to where these faults need it. */
  #place(faults: readonly CheckedFault[] = [...this.#faults.values()]): void {
    if (this.#isClosed) return;
    const rules = faults.filter((fault) => 'effect' in fault);
    const callsProgram =
      this.#isWatched || rules.some(({ content }) => typeof content === 'function');
    const host = this.#host;
    if (host instanceof RouterThread) {
      if (callsProgram) this.#host = this.#localRouter(host.handOver());
    } else if (host.isInTurn) nextTick(() => this.#place());
    else if (rules.length > 0 && !callsProgram) this.#moveToThread();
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
      if (!thread.isReady) warnOfNoThread('it did not start in time');
      supervisor.onTurn = () => {
        if (thread.takeRuleTurn()) onChange();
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
  const message = `network faults have no thread of their own, so a busy program delays messages: ${reason}`;
  process.emitWarning(message, { code: 'RAFT_WORKER_FAILED' });
}
