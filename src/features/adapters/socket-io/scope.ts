/**
 * The context shared by the socket.io adapter's background tasks (reader, writer and others) for
 * one server. It provides:
 *
 * - a stop signal for all tasks;
 * - a condition variable: `until` waits for a condition, and `changed` re-evaluates the waiters;
 * - retries with exponential backoff;
 * - rate-limited error reports, to the user's `onError` or as process warnings.
 */
import { setMaxListeners } from 'node:events';
import { type ErrorCode, isRaftError, RaftError } from '../../../base/errors.ts';
import { ExponentialBackoff } from '../../../base/time/backoff.ts';
import { sleep, systemClock, throwLater } from '../../../base/time/clock.ts';
import { Keys } from './keys.ts';
import type { CheckedOptions } from './options.ts';

const retryPausesMs = { min: 10, max: 1_000 };

/**
 * The minimum time between reports of the same kind. Without it, an outage would be reported once
 * per message.
 */
const reportIntervalMs = 10_000;

export class Scope {
  /** The id of this server. */
  readonly id: string;
  readonly options: CheckedOptions;
  readonly keys: Keys;
  /** Aborted when the server has left the group, or the store is closed or could not be opened. */
  readonly signal: AbortSignal;
  readonly #controller = new AbortController();
  readonly #reportedMs = new Map<string, number>();
  /**
   * The checks of the pending `until` calls. Each runs after every change until it removes itself.
   */
  readonly #waiters = new Set<() => void>();

  constructor(id: string, options: CheckedOptions) {
    this.id = id;
    this.options = options;
    this.keys = new Keys(options.namespace);
    this.signal = this.#controller.signal;
    setMaxListeners(32, this.signal);
  }

  /** Stops all tasks. Only the first reason is kept. */
  stop(reason: unknown): void {
    this.#controller.abort(reason);
    this.changed();
  }

  /**
   * Re-evaluates all pending `until` conditions. Call this after changing state that they may read.
   */
  changed(): void {
    for (const check of this.#waiters) check();
  }

  /** Resolves to true once the condition holds, or to false on timeout or when the scope stops. */
  until(condition: () => boolean, timeoutMs?: number): Promise<boolean> {
    return new Promise((resolve) => {
      const end = (holds: boolean): void => {
        this.#waiters.delete(check);
        timer?.[Symbol.dispose]();
        resolve(holds);
      };
      const check = (): void => {
        if (this.signal.aborted) end(false);
        else if (condition()) end(true);
      };
      const timer =
        timeoutMs === undefined ? undefined : systemClock.setTimer(timeoutMs, () => end(false));
      this.#waiters.add(check);
      check();
    });
  }

  /**
   * Retries an attempt until it succeeds or the scope stops, reporting failures. Never rejects. The
   * attempt can call `progressed` to reset the backoff.
   */
  async retry(task: string, attempt: (progressed: () => void) => Promise<void>): Promise<void> {
    const backoff = new ExponentialBackoff(retryPausesMs);
    while (!this.signal.aborted) {
      try {
        return await attempt(() => backoff.reset());
      } catch (error) {
        if (isRaftError(error, 'RAFT_STOPPED')) this.stop(error);
        if (this.signal.aborted) return;
        this.reportCause(`failed to ${task}, and will retry`, error);
        await sleep(systemClock, backoff.next(), { signal: this.signal });
      }
    }
  }

  /** Reports a failure with the error code of its cause, or with `code` if the cause has none. */
  reportCause(effect: string, cause: unknown, code: ErrorCode = 'RAFT_STOPPED'): void {
    const reason = String(Object(cause).message ?? cause);
    this.report(isRaftError(cause) ? cause.code : code, effect, { reason, cause });
  }

  /** Reports a failure, unless one with the same `code` and `effect` was reported recently. */
  report(code: ErrorCode, effect: string, why: { reason: string; cause?: unknown }): void {
    const nowMs = systemClock.nowMs();
    const kind = `${code} ${effect}`;
    if (nowMs < (this.#reportedMs.get(kind) ?? -Infinity) + reportIntervalMs) return;
    this.#reportedMs.set(kind, nowMs);
    const { reason, ...cause } = why;
    const error = new RaftError(code, `The socket.io adapter ${effect}. ${reason}`, cause);
    try {
      if (this.options.onError) this.options.onError(error);
      else process.emitWarning(error.message, { code });
    } catch (thrown) {
      throwLater(thrown);
    }
  }
}
