/**
 * Slows down the polling timers of simulated clients while no faults occur, so that long waits are
 * cheap in `simulate`.
 *
 * A client that waits for a lock or watches a key polls the nodes, in case a fault dropped its
 * notification. Each poll wakes the nodes and costs simulation steps. The interval therefore grows
 * to half the time since the last fault, which lets a client wait for days of virtual time in a few
 * steps. Any fault restores the normal interval.
 */
import type { Clock, Timer } from '../../base/time/clock.ts';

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

  /** Restores the normal interval of all slowed polls. Called whenever a fault begins or ends. */
  resetIntervals(): void {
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
