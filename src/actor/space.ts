/**
 * The words that all actors of one process share: who lives, who sleeps, who waits, who is paused.
 *
 * One row an actor, each column a SharedArrayBuffer of 32-bit words. The supervisor allocates the
 * space once and hands it to every thread; nothing in it is ever moved.
 *
 * A thread must have no open `Atomics.waitAsync` when it ends. Before Node.js 22.16 and 24, a notify
 * at that moment can crash the process (nodejs/node#56236). See `forbidWaits`.
 */

import { isMainThread } from 'node:worker_threads';
import { addFenced, exchangeFenced, orFenced } from '../base/memory/fences.js';
import { atExit } from '../base/runtime/exit.js';
import type { Clock } from '../base/time/clock.js';
import { allocateClock, SharedClock } from './shared-clock.js';
import { allocateSilences, Silences } from './silences.js';

/** A small integer that names an actor within its space. 0 is the supervisor. */
export type ActorId = number;

/** The id of the supervisor among its actors: 0. */
export const supervisorId: ActorId = 0;

/** Structured-cloneable: sent to a thread once, when it starts. */
export interface SpaceBuffers {
  readonly incarnations: SharedArrayBuffer;
  readonly doorbells: SharedArrayBuffer;
  /** Which doorbell an actor listens to: actors of one thread share one. */
  readonly homes: SharedArrayBuffer;
  readonly pauses: SharedArrayBuffer;
  readonly waits: SharedArrayBuffer;
  readonly clock: SharedArrayBuffer;
  readonly silences: SharedArrayBuffer;
}

const wordBytes = 4;
// A cache line an actor: two bells in one line would make two sleeping threads disturb each other.
// Its second word says why another thread has rung for this actor.
const doorbellStride = 16;
/** This word of the line is 1 if the thread that listens to the bell is about to end. */
const forbiddenWord = 2;
/** Doorbells for threads that several actors share. They come after those of the actors. */
const hostsMax = 32;

/** Why somebody rings, as bits. A reminder leaves nothing in the mailbox. */
export const ringReason = { mail: 1, reminder: 2 } as const;

const bellAwake = 0;
const bellAsleep = 1;

const running = 0;
const toPause = 1;
const paused = 2;

const neither = 0;
const waiting = 1;
const quiescent = 2;
/** Somebody has begun to wait since it last asked. */
const roused = 3;

export function allocateSpace(actorsMax: number): SpaceBuffers {
  const homes = new SharedArrayBuffer(actorsMax * wordBytes);
  new Int32Array(homes).forEach((_, id, all) => {
    all[id] = id;
  });
  return {
    incarnations: new SharedArrayBuffer(actorsMax * wordBytes),
    doorbells: new SharedArrayBuffer((actorsMax + hostsMax) * wordBytes * doorbellStride),
    homes,
    // The last word counts the changes that somebody may wait for.
    pauses: new SharedArrayBuffer((actorsMax + 1) * wordBytes),
    // The last word holds `quietMs`.
    waits: new SharedArrayBuffer((actorsMax + 1) * wordBytes),
    clock: allocateClock(),
    silences: allocateSilences(actorsMax),
  };
}

/** One thread's view of the space. */
export class Space {
  readonly buffers: SpaceBuffers;
  readonly actorsMax: number;
  /** The time by which the actors live. */
  readonly clock: SharedClock;
  /** @internal */
  readonly silences: Silences;
  readonly #incarnations: Int32Array;
  readonly #doorbells: Int32Array;
  readonly #homes: Int32Array;
  readonly #pauses: Int32Array;
  readonly #waits: Int32Array;
  readonly #quietMs: Int32Array;
  /** The doorbell of this thread, and what happens when somebody in it rings. */
  #ownBell = -1;
  #onRing: (id: ActorId) => void = () => undefined;

  /** `time` measures how long a client is silent. Default: `clock`. */
  constructor(buffers: SpaceBuffers, time?: Pick<Clock, 'nowMs'>) {
    this.buffers = buffers;
    this.#incarnations = new Int32Array(buffers.incarnations);
    this.#doorbells = new Int32Array(buffers.doorbells);
    this.#homes = new Int32Array(buffers.homes);
    this.#pauses = new Int32Array(buffers.pauses);
    this.#waits = new Int32Array(buffers.waits).subarray(0, -1);
    this.#quietMs = new Int32Array(buffers.waits).subarray(-1);
    this.clock = new SharedClock(buffers.clock);
    this.silences = new Silences(buffers.silences, time ?? this.clock);
    this.actorsMax = this.#incarnations.length;
  }

