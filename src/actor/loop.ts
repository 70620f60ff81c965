/**
 * The loop of a thread, shared by all actors of one space that live in it. It works, lets the event
 * loop run, and sleeps when there is nothing to do.
 *
 * An actor gets a turn when somebody has rung for it, and when it is due. After as many
 * rounds as there are actors, the event loop runs (timers, the control plane), so a flood of frames
 * cannot block it. When no actor has anything to do, the loop announces sleep, looks once more, and
 * waits for the doorbell that its actors share.
 */
import { afterInput, type Cancel, nextTick, type Timer } from '../base/time/clock.js';
import type { Behavior } from './behavior.js';
import type { Mailbox } from './mailbox/mailbox.js';
import { type ActorId, ringReason, type Space } from './space.js';

/** What a loop has to know of an actor. */
export interface Runnable extends Pick<Behavior, 'turn' | 'dueMs'> {
  readonly mailbox: Mailbox;
  /** Called when its turn has thrown. It gets no further turn. */
  fail(error: unknown): void;
}

interface Registration {
  readonly runnable: Runnable;
  isReady: boolean;
}

const never = Number.POSITIVE_INFINITY;
/** So many rings from this thread are handled at once. Then the event loop runs. */
const ticksMax = 16;
/** How often, and for how long, a thread blocks before it returns to its event loop. */
const staysMax = 16;
const stayMs = 1;
/** So often the loop runs at once for a timer of a fake clock. */
const runsAtSkipMax = 1_000;

export class Loop {
  readonly space: Space;
  /** The doorbell that all actors here share. No other thread may listen to it. */
  readonly #bell: ActorId;
  readonly #canBlock: boolean;
  readonly #registrations = new Map<ActorId, Registration>();
  #isRunning = false;
  #isScheduled = false;
  /** Whether a wait for the doorbell is open. A run for another reason leaves it open. */
  #isWaiting = false;
  /** Whether an actor was reminded. Then the event loop may have something for it. */
  #mustYield = false;
  #ticks = 0;
  #cancelLook: Cancel | undefined;
  /** The hook for the exit of this thread, while it has actors. */
  #exit: Disposable | undefined;
  #timer: Timer | undefined;
  /** When the timer fires. */
  #timerMs = never;

