/**
 * Keeps a failed write on etcd from undoing a later write of the same store. A write that has given
 * up may still be on its way to etcd, so it is fenced off (`idempotency-key-use.ts`), and later
 * writes are not sent until etcd has confirmed that.
 *
 * A write waits only for the writes that failed before it arrived. Under overload, others keep
 * failing, and waiting for those too would stop all writes.
 */
import type { CheckedCall } from '../../api/call-options.ts';
import { isRaftError, RaftError } from '../../base/errors.ts';
import { CallDeadline } from '../../base/time/call-deadline.ts';
import type { Clock } from '../../base/time/clock.ts';

interface Unsettled {
  /** The number of writes that failed before this one. */
  readonly position: number;
  /** Resolves when the write can no longer be applied. May be called again after it rejects. */
  readonly fence: () => Promise<void>;
  /** The running call of `fence`. Resolves to its error, unless that is a timeout. */
  attempt: Promise<unknown> | undefined;
}

export class UnsettledWrites {
  readonly #clock: Clock;
  /** Oldest first. */
  readonly #writes = new Set<Unsettled>();
  #added = 0;
  /** One attempt for each write, shared by all waiting calls. Resolves to the first error. */
  #round: Promise<unknown> | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get isEmpty(): boolean {
    return this.#writes.size === 0;
  }

  /** Starts to fence off a write immediately, because the next write may come from another store. */
  add(fence: Unsettled['fence']): void {
    const write = { position: this.#added, fence, attempt: undefined };
    this.#added += 1;
    this.#writes.add(write);
    void this.#attempt(write);
  }

  /**
   * Resolves when none of the writes that have failed so far can still be applied. Rejects if the
   * call times out or is aborted, or if a fence is refused. The next call then tries again.
   */
  async settled({ signal, timeoutMs }: CheckedCall): Promise<void> {
    const end = this.#added;
    const isBlocked = (): boolean => (this.#writes.values().next().value?.position ?? end) < end;
    const late = (): RaftError => unsettledError(timeoutMs);
    using deadline = new CallDeadline({ clock: this.#clock, signals: [signal], timeoutMs, late });
    while (isBlocked()) {
      this.#round ??= this.#runRound();
      const refusal = await deadline.race(this.#round);
      if (refusal && isBlocked()) throw refusal;
    }
  }

  async #runRound(): Promise<unknown> {
    const errors = await Promise.all(Array.from(this.#writes, (write) => this.#attempt(write)));
    this.#round = undefined;
    return errors.find(Boolean);
  }

  #attempt(write: Unsettled): Promise<unknown> {
    write.attempt ??= write.fence().then(
      () => void this.#writes.delete(write),
      (error) => {
        write.attempt = undefined;
        return isRaftError(error, 'RAFT_TIMEOUT') ? undefined : error;
      },
    );
    return write.attempt;
  }
}

function unsettledError(timeoutMs: number): RaftError {
  const message =
    `The call timed out after ${timeoutMs} ms and was never sent, because etcd has not confirmed ` +
    'the outcome of an earlier write. Check that etcd is reachable and not overloaded.';
  return new RaftError('RAFT_TIMEOUT', message, { details: { outcome: 'rejected', timeoutMs } });
}
