/**
 * Turns a failed seed of `simulate` into an error that explains it. A seed is one run of the test,
 * with its own random faults and order of calls. The run is first _shrunk_: repeated with fewer
 * faults and fewer switches between clients, for as long as it still fails. It is then run once
 * more to record its calls and, if requested, a replay page.
 */
import { isRaftError } from '../../base/errors.ts';
import { mainProcess } from '../../base/time/clock.ts';
import { importOrderHint, pendingTimerHint } from './difference.ts';
import { writePage } from './page.ts';
import { runSeed, type SeedResult, type SimulatedTest } from './seed.ts';
import { type Schedule, scheduleOf, shrink } from './shrink.ts';
import {
  failureText,
  isAvaFailure,
  type SimulationError,
  simulationError,
} from './simulation-error.ts';
import type { RecordingLevel, SimulationSetup } from './test-bed.ts';

export interface FailedSeed {
  readonly seed: number;
  readonly result: SeedResult;
  /** Whether an earlier run of the test finished while a timer was pending. */
  readonly hasLeftTimers: boolean;
}

/**
 * Resolves to the error for a failed seed. The error describes the last run of the test, provided
 * that this run failed too. Rejects if the simulation is aborted in the meantime.
 */
export async function explain(
  setup: SimulationSetup,
  test: SimulatedTest,
  failed: FailedSeed,
): Promise<SimulationError> {
  const { seed, result: first } = failed;
  const { checkRepeat, stepsMax, page } = setup;
  let last = first;
  const rerun = async (schedule: Schedule, keeps?: RecordingLevel): Promise<SeedResult> => {
    last = await runSeed(setup, test, { seed, ...schedule, keeps });
    return last;
  };
  try {
    const smallest = setup.shrink ? await shrink(first, rerun, stepsMax) : first;
    const isComplete = last === smallest && last.interleaving !== undefined && page === undefined;
    if (!isComplete || (setup.shrink && checkRepeat))
      await rerun(scheduleOf(smallest), page === undefined ? 'calls' : 'recording');
    return errorOf(failed, { smallest, last }, page);
  } catch (reason) {
    warnOfFailure(seed, first);
    throw reason;
  }
}

function errorOf(
  { seed, result, hasLeftTimers }: FailedSeed,
  { smallest, last }: { readonly smallest: SeedResult; readonly last: SeedResult },
  file: string | undefined,
): SimulationError {
  const notes = notesOnRerun(smallest, last);
  let page: string | undefined;
  try {
    if (file && last.failure && last.recording) page = writePage(file, last.recording);
  } catch (error) {
    notes.push(`The replay page could not be written: ${(error as Error).message}`);
  }
  const reported = last.failure === undefined ? smallest : last;
  const { failure, call, sentences: faults, outside } = reported;
  notes.push(...reported.warnings);
  const isStuck = isRaftError(failure?.error, 'RAFT_SIMULATION_STUCK');
  if (outside.length > 0 && !isStuck) {
    notes.push(
      `The test also started real work, which virtual time does not wait for: ${outside.join(', ')}.`,
    );
  }
  if (isStuck && hasLeftTimers && faults.length === 0) notes.push(pendingTimerHint);
  const cause = failure?.error;
  const calls = reported.interleaving ?? faults.map((sentence) => `  ! ${sentence}`);
  const error = simulationError({ seed, cause, faults, calls, page, notes }, call);
  // After one of its own assertions fails, ava shows no other error, so print the message.
  if ([result.failure?.error, cause].some(isAvaFailure)) console.error(error.message);
  return error;
}

/**
 * Reports a failed seed as a warning, so that it is not lost when the signal aborts the shrinking.
 */
function warnOfFailure(seed: number, { failure, call }: SeedResult): void {
  const text =
    'simulate() was aborted before it could report that seed ' +
    `${seed} failed: ${failureText(failure?.error, call)}`;
  mainProcess.emitWarning(text, { code: 'BALSA_SEED_FAILED' });
}

/**
 * Returns lines for the error message if a rerun did not reproduce a failure. Both runs had the
 * same faults, and `first` failed.
 */
function notesOnRerun(first: SeedResult, second: SeedResult): string[] {
  if (second.failure !== undefined && second.endMs === first.endMs) return [];
  const how = second.failure === undefined ? 'passed' : 'failed at a different time';
  return [
    `The test ${how} when it was rerun with the same seed and faults, so it is not ` +
      'deterministic. It may depend on a variable that an earlier run changed.',
    importOrderHint,
  ];
}
