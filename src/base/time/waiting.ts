/** Waits for a condition, with a limit and a signal. */

import { RaftError } from '../errors.js';
import { abortSignal, decimal, type OptionTable, optional } from '../options/options.js';
import { CallDeadline } from './call-deadline.js';
import { type Clock, sleep } from './clock.js';

/** How long to wait. */
export interface WaitOptions {
  /** Rejects with `RAFT_TIMEOUT` after this long. Ms > 0, default 10,000. */
  readonly timeoutMs?: number;
  /** Rejects with the signal's reason. */
  readonly signal?: AbortSignal;
}

/** The options of a wait, checked. */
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
  /** The name of the condition, for the error: 'a leader'. */
  readonly what: string;
  /** Called now and every few ms, because the gauges of a node change without an event. */
  readonly look: () => T | undefined;
  /** Calls back once, at the next change. Then `look` is rarely called without a change. */
  readonly onChange?: (callback: () => void) => void;
  /** Rejects all waits when the cluster closes. Default: nothing does. */
  readonly closing?: AbortSignal;
}

const lookEveryMs = 2;
/** The same with `onChange`. */
const lookSeldomMs = 50;

export async function waitUntil<T>(wait: Wait<T>): Promise<T> {
  const { clock, what, look, onChange, timeoutMs, signal, closing } = wait;
  const late = (): RaftError => timedOut(what, timeoutMs);
  using deadline = new CallDeadline({ clock, signals: [signal, closing], timeoutMs, late });
  for (;;) {
    deadline.throwIfReached();
    const found = look();
    if (found !== undefined) return found;
    const until = onChange && new Promise<void>(onChange);
    await sleep(clock, onChange ? lookSeldomMs : lookEveryMs, { signal: deadline.signal, until });
  }
}

/** The condition was not met in time. */
export function timedOut(what: string, timeoutMs: number): RaftError {
  const message = `gave up waiting for ${what} after ${Math.round(timeoutMs)} ms`;
  return new RaftError('RAFT_TIMEOUT', message, { details: { timeoutMs } });
}
