/**
 * A random client pause in `simulate` that lasts for minutes or more of virtual time, so that it
 * outlasts a long TTL.
 *
 * An idle cluster simulates hours in a few steps, but other clients that keep polling would need
 * millions. If a pause uses many steps (simulated events such as timers and messages), the busy
 * clients are therefore paused as well, and resume shortly before the first client does.
 */
import type { TestBed } from '../test-bed.ts';
import type { SimThread } from '../thread.ts';
import type { ClientFaults } from './client-faults.ts';
import { pauseWithOnceMsMax } from './fault-durations.ts';
import type { Heal } from './fault-log.ts';

/** The number of steps after which the other busy clients are paused. */
const busySteps = 5_000;
/**
 * The number of steps after which the pause ends early. This is needed because the test itself may
 * poll too, and is never paused.
 */
const stepsMax = 100_000;
/**
 * How long before the end of the pause the other clients resume. A pause is 10% longer than the TTL
 * that it outlasts.
 */
const aheadMs = 12_000;

export class LongPause {
  /** The shared state of the current run. */
  readonly #bed: TestBed;
  readonly #clients: ClientFaults;
  readonly #lengthMs: number;
  readonly #untilMs: number;
  /** The functions that resume the paused client, and any others that were paused with it. */
  readonly #heals: Heal[];
  #steps = 0;

  constructor(bed: TestBed, clients: ClientFaults, thread: SimThread, lengthMs: number) {
    this.#bed = bed;
    this.#clients = clients;
    this.#lengthMs = lengthMs;
    this.#untilMs = bed.world.time.nowMs() + lengthMs;
    this.#heals = [clients.pause(thread, lengthMs)];
  }

  /** Resumes the paused client, and any others that were paused with it. */
  readonly heal: Heal = () => {
    for (const heal of this.#heals.splice(0)) heal();
  };

  /** Called before each simulation step. Returns false once it no longer needs to be called. */
  step(): boolean {
    const { world, limits, named } = this.#bed;
    const leftMs = this.#untilMs - world.time.nowMs();
    if (leftMs <= aheadMs || this.#heals.length === 0) return false;
    this.#steps += 1;
    // End the pause early if it would outlast the store's retention of idempotency keys.
    const isForgotten = limits.hasOnce && this.#lengthMs > pauseWithOnceMsMax + aheadMs;
    if (isForgotten || this.#steps > stepsMax) {
      this.heal();
      return false;
    }
    if (this.#steps > busySteps) {
      for (const other of named.values()) {
        const isBusy = other.timers.size + other.calls.size > 0;
        if (other.isPaused || !isBusy) continue;
        this.#heals.push(this.#clients.pause(other, leftMs - aheadMs));
      }
    }
    return true;
  }
}
