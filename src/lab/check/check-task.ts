/**
 * The task that a worker thread of the linearizability checker runs (see `check-pool.ts`). It
 * checks one independent part of a history, either one key or the whole store, with no limit on
 * search steps. The task and its result are plain data, so they can be sent between threads.
 */
import { systemClock } from '../../base/time/clock.js';
import { checkPart, type PartProblem, type PartResult } from './part.js';

export interface CheckTask {
  readonly problem: PartProblem;
  /** When to give up, on the system clock, which all threads share. */
  readonly deadlineMs: number;
  readonly cacheMax: number;
}

export function runCheckTask({ problem, deadlineMs, cacheMax }: CheckTask): PartResult {
  const stepsMax = Number.POSITIVE_INFINITY;
  return checkPart(problem, { clock: systemClock, deadlineMs, cacheMax, stepsMax });
}
