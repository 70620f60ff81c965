/**
 * The clock, timers and random numbers of a feature that stands on the public store. It uses the
 * global ones, as the user's program does. So `simulate` makes them follow the seed.
 */
import { randomBytes } from 'node:crypto';
import timers from 'node:timers';
import { mainProcess, unfaked } from '../../base/time/real-timers.js';

export type Cancel = () => void;

/** `simulate` makes these virtual all the same. */
const setRealTimeout = unfaked(timers, 'setTimeout');
const clearRealTimeout = unfaked(timers, 'clearTimeout');
const realNextTick = unfaked(mainProcess, 'nextTick');

const timerMsMax = 2 ** 31 - 1;

/** The wall clock, in ms since 1970. */
export function nowMs(): number {
  return Date.now();
}

/** From 0 up to, but not including, 1. */
export function random(): number {
  return Math.random();
}

/** A name that nobody else has, such as that of a worker. */
export function newToken(): string {
  return randomBytes(6).toString('hex');
}

/** For a time that the user has chosen. Fake timers control it. */
export function after(ms: number, callback: () => void): Cancel {
  // Fakes may come or go before the timer is cancelled.
  const [timer, clear] = [setTimeout(callback, Math.min(ms, timerMsMax)), clearTimeout];
  return () => clear(timer);
}

/** For a pause of the feature's own. Fake timers must not stall it. */
export function afterReal(ms: number, callback: () => void): Cancel {
  const timer = setRealTimeout(callback, ms);
  return () => clearRealTimeout(timer);
}

/** As `afterReal`, but it does not keep the thread alive. */
export function afterInBackground(ms: number, callback: () => void): Cancel {
  const timer = setRealTimeout(callback, ms);
  timer.unref();
  return () => clearRealTimeout(timer);
}

/**
 * Resolves when all microtasks have run, also those that they queue. Each `await` of a bluebird
 * promise takes a turn of the event loop instead, and nothing tells when the last has run. So it
 * also outlasts four of those in a row.
 */
export async function afterMicrotasks(): Promise<void> {
  for (let turn = 0; turn < 4; turn += 1) await Promise.resolve();
  // Only a tick that a microtask has queued comes after the others.
  await new Promise((resolve) => realNextTick(resolve));
}

/** Keeps the thread alive, which a watch does not do for a client of `connect`. */
export function keepAlive(): Cancel {
  const renew = (): Cancel =>
    afterReal(timerMsMax, () => {
      cancel = renew();
    });
  let cancel = renew();
  return () => cancel();
}

/** Resolves after a time, or earlier if the signal is aborted. */
export function pause(ms: number, signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const end = (): void => {
      cancel();
      signal.removeEventListener('abort', end);
      resolve();
    };
    const cancel = afterReal(ms, end);
    signal.addEventListener('abort', end);
    if (signal.aborted) end();
  });
}
