/**
 * A startup check for `simulate`: verifies that this runtime's timers can be moved to virtual time.
 * `timers.ts` relies on private fields of Node.js's timer objects. If those fields changed, tests
 * could pass even though their timers never fired.
 *
 * The check creates a timeout, an interval and an immediate in a minimal simulation context, fires
 * them manually, and verifies that clearing works and that promises inherit the context.
 */
import { simulatedKey } from '../../../base/copies.ts';
import { RaftError } from '../../../base/errors.ts';
import { inside } from './ambient.ts';
import type { SimulationContext, TaggedResource } from './context.ts';

/**
 * Throws `RAFT_SIMULATION_FAILED` if timers cannot be moved to virtual time. Requires
 * `installAmbient`.
 */
export function assertTimersAreVirtual(): void {
  const trial = new Trial();
  let cause: unknown;
  try {
    if (inside(trial, () => trial.passes())) return;
  } catch (error) {
    cause = error;
  }
  throw new RaftError(
    'RAFT_SIMULATION_FAILED',
    `simulate() cannot control the timers of this runtime (Node.js ${process.version}), so the ` +
      'test did not run. Remove any library that replaces Promise, such as zone.js. If there is ' +
      'none, upgrade balsa or use another version of Node.js.',
    { cause: cause ?? trial.error },
  );
}

class Trial implements SimulationContext {
  error: unknown;
  readonly unhandled = new Map<object, unknown>();
  readonly #timers = new Set<{ readonly delayMs: number; readonly callback: () => void }>();

  passes(): boolean {
    const seen: unknown[] = [];
    const see = (value: unknown): number => seen.push(value);
    const timeout = setTimeout(see, 20, 'timeout');
    const interval = setInterval(see, 30, 'interval');
    const immediate = setImmediate(see, 'immediate');
    try {
      clearTimeout(setTimeout(see, 40, 'cleared'));
      clearImmediate(setImmediate(see, 'cleared'));
      for (const timer of [...this.#timers]) {
        this.#timers.delete(timer);
        see(timer.delayMs);
        timer.callback();
      }
      see(this.#timers.size);
    } finally {
      clearTimeout(timeout);
      clearInterval(interval);
      clearImmediate(immediate);
    }
    const isFollowed = (Promise.resolve() as TaggedResource)[simulatedKey] === this;
    // Each timer contributes its delay and its argument. The final 1 is the rescheduled interval.
    const isInOrder = seen.join() === '20,timeout,30,interval,0,immediate,1';
    return isFollowed && isInOrder && this.#timers.size === 0 && this.error === undefined;
  }

  setTimer(delayMs: number, callback: () => void): Disposable {
    const timer = { delayMs, callback };
    this.#timers.add(timer);
    return { [Symbol.dispose]: () => void this.#timers.delete(timer) };
  }

  fail(error: unknown): void {
    this.error ??= error;
  }

  readonly nowMs = (): number => 0;
  readonly calendarMs = (): number => 0;
  readonly random = (): number => 0;
  readonly stir = (): void => {};
  readonly outside = (): Disposable => ({ [Symbol.dispose]: () => {} });
}
