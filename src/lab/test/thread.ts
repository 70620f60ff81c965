/**
 * `SimThread` models one process of the application under test in `simulate`: either the test
 * function or a client named in `sim.run`. It is not a real thread. It combines two roles:
 *
 * - a store client that is connected to the simulated cluster (`SimClient`);
 * - the `SimulationContext` of the application code, which supplies its virtual clocks, timers and
 *   random numbers.
 *
 * Faults act on it in two ways. While it is paused, its timers, incoming responses and unsent calls
 * are queued until it resumes. While it is silent, the nodes treat it as unreachable, so its leases
 * expire. A paused thread is also silent.
 */

import type { Prng } from '../../base/prng.ts';
import type { Feature, FeatureObserver } from '../../base/runtime/simulated.ts';
import type { EmbeddedClient } from '../../client/embedded-client.ts';
import { SimClient, type SimClientOptions } from '../sim/client.ts';
import type { SimFrame } from '../sim/inbox.ts';
import type { Endpoint } from '../sim/wire.ts';
import type { World } from '../sim/world.ts';
import { inside, type SimulationContext } from './ambient/ambient.ts';
import type { BegunCall } from './calls/call.ts';
import type { CallTraits } from './calls/call-traits.ts';
import type { ForgottenWork } from './calls/forgotten-work.ts';
import { HeldCalls } from './calls/held-calls.ts';
import type { EtcdTarget } from './stores/etcd-target.ts';
import type { StoreCluster } from './stores/store-cluster.ts';

/** The store options that affect how calls complete, and the store that the calls go to. */
export interface StoreSettings {
  readonly retry: boolean;
  readonly exactlyOnce: boolean;
  readonly requestTimeoutMs: number;
  /** Default: the main cluster. */
  readonly cluster?: StoreCluster | undefined;
  /** Set if the store has the limits of etcd. */
  readonly etcd?: EtcdTarget | undefined;
}

/** What a thread needs from the run that it belongs to. `TestBed` implements this. */
export interface ThreadHost {
  readonly world: World;
  activeAtMs: number;
  readonly unhandled: SimulationContext['unhandled'];
  readonly faults: {
    /**
     * Reports that a thread reads the wall clock for the first time, or that the application uses
     * its first TTL.
     */
    firstUse(thread: SimThread, subject: 'wall clock' | 'first TTL'): void;
  };
  /**
   * Whether it is the thread's turn to send. If not, its `stir` method is called when its turn
   * comes.
   */
  maySend(thread: SimThread): boolean;
  /** Returns the store that the application gets when it opens one. */
  readonly open: (thread: SimThread, options: unknown, target: unknown) => unknown;
  readonly features: { observerOf(thread: SimThread, feature: Feature): FeatureObserver };
  readonly work: ForgottenWork;
  addClient(thread: SimThread, settings: StoreSettings): SimClient;
  fail(error: unknown): void;
}

/**
 * The virtual duration of an immediate. Without it, a loop of immediates would keep time from
 * advancing and messages from arriving.
 */
const immediateMs = 0.05;
/**
 * The application's clock is rounded to 1/1,024 ms, so that floating-point sums of times are exact.
 */
const partsPerMs = 1_024;

export class SimThread extends SimClient implements SimulationContext {
  /** The settings of the store that `sim.run` provides. */
  readonly settings: StoreSettings;
  /** The calls that a `slow-call` fault is delaying. */
  readonly heldCalls: HeldCalls = new HeldCalls(this.clock);
  /** The most recent store call, with its kind (see `injection-points.ts`). */
  lastCall: { readonly kind: string; readonly traits: CallTraits; endedAtMs?: number } | undefined;
  /**
   * How far the thread's wall clock is ahead. `undefined` until the clock is first read or skewed.
   */
  skewMs: number | undefined;
  /** The number of locks and leases that the thread holds. */
  holdings = 0;
  /** Whether the thread has made a call that writes. */
  hasWritten = false;
  /**
   * Whether the application has acquired a lock, a lease, or a key with a TTL or a deadline. Such a
   * key may be a claim of ownership, which can be lost like a lock.
   */
  hasClaimed = false;
  /** One callback for each unfinished `sim.run`, which rejects that run if the thread crashes. */
  readonly runs: Set<(error: unknown) => void> = new Set();
  /** The pending store calls. */
  readonly calls: Set<BegunCall> = new Set();
  /** The pending calls to features, such as a queue's `add`, which in turn make store calls. */
  readonly featureCalls: Set<BegunCall> = new Set();
  /** The application's pending timers. */
  readonly timers: Set<{ readonly isRef: () => boolean }> = new Set();
  /** The real work, such as file reads, that the application has started. */
  readonly realWork: Set<{ readonly what: string }> = new Set();
  /** One-shot callbacks. The first is removed and called just before the next write is sent. */
  readonly beforeWrite: (() => void)[] = [];
  /** One-shot callbacks, which are all called as soon as no store call is pending. */
  readonly whenIdle: (() => void)[] = [];
  hasCrashed = false;
  /** The number of times that one of the application's timers has fired. */
  timersFired = 0;
  readonly #host: ThreadHost;
  /** The thread's clients, keyed by their settings. The first is the thread itself. */
  readonly #clients = new Map<string, SimClient>();
  /** The actions that became due during a pause and have not run yet. */
  readonly #overdue: (() => void)[] = [];
  readonly #random: Prng;
  /** The active silences from `silenceName`, in a set that is passed on after a crash. */
  #cuts = new Set<{ endSilence: () => void }>();
  #pauses = 0;
  /** Whether the callback of one of the application's timers is on the call stack. */
  #isInTimer = false;
  #silences = 0;

