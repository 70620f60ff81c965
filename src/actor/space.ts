/**
 * The "space": the shared-memory state through which a supervisor's actors coordinate across
 * threads. The supervisor allocates it once and passes it to every thread, and nothing in it ever
 * moves. It is a table with a row for each actor id, in which each column is a SharedArrayBuffer of
 * 32-bit words:
 *
 * - `incarnations`: which run of the actor is alive, counted from 1, or 0 if it is dead.
 * - `doorbells`: how threads wake each other. An idle thread waits on its doorbell with `Atomics`.
 *   To "ring" for an actor is to record why it needs to run, and then to wake its thread.
 * - `homes`: which doorbell wakes the actor, since the actors in one thread share a doorbell.
 * - `pauses`: whether the actor is running, has been asked to pause, or is paused.
 * - `waits`: whether the actor is waiting for the cluster, or is quiescent. Raft nodes stop their
 *   heartbeats and sleep (become quiescent) only while no actor is waiting.
 *
 * The space also holds the actors' clock (`shared-clock.ts`) and the table of clients that a fault
 * has cut off (`silences.ts`).
 */

import { addFenced, exchangeFenced, orFenced } from '../base/memory/fences.ts';
import type { Clock } from '../base/time/clock.ts';
import { allocateClock, SharedClock } from './shared-clock.ts';
import { allocateSilences, Silences } from './silences.ts';

/**
 * The id of an actor, a unit of code that communicates with others through messages. The id is a
 * small integer, unique among the actors that one `Supervisor` manages. The supervisor itself has
 * id 0.
 */
export type ActorId = number;

/**
 * The id that a `Supervisor` has when it exchanges messages with the actors (message-driven
 * workers) that it manages. Always 0.
 */
export const supervisorId: ActorId = 0;

/**
 * The shared memory of a space. It is structured-cloneable, and is sent to a thread when it starts.
 */
export interface SpaceBuffers {
  readonly incarnations: SharedArrayBuffer;
  readonly doorbells: SharedArrayBuffer;
  /** The doorbell that wakes each actor. Actors in the same thread share one. */
  readonly homes: SharedArrayBuffer;
  readonly pauses: SharedArrayBuffer;
  readonly waits: SharedArrayBuffer;
  readonly clock: SharedArrayBuffer;
  readonly silences: SharedArrayBuffer;
}

const wordBytes = 4;
// Each actor gets a whole cache line, to avoid false sharing between sleeping threads. Word 0 is
// the doorbell, word 1 holds the `ringReason` bits that other threads have set for the actor, and
// word 2 counts its pending control calls.
const doorbellStride = 16;
/**
 * The number of doorbells for threads that several actors share. They follow those of the actors.
 */
const hostsMax = 32;

/**
 * The reasons to ring for an actor, as bits. A reminder requests a turn without sending a frame.
 */
export const ringReason = { mail: 1, reminder: 2 } as const;

const bellAwake = 0;
const bellAsleep = 1;

// The states in `pauses`. The supervisor sets `pauseRequested`, and the actor's thread confirms it.
const running = 0;
const pauseRequested = 1;
const paused = 2;

// The states in `waits`.
const active = 0;
const waiting = 1;
const quiescent = 2;
/** Another actor has started waiting since this one last checked. */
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
    pauses: new SharedArrayBuffer(actorsMax * wordBytes),
    // The extra word holds `quietMs`.
    waits: new SharedArrayBuffer((actorsMax + 1) * wordBytes),
    clock: allocateClock(),
    silences: allocateSilences(actorsMax),
  };
}

/** One thread's view of the space. */
export class Space {
  readonly buffers: SpaceBuffers;
  readonly actorsMax: number;
  /** The clock that all actors share. */
  readonly clock: SharedClock;
  /** @internal */
  readonly silences: Silences;
  readonly #incarnations: Int32Array;
  readonly #doorbells: Int32Array;
  readonly #homes: Int32Array;
  readonly #pauses: Int32Array;
  readonly #waits: Int32Array;
  readonly #quietMs: Int32Array;
  /** This thread's doorbell, and the callback for rings that come from within the thread. */
  #ownBell = -1;
  #onRing: (id: ActorId) => void = () => undefined;

  /** `time` is the clock that measures how long a fault has cut a client off. Default: `clock`. */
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

