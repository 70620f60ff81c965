/**
 * One thread of the program under test: a simulated client, and the surroundings of the code that
 * uses it. While it is paused, its timers, its answers and its unsent calls wait.
 */
import type { Prng } from '../../prng.js';
import { clientFrame } from '../../protocol/frames.js';
import { SimClient, type SimClientOptions } from '../sim/client.js';
import type { SimFrame } from '../sim/inbox.js';
import type { End } from '../sim/wire.js';
import type { World } from '../sim/world.js';
import { inside, type Surroundings } from './ambient/ambient.js';

/** A call of the store that has no answer yet. */
export interface PendingCall {
  readonly method: string;
  readonly args: readonly unknown[];
  readonly begunAt: number;
  /** When its own `timeoutMs` ends, in virtual ms. 0 if it has none. */
  readonly untilMs: number;
}

/** What a thread needs of the seed in which it runs. */
export interface ThreadHost {
  readonly world: World;
  activeAtMs: number;
  /** The thread is about to send calls, or to hear something. */
  readonly onMoment: (thread: SimThread) => void;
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

export class SimThread extends SimClient implements Surroundings {
  /** How often it has sent or heard something. */
  moments = 0;
  /** The locks and leases that it has. */
  holdings = 0;
  /** The works of `sim.run` that have not ended. Each is given the error of a crash. */
  readonly runs: Set<(error: unknown) => void> = new Set();
  readonly calls: Set<PendingCall> = new Set();
  /** Timers of the program. Each says whether it is ref'd. */
  readonly timers: Set<{ readonly isRef: () => boolean }> = new Set();
  /** What the program has begun in the real world. */
  readonly outsides: Set<{ readonly what: string }> = new Set();
  /** The first of them is called, and dropped, before the next write leaves. */
  readonly beforeWrite: (() => void)[] = [];
  /** They are called, and dropped, as soon as no call is pending. */
  readonly whenIdle: (() => void)[] = [];
  /** The longest `timeoutMs` and `ttlMs` that the program has stated. */
  readonly longest = { timeoutMs: 0, ttlMs: 0 };
  hasCrashed = false;
  readonly #host: ThreadHost;
  readonly #random: Prng;
  #cuts = new Set<{ speak: () => void }>();
  #pauses = 0;
  #silences = 0;
  #hasToldOfCalls = false;

  constructor(host: ThreadHost, self: End, options: SimClientOptions) {
    super(host.world, self, options);
    this.#host = host;
    this.#random = host.world.prng.fork('Math.random').fork(self.actor);
  }

  get isPaused(): boolean {
    return this.#pauses > 0;
  }

  get isSilent(): boolean {
    return this.#silences > 0;
  }

  // ── what the program sees ──

  nowMs(): number {
    return Math.round(this.#host.world.time.nowMs() * partsPerMs) / partsPerMs;
  }

  calendarMs(): number {
    return this.#host.world.host.calendarOffsetMs + this.nowMs();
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

  outside(what: string): Disposable {
    const entry = { what };
    this.outsides.add(entry);
    return { [Symbol.dispose]: () => void this.outsides.delete(entry) };
  }

  // ── faults ──

  /** Stops the thread until the result is called. Pauses may overlap. */
  pause(): () => void {
    const speak = this.silence();
    this.#pauses += 1;
    this.stall();
    return () => {
      this.#pauses -= 1;
      if (this.#pauses === 0) {
        // What it had made before the pause leaves before it hears anything.
        this.endTick();
        this.resume();
        this.stir();
      }
      speak();
    };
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
    this.moments = crashed.moments;
    this.#cuts = crashed.#cuts;
    for (const cut of this.#cuts) cut.speak = this.silence();
  }

  /** The nodes count it as gone until the result is called. */
  silence(): () => void {
    this.#silences += 1;
    if (this.#silences === 1) this.setSilent(true);
    return () => {
      this.#silences -= 1;
      if (this.#silences === 0) this.setSilent(false);
    };
  }

  /** A write is about to leave. */
  writes(): void {
    this.beforeWrite.shift()?.();
  }

  // ── what the world does with it ──

  override do(action: () => void): void {
    super.do(() => {
      try {
        inside(this, action);
      } catch (error) {
        this.fail(error);
      }
      if (this.whenIdle.length === 0 || this.store.counters.pendingCalls > 0) return;
      for (const callback of this.whenIdle.splice(0)) callback();
    });
  }

  override receive(frame: SimFrame): void {
    if (this.hasCrashed) {
      frame.settle();
      return;
    }
    if (news.has(frame.kind)) this.#host.onMoment(this);
    super.receive(frame);
  }

  override endTick(): boolean {
    if (!this.hasUnsentCalls) return false;
    if (!this.#hasToldOfCalls) this.#host.onMoment(this);
    this.#hasToldOfCalls = this.#pauses > 0;
    return this.#pauses === 0 && inside(this, () => super.endTick());
  }
}
