/**
 * The loop of a thread, shared by all actors of one space that live in it. It works, lets the event
 * loop run, and sleeps when there is nothing to do.
 *
 * An actor gets a turn when somebody has rung for it, and when it is due. After as many
 * rounds as there are actors, the event loop runs (timers, the control plane), so a flood of frames
 * cannot block it. When no actor has anything to do, the loop announces sleep, looks once more, and
 * waits for the doorbell that its actors share.
 */
import { afterInput, type Cancel, nextTick, type Timer } from '../clock.js';
import type { Behavior } from './behavior.js';
import type { Mailbox } from './mailbox/mailbox.js';
import { type ActorId, ringReason, type Space } from './space.js';

/** What a loop has to know of an actor. */
export interface Resident extends Pick<Behavior, 'turn' | 'dueMs'> {
  readonly mailbox: Mailbox;
  /** Called when its turn has thrown. It gets no further turn. */
  fail(error: unknown): void;
}

interface Lodging {
  readonly resident: Resident;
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
  /** The actor whose doorbell all actors here share. It must not live in another thread. */
  readonly #bell: ActorId;
  readonly #canBlock: boolean;
  readonly #lodgings = new Map<ActorId, Lodging>();
  #isRunning = false;
  #isScheduled = false;
  /** Whether a wait for the doorbell is open. A run for another reason leaves it open. */
  #isWaiting = false;
  /** Whether an actor was reminded. Then the event loop may have something for it. */
  #mustYield = false;
  #ticks = 0;
  #cancelLook: Cancel | undefined;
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
  enter(resident: Resident): Disposable {
    const { owner } = resident.mailbox;
    const lodging = { resident, isReady: true };
    this.space.setHome(owner, this.#bell);
    this.#lodgings.set(owner, lodging);
    this.#ringHere(owner);
    return { [Symbol.dispose]: () => this.#leave(lodging) };
  }

  #leave(lodging: Lodging): void {
    const { owner } = lodging.resident.mailbox;
    if (this.#lodgings.get(owner) !== lodging) return;
    this.#lodgings.delete(owner);
    if (this.#lodgings.size > 0) return;
    this.#cancelLook?.();
    this.#isScheduled = false;
    this.#timer?.[Symbol.dispose]();
    this.#timerMs = never;
    this.space.endWait(this.#bell);
  }

  #ringHere(id: ActorId): void {
    const lodging = this.#lodgings.get(id);
    if (lodging) lodging.isReady = true;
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
    this.#isRunning = true;
    this.space.announceAwake(this.#bell);
    let staysLeft = this.#canBlock ? staysMax : 0;
    for (this.#work(); staysLeft > 0 && this.#stay(); staysLeft -= 1) this.#work();
    this.#isRunning = false;
    this.#sleep();
    this.#setTimer();
  };

  #work(): void {
    for (let rounds = this.#lodgings.size; rounds > 0; rounds -= 1) {
      let hasWorked = false;
      for (const lodging of this.#lodgings.values()) {
        if (!lodging.isReady || this.#isPaused(lodging)) continue;
        hasWorked = true;
        this.#turn(lodging);
      }
      if (!hasWorked) return;
    }
  }

  #turn(lodging: Lodging): void {
    const { resident } = lodging;
    lodging.isReady = false;
    try {
      const hasMore = resident.turn();
      if (hasMore || !resident.mailbox.isEmpty) lodging.isReady = true;
    } catch (error) {
      this.#leave(lodging);
      resident.fail(error);
    }
  }

  #isPaused({ resident }: Lodging): boolean {
    const { owner } = resident.mailbox;
    if (!this.space.isPaused(owner)) return false;
    if (this.space.standStill(owner)) {
      void this.space.whenResumed(owner).then(() => this.#ringHere(owner));
    }
    return true;
  }

  /** Looks for what came from other threads. True if an actor has something to do. */
  #hasWork(): boolean {
    let isAnyReady = false;
    for (const lodging of this.#lodgings.values()) {
      const { mailbox } = lodging.resident;
      const reasons = this.space.takeReasons(mailbox.owner);
      if (reasons & ringReason.reminder) {
        lodging.isReady = true;
        this.#mustYield = true;
      }
      // Mail that came without a ring may wait (`LinkWriter.isQuiet`).
      if (reasons & ringReason.mail && !mailbox.isEmpty) lodging.isReady = true;
      if (!this.#isPaused(lodging) && lodging.isReady) isAnyReady = true;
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
    if (this.#lodgings.size === 0) return;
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
    for (const lodging of this.#lodgings.values()) dueMs = Math.min(dueMs, this.#dueMs(lodging));
    if (dueMs >= this.#timerMs) return;
    this.#timer?.[Symbol.dispose]();
    this.#timerMs = dueMs;
    const { clock } = this.space;
    const delayMs = Math.max(0, dueMs - clock.nowMs());
    this.#timer = clock.setTimer(delayMs, this.#fire, { keepsAlive: false });
  }

  /** A paused actor gets no turn, even if it is due. */
  #dueMs(lodging: Lodging): number {
    return this.#isPaused(lodging) ? never : (lodging.resident.dueMs?.() ?? never);
  }

  readonly #fire = (): void => {
    this.#timerMs = never;
    const nowMs = this.space.clock.nowMs();
    for (const lodging of this.#lodgings.values()) {
      if (this.#dueMs(lodging) <= nowMs) lodging.isReady = true;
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
