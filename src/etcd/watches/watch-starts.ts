/**
 * Tracks the etcd watches in this thread that are still starting, so that `compact()` can wait for
 * them. Otherwise a compaction could overtake a watch that the application opened earlier, and make
 * it fail.
 */

import type { CheckedCall } from '../../api/call-options.ts';
import { withResolvers } from '../../base/runtime/promises.ts';
import { type Clock, sleep } from '../../base/time/clock.ts';

/** The time allowed for a watch to catch up. etcd serves watches that are behind every 100 ms. */
const catchUpMs = 250;
const waitMsMax = 1_000;

export class WatchStarts {
  readonly #opening = new Set<Promise<void>>();
  #caughtUpAtMs = 0;

  /**
   * Registers a starting watch. Dispose of the result when etcd confirms the watch, or when the
   * watch is closed.
   */
  begin(): Disposable {
    const { promise: opening, resolve: opened } = withResolvers();
    this.#opening.add(opening);
    return {
      [Symbol.dispose]: () => {
        this.#opening.delete(opening);
        opened();
      },
    };
  }

  /** Records that etcd has accepted a watch that starts in the past and needs time to catch up. */
  recordCatchUp(clock: Clock): void {
    this.#caughtUpAtMs = clock.nowMs() + catchUpMs;
  }

  /**
   * Waits until the starting watches are established and have had time to catch up. Takes at most
   * `waitMsMax`, or half of the call's timeout if that is less. Never rejects.
   */
  async waitUntilStarted(clock: Clock, { timeoutMs, signal }: CheckedCall): Promise<void> {
    const limitMs = Math.min(waitMsMax, timeoutMs / 2);
    const endMs = clock.nowMs() + limitMs;
    const alarms = signal ? { signal } : {};
    await sleep(clock, limitMs, { ...alarms, until: Promise.all([...this.#opening]) });
    const leftMs = Math.min(endMs, this.#caughtUpAtMs) - clock.nowMs();
    if (leftMs > 0) await sleep(clock, leftMs, alarms);
  }
}
