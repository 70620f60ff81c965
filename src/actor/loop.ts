/**
 * The actor runtime's scheduler for one thread. It runs the turns of all the supervisor's actors
 * (message-driven tasks) in that thread, shares the thread with the Node.js event loop, and sleeps
 * when there is no work. A turn is one call of `Behavior.turn`, in which an actor handles the
 * frames that have arrived for it.
 *
 * An actor gets a turn when its `dueMs` deadline passes, or when someone rings for it. To ring is
 * to flag the actor in shared memory and signal the thread's doorbell, a word that the thread waits
 * on with `Atomics` (`space.ts`). Each run of the loop has three phases:
 *
 * 1. Work: give each ready actor a turn, for at most as many rounds as there are actors. The limit
 *    keeps a flood of frames from starving the event loop, which serves timers and control calls.
 * 2. If the thread may block, poll briefly (`poller.ts`), block on the doorbell and work again, at
 *    most 16 times. A block lasts up to 1 ms, or until the actor's next deadline if the actor has
 *    nothing in the event loop.
 * 3. Sleep: announce sleep, check for work once more so that no wake-up is lost, and wait for the
 *    doorbell asynchronously. If there is work, yield to the event loop and run again.
 */
import { afterInput, type Cancel, nextTick } from '../base/time/clock.ts';
import type { InternalBehavior } from './behavior.ts';
import { DeadlineTimer, never } from './deadline-timer.ts';
import type { Mailbox } from './mailbox/mailbox.ts';
import { Poller } from './poller.ts';
import { type ActorId, ringReason, type Space } from './space.ts';

/** The loop's view of an actor. */
export interface Runnable extends Pick<InternalBehavior, 'turn' | 'dueMs' | 'needsEventLoop'> {
  readonly mailbox: Mailbox;
  /** Called if the actor's turn throws. The actor gets no further turns. */
  fail(error: unknown): void;
}

interface Registration {
  readonly runnable: Runnable;
  isReady: boolean;
}

/**
 * What the loop is doing. Each state says how an actor that becomes ready gets its turn.
 *
 *     asleep ──local ring──> scheduled ──callback──> running ──no work left──> asleep
 *        └────────doorbell or deadline─────────────────^  └──work left──> scheduled
 */
type LoopState =
  /** No run is coming, so a ring or a deadline has to start one. */
  | 'asleep'
  /** A callback of `nextTick` or `afterInput` is going to start a run. */
  | 'scheduled'
  /** A run is in progress, and checks for work before it ends. */
  | 'running';

/**
 * How many wake-ups from within this thread run via `nextTick` before the event loop gets to run.
 */
const localWakesMax = 16;
/**
 * How many times in a row, and for how long, a thread blocks before returning to its event loop.
 */
const blocksMax = 16;
const blockMs = 1;
/** An actor whose deadline is further away than this waits for it in the event loop. */
const deadlineMsMax = 100;
/** How many times the loop may run synchronously when a test's fake clock fires its timer. */
const runsAtSkipMax = 1_000;

export class Loop {
  readonly space: Space;
  /** The doorbell that all actors in this thread share. No other thread may wait on it. */
  readonly #bell: ActorId;
  readonly #canBlock: boolean;
  readonly #registrations = new Map<ActorId, Registration>();
  readonly #poller = new Poller(() => this.#hasWork());
  readonly #timer: DeadlineTimer;
  #state: LoopState = 'asleep';
  /**
   * The pending asynchronous wait for the doorbell. A wait cannot be withdrawn, so it outlasts runs
   * that have another cause, and the next sleep reuses it. There is never more than one.
   */
  #doorbellWait: Promise<unknown> | undefined;
  /**
   * Whether an actor was woken without a frame. The event loop may then hold something for it, such
   * as a control call, so the thread must stop blocking.
   */
  #mustYield = false;
  /** How many more times the current run may block. */
  #blocksLeft = 0;
  /** The runs that were scheduled with `nextTick` since the event loop last had control. */
  #localWakes = 0;
  /** Cancels the latest `afterInput` callback. */
  #cancelPoll: Cancel | undefined;

