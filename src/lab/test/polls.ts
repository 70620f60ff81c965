/**
 * The timers with which clients ask for news that a fault may have lost, such as a free lock or
 * a change of a watched key.
 *
 * Each question wakes the nodes. So while no fault happens, the questions get rarer, and a client
 * can wait for days in a few steps. Every fault brings them back to their usual pace.
 */
import type { Clock, Timer } from '../../base/time/clock.js';

interface Poll {
  readonly usualMs: number;
  readonly callback: () => void;
  timer?: Timer;
}

export class Polls {
  readonly #time: Clock;
  readonly #network: { readonly hasFaults: boolean };
  readonly #slowed = new Set<Poll>();
  #faultAtMs = 0;

  constructor(time: Clock, network: { readonly hasFaults: boolean }) {
    this.#time = time;
    this.#network = network;
  }

  setTimer(usualMs: number, callback: () => void): Timer {
    const poll: Poll = { usualMs, callback };
    const calmMs = this.#network.hasFaults ? 0 : this.#time.nowMs() - this.#faultAtMs;
    this.#set(poll, Math.max(usualMs, calmMs / 2));
    if (calmMs / 2 > usualMs) this.#slowed.add(poll);
    return { [Symbol.dispose]: () => this.#clear(poll) };
  }

  /** A fault has begun or ended. */
  hurry(): void {
    this.#faultAtMs = this.#time.nowMs();
    for (const poll of this.#slowed) {
      this.#clear(poll);
      this.#set(poll, poll.usualMs);
    }
  }

  #set(poll: Poll, delayMs: number): void {
    poll.timer = this.#time.setTimer(delayMs, () => {
      this.#slowed.delete(poll);
      poll.callback();
    });
  }

  #clear(poll: Poll): void {
    poll.timer?.[Symbol.dispose]();
    this.#slowed.delete(poll);
  }
}
