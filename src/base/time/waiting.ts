/**
 * Polls until a condition holds, with a timeout and an abort signal. API methods that wait for a
 * cluster state, such as having a leader, are built on `waitUntil` and accept `WaitOptions`.
 */

import { RaftError } from '../errors.ts';
import { abortSignal, decimal, type OptionTable, optional } from '../options/options.ts';
import { CallDeadline } from './call-deadline.ts';
import { type Clock, sleep } from './clock.ts';

/** The timeout and abort signal for a call that waits. */
export interface WaitOptions {
  /** The timeout in ms, after which the call rejects with `RAFT_TIMEOUT`. Default: 10,000. */
  readonly timeoutMs?: number | undefined;
  /** A signal that cancels the wait. The call then rejects with the signal's reason. */
  readonly signal?: AbortSignal | undefined;
}

/** `WaitOptions` after validation, with defaults filled in. */
export interface WaitLimit {
  readonly timeoutMs: number;
  readonly signal: AbortSignal | undefined;
}

export const waitOptions: OptionTable<WaitLimit> = {
  timeoutMs: decimal({ min: Number.MIN_VALUE, default: 10_000 }),
  signal: optional(abortSignal),
};

interface Wait<T> extends WaitLimit {
  readonly clock: Clock;
  /** Describes the condition in the timeout error, such as 'a leader'. */
  readonly what: string;
  /**
   * Checks the condition, and returns `undefined` if it does not hold yet. Called immediately and
   * then every few milliseconds, because a node's status gauges change without an event.
   */
  readonly check: () => T | undefined;
  /**
   * Registers a one-time callback for the next change. If this is provided, `check` is polled much
   * less often.
   */
  readonly onChange?: (callback: () => void) => void;
  /** A signal that rejects the wait when the cluster closes. Default: none. */
  readonly closing?: AbortSignal;
}

const pollIntervalMs = 2;
/** The polling interval when `onChange` is provided. */
const slowPollIntervalMs = 50;

/**
 * Resolves to the first result of `check` that is not `undefined`. Rejects with `RAFT_TIMEOUT` or
 * an abort reason.
 */
export async function waitUntil<T>(wait: Wait<T>): Promise<T> {
  const { clock, what, check, onChange, timeoutMs, signal, closing } = wait;
  const late = (): RaftError => timedOut(what, timeoutMs);
  using deadline = new CallDeadline({ clock, signals: [signal, closing], timeoutMs, late });
  for (;;) {
    deadline.throwIfReached();
    const found = check();
    if (found !== undefined) return found;
    const until = onChange && new Promise<void>(onChange);
    await sleep(clock, onChange ? slowPollIntervalMs : pollIntervalMs, {
      signal: deadline.signal,
      until,
    });
  }
}

/** Creates the `RAFT_TIMEOUT` error for a condition that was not met in time. */
export function timedOut(what: string, timeoutMs: number): RaftError {
  const message = `Timed out after ${Math.round(timeoutMs)} ms waiting for ${what}.`;
  return new RaftError('RAFT_TIMEOUT', message, { details: { timeoutMs } });
}
