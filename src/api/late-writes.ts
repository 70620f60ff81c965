/**
 * Keeps a failed write from undoing a later one. A write that fails with the outcome `unknown` may
 * still be in flight, and could for example restore a session after a logout. `LateWrites` calls
 * `error.settle()` for each such write, after which it can no longer be applied, and delays later
 * writes in the meantime.
 *
 * Every store client has one `LateWrites`, which the adapters, the cache and the queue reach through
 * `lateWritesOf` (`hooks.ts`). etcd can settle only writes with an idempotency key, which a store with
 * `exactlyOnce: false` omits. The features therefore name the prefixes of their keys, and the etcd
 * engine always adds an idempotency key to the writes under those prefixes.
 */

import { isRaftError } from '../base/errors.ts';
import { untilAborted } from '../base/time/call-deadline.ts';
import { failureOf, type Settle } from './write-outcome.ts';

export class LateWrites {
  readonly #prefixes = new Map<string, Buffer>();
  readonly #unsettled = new Set<Settle>();
  /** The running attempt to settle the writes. Resolves to its timeout error, if it has one. */
  #round: Promise<unknown> | undefined;

  /** Whether all failed writes are settled, so that none of them can still be applied. */
  get isEmpty(): boolean {
    return this.#unsettled.size === 0;
  }

  protect(prefix: string): void {
    this.#prefixes.set(prefix, Buffer.from(prefix));
  }

  /** Whether the key that begins at byte `start` belongs to an adapter or a cache. */
  protects(key: Uint8Array, start = 0): boolean {
    for (const prefix of this.#prefixes.values()) {
      if (prefix.every((byte, at) => key[start + at] === byte)) return true;
    }
    return false;
  }

  /**
   * Starts to settle the write that failed with `error`, if its outcome is unknown. It starts
   * immediately, because the next write may come from another client.
   */
  add(error: unknown): void {
    if (!isRaftError(error) || error.details.outcome !== 'unknown') return;
    this.addSettle(() => error.settle());
  }

  /** Like `add`, for a write whose call was aborted, so that its error may have no `settle`. */
  addSettle(settle: Settle): void {
    this.#unsettled.add(settle);
    void this.#settleAll();
  }

  /** Runs a write after all failed writes are settled. It starts synchronously if there are none. */
  async run<T>(write: () => Promise<T>, signal?: AbortSignal): Promise<T> {
    if (!this.isEmpty) await this.settled(signal);
    try {
      return await write();
    } catch (error) {
      this.add(error);
      throw error;
    }
  }

  /**
   * Resolves when no failed write can still be applied. Rejects with the outcome `rejected` when
   * `signal` aborts, or without a signal when the store's own timeout expires.
   */
  async settled(signal?: AbortSignal): Promise<void> {
    while (!this.isEmpty) {
      const round = this.#settleAll();
      const timeout = await (signal ? untilAborted(round, signal).catch(() => undefined) : round);
      if (signal?.aborted) throw failureOf(signal.reason, 'rejected');
      if (timeout && !signal) throw failureOf(timeout, 'rejected');
    }
  }

  #settleAll(): Promise<unknown> {
    this.#round ??= this.#runRound().finally(() => {
      this.#round = undefined;
    });
    return this.#round;
  }

  /** Settles the writes, including those that fail in the meantime, until the store times out. */
  async #runRound(): Promise<unknown> {
    let timeout: unknown;
    while (!this.isEmpty && !timeout) {
      const settling = Array.from(this.#unsettled, async (settle) => {
        const outcome: unknown = await settle().catch((reason) => reason);
        // Only a request that was sent and timed out has a `timeoutMs`, and is worth repeating. Any
        // other failure means that the store is closed or full, or has forgotten the write.
        const isLate = isRaftError(outcome, 'RAFT_TIMEOUT') && outcome.details.timeoutMs;
        if (isLate) timeout = outcome;
        else this.#unsettled.delete(settle);
      });
      await Promise.all(settling);
    }
    return timeout;
  }
}
