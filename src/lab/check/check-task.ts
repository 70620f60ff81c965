/**
 * The task that a worker thread of the linearizability checker runs (see `check-pool.ts`). It
 * checks one independent part of a history, either one key or the whole store, with no limit on
 * search steps. The task and its result are plain data, so they can be sent between threads.
 */
import { systemClock } from '../../base/time/clock.ts';
import { memoryGauge } from './memory-limit.ts';
import { checkPart, type PartProblem, type PartResult } from './part.ts';

export interface CheckTask {
  readonly problem: PartProblem;
  /** When to give up, on the system clock, which all threads share. */
  readonly deadlineMs: number;
  readonly cacheMax: number;
}

/** `bytesMax` is this thread's share of the check's memory. */
export function runCheckTask({
  problem,
  bytesMax,
  ...limits
}: CheckTask & { readonly bytesMax: number }): PartResult {
  const stepsMax = Number.POSITIVE_INFINITY;
  const isMemoryFull = memoryGauge(bytesMax);
  return checkPart(problem, { ...limits, clock: systemClock, stepsMax, isMemoryFull });
}
