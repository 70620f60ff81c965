/**
 * One monotonic time for all threads of a process, and a way to name a moment to another process.
 *
 * In Node.js, `hrtime` is the clock of the machine, and that is all. In Bun and Deno, each thread
 * counts from its own start. There a thread adds the wall clock at that start. Threads then agree,
 * unless the wall clock was set or the machine slept between their starts. So a thread that joins
 * a supervisor compares its distance from the wall clock with the supervisor's, and corrects it.
 */
import { File } from 'node:buffer';
import { hasMachineClock } from '../runtime/engine.js';
import { hrtime } from './real-timers.js';

/** Two readings of the same distance from the wall clock differ by less than this. */
const noiseMs = 1;

function hrtimeMs(): number {
  const time = hrtime();
  return time[0] * 1_000 + time[1] / 1_000_000;
}

let originMs: number | undefined;

/** The wall clock at the zero of `hrtime`, unless it was set since this thread began. */
function firstOriginMs(): number {
  if (originMs === undefined) {
    const { performance } = process.getBuiltinModule('node:perf_hooks');
    // This order errs to the early side, if the thread is interrupted. The best try counts.
    const read = (): number => performance.timeOrigin + performance.now() - hrtimeMs();
    originMs = Math.max(read(), read(), read());
  }
  return originMs;
}

/** The wall clock at the zero of `hrtime`, as it stands now. */
function presentOriginMs(): number {
  const firstMs = firstOriginMs();
  const beforeMs = hrtimeMs();
  // Unlike `Date.now()`, this is never a fake. It has whole ms, so it only gives bounds.
  const wallMs = new File([], '').lastModified;
  return Math.min(Math.max(firstMs, wallMs - hrtimeMs()), wallMs + 1 - beforeMs);
}

let zeroMs = hasMachineClock ? 0 : presentOriginMs();

/** See `Clock.nowMs`. */
export const monotonicMs: () => number = hasMachineClock ? hrtimeMs : () => zeroMs + hrtimeMs();

/** The wall clock minus `monotonicMs()`. */
export function wallOffsetMs(): number {
  return presentOriginMs() - zeroMs;
}

/** What another thread gives to `adoptTime`, soon. `undefined` if it needs nothing. */
export function timeToAdopt(): number | undefined {
  return hasMachineClock ? undefined : wallOffsetMs();
}

/** Lets `monotonicMs` show what it shows in the thread that has called `timeToAdopt`. */
export function adoptTime(offsetMs: number | undefined): void {
  if (offsetMs === undefined) return;
  const behindMs = wallOffsetMs() - offsetMs;
  if (Math.abs(behindMs) > noiseMs) zeroMs += behindMs;
}

/** A moment for any process of this machine. Earlier releases send and read only `atMs`. */
export type Moment = [atMs: number, wallMs?: number, isOfMachineClock?: boolean];

/** `atMs` is a recent reading of `monotonicMs`. */
export function momentOf(atMs: number): Moment {
  // For an earlier release, 0 is too early. Too late would lose changes.
  return [hasMachineClock ? atMs : 0, atMs + wallOffsetMs(), hasMachineClock];
}

/** What `monotonicMs` has shown here at a moment of another process. */
export function timeOf([atMs, wallMs, isOfMachineClock]: readonly unknown[]): number {
  const isSameClock = wallMs === undefined || (isOfMachineClock === true && hasMachineClock);
  return isSameClock ? Number(atMs) : Number(wallMs) - wallOffsetMs();
}