  /** The living incarnation of an actor, from 1; 0 while nobody lives under this id. */
  incarnation(id: ActorId): number {
    return Atomics.load(this.#incarnations, id);
  }

  /** Only the supervisor calls this: before it starts a thread, and with 0 once it is dead. */
  setIncarnation(id: ActorId, incarnation: number): void {
    if (incarnation > 0) this.allowWaits(id);
    Atomics.store(this.#incarnations, id, incarnation);
    if (incarnation > 0) return;
    this.silences.of(id).clear();
    this.setWaiting(id, false);
    this.rouse();
  }

  /**
   * Says whether an actor waits for others. While any actor waits, nodes send heartbeats. Otherwise
   * they may be quiescent.
   */
  setWaiting(id: ActorId, isWaiting: boolean): void {
    const before = exchangeFenced(this.#waits, id, isWaiting ? waiting : neither);
    if (isWaiting && before !== waiting) this.rouse();
  }

  /** @internal How long a call may be open before its actor must say that it waits. */
  quietMs(): number {
    return Atomics.load(this.#quietMs, 0);
  }

  /** @internal */
  setQuietMs(ms: number): void {
    Atomics.store(this.#quietMs, 0, ms);
  }

  /** @internal The supervisor of a cluster waits while its network has a fault. */
  isWaiting(id: ActorId): boolean {
    return Atomics.load(this.#waits, id) === waiting;
  }

  /**
   * Asks whether an actor may sleep until somebody waits. It first announces that it is quiescent,
   * and then looks who waits. An actor that begins to wait first announces that, and then looks who
   * is quiescent. So at least one of the two sees the other.
   */
  mayQuiesce(id: ActorId, peers: readonly ActorId[]): boolean {
    const before = exchangeFenced(this.#waits, id, quiescent);
    if (before !== roused && !this.#isWatchNeeded(peers)) return true;
    Atomics.store(this.#waits, id, roused);
    return false;
  }

  /**
   * Whether anybody waits, or did since this actor last asked, or whether one of its peers is
   * down or paused.
   */
  isAwaited(id: ActorId, peers: readonly ActorId[]): boolean {
    const isRoused = Atomics.compareExchange(this.#waits, id, roused, neither) === roused;
    return isRoused || this.#isWatchNeeded(peers);
  }

  #isWatchNeeded(peers: readonly ActorId[]): boolean {
    // A counter would stay wrong if a thread were killed between updating its word and the counter.
    // Plain reads are enough: `mayQuiesce` has a fence before them, and a new waiter rouses everyone.
    if (this.#waits.includes(waiting)) return true;
    return peers.some((peer) => this.incarnation(peer) === 0 || this.isPaused(peer));
  }

  /**
   * @internal Wakes all quiescent actors. The others must learn of it, too, however short the wait
   * is: a leader that missed it would fall asleep while its followers expect heartbeats.
   */
  rouse(): void {
    for (let id = 0; id < this.actorsMax; id += 1) {
      Atomics.compareExchange(this.#waits, id, neither, roused);
      if (Atomics.compareExchange(this.#waits, id, quiescent, roused) === quiescent)
        this.remind(id);
    }
  }

  /**
   * @internal The doorbell of a thread that several actors share. It is that of no actor, because
   * the thread outlives them, and another thread may get their ids.
   */
  bellOfHost(index: number): number {
    return this.actorsMax + index;
  }

  /** If this thread rings its own doorbell, `onRing` is called instead. */
  listen(bell: ActorId, onRing: (id: ActorId) => void): void {
    this.#ownBell = bell;
    this.#onRing = onRing;
  }

  /**
   * An actor moves to the thread that listens to `bell`. That thread must then look at the mailbox.
   * A sender first writes its frame, and then reads the home. So either the thread finds the frame,
   * or the sender rings the new bell.
   */
  setHome(id: ActorId, bell: ActorId): void {
    exchangeFenced(this.#homes, id, bell);
  }

  /** Notes why an actor needs a turn, and wakes its thread if it sleeps. */
  ring(id: ActorId, reason: number = ringReason.mail): void {
    const bell = Atomics.load(this.#homes, id);
    if (bell === this.#ownBell) {
      this.#onRing(id);
      return;
    }
    const word = id * doorbellStride + 1;
    // The write is expensive. In a flood of frames, the bit is usually set already.
    const isNew = (Atomics.load(this.#doorbells, word) & reason) === 0;
    if (isNew) orFenced(this.#doorbells, word, reason);
    if (Atomics.load(this.#doorbells, bell * doorbellStride) === bellAsleep) this.endWait(bell);
  }

  /** Ends the wait for a doorbell. */
  endWait(bell: ActorId): void {
    const word = bell * doorbellStride;
    if (exchangeFenced(this.#doorbells, word, bellAwake) === bellAsleep) {
      Atomics.notify(this.#doorbells, word);
    }
  }

  /**
   * @internal When this returns, no wait for the doorbell is open, and no thread is in the middle of
   * ending one: V8 runs one notify at a time. It notifies even if the bell says awake, because
   * the thread that has set the bell may not have notified yet.
   */
  cancelWait(bell: ActorId): void {
    exchangeFenced(this.#doorbells, bell * doorbellStride, bellAwake);
    Atomics.notify(this.#doorbells, bell * doorbellStride);
  }

  /**
   * @internal Call it before the thread of a doorbell is terminated. It ends the asynchronous waits
   * of that thread, which opens no further one.
   *
   * A waiter first fixes the value that it expects, then looks at the ban, and then waits. This sets
   * the ban, then changes the value, and then notifies. So a waiter that has missed the ban either
   * finds another value, or is notified here.
   */
  forbidWaits(bell: ActorId): void {
    Atomics.store(this.#doorbells, bell * doorbellStride + forbiddenWord, 1);
    this.cancelWait(bell);
    this.#endPauseWaits();
  }

  /** @internal A new thread is about to get this doorbell. */
  allowWaits(bell: ActorId): void {
    Atomics.store(this.#doorbells, bell * doorbellStride + forbiddenWord, 0);
  }

  /**
   * @internal Forbids the waits of this thread when it exits, unless disposed before. The exit of the
   * main thread, or of the supervisor's, terminates other threads. So it forbids all waits.
   */
  forbidWaitsAtExit(): Disposable {
    return atExit('last', () => {
      if (!isMainThread && this.#ownBell > supervisorId) this.forbidWaits(this.#ownBell);
      else for (let bell = 0; bell < this.actorsMax + hostsMax; bell += 1) this.forbidWaits(bell);
    });
  }

  /** Makes an actor take a turn without mail, for example when a full ring has room again. */
  remind(id: ActorId): void {
    this.ring(id, ringReason.reminder);
  }

  /** Why other threads have rung for an actor since the last call: bits of `ringReason`. */
  takeReasons(id: ActorId): number {
    const word = id * doorbellStride + 1;
    return Atomics.load(this.#doorbells, word) && exchangeFenced(this.#doorbells, word, 0);
  }

  /**
   * Announces sleep. An earlier ring does not wake the thread. So the caller must call
   * `takeReasons` once more before it waits.
   */
  announceSleep(id: ActorId): void {
    Atomics.store(this.#doorbells, id * doorbellStride, bellAsleep);
  }

  announceAwake(id: ActorId): void {
    Atomics.store(this.#doorbells, id * doorbellStride, bellAwake);
  }

  /** Resolves at the next ring; `undefined` when the bell has rung since the announcement. */
  waitForRing(id: ActorId): Promise<unknown> | undefined {
    return this.#waitAsync(this.#doorbells, id * doorbellStride, bellAsleep);
  }

  /** `undefined` if the word has another value. In a thread that is about to end, it never resolves. */
  #waitAsync(words: Int32Array, at: number, value: number): Promise<unknown> | undefined {
    const bell = Math.max(this.#ownBell, supervisorId);
    const isForbidden = Atomics.load(this.#doorbells, bell * doorbellStride + forbiddenWord) === 1;
    if (isForbidden) return new Promise(() => {});
    const wait = Atomics.waitAsync(words, at, value);
    return wait.async ? wait.value : undefined;
  }

  /** Blocks this thread until the next ring; false when `timeoutMs` have passed without one. */
  blockForRing(bell: ActorId, timeoutMs: number): boolean {
    const word = bell * doorbellStride;
    return Atomics.wait(this.#doorbells, word, bellAsleep, timeoutMs) !== 'timed-out';
  }

  /** Stops the turns of an actor, as SIGSTOP would; `resume` lets it go on. */
  pause(id: ActorId): void {
    if (Atomics.compareExchange(this.#pauses, id, running, toPause) !== running) return;
    this.ring(id);
    this.rouse();
  }

  resume(id: ActorId): void {
    Atomics.store(this.#pauses, id, running);
    Atomics.notify(this.#pauses, id);
    this.#endPauseWaits();
  }

  isPaused(id: ActorId): boolean {
    // A plain read is faster. It may miss a pause until `pause` rings the bell.
    return this.#pauses[id] !== running && Atomics.load(this.#pauses, id) !== running;
  }

  /** The thread of a paused actor confirms that the actor gets no turn. True the first time. */
  standStill(id: ActorId): boolean {
    if (Atomics.compareExchange(this.#pauses, id, toPause, paused) !== toPause) return false;
    Atomics.notify(this.#pauses, id);
    this.#endPauseWaits();
    return true;
  }

  /** Resolves when a paused actor stands still, or has been resumed. */
  async waitForPause(id: ActorId): Promise<void> {
    await this.#whilePause(() => Atomics.load(this.#pauses, id) === toPause);
  }

  /** As `waitForPause`, but blocks this thread, for at most `timeoutMs`. */
  blockForPause(id: ActorId, timeoutMs: number): void {
    Atomics.wait(this.#pauses, id, toPause, timeoutMs);
  }

  /** Resolves when an actor is not paused. */
  async whenResumed(id: ActorId): Promise<void> {
    if (this.isPaused(id)) await this.#whilePause(() => this.isPaused(id));
  }

  /** It waits for the count of changes, which `forbidWaits` can raise without ending a pause. */
  async #whilePause(lasts: () => boolean): Promise<void> {
    using _ = this.forbidWaitsAtExit();
    for (;;) {
      const changes = Atomics.load(this.#pauses, this.actorsMax);
      if (!lasts()) return;
      await this.#waitAsync(this.#pauses, this.actorsMax, changes);
    }
  }

  #endPauseWaits(): void {
    addFenced(this.#pauses, this.actorsMax, 1);
    Atomics.notify(this.#pauses, this.actorsMax);
  }
}
