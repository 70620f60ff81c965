/** A router in the supervisor's thread, which is the program's. */
import { throwUncaught } from '../../actor/actor.js';
import type { Loop } from '../../actor/loop.js';
import { afterInput, type Cancel, systemClock } from '../../base/time/clock.js';
import type { Router, RouterHost, RouterState } from './router.js';

/** A timer may be this late. So the event loop is polled for the last part of a delay. */
const timerErrorMs = 1;

export class LocalRouter implements RouterHost {
  /** Whether the caller is code of the program that the router has called. It cannot move then. */
  isInTurn = false;
  readonly #router: Router;
  readonly #loop: Loop;
  #registration: Disposable | undefined;
  #cancelAlarm: Cancel | undefined;
  #alarmMs = Number.POSITIVE_INFINITY;

  constructor(router: Router, loop: Loop) {
    this.#router = router;
    this.#loop = loop;
  }

  /** Gives the router its turns from now on. Until then it costs the loop nothing. Idempotent. */
  start(): void {
    const { mailbox } = this.#router;
    this.#registration ??= this.#loop.enter({ mailbox, turn: this.#turn, fail: throwUncaught });
  }

  readonly call: RouterHost['call'] = (method, ...args) => {
    const result = Reflect.apply(this.#router[method], this.#router, args);
    this.#setAlarm();
    return result;
  };

  handOver(): RouterState {
    this.#registration?.[Symbol.dispose]();
    this.#cancelAlarm?.();
    return this.#router.handOver();
  }

  readonly #turn = (): boolean => {
    this.isInTurn = true;
    const hasMore = this.#router.turn();
    this.isInTurn = false;
    this.#setAlarm();
    return hasMore;
  };

  /** The loop has a timer, too, but slow motion and fake timers change its clock. */
  #setAlarm(): void {
    const { dueMs } = this.#router;
    if (dueMs >= this.#alarmMs || this.#registration === undefined) return;
    this.#cancelAlarm?.();
    this.#alarmMs = dueMs;
    const sleepMs = Math.floor(dueMs - systemClock.nowMs() - timerErrorMs);
    const timer = sleepMs > 0 && systemClock.setTimer(sleepMs, this.#ring, { keepsAlive: false });
    this.#cancelAlarm = timer ? () => timer[Symbol.dispose]() : afterInput(this.#ring);
  }

  readonly #ring = (): void => {
    this.#alarmMs = Number.POSITIVE_INFINITY;
    if (this.#router.dueMs > systemClock.nowMs()) this.#setAlarm();
    else this.#loop.space.remind(this.#router.mailbox.owner);
  };
}
