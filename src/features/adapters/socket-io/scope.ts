/** What the tasks of one server share: their end, their retries, and how they report failures. */
import { setMaxListeners } from 'node:events';
import { type ErrorCode, isRaftError, RaftError } from '../../../base/errors.js';
import { ExponentialBackoff } from '../../../base/time/backoff.js';
import { sleep, systemClock, throwLater } from '../../../base/time/clock.js';
import { Keys } from './keys.js';
import type { CheckedOptions } from './options.js';

const retryPausesMs = { min: 10, max: 1_000 };

/** An outage would otherwise be reported for each message. */
const reportIntervalMs = 10_000;

export class Scope {
  /** Of this server. */
  readonly id: string;
  readonly options: CheckedOptions;
  readonly keys: Keys;
  /** Aborted when the server has left, or the store is closed or could not be opened. */
  readonly signal: AbortSignal;
  readonly #controller = new AbortController();
  readonly #reportedMs = new Map<string, number>();
  /** Each is called after every change, until it removes itself. */
  readonly #waiters = new Set<() => void>();

  constructor(id: string, options: CheckedOptions) {
    this.id = id;
    this.options = options;
    this.keys = new Keys(options.namespace);
    this.signal = this.#controller.signal;
    setMaxListeners(32, this.signal);
  }

  /** The first reason counts. */
  stop(reason: unknown): void {
    this.#controller.abort(reason);
    this.changed();
  }

  /** Something has happened that a task may be waiting for. */
  changed(): void {
    for (const check of this.#waiters) check();
  }

  /** Resolves to true when the condition holds, and to false at the timeout or the end. */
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
   * Repeats an attempt until it succeeds or the scope ends. Never rejects. The attempt calls
   * `progressed` to make the next pause short again.
   */
  async retry(task: string, attempt: (progressed: () => void) => Promise<void>): Promise<void> {
    const backoff = new ExponentialBackoff(retryPausesMs);
    while (!this.signal.aborted) {
      try {
        return await attempt(() => backoff.reset());
      } catch (error) {
        if (isRaftError(error, 'RAFT_STOPPED')) this.stop(error);
        if (this.signal.aborted) return;
        this.reportCause(`cannot ${task}, and keeps trying`, error);
        await sleep(systemClock, backoff.next(), { signal: this.signal });
      }
    }
  }

  /** Reports a failure under the code of its cause, or else under `code`. */
  reportCause(effect: string, cause: unknown, code: ErrorCode = 'RAFT_STOPPED'): void {
    const reason = String(Object(cause).message ?? cause);
    this.report(isRaftError(cause) ? cause.code : code, effect, { reason, cause });
  }

  /** Failures with the same `code` and `effect` are of one kind. */
  report(code: ErrorCode, effect: string, why: { reason: string; cause?: unknown }): void {
    const nowMs = systemClock.nowMs();
    const kind = `${code} ${effect}`;
    if (nowMs < (this.#reportedMs.get(kind) ?? -Infinity) + reportIntervalMs) return;
    this.#reportedMs.set(kind, nowMs);
    const { reason, ...cause } = why;
    const error = new RaftError(code, `the adapter for socket.io ${effect}: ${reason}`, cause);
    try {
      if (this.options.onError) this.options.onError(error);
      else process.emitWarning(error.message, { code });
    } catch (thrown) {
      throwLater(thrown);
    }
  }
}