  /** Returns the actor's current incarnation, counted from 1, or 0 if it is not alive. */
  incarnation(id: ActorId): number {
    return Atomics.load(this.#incarnations, id);
  }

  /**
   * Publishes an actor's incarnation. Only the supervisor calls this: before it starts the actor,
   * and with 0 once the actor is dead.
   */
  setIncarnation(id: ActorId, incarnation: number): void {
    Atomics.store(this.#incarnations, id, incarnation);
    if (incarnation > 0) return;
    this.silences.of(id).clear();
    this.setWaiting(id, false);
    this.rouse();
  }

  /**
   * Declares whether an actor is waiting for the cluster. Nodes send heartbeats while any actor is
   * waiting, and may otherwise become quiescent.
   */
  setWaiting(id: ActorId, isWaiting: boolean): void {
    const before = exchangeFenced(this.#waits, id, isWaiting ? waiting : active);
    if (isWaiting && before !== waiting) this.rouse();
  }

  /** @internal How long a call may be pending before its actor must declare that it is waiting. */
  quietMs(): number {
    return Atomics.load(this.#quietMs, 0);
  }

  /** @internal */
  setQuietMs(ms: number): void {
    Atomics.store(this.#quietMs, 0, ms);
  }

  /**
   * Tries to mark an actor as quiescent. Returns true if it may sleep until some actor starts
   * waiting.
   *
   * No wake-up can be lost. This method first publishes that the actor is quiescent, and then
   * checks for waiters. `setWaiting` first publishes the waiter, and then checks for quiescent
   * actors. At least one of the two therefore sees the other.
   */
  mayQuiesce(id: ActorId, peers: readonly ActorId[]): boolean {
    const before = exchangeFenced(this.#waits, id, quiescent);
    if (before !== roused && !this.#mustStayActive(peers)) return true;
    Atomics.store(this.#waits, id, roused);
    return false;
  }

  /**
   * Whether the actor must stay active: some actor is waiting or has waited since the previous
   * call, or one of `peers` is down or paused.
   */
  isAwaited(id: ActorId, peers: readonly ActorId[]): boolean {
    const isRoused = Atomics.compareExchange(this.#waits, id, roused, active) === roused;
    return isRoused || this.#mustStayActive(peers);
  }

  #mustStayActive(peers: readonly ActorId[]): boolean {
    // Scan the words instead of keeping a count of waiters, which would stay wrong if a thread were
    // killed between updating its word and the count. Plain reads suffice: `mayQuiesce` has a fence
    // before them, and a new waiter calls `rouse`.
    if (this.#waits.includes(waiting)) return true;
    return peers.some((peer) => this.incarnation(peer) === 0 || this.isPaused(peer));
  }

  /**
   * @internal Wakes all quiescent actors, and flags the active ones too. They must learn of the
   * wait however short it is: a leader that missed it would go to sleep while its followers expect
   * heartbeats.
   */
  rouse(): void {
    for (let id = 0; id < this.actorsMax; id += 1) {
      Atomics.compareExchange(this.#waits, id, active, roused);
      if (Atomics.compareExchange(this.#waits, id, quiescent, roused) === quiescent)
        this.remind(id);
    }
  }

  /**
   * @internal Returns the doorbell of a thread that several actors share. The thread cannot use the
   * doorbell of one of its actors, because it outlives them and their ids may be reused in another
   * thread.
   */
  bellOfHost(index: number): number {
    return this.actorsMax + index;
  }

  /**
   * Declares `bell` to be this thread's doorbell. A ring from within the thread calls `onRing`
   * instead of going through shared memory.
   */
  listen(bell: ActorId, onRing: (id: ActorId) => void): void {
    this.#ownBell = bell;
    this.#onRing = onRing;
  }

  /**
   * Assigns an actor to the thread that waits on `bell`. That thread must then check the actor's
   * mailbox. A sender writes its frame before it reads the actor's home, so either that check finds
   * the frame or the sender rings the new doorbell.
   */
  setHome(id: ActorId, bell: ActorId): void {
    exchangeFenced(this.#homes, id, bell);
  }

  /** Records why an actor needs a turn, and wakes its thread if it is asleep. */
  ring(id: ActorId, reason: number = ringReason.mail): void {
    const bell = Atomics.load(this.#homes, id);
    if (bell === this.#ownBell) {
      this.#onRing(id);
      return;
    }
    const word = id * doorbellStride + 1;
    // The atomic write is expensive, and under load the bit is usually set already.
    const isNew = (Atomics.load(this.#doorbells, word) & reason) === 0;
    if (isNew) orFenced(this.#doorbells, word, reason);
    if (Atomics.load(this.#doorbells, bell * doorbellStride) === bellAsleep) this.endWait(bell);
  }

  /** Wakes the thread that is waiting on a doorbell, if there is one. */
  endWait(bell: ActorId): void {
    const word = bell * doorbellStride;
    if (exchangeFenced(this.#doorbells, word, bellAwake) === bellAsleep) {
      Atomics.notify(this.#doorbells, word);
    }
  }

  /**
   * Gives an actor a turn without sending it a frame, for example when a full ring has space again.
   */
  remind(id: ActorId): void {
    this.ring(id, ringReason.reminder);
  }

  /** @internal Adds to the number of the actor's control calls that have not been settled yet. */
  countControlCalls(id: ActorId, change: 1 | -1): void {
    addFenced(this.#doorbells, id * doorbellStride + 2, change);
  }

  /** @internal Whether a control call is pending, which only the actor's event loop can serve. */
  hasControlCalls(id: ActorId): boolean {
    return Atomics.load(this.#doorbells, id * doorbellStride + 2) > 0;
  }

  /** Returns and clears the `ringReason` bits that other threads have set for an actor. */
  takeReasons(id: ActorId): number {
    const word = id * doorbellStride + 1;
    return Atomics.load(this.#doorbells, word) && exchangeFenced(this.#doorbells, word, 0);
  }

  /**
   * Marks a doorbell as asleep, so that the next ring notifies it. An earlier ring does not wake
   * the thread, so the caller must call `takeReasons` once more before it waits.
   */
  announceSleep(id: ActorId): void {
    Atomics.store(this.#doorbells, id * doorbellStride, bellAsleep);
  }

  announceAwake(id: ActorId): void {
    Atomics.store(this.#doorbells, id * doorbellStride, bellAwake);
  }

  /** Returns a promise for the next ring, or `undefined` if one has come since `announceSleep`. */
  waitForRing(id: ActorId): Promise<unknown> | undefined {
    const wait = Atomics.waitAsync(this.#doorbells, id * doorbellStride, bellAsleep);
    return wait.async ? wait.value : undefined;
  }

  /** Blocks this thread until the next ring. Returns false if `timeoutMs` passes without one. */
  blockForRing(bell: ActorId, timeoutMs: number): boolean {
    const word = bell * doorbellStride;
    return Atomics.wait(this.#doorbells, word, bellAsleep, timeoutMs) !== 'timed-out';
  }

  /** Requests that an actor get no more turns until `resume`, much as SIGSTOP stops a process. */
  pause(id: ActorId): void {
    if (Atomics.compareExchange(this.#pauses, id, running, pauseRequested) !== running) return;
    this.ring(id);
    this.rouse();
  }

  resume(id: ActorId): void {
    Atomics.store(this.#pauses, id, running);
    Atomics.notify(this.#pauses, id);
  }

  isPaused(id: ActorId): boolean {
    // Try a plain read first, which is faster. It may miss a pause until `pause` rings the
    // doorbell.
    return this.#pauses[id] !== running && Atomics.load(this.#pauses, id) !== running;
  }

  /**
   * Confirms, from the actor's own thread, that a requested pause has taken effect. Returns true
   * only the first time for each pause.
   */
  standStill(id: ActorId): boolean {
    if (Atomics.compareExchange(this.#pauses, id, pauseRequested, paused) !== pauseRequested)
      return false;
    Atomics.notify(this.#pauses, id);
    return true;
  }

  /** Resolves once a requested pause has taken effect, or the actor has been resumed. */
  async waitForPause(id: ActorId): Promise<void> {
    await this.#whilePause(id, (state) => state === pauseRequested);
  }

  /** Like `waitForPause`, but blocks this thread for at most `timeoutMs`. */
  blockForPause(id: ActorId, timeoutMs: number): void {
    Atomics.wait(this.#pauses, id, pauseRequested, timeoutMs);
  }

  /** Resolves once the actor is not paused. */
  async whenResumed(id: ActorId): Promise<void> {
    if (this.isPaused(id)) await this.#whilePause(id, (state) => state !== running);
  }

  /** Waits for as long as `lasts` is true of the actor's state in `pauses`. */
  async #whilePause(id: ActorId, lasts: (state: number) => boolean): Promise<void> {
    for (;;) {
      const state = Atomics.load(this.#pauses, id);
      if (!lasts(state)) return;
      await Atomics.waitAsync(this.#pauses, id, state).value;
    }
  }
}
