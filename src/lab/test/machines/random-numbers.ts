/**
 * The numbers that `Math.random` and `crypto` return to a user's state machine in `simulate`.
 * Unlike the application's random numbers, they do not repeat when a seed runs again.
 *
 * Libraries use random numbers for unique names. For example, sql.js names the file of each
 * database this way, in a file system that lasts as long as the process. Two instances must
 * therefore never get the same numbers.
 */
import { Prng } from '../../../base/prng.ts';
import { current, within } from '../ambient/context.ts';

/** The number of sequences that have been used so far, by seed. */
const sequenceCounts = new Map<number, number>();

/** Returns a sequence that depends only on the seed and on how often the seed has run before. */
export function unusedSequence(seed: number): () => number {
  let prng: Prng | undefined;
  return () => {
    if (prng === undefined) {
      const count = (sequenceCounts.get(seed) ?? 0) + 1;
      sequenceCounts.set(seed, count);
      prng = new Prng(`state machine ${seed} ${count}`);
    }
    return prng.next();
  };
}

/** Calls a function with these random numbers. Its clock and timers remain those of the caller. */
export function withRandom<T>(random: () => number, call: () => T): T {
  const outer = current();
  if (outer === undefined) return call();
  return within(
    {
      random,
      nowMs: () => outer.nowMs(),
      calendarMs: () => outer.calendarMs(),
      setTimer: (delayMs, callback, isRef) => outer.setTimer(delayMs, callback, isRef),
      stir: () => outer.stir(),
      fail: (error) => outer.fail(error),
      unhandled: outer.unhandled,
      outside: (what) => outer.outside(what),
    },
    call,
  );
}
