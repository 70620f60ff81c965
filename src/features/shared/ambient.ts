/**
 * The clock, timers and random numbers for the features that are built on the public store API,
 * such as the job queue and the cache.
 *
 * These functions use the process's global clock and random source, just as application code does.
 * Inside `simulate`, balsa's deterministic simulator, they therefore follow virtual time and the
 * seed.
 *
 * There are two kinds of timer. `startTimer` is for durations that the user chose, and obeys fake
 * timers in the user's tests. `startRealTimer` is for a feature's internal waits, which fake timers
 * must not stall.
 */
import { randomBytes } from 'node:crypto';
import timers from 'node:timers';
import { mainProcess, unfaked } from '../../base/time/real-timers.ts';

export type Cancel = () => void;

/** These bypass fake timers, but `simulate` still makes them virtual. */
const setRealTimeout = unfaked(timers, 'setTimeout');
const clearRealTimeout = unfaked(timers, 'clearTimeout');
const realNextTick = unfaked(mainProcess, 'nextTick');

const timerMsMax = 2 ** 31 - 1;
const tokenBytes = 6;

/** The wall clock, in ms since 1970. */
export function nowMs(): number {
  return Date.now();
}

/** A random number from 0 up to, but not including, 1. */
export function random(): number {
  return Math.random();
}

/** A random, practically unique name of 12 hex digits, for example for a worker. */
export function newToken(): string {
  return randomBytes(tokenBytes).toString('hex');
}

/**
 * Draws tokens like those of `newToken` in bulk, because one draw costs several microseconds. Do not
 * share a source between simulations, which each need tokens from their own seed.
 */
export class TokenSource {
  #digits = '';

  next(): string {
    if (this.#digits === '') this.#digits = randomBytes(64 * tokenBytes).toString('hex');
    const token = this.#digits.slice(0, 2 * tokenBytes);
    this.#digits = this.#digits.slice(2 * tokenBytes);
    return token;
  }
}

/** Starts a timer for a duration that the user chose. Fake timers control it. */
export function startTimer(ms: number, callback: () => void): Cancel {
  // Capture the matching `clearTimeout`, because fake timers may be installed or removed before
  // this one is cancelled.
  const [timer, clear] = [setTimeout(callback, Math.min(ms, timerMsMax)), clearTimeout];
  return () => clear(timer);
}

/** Starts a timer for a feature's internal wait. Fake timers do not affect it. */
export function startRealTimer(ms: number, callback: () => void): Cancel {
  const timer = setRealTimeout(callback, ms);
  return () => clearRealTimeout(timer);
}

/** Like `startRealTimer`, but the timer does not keep the thread alive. */
export function startBackgroundTimer(ms: number, callback: () => void): Cancel {
  const timer = setRealTimeout(callback, ms);
  timer.unref();
  return () => clearRealTimeout(timer);
}

/**
 * Resolves when all pending microtasks have run, including any that they queue.
 *
 * If the global `Promise` is Bluebird's, each `await` takes an event-loop iteration instead, and
 * there is no way to detect the last one. The function therefore also outlasts four such awaits in
 * a row.
 */
export async function afterMicrotasks(): Promise<void> {
  for (let turn = 0; turn < 4; turn += 1) await Promise.resolve();
  // A `nextTick` callback runs after the other microtasks only if it was queued from a microtask.
  await new Promise((resolve) => realNextTick(resolve));
}

/** Keeps the thread alive until the returned function is called. */
export function keepAlive(): Cancel {
  const renew = (): Cancel =>
    startRealTimer(timerMsMax, () => {
      cancel = renew();
    });
  let cancel = renew();
  return () => cancel();
}

/**
 * Resolves after `ms` milliseconds, or earlier if the signal aborts. Never rejects, and ignores
 * fake timers.
 */
export function pause(ms: number, signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const end = (): void => {
      cancel();
      signal.removeEventListener('abort', end);
      resolve();
    };
    const cancel = startRealTimer(ms, end);
    signal.addEventListener('abort', end);
    if (signal.aborted) end();
  });
}
