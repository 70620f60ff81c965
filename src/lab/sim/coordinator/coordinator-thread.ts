/**
 * The simulated application thread on which the membership coordinator (the component behind
 * `addNode` and `removeNode`) runs. The coordinator sees the thread as a `Clock`, so controlling
 * its timers controls all of the coordinator's progress.
 *
 * Freezing the thread postpones its timers. Killing it stops them permanently, so pending
 * operations never resume and no cleanup code runs, just as when a real process is killed.
 */
import type { Prng } from '../../../base/prng.ts';
import { type Clock, sleep, type Timer } from '../../../base/time/clock.ts';
import type { World } from '../world.ts';

export class CoordinatorThread implements Clock {
  /** Called at each _step_: a point at which the coordinator waits for a node or a disk. */
  onStep: () => void = () => {};
  readonly #world: World;
  readonly #prng: Prng;
  #frozenUntilMs = 0;
  #isKilled = false;

  constructor(world: World, prng: Prng) {
    this.#world = world;
    this.#prng = prng;
  }

  nowMs(): number {
    return this.#world.time.nowMs();
  }

  setTimer(delayMs: number, callback: () => void): Timer {
    const { time } = this.#world;
    const fire = (): void => {
      const frozenMs = this.#frozenUntilMs - time.nowMs();
      if (this.#isKilled) return;
      if (frozenMs > 0) {
        timer = time.setTimer(frozenMs, fire);
        return;
      }
      this.#world.requestFlush();
      callback();
    };
    let timer = time.setTimer(delayMs, fire);
    return { [Symbol.dispose]: () => timer[Symbol.dispose]() };
  }

  /** Generates the duration, in ms, of a message or a disk write. Most are short. */
  drawMs(): number {
    return 0.02 + 3 * this.#prng.next() ** 4;
  }

  async step(): Promise<void> {
    this.onStep();
    await sleep(this, this.drawMs());
  }

  freeze(forMs: number): void {
    this.#frozenUntilMs = Math.max(this.#frozenUntilMs, Math.ceil(this.nowMs() + forMs));
  }

  kill(): void {
    this.#isKilled = true;
  }
}
