/**
 * Passes a transaction's key locks (`key-locks.ts`) on when it ends, even if it was interrupted in
 * the middle of its commit.
 *
 * The next transaction would conflict with a commit that is still in flight, and would need a second
 * round trip. In a backlog it has no time for that, so it would be interrupted too, and so would all
 * later ones. An interrupted transaction therefore rejects at once, but keeps its locks until its
 * commit has finished.
 */
import type { Clock } from '../../base/time/clock.ts';
import type { WriteCall } from '../call-options.ts';
import { holdMsMax, type KeyLocker } from './key-locks.ts';

export class Handover {
  readonly #locker: KeyLocker;
  readonly #call: WriteCall;
  #commitAbort: AbortController | undefined;

  constructor(locker: KeyLocker, call: WriteCall) {
    this.#locker = locker;
    this.#call = call;
  }

  /**
   * Returns the options for a commit. If other transactions are waiting for its result, the caller's
   * signal does not abort it directly.
   */
  commitCall(): WriteCall {
    if (this.#call.signal === undefined || !this.#locker.hasWaiters) return this.#call;
    this.#commitAbort ??= new AbortController();
    return { ...this.#call, signal: this.#commitAbort.signal };
  }

  /**
   * Releases the locks when the commit has finished. After an abort, the commit gets as much time as
   * a transaction may hold a key.
   */
  unlockAfter(commit: Promise<unknown>, clock: Clock): void {
    const { signal } = this.#call;
    const timer = signal?.aborted
      ? clock.setTimer(holdMsMax, () => this.#commitAbort?.abort(signal.reason))
      : undefined;
    const unlock = (): void => {
      timer?.[Symbol.dispose]();
      this.#locker.end();
    };
    commit.then(unlock, unlock);
  }
}
