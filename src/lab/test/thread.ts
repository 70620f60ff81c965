/**
 * One thread of the program under test: a simulated client, and the surroundings of the code that
 * uses it. While it is paused, its timers, its answers and its unsent calls wait.
 */

import type { Prng } from '../../base/prng.js';
import type { Feature, FeatureObserver } from '../../base/runtime/simulated.js';
import type { EmbeddedClient } from '../../client/embedded-client.js';
import { clientFrame } from '../../protocol/frames.js';
import { SimClient, type SimClientOptions } from '../sim/client.js';
import type { SimFrame } from '../sim/inbox.js';
import type { End } from '../sim/wire.js';
import type { World } from '../sim/world.js';
import { inside, type SimulationContext } from './ambient/ambient.js';
import type { BegunCall } from './calls/call.js';
import { HeldCalls } from './calls/held-calls.js';

/** The options of a store that change how its calls end. */
export interface StoreSettings {
  readonly retry: boolean;
  readonly exactlyOnce: boolean;
  readonly requestTimeoutMs: number;
}

/** What a thread needs of the seed in which it runs. */
export interface ThreadHost {
  readonly world: World;
  activeAtMs: number;
  readonly unhandled: SimulationContext['unhandled'];
  readonly faults: {
    /** A thread is about to send or to hear something, or has got a lock, a lease or a claim. */
    moment(thread: SimThread, what: 'sends' | 'hears' | 'holds'): void;
    /** A thread reads its calendar for the first time, or the program uses its first TTL. */
    firstUse(thread: SimThread, name: 'clock-skew' | 'late-expiry'): void;
  };
  /** The store that the program gets if it opens one. */
  readonly open: (thread: SimThread, options: unknown, target: unknown) => unknown;
  readonly features: { observerOf(thread: SimThread, feature: Feature): FeatureObserver };
  addClient(thread: SimThread, settings: StoreSettings): SimClient;
  fail(error: unknown): void;
}

/** Even an immediate takes a while. Else a loop of them would keep every message from arriving. */
const immediateMs = 0.05;
/** The program's clock counts in parts of a ms that add up exactly. */
const partsPerMs = 1_024;
const news: ReadonlySet<number> = new Set([
  clientFrame.writeReply,
  clientFrame.partOfReply,
  clientFrame.lockNews,
  clientFrame.watch,
]);

export class SimThread extends SimClient implements SimulationContext {
  /** Of the store that `sim.run` gives. */
  readonly settings: StoreSettings;
  readonly held: HeldCalls = new HeldCalls(this.clock);
  lastCall: BegunCall | undefined;
  /** Whether that is a write which its store does not see through to a known outcome. */
  isLastCallUnsafe = false;
  /** How far its calendar is ahead. Absent until the program has looked at that. */
  skewMs: number | undefined;
  /** The locks and leases that it has. */
  holdings = 0;
  /** A key with a TTL may be a claim, which it can lose as it can lose a lock. */
  hasWrittenTtl = false;
  /** Whether such a write has succeeded. */
  hasClaimed = false;
  /** Whether one has that was more than a plain `set`. */
  hasWonClaim = false;
  /** The works of `sim.run` that have not ended. Each is given the error of a crash. */
  readonly runs: Set<(error: unknown) => void> = new Set();
  readonly calls: Set<BegunCall> = new Set();
  /** Those of features, such as `add` of a queue. They make calls of the store in turn. */
  readonly featureCalls: Set<BegunCall> = new Set();
  /** Timers of the program. Each says whether it is ref'd. */
  readonly timers: Set<{ readonly isRef: () => boolean }> = new Set();
  /** What the program has begun in the real world. */
  readonly outsides: Set<{ readonly what: string }> = new Set();
  /** The first of them is called, and dropped, before the next write leaves. */
  readonly beforeWrite: (() => void)[] = [];
  /** They are called, and dropped, as soon as no call is pending. */
  readonly whenIdle: (() => void)[] = [];
  hasCrashed = false;
  readonly #host: ThreadHost;
  /** By their settings. The thread itself is the first. */
  readonly #clients = new Map<string, SimClient>();
  /** What has become due during a pause, and has not run yet. */
  readonly #overdue: (() => void)[] = [];
  readonly #random: Prng;
  #cuts = new Set<{ speak: () => void }>();
  #pauses = 0;
  #silences = 0;
  #hasToldOfCalls = false;

