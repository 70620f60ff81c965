/**
 * The watches of this thread that are just beginning. A compaction waits for them. Otherwise it
 * could overtake a watch that the program has opened before, and end it.
 */
import type { CheckedCall } from '../../api/call-options.js';
import { type Clock, sleep } from '../../base/time/clock.js';

/** etcd serves the watches that have to catch up every 100 ms. */
const catchUpMs = 250;
const waitMsMax = 1_000;

export class WatchStarts {
  readonly #opening = new Set<Promise<void>>();
  #caughtUpAtMs = 0;

  /** Dispose of the result when etcd has the watch, or when the watch has ended. */
  begin(): Disposable {
    let opened = (): void => {};
    const opening = new Promise<void>((resolve) => {
      opened = resolve;
    });
    this.#opening.add(opening);
    return {
      [Symbol.dispose]: () => {
        this.#opening.delete(opening);
        opened();
      },
    };
  }

  /** etcd has accepted a watch that starts in the past. */
  catchesUp(clock: Clock): void {
    this.#caughtUpAtMs = clock.nowMs() + catchUpMs;
  }

  /** Takes at most half of the time of the call. Never rejects. */
  async over(clock: Clock, { timeoutMs, signal }: CheckedCall): Promise<void> {
    const limitMs = Math.min(waitMsMax, timeoutMs / 2);
    const endMs = clock.nowMs() + limitMs;
    const alarms = signal ? { signal } : {};
    await sleep(clock, limitMs, { ...alarms, until: Promise.all(this.#opening) });
    const leftMs = Math.min(endMs, this.#caughtUpAtMs) - clock.nowMs();
    if (leftMs > 0) await sleep(clock, leftMs, alarms);
  }
}
