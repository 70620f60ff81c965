/**
 * Limits how many requests the etcd-backed store has in flight. A request takes a slot (`Slot`) or
 * waits for one (`waiting-line.ts`).
 *
 * The first attempt of a request times out after one second. Without a limit, if this thread needed
 * more than a second to process a burst, every request in the burst would time out. The retries
 * would do the same again and again, and lease renewals would time out with them.
 */
import { Link, LinkedList } from '../../base/memory/linked-list.ts';
import type { Clock, Timer } from '../../base/time/clock.ts';
import { onAbort } from '../../base/time/on-abort.ts';
import { lateMsOf, WaitingLine } from './waiting-line.ts';

/**
 * A request loses its slot after this long, because it may be stuck at a member that other requests
 * no longer use.
 */
const slotMsMax = 1_000;

/** The slot of a request in flight. Dispose of it when the request finishes. */
class Slot extends Link implements Disposable {
  readonly sinceMs: number;
  readonly #release: (slot: Slot) => void;

  constructor(sinceMs: number, release: (slot: Slot) => void) {
    super();
    this.sinceMs = sinceMs;
    this.#release = release;
  }

  [Symbol.dispose](): void {
    if (this.isListed) this.#release(this);
  }
}

class Waiter extends Link {
  readonly lateMs: number;
  readonly resolve: (slot: Slot | undefined) => void;

  constructor(lateMs: number, resolve: (slot: Slot | undefined) => void) {
    super();
    this.lateMs = lateMs;
    this.resolve = resolve;
  }
}

export class RequestLimiter {
  readonly #clock: Clock;
  readonly #slots = new LinkedList<Slot>();
  readonly #waiters: WaitingLine<Waiter>;
  #free: number;
  /** Frees the slots of old requests. Runs only while requests are waiting. */
  #timer: Timer | undefined;

  constructor(clock: Clock, requestsMax: number) {
    this.#clock = clock;
    this.#waiters = new WaitingLine(clock);
    this.#free = requestsMax;
  }

  /** Takes a slot. Returns `undefined` if none is free and the request has to `wait`. */
  tryAcquire(): Disposable | undefined {
    return this.#free > 0 ? this.#newSlot() : undefined;
  }

  /**
   * Waits for a slot. Resolves to `undefined` at `endMs`, or when the signal aborts. The signal
   * must not be aborted already.
   */
  wait(endMs: number, signal: AbortSignal | undefined): Promise<Disposable | undefined> {
    return new Promise((resolve) => {
      const nowMs = this.#clock.nowMs();
      const leftMs = Math.max(0, endMs - nowMs);
      const waiter = new Waiter(lateMsOf(nowMs, leftMs), (slot) => {
        timer?.[Symbol.dispose]();
        listener?.[Symbol.dispose]();
        resolve(slot);
      });
      const giveUp = (): void => {
        this.#waiters.giveUp(waiter);
        waiter.resolve(undefined);
      };
      const timer = leftMs < Infinity ? this.#clock.setTimer(leftMs, giveUp) : undefined;
      const listener = signal && onAbort(signal, giveUp);
      this.#waiters.push(waiter);
      this.#watchOldest();
    });
  }

  #newSlot(): Slot {
    const slot = new Slot(this.#clock.nowMs(), this.#release);
    this.#slots.push(slot);
    this.#free -= 1;
    return slot;
  }

  readonly #release = (slot: Slot): void => {
    slot.unlink();
    this.#free += 1;
    this.#waiters.take()?.resolve(this.#newSlot());
  };

  #watchOldest(): void {
    const oldest = this.#slots.first;
    if (this.#timer || oldest === undefined || this.#waiters.isEmpty) return;
    const releaseOldSlots = (): void => {
      this.#timer = undefined;
      const nowMs = this.#clock.nowMs();
      for (const slot of [...this.#slots]) {
        if (slot === oldest || nowMs - slot.sinceMs >= slotMsMax) slot[Symbol.dispose]();
      }
      this.#watchOldest();
    };
    const leftMs = Math.max(0, oldest.sinceMs + slotMsMax - this.#clock.nowMs());
    this.#timer = this.#clock.setTimer(leftMs, releaseOldSlots, { keepsAlive: false });
  }
}