  constructor(
    host: ThreadHost,
    self: Endpoint,
    options: SimClientOptions,
    settings: StoreSettings,
  ) {
    super(host.world, self, options);
    this.#host = host;
    this.settings = settings;
    this.#clients.set(clientKey(settings), this);
    this.#random = host.world.prng.fork('Math.random').fork(self.actor);
  }

  get isPaused(): boolean {
    return this.#pauses > 0;
  }

  get isSilent(): boolean {
    return this.#silences > 0;
  }

  /** Returns the sum of a counter over all of the thread's clients. */
  count(name: 'pendingCalls' | 'readers'): number {
    let sum = 0;
    for (const { store } of this.#clients.values()) sum += store.counters[name];
    return sum;
  }

  /** Whether the actor id belongs to one of the thread's clients in that cluster. */
  owns(actor: number, world: World): boolean {
    for (const client of this.#clients.values())
      if (client.actor === actor && client.world === world) return true;
    return false;
  }

  /** Returns the thread's store with these settings, and creates a client for it if necessary. */
  storeWith(settings: StoreSettings): EmbeddedClient {
    const key = clientKey(settings);
    const client = this.#clients.getOrInsertComputed(key, () =>
      this.#host.addClient(this, settings),
    );
    return client.store;
  }

  // ── the simulation context that application code sees ──

  open(options: unknown, target: unknown): unknown {
    return this.#host.open(this, options, target);
  }

  observe(feature: unknown): FeatureObserver {
    const { features, work } = this.#host;
    return work.observing(this, features.observerOf(this, feature as Feature));
  }

  nowMs(): number {
    return Math.round(this.#host.world.time.nowMs() * partsPerMs) / partsPerMs;
  }

  calendarMs(): number {
    if (this.skewMs === undefined) {
      this.skewMs = 0;
      this.#host.faults.firstUse(this, 'wall clock');
    }
    return this.#host.world.host.calendarOffsetMs + this.skewMs + this.nowMs();
  }

  random(): number {
    return this.#random.next();
  }

  setTimer(delayMs: number, callback: () => void, isRef: () => boolean): Disposable {
    const entry = { isRef };
    this.timers.add(entry);
    const timer = this.clock.setTimer(delayMs || immediateMs, () => {
      this.timers.delete(entry);
      if (isRef()) this.#host.activeAtMs = this.nowMs();
      this.timersFired += 1;
      this.#isInTimer = true;
      try {
        callback();
      } finally {
        this.#isInTimer = false;
      }
    });
    return {
      [Symbol.dispose]: () => {
        this.timers.delete(entry);
        timer[Symbol.dispose]();
      },
    };
  }

  onPromise(id: number): void {
    if (this.#isInTimer) this.#host.work.timerPromises.add(id);
  }

  /** Makes the simulation run pending ticks and promise callbacks before time advances. */
  stir(): void {
    this.#host.world.requestFlush();
  }

  fail(error: unknown): void {
    this.#host.fail(error);
  }

  get unhandled(): SimulationContext['unhandled'] {
    return this.#host.unhandled;
  }

  /**
   * Records real work. The record is never removed: the run fails even if the work finishes in
   * time, because that would depend on the real clock.
   */
  outside(what: string): Disposable {
    this.realWork.add({ what });
    return { [Symbol.dispose]: () => {} };
  }

  // ── faults ──

  /** Pauses the thread, and returns a function that resumes it. Pauses may overlap. */
  pause(): () => void {
    const endSilence = this.silence();
    this.#pauses += 1;
    // A paused client is not waiting for the nodes, so they may become quiescent. The client
    // reverses this when it next runs.
    for (const { actor, world } of this.#clients.values())
      world.wiring.space.setWaiting(actor, false);
    return () => {
      this.#pauses -= 1;
      if (this.#pauses === 0) {
        // Send the calls that were made before the pause, before handling anything that arrived
        // during it.
        for (const client of this.#clients.values()) client.endTick();
        this.#catchUp();
        this.stir();
      }
      endSilence();
    };
  }

  /** Stops the thread permanently, without making it silent, so that it keeps its leases. */
  halt(): void {
    this.#pauses += 1;
  }

  /** Like `silence`, but also applies to any thread that replaces this one after a crash. */
  silenceName(): () => void {
    const cut = { endSilence: this.silence() };
    this.#cuts.add(cut);
    return () => {
      this.#cuts.delete(cut);
      cut.endSilence();
    };
  }

  /** Takes over the clock skew and the active cut-offs of the crashed thread with the same name. */
  takeOverFrom(crashed: SimThread): void {
    this.skewMs = crashed.skewMs;
    this.#cuts = crashed.#cuts;
    for (const cut of this.#cuts) cut.endSilence = this.silence();
  }

  /** Makes the nodes treat the thread as unreachable until the returned function is called. */
  silence(): () => void {
    this.#silences += 1;
    if (this.#silences === 1) this.#setSilent(true);
    return () => {
      this.#silences -= 1;
      if (this.#silences === 0) this.#setSilent(false);
    };
  }

  #setSilent(isSilent: boolean): void {
    for (const client of this.#clients.values()) client.setSilent(isSilent);
  }

  override revokeLeases(): void {
    super.revokeLeases();
    for (const client of this.#clients.values()) if (client !== this) client.revokeLeases();
  }

  /** Called just before a write is sent. */
  runBeforeWrite(): void {
    this.beforeWrite.shift()?.();
  }

  // ── called by the simulated cluster ──

  /** Runs an action as this thread's code, or queues it if the thread is paused or catching up. */
  override do(action: () => void): void {
    if (this.isPaused || this.#overdue.length > 0) this.#overdue.push(action);
    else this.#run(action);
  }

  override receive(frame: SimFrame): void {
    if (this.acceptFrame(frame)) super.receive(frame);
  }

  override endTick(): boolean {
    return this.hasUnsentCalls && this.trySend(() => super.endTick());
  }

  /**
   * Called when a frame arrives for one of the thread's clients. Discards the frame and returns
   * false if the thread has crashed.
   */
  acceptFrame(frame: SimFrame): boolean {
    if (this.hasCrashed) frame.freeCapacity();
    return !this.hasCrashed;
  }

  /**
   * Called when one of the thread's clients has calls to send. Runs `send`, or returns false if the
   * thread is paused or has to wait for its turn.
   */
  trySend(send: () => boolean): boolean {
    return !this.isPaused && this.#host.maySend(this) && inside(this, send);
  }

  /**
   * Runs the overdue actions, one per simulation step, so that ticks and promise callbacks run
   * between two timers, as in Node.js.
   */
  #catchUp(): void {
    if (this.#overdue.length === 0) return;
    this.#host.world.time.setTimer(0, () => {
      const action = this.isPaused ? undefined : this.#overdue.shift();
      if (action === undefined) return;
      this.#run(action);
      this.#catchUp();
    });
  }

  #run(action: () => void): void {
    this.stir();
    try {
      inside(this, action);
    } catch (error) {
      this.fail(error);
    }
    if (this.whenIdle.length === 0 || this.count('pendingCalls') > 0) return;
    for (const callback of this.whenIdle.splice(0)) callback();
  }
}

/**
 * Returns the key under which a thread caches its client for these settings. `exactlyOnce` matters
 * only for a store that imitates etcd, where it lowers the operation limit. The embedded client
 * never applies a write twice anyway.
 */
function clientKey({ retry, requestTimeoutMs, cluster, etcd }: StoreSettings): string {
  const limits = etcd && `${etcd.exactlyOnce} ${etcd.valueBytesMax}`;
  return `${retry} ${requestTimeoutMs} ${cluster?.position ?? 0} ${limits}`;
}
