/**
 * Provides a monotonic clock that all threads of a process share (`monotonicMs`), and a timestamp
 * format for passing its readings to other processes (`Moment`).
 *
 * In Node.js, `hrtime` is already a machine-wide clock and is used as is. In Bun and Deno, `hrtime`
 * counts from the start of each thread, so every thread adds the wall clock time at which it
 * started. Threads then agree unless the wall clock was adjusted or the machine slept between their
 * starts. To correct for that, a thread that joins a supervisor (the component that starts balsa's
 * threads) compares its offset from the wall clock with the supervisor's, and adjusts its clock to
 * match (`adoptTime`).
 */
import { File } from 'node:buffer';
import { hasMachineClock } from '../runtime/engine.ts';
import { hrtime } from './real-timers.ts';

/** Two measurements of the same wall clock offset differ by less than this. */
const noiseMs = 1;

function hrtimeMs(): number {
  const time = hrtime();
  return time[0] * 1_000 + time[1] / 1_000_000;
}

let originMs: number | undefined;

/**
 * Returns the wall clock time at which `hrtime` was zero, assuming that the wall clock has not been
 * adjusted since this thread started.
 */
function firstOriginMs(): number {
  if (originMs === undefined) {
    const { performance } = process.getBuiltinModule('node:perf_hooks');
    // If the thread is preempted between the two readings, the result is too early, so take the
    // latest of three.
    const read = (): number => performance.timeOrigin + performance.now() - hrtimeMs();
    originMs = Math.max(read(), read(), read());
  }
  return originMs;
}

/**
 * Returns the wall clock time at which `hrtime` was zero, according to the wall clock's current
 * setting.
 */
function presentOriginMs(): number {
  const firstMs = firstOriginMs();
  const beforeMs = hrtimeMs();
  // Unlike `Date.now()`, this timestamp is never faked. It is truncated to milliseconds, so it
  // gives only a lower and an upper bound.
  const wallMs = new File([], '').lastModified;
  return Math.min(Math.max(firstMs, wallMs - hrtimeMs()), wallMs + 1 - beforeMs);
}

let zeroMs = hasMachineClock ? 0 : presentOriginMs();

/** Returns the process-wide monotonic time in milliseconds. See `Clock.nowMs`. */
export const monotonicMs: () => number = hasMachineClock ? hrtimeMs : () => zeroMs + hrtimeMs();

/** Returns the wall clock time minus `monotonicMs()`. */
export function wallOffsetMs(): number {
  return presentOriginMs() - zeroMs;
}

/**
 * Returns the value that another thread should promptly pass to `adoptTime`, or `undefined` if the
 * runtime needs no adjustment.
 */
export function timeToAdopt(): number | undefined {
  return hasMachineClock ? undefined : wallOffsetMs();
}

/** Aligns this thread's `monotonicMs` with that of the thread that called `timeToAdopt`. */
export function adoptTime(offsetMs: number | undefined): void {
  if (offsetMs === undefined) return;
  const behindMs = wallOffsetMs() - offsetMs;
  if (Math.abs(behindMs) > noiseMs) zeroMs += behindMs;
}

/**
 * A timestamp that any process on this machine can interpret. `atMs` alone is enough where both
 * sides share a clock, as in the simulator.
 */
export type Moment = [atMs: number, wallMs?: number, isOfMachineClock?: boolean];

/** Converts a recent reading of `monotonicMs` to a timestamp for another process. */
export function momentOf(atMs: number): Moment {
  return [atMs, atMs + wallOffsetMs(), hasMachineClock];
}

/** Converts a `Moment` from another process to this process's `monotonicMs` time. */
export function timeOf([atMs, wallMs, isOfMachineClock]: readonly unknown[]): number {
  const isSameClock = wallMs === undefined || (isOfMachineClock === true && hasMachineClock);
  return isSameClock ? Number(atMs) : Number(wallMs) - wallOffsetMs();
}
