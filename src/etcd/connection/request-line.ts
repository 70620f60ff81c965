/**
 * Limits the requests of a store that are under way. The others wait for their turn.
 *
 * An attempt has a second. A burst that takes this thread longer would time out as a whole, and its
 * repeats and the renewals of leases with it, again and again.
 */
import { Link, LinkedList } from '../../base/memory/linked-list.js';
import type { Clock, Timer } from '../../base/time/clock.js';
import { onAbort } from '../../base/time/on-abort.js';

/** An older request does not count: it may hang at a member that the others no longer use. */
const countedMs = 1_000;

/** Of a request that is under way. Dispose of it when that has ended. */
class Place extends Link implements Disposable {
  readonly sinceMs: number;
  readonly #leave: (place: Place) => void;

  constructor(sinceMs: number, leave: (place: Place) => void) {
    super();
    this.sinceMs = sinceMs;
    this.#leave = leave;
  }

  [Symbol.dispose](): void {
    if (this.isListed) this.#leave(this);
  }
}

class Waiter extends Link {
  /** From then on, it has less time left than an attempt should get. */
  readonly lateMs: number;
  readonly resolve: (place: Place | undefined) => void;

  constructor(lateMs: number, resolve: (place: Place | undefined) => void) {
    super();
    this.lateMs = lateMs;
    this.resolve = resolve;
  }
}

export class RequestLine {
  readonly #clock: Clock;
  readonly #places = new LinkedList<Place>();
  readonly #waiters = new LinkedList<Waiter>();
  #free: number;
  /** It runs while somebody waits. */
  #timer: Timer | undefined;

  constructor(clock: Clock, requestsMax: number) {
    this.#clock = clock;
    this.#free = requestsMax;
  }

  /** `undefined` if the request has to `wait`. */
  enter(): Disposable | undefined {
    return this.#free > 0 ? this.#newPlace() : undefined;
  }

  /** Resolves to `undefined` at `endMs`, or when the signal comes. That must not have come yet. */
  wait(endMs: number, signal: AbortSignal | undefined): Promise<Disposable | undefined> {
    return new Promise((resolve) => {
      const leftMs = Math.max(0, endMs - this.#clock.nowMs());
      const waiter = new Waiter(endMs - Math.min(countedMs, leftMs / 2), (place) => {
        waiter.unlink();
        timer?.[Symbol.dispose]();
        listener?.[Symbol.dispose]();
        resolve(place);
      });
      const giveUp = (): void => waiter.resolve(undefined);
      const timer = leftMs < Infinity ? this.#clock.setTimer(leftMs, giveUp) : undefined;
      const listener = signal && onAbort(signal, giveUp);
      this.#waiters.push(waiter);
      this.#watchOldest();
    });
  }

  #newPlace(): Place {
    const place = new Place(this.#clock.nowMs(), this.#leave);
    this.#places.push(place);
    this.#free -= 1;
    return place;
  }

  readonly #leave = (place: Place): void => {
    place.unlink();
    this.#free += 1;
    const { first, last } = this.#waiters;
    if (first === undefined) return;
    // Under a lasting overload, each request would be sent just before its end, and all would fail.
    const next = this.#clock.nowMs() < first.lateMs ? first : last;
    next?.resolve(this.#newPlace());
  };

  #watchOldest(): void {
    const oldest = this.#places.first;
    if (this.#timer || oldest === undefined || this.#waiters.isEmpty) return;
    const look = (): void => {
      this.#timer = undefined;
      const nowMs = this.#clock.nowMs();
      for (const place of [...this.#places]) {
        if (place === oldest || nowMs - place.sinceMs >= countedMs) place[Symbol.dispose]();
      }
      this.#watchOldest();
    };
    const leftMs = Math.max(0, oldest.sinceMs + countedMs - this.#clock.nowMs());
    this.#timer = this.#clock.setTimer(leftMs, look, { keepsAlive: false });
  }
}
