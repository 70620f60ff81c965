/**
 * A drawn pause that outlasts a TTL of more than some minutes.
 *
 * An idle cluster lets hours pass in a few steps, but clients that poll would need millions. So
 * they are paused as well, and go on shortly before the first one does.
 */
import type { TestBed } from '../test-bed.js';
import type { SimThread } from '../thread.js';
import type { ClientFaults } from './client-faults.js';
import type { Heal } from './fault-log.js';
import { rememberedMs } from './program-limits.js';

/** After so many steps the other clients are paused. */
const busySteps = 5_000;
/** After so many the pause ends early. The test itself is never paused, and it may poll, too. */
const stepsMax = 100_000;
/** The others go on so long before the end. A pause is a tenth longer than its TTL. */
const aheadMs = 12_000;

export class LongPause {
  readonly #bed: TestBed;
  readonly #clients: ClientFaults;
  readonly #lengthMs: number;
  readonly #untilMs: number;
  readonly #heals: Heal[];
  #steps = 0;

  constructor(bed: TestBed, clients: ClientFaults, thread: SimThread, lengthMs: number) {
    this.#bed = bed;
    this.#clients = clients;
    this.#lengthMs = lengthMs;
    this.#untilMs = bed.world.time.nowMs() + lengthMs;
    this.#heals = [clients.pause(thread, lengthMs)];
  }

  /** Called before each step of the seed. False if it need not be called again. */
  step(): boolean {
    const { world, limits, named } = this.#bed;
    const leftMs = this.#untilMs - world.time.nowMs();
    if (leftMs <= aheadMs) return false;
    this.#steps += 1;
    const isForgotten = limits.hasOnce && this.#lengthMs > rememberedMs + aheadMs;
    if (isForgotten || this.#steps > stepsMax) {
      for (const heal of this.#heals.splice(0)) heal();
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