  /** `canBlock`: whether only its actors need this thread. */
  constructor(space: Space, bell: ActorId, { canBlock = false }: { canBlock?: boolean } = {}) {
    this.space = space;
    this.#bell = bell;
    this.#canBlock = canBlock;
    space.listen(bell, (id) => this.#ringHere(id));
  }

  /** Gives an actor its turns, until disposed. */
  enter(runnable: Runnable): Disposable {
    const { owner } = runnable.mailbox;
    const registration = { runnable, isReady: true };
    this.#exit ??= this.space.forbidWaitsAtExit();
    this.space.setHome(owner, this.#bell);
    this.#registrations.set(owner, registration);
    this.#ringHere(owner);
    return { [Symbol.dispose]: () => this.#leave(registration) };
  }

  #leave(registration: Registration): void {
    const { owner } = registration.runnable.mailbox;
    if (this.#registrations.get(owner) !== registration) return;
    this.#registrations.delete(owner);
    if (this.#registrations.size > 0) return;
    this.#cancelLook?.();
    this.#isScheduled = false;
    this.#timer?.[Symbol.dispose]();
    this.#timerMs = never;
    this.space.cancelWait(this.#bell);
    this.#exit?.[Symbol.dispose]();
    this.#exit = undefined;
  }

  #ringHere(id: ActorId): void {
    const registration = this.#registrations.get(id);
    if (registration) registration.isReady = true;
    if (this.#isScheduled || this.#isRunning) return;
    this.#isScheduled = true;
    this.#ticks += 1;
    if (this.#ticks < ticksMax) nextTick(this.#run);
    else this.#yield();
  }

  #yield(): void {
    this.#isScheduled = true;
    this.#cancelLook = afterInput(this.#look);
  }

  /** Runs after the event loop. Other threads may have sent something in the meantime. */
  readonly #look = (): void => {
    this.#ticks = 0;
    this.#mustYield = false;
    this.#hasWork();
    this.#run();
  };

  readonly #run = (): void => {
    this.#isScheduled = false;
    // The last actor has left, so its id and its doorbell may belong to another thread by now.
    if (this.#registrations.size === 0) return;
    this.#isRunning = true;
    this.space.announceAwake(this.#bell);
    let staysLeft = this.#canBlock ? staysMax : 0;
    for (this.#work(); staysLeft > 0 && this.#stay(); staysLeft -= 1) this.#work();
    this.#isRunning = false;
    this.#sleep();
    this.#setTimer();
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
      // A frame that arrives after a complete drain rings the doorbell.
      if (hasMore || (!mailbox.isDrained && !mailbox.isEmpty)) registration.isReady = true;
    } catch (error) {
      this.#leave(registration);
      runnable.fail(error);
    }
  }

  #isPaused({ runnable }: Registration): boolean {
    const { owner } = runnable.mailbox;
    if (!this.space.isPaused(owner)) return false;
    if (this.space.standStill(owner)) {
      void this.space.whenResumed(owner).then(() => this.#ringHere(owner));
    }
    return true;
  }

  /** Looks for what came from other threads. True if an actor has something to do. */
  #hasWork(): boolean {
    let isAnyReady = false;
    for (const registration of this.#registrations.values()) {
      const { mailbox } = registration.runnable;
      const reasons = this.space.takeReasons(mailbox.owner);
      if (reasons & ringReason.reminder) {
        registration.isReady = true;
        this.#mustYield = true;
      }
      // Mail that came without a ring may wait (`LinkWriter.isQuiet`).
      if (reasons & ringReason.mail && !mailbox.isEmpty) registration.isReady = true;
      if (!this.#isPaused(registration) && registration.isReady) isAnyReady = true;
    }
    return isAnyReady;
  }

  /**
   * Blocks this thread for a moment, because that wakes up faster than the event loop. True when
   * there is mail.
   */
  #stay(): boolean {
    this.space.announceSleep(this.#bell);
    if (!this.#hasWork() && !this.space.blockForRing(this.#bell, stayMs)) return false;
    this.space.announceAwake(this.#bell);
    return this.#hasWork() && !this.#mustYield;
  }

  /** The loop announces sleep and looks for work once more. An earlier ring does not wake it. */
  #sleep(): void {
    if (this.#registrations.size === 0) return;
    this.space.announceSleep(this.#bell);
    if (!this.#hasWork() && this.#wait()) return;
    this.space.announceAwake(this.#bell);
    this.#yield();
  }

  /** False when the bell has rung since sleep was announced. */
  #wait(): boolean {
    if (this.#isWaiting) return true;
    const ring = this.space.waitForRing(this.#bell);
    this.#isWaiting = ring !== undefined;
    void ring?.then(() => {
      this.#isWaiting = false;
      if (!this.#isScheduled) this.#look();
    });
    return this.#isWaiting;
  }

  /** A timer that fires too early is set again. To move it at every run would cost more. */
  #setTimer(): void {
    let dueMs = never;
    for (const registration of this.#registrations.values())
      dueMs = Math.min(dueMs, this.#dueMs(registration));
    if (dueMs === this.#timerMs || (dueMs > this.#timerMs && dueMs < never)) return;
    this.#timer?.[Symbol.dispose]();
    this.#timerMs = dueMs;
    if (dueMs === never) return;
    const { clock } = this.space;
    const delayMs = Math.max(0, dueMs - clock.nowMs());
    this.#timer = clock.setTimer(delayMs, this.#fire, { keepsAlive: false });
  }

  /** A paused actor gets no turn, even if it is due. */
  #dueMs(registration: Registration): number {
    return this.#isPaused(registration) ? never : (registration.runnable.dueMs?.() ?? never);
  }

  readonly #fire = (): void => {
    this.#timerMs = never;
    const nowMs = this.space.clock.nowMs();
    for (const registration of this.#registrations.values()) {
      if (this.#dueMs(registration) <= nowMs) registration.isReady = true;
    }
    if (!this.#isScheduled) this.#run();
    if (!this.space.clock.canSkip) return;
    // While a test skips time, the event loop does not run. So the work cannot wait for it.
    for (let runs = 0; this.#isScheduled && runs < runsAtSkipMax; runs += 1) {
      this.#cancelLook?.();
      this.#look();
    }
  };
}