  /** Set `canBlock` only if the thread does nothing but run its actors. */
  constructor(
    space: Space,
    bell: ActorId,
    { canBlock = false }: { canBlock?: boolean | undefined } = {},
  ) {
    this.space = space;
    this.#bell = bell;
    this.#canBlock = canBlock;
    this.#timer = new DeadlineTimer(space.clock, this.#handleDeadline);
    space.listen(bell, (id) => this.#wakeLocally(id));
  }

  /** Adds an actor to the loop, which schedules its turns until the result is disposed. */
  enter(runnable: Runnable): Disposable {
    const { owner } = runnable.mailbox;
    const registration = { runnable, isReady: true };
    this.space.setHome(owner, this.#bell);
    this.#registrations.set(owner, registration);
    this.#wakeLocally(owner);
    return { [Symbol.dispose]: () => this.#leave(registration) };
  }

  #leave(registration: Registration): void {
    const { owner } = registration.runnable.mailbox;
    if (this.#registrations.get(owner) !== registration) return;
    this.#registrations.delete(owner);
    if (this.#registrations.size > 0) return;
    this.#cancelPoll?.();
    this.#leaveState('scheduled');
    this.#timer.set(never);
    this.space.endWait(this.#bell);
  }

  /** Handles a ring from within this thread, which needs no doorbell: schedules a run directly. */
  #wakeLocally(id: ActorId): void {
    const registration = this.#registrations.get(id);
    if (registration) registration.isReady = true;
    if (this.#state !== 'asleep') return;
    this.#state = 'scheduled';
    this.#localWakes += 1;
    if (this.#localWakes < localWakesMax) nextTick(this.#run);
    else this.#yield();
  }

  /** Changes to `asleep`, but only from this state. A turn may call into the loop that runs it. */
  #leaveState(state: LoopState): void {
    if (this.#state === state) this.#state = 'asleep';
  }

  #yield(): void {
    this.#state = 'scheduled';
    this.#cancelPoll = afterInput(this.#poll);
  }

  /** Runs the loop after the event loop has had control, picking up rings from other threads. */
  readonly #poll = (): void => {
    this.#localWakes = 0;
    this.#mustYield = false;
    this.#hasWork();
    this.#run();
  };

  readonly #run = (): void => {
    this.#leaveState('scheduled');
    // The last actor has left, so its id and its doorbell may already belong to another thread.
    if (this.#registrations.size === 0) return;
    this.#state = 'running';
    this.space.announceAwake(this.#bell);
    this.#blocksLeft = this.#canBlock ? blocksMax : 0;
    this.#work();
    for (; this.#blocksLeft > 0 && this.#awaitWork(); this.#blocksLeft -= 1) this.#work();
    this.#leaveState('running');
    this.#sleep();
    this.#timer.set(this.#earliestDueMs());
  };

  #work(): void {
    for (let rounds = this.#registrations.size; rounds > 0; rounds -= 1) {
      let hasWorked = false;
      for (const registration of this.#registrations.values()) {
        if (!registration.isReady || this.#isPaused(registration)) continue;
        hasWorked = true;
        this.#turn(registration);
      }
      if (!hasWorked) return;
    }
  }

  #turn(registration: Registration): void {
    const { runnable } = registration;
    registration.isReady = false;
    try {
      const { mailbox } = runnable;
      mailbox.isDrained = false;
      const hasMore = runnable.turn();
      // A suspended mailbox waits for the microtasks, which cannot run while the thread blocks.
      if (mailbox.suspensions > 0) this.#blocksLeft = 0;
      // After a complete drain there is no need to check the mailbox: a new frame rings the
      // doorbell.
      if (hasMore || (!mailbox.isDrained && !mailbox.isEmpty)) registration.isReady = true;
    } catch (error) {
      this.#leave(registration);
      runnable.fail(error);
    }
  }

  /** Whether the actor is paused. The first time, confirms the pause and waits for the resume. */
  #isPaused({ runnable }: Registration): boolean {
    const { owner } = runnable.mailbox;
    if (!this.space.isPaused(owner)) return false;
    if (this.space.standStill(owner)) {
      void this.space.whenResumed(owner).then(() => this.#wakeLocally(owner));
    }
    return true;
  }

  /** Marks the actors that other threads have rung for as ready. Returns true if any can run. */
  #hasWork(): boolean {
    let isAnyReady = false;
    for (const registration of this.#registrations.values()) {
      const { mailbox } = registration.runnable;
      const reasons = this.space.takeReasons(mailbox.owner);
      if (reasons & ringReason.reminder) {
        registration.isReady = true;
        this.#mustYield = true;
      }
      // Frames that were sent without a ring (`LinkWriter.isQuiet`) can wait for a later turn.
      if (reasons & ringReason.mail && !mailbox.isEmpty) registration.isReady = true;
      // A pause comes with a ring, so an actor without either reason needs no check.
      if (reasons === 0 && !registration.isReady) continue;
      if (!this.#isPaused(registration) && registration.isReady) isAnyReady = true;
    }
    return isAnyReady;
  }

  /**
   * Blocks the thread on the doorbell, which wakes up faster than an asynchronous wait.
   * Returns true if there is work that can be done without returning to the event loop.
   */
  #awaitWork(): boolean {
    if (this.#poller.poll()) return !this.#mustYield;
    this.space.announceSleep(this.#bell);
    if (!this.#hasWork() && !this.#block()) return false;
    this.space.announceAwake(this.#bell);
    return this.#hasWork() && !this.#mustYield;
  }

  /** Blocks until a ring or a deadline. Returns false if the event loop should wait instead. */
  #block(): boolean {
    const { space } = this;
    // A thread that may block has one actor, whose id is that of the doorbell.
    const only = this.#registrations.get(this.#bell);
    const isSelfContained =
      only?.runnable.needsEventLoop?.() === false && !space.hasControlCalls(this.#bell);
    const dueMs = isSelfContained ? this.#dueMs(only) : never;
    const leftMs = dueMs === never ? never : dueMs - space.clock.nowMs();
    if (only === undefined || leftMs > deadlineMsMax)
      return space.blockForRing(this.#bell, blockMs);
    if (space.blockForRing(this.#bell, leftMs)) return true;
    // A slowed clock has not reached the deadline yet.
    only.isReady = space.clock.nowMs() >= dueMs;
    return only.isReady;
  }

  /**
   * Waits for the doorbell, or yields if work remains. A ring from before the announcement of sleep
   * does not wake the thread, so the check for work must come after it.
   */
  #sleep(): void {
    if (this.#registrations.size === 0) return;
    this.space.announceSleep(this.#bell);
    if (!this.#hasWork() && this.#wait()) return;
    this.space.announceAwake(this.#bell);
    this.#yield();
  }

  /**
   * Starts an asynchronous wait. Returns false if the doorbell has rung since sleep was announced.
   */
  #wait(): boolean {
    if (this.#doorbellWait) return true;
    this.#doorbellWait = this.space.waitForRing(this.#bell)?.then(() => {
      this.#doorbellWait = undefined;
      if (this.#state !== 'scheduled') this.#poll();
    });
    return this.#doorbellWait !== undefined;
  }

  #earliestDueMs(): number {
    let dueMs = never;
    for (const registration of this.#registrations.values()) {
      dueMs = Math.min(dueMs, this.#dueMs(registration));
    }
    return dueMs;
  }

  /** Returns the actor's deadline. A paused actor has none, because it gets no turns. */
  #dueMs(registration: Registration): number {
    return this.#isPaused(registration) ? never : (registration.runnable.dueMs?.() ?? never);
  }

  readonly #handleDeadline = (): void => {
    const nowMs = this.space.clock.nowMs();
    for (const registration of this.#registrations.values()) {
      if (this.#dueMs(registration) <= nowMs) registration.isReady = true;
    }
    if (this.#state !== 'scheduled') this.#run();
    if (!this.space.clock.canSkip) return;
    // The event loop does not run while a test skips time, so do the scheduled work synchronously.
    for (let runs = 0; this.#state === 'scheduled' && runs < runsAtSkipMax; runs += 1) {
      this.#cancelPoll?.();
      this.#poll();
    }
  };
}
