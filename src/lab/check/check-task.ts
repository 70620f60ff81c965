/** The check of a part of a history on a thread of a pool: plain data in, plain data out. */
import { systemClock } from '../../base/time/clock.js';
import { checkPart, type PartProblem, type PartResult } from './part.js';

export interface CheckTask {
  readonly problem: PartProblem;
  /** On the clock of the machine, which all threads share. */
  readonly deadlineMs: number;
  readonly cacheMax: number;
}

export function runCheckTask({ problem, deadlineMs, cacheMax }: CheckTask): PartResult {
  const stepsMax = Number.POSITIVE_INFINITY;
  return checkPart(problem, { clock: systemClock, deadlineMs, cacheMax, stepsMax });
}