  constructor(host: ThreadHost, self: End, options: SimClientOptions, settings: StoreSettings) {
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

  /** A counter of all its clients together. */
  count(name: 'pendingCalls' | 'readers'): number {
    let sum = 0;
    for (const { store } of this.#clients.values()) sum += store.counters[name];
    return sum;
  }

  /** Whether this actor is one of its clients. */
  owns(actor: number): boolean {
    for (const client of this.#clients.values()) if (client.actor === actor) return true;
    return false;
  }

  /** The client that has these settings. It is made if there is none. */
  storeWith(settings: StoreSettings): EmbeddedClient {
    const key = clientKey(settings);
    const client = this.#clients.get(key) ?? this.#host.addClient(this, settings);
    this.#clients.set(key, client);
    return client.store;
  }

  // ── what the program sees ──

  open(options: unknown, target: unknown): unknown {
    return this.#host.open(this, options, target);
  }

  observe(feature: unknown): FeatureObserver {
    return this.#host.features.observerOf(this, feature as Feature);
  }

  nowMs(): number {
    return Math.round(this.#host.world.time.nowMs() * partsPerMs) / partsPerMs;
  }

  wallClockMs(): number {
    if (this.skewMs === undefined) {
      this.skewMs = 0;
      this.#host.faults.firstUse(this, 'clock-skew');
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
      callback();
    });
    return {
      [Symbol.dispose]: () => {
        this.timers.delete(entry);
        timer[Symbol.dispose]();
      },
    };
  }

  stir(): void {
    this.#host.world.stir();
  }

  fail(error: unknown): void {
    this.#host.fail(error);
  }

  get unhandled(): SimulationContext['unhandled'] {
    return this.#host.unhandled;
  }

  /** It fails the seed even if it ends in time, which would depend on the real clock. */
  outside(what: string): Disposable {
    this.outsides.add({ what });
    return { [Symbol.dispose]: () => {} };
  }

  // ── faults ──

  /** Stops the thread until the result is called. Pauses may overlap. */
  pause(): () => void {
    const speak = this.silence();
    this.#pauses += 1;
    // Nobody waits for the nodes meanwhile, so they may rest. The next pass of a client ends that.
    for (const { actor } of this.#clients.values())
      this.#host.world.wiring.space.setWaiting(actor, false);
    return () => {
      this.#pauses -= 1;
      if (this.#pauses === 0) {
        // What it had made before the pause leaves before it hears anything.
        for (const client of this.#clients.values()) client.endTick();
        this.#catchUp();
        this.stir();
      }
      speak();
    };
  }

  /** Stops the thread for good, and costs it no lease. */
  halt(): void {
    this.#pauses += 1;
  }

  /** As `silence`, but it also holds for the threads that follow this one after a crash. */
  silenceName(): () => void {
    const cut = { speak: this.silence() };
    this.#cuts.add(cut);
    return () => {
      this.#cuts.delete(cut);
      cut.speak();
    };
  }

  /** Takes the place of a thread with the same name, which has crashed. */
  succeed(crashed: SimThread): void {
    this.skewMs = crashed.skewMs;
    this.#cuts = crashed.#cuts;
    for (const cut of this.#cuts) cut.speak = this.silence();
  }

  /** The nodes count it as gone until the result is called. */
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

  override endLeases(): void {
    super.endLeases();
    for (const client of this.#clients.values()) if (client !== this) client.endLeases();
  }

  /** A write is about to leave. */
  writes(): void {
    this.beforeWrite.shift()?.();
  }

  // ── what the world does with it ──

  override do(action: () => void): void {
    if (this.isPaused || this.#overdue.length > 0) this.#overdue.push(action);
    else this.#run(action);
  }

  override receive(frame: SimFrame): void {
    if (this.receives(frame)) super.receive(frame);
  }

  override endTick(): boolean {
    return this.hasUnsentCalls && this.sends(() => super.endTick());
  }

  /** A frame has come for one of its clients. False if nobody will read it. */
  receives(frame: SimFrame): boolean {
    if (this.hasCrashed) frame.settle();
    else if (news.has(frame.kind)) this.#host.faults.moment(this, 'hears');
    return !this.hasCrashed;
  }

  /** One of its clients has calls to send. False if they have to wait. */
  sends(send: () => boolean): boolean {
    if (!this.#hasToldOfCalls) this.#host.faults.moment(this, 'sends');
    this.#hasToldOfCalls = this.isPaused;
    return !this.isPaused && inside(this, send);
  }

  /** Each takes a step of its own. So ticks and promises run between two timers, as in Node.js. */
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

/** `exactlyOnce` needs no client of its own: the embedded one always does a write once. */
function clientKey({ retry, requestTimeoutMs }: StoreSettings): string {
  return `${retry} ${requestTimeoutMs}`;
}
