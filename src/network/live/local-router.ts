/**
 * Runs the `Router`, which applies injected network faults to frames, in the application's thread.
 * `router-thread.ts` is the alternative that uses a dedicated thread.
 *
 * The router has neither a timer nor a loop. This class registers it with the message loop of the
 * supervisor (which manages the nodes from that thread), so that the router runs when frames
 * arrive. The class also sets an alarm for the time when the next delayed frame is due.
 */
import { throwUncaught } from '../../actor/actor.ts';
import type { Loop } from '../../actor/loop.ts';
import { afterInput, type Cancel, systemClock } from '../../base/time/clock.ts';
import type { Router, RouterHost, RouterState } from './router.ts';

/** How late a timer may fire. The last part of a delay is spent polling the event loop instead. */
const timerErrorMs = 1;

export class LocalRouter implements RouterHost {
  /**
   * True during a router iteration, which may call application code. The router must not be moved
   * to another thread while this is set.
   */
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

  /** Registers the router with the actor loop. Until then it adds no overhead. Idempotent. */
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

  /**
   * Schedules a wake-up for the next due frame. The actor loop's own timer is not used, because
   * slow motion and fake timers alter its clock.
   */
  #setAlarm(): void {
    const { dueMs } = this.#router;
    if (dueMs >= this.#alarmMs || this.#registration === undefined) return;
    this.#cancelAlarm?.();
    this.#alarmMs = dueMs;
    const sleepMs = Math.floor(dueMs - systemClock.nowMs() - timerErrorMs);
    const timer =
      sleepMs > 0 && systemClock.setTimer(sleepMs, this.#onAlarm, { keepsAlive: false });
    this.#cancelAlarm = timer ? () => timer[Symbol.dispose]() : afterInput(this.#onAlarm);
  }

  readonly #onAlarm = (): void => {
    this.#alarmMs = Number.POSITIVE_INFINITY;
    if (this.#router.dueMs > systemClock.nowMs()) this.#setAlarm();
    else this.#loop.space.remind(this.#router.mailbox.owner);
  };
}
