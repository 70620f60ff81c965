/**
 * `simulate`, balsa's deterministic simulation tester for application code. It runs a test function
 * on a simulated cluster once per random seed, under virtual time and with random faults.
 *
 * This file contains the loop over the seeds. By default it runs the first seed twice to check that
 * the test is deterministic. When a seed fails, it shrinks the faults to those that matter,
 * optionally writes a replay page, and throws an error that explains how to reproduce the failure.
 */
import { isRaftError } from '../../base/errors.js';
import { counted } from '../../base/format/figures.js';
import { callback, checkOption, optionError } from '../../base/options/options.js';
import { assertNodeJs } from '../../base/runtime/engine.js';
import { mainProcess } from '../../base/time/clock.js';
import { installAmbient } from './ambient/ambient.js';
import { current } from './ambient/context.js';
import { assertTimersAreVirtual } from './ambient/self-check.js';
import { differenceOf, importOrderHint, pendingTimerHint } from './difference.js';
import { drawnFaults, listedFaults } from './faults/draw.js';
import type { FaultName } from './faults/names.js';
import { withMachineChecks } from './machines/machine-set.js';
import { type SimulateOptions, settingsOf } from './options.js';
import { writePage } from './page.js';
import { runSeed, type SeedResult, type SimulatedTest } from './seed.js';
import { shrinkFaults } from './shrink.js';
import {
  errorWithoutFaults,
  failureText,
  isAvaFailure,
  type SimulationError,
  simulationError,
} from './simulation-error.js';
import type { SimulationSetup } from './test-bed.js';

/** The result of `simulate` when every seed has passed. */
export interface SimulationReport {
  /** The number of seeds that ran. */
  readonly seeds: number;
  /** The number of times that each kind of random fault was injected, across all seeds. */
  readonly faults: Readonly<Partial<Record<FaultName, number>>>;
  /**
   * The number of test runs in which each named condition was true. A test reports a condition by
   * calling `sim.sometimes()`, and the keys here are the names that it passed. Absent if the test
   * never called `sim.sometimes()`.
   */
  readonly sometimes?: Readonly<Record<string, number>>;
}

/**
 * Tests your code on a simulated cluster, under virtual time and with random faults.
 *
 * `test` runs once for each random seed, each time on a new, empty cluster of real nodes and
 * clients. The seed determines the faults and the order of messages, so failures are reproducible.
 *
 * Resolves to a summary if every seed passes. Rejects with a `SimulationError`
 * (`RAFT_SIMULATION_FAILED`) for the first seed that fails, with `RAFT_INVALID_OPTION` for an
 * invalid option, or with the signal's reason if `signal` is aborted.
 *
 * @example
 * await simulate({ seeds: 200, retry: true }, async (sim) => {
 *   await Promise.all(['a', 'b'].map((name) => sim.run(name, (store) => store.increment('n'))));
 *   assert.equal(await sim.cluster.get('n'), 2);
 * });
 */
export function simulate(options: SimulateOptions, test: SimulatedTest): Promise<SimulationReport>;
/**
 * Tests your code on a simulated cluster with the default options: `test` runs once for each of
 * 100 random seeds, on three nodes, under virtual time and with random faults.
 *
 * Resolves to a summary if every seed passes. Rejects with a `SimulationError`
 * (`RAFT_SIMULATION_FAILED`) for the first seed that fails.
 *
 * @example
 * await simulate(async (sim) => {
 *   await sim.cluster.set('n', 1);
 *   assert.equal(await sim.cluster.get('n'), 1);
 * });
 */
export function simulate(test: SimulatedTest): Promise<SimulationReport>;
export function simulate(
  first: SimulateOptions | SimulatedTest,
  second?: SimulatedTest,
): Promise<SimulationReport> {
  return simulateWith({}, first, second);
}

/**
 * Implements `simulate`. balsa's own tests pass `internals` to vary the internal limits of the
 * nodes and clients from seed to seed.
 */
export async function simulateWith(
  internals: Pick<SimulationSetup, 'boundsOf' | 'sizes'>,
  first: SimulateOptions | SimulatedTest,
  second?: SimulatedTest,
): Promise<SimulationReport> {
  assertNodeJs('simulate', 'the async hooks and timers of Node.js');
  if (current() !== undefined) {
    const text = 'Simulations cannot be nested. Call simulate() outside the running simulation.';
    throw optionError('simulate', text);
  }
  const isShort = typeof first === 'function' && second === undefined;
  const settings = settingsOf(isShort ? {} : (first as SimulateOptions));
  const test = checkOption(callback, 'test', isShort ? first : second) as SimulatedTest;
  return await withMachineChecks(settings, async (machineChecks) => {
    using _ambient = installAmbient();
    assertTimersAreVirtual();
    return await runSeeds({ ...settings, machineChecks, ...internals }, test);
  });
}

async function runSeeds(setup: SimulationSetup, test: SimulatedTest): Promise<SimulationReport> {
  const { seed: only, size } = setup;
  const [first, seeds] = only === undefined ? [1, setup.seeds] : [only, 1];
  const faults: Partial<Record<FaultName, number>> = {};
  const sometimes = new Map<string, number>();
  let hasLeftTimers = false;
  for (let seed = first; seed < first + seeds; seed += 1) {
    const isRepeated = seed === first && setup.checkRepeat;
    const keeps = isRepeated ? 'calls' : undefined;
    const run = (): Promise<SeedResult> =>
      runSeed(setup, test, { seed, faults: drawnFaults(seed, setup.faults, size), keeps });
    const result = await run();
    if (result.failure !== undefined) {
      const error = await explain(setup, test, { seed, hasLeftTimers }, result).catch((reason) => {
        warnOfFailure(seed, result);
        throw reason;
      });
      throw error;
    }
    if (isRepeated) compareRuns(seed, result, await run());
    hasLeftTimers ||= result.timersLeft > 0;
    for (const { name } of result.faults) faults[name] = (faults[name] ?? 0) + 1;
    for (const [name, isMet] of result.sometimes) {
      sometimes.set(name, (sometimes.get(name) ?? 0) + Number(isMet));
    }
  }
  if (sometimes.size === 0) return { seeds, faults };
  // A single seed that is being reproduced does not have to meet the conditions.
  if (only === undefined) assertMet(sometimes, seeds);
  return { seeds, faults, sometimes: Object.fromEntries(sometimes) };
}

/**
 * Throws if two runs of a seed made different calls. If only keys or values differ, it emits a
 * warning instead, because different ids alone do not make an application wrong or its seeds
 * useless.
 */
function compareRuns(seed: number, first: SeedResult, second: SeedResult): void {
  const difference = differenceOf(first, second);
  if (difference === undefined) return;
  const text = `The test is not deterministic: seed ${seed} ${difference.text}`;
  if (!difference.isOnlyInValues) throw errorWithoutFaults(text, seed, second.failure?.error);
  mainProcess.emitWarning(text, { code: 'BALSA_SEED_DIFFERS' });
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

function assertMet(sometimes: ReadonlyMap<string, number>, seeds: number): void {
  const missed = [...sometimes].filter(([, count]) => count === 0).map(([name]) => `'${name}'`);
  if (missed.length === 0) return;
  const [noun, verb] = missed.length === 1 ? ['condition', 'was'] : ['conditions', 'were'];
  const text =
    `The sim.sometimes() ${noun} ${missed.join(', ')} ${verb} never true in ` +
    `${counted(seeds, 'seed')}. Run more seeds, or change the test so that the situation occurs.`;
  throw errorWithoutFaults(text, seeds);
}

/**
 * Shrinks a failed seed, writes the replay page if requested, and builds the error. The error
 * describes the last run of the test, provided that this run failed too.
 */
async function explain(
  setup: SimulationSetup,
  test: SimulatedTest,
  { seed, hasLeftTimers }: { readonly seed: number; readonly hasLeftTimers: boolean },
  first: SeedResult,
): Promise<SimulationError> {
  let last = first;
  const rerun = async (faults: SeedResult['faults'], isRecorded = false): Promise<SeedResult> => {
    const keeps = isRecorded ? 'recording' : undefined;
    last = await runSeed(setup, test, { seed, faults: listedFaults(faults), keeps });
    return last;
  };
  const { shrink, checkRepeat, stepsMax, page: file } = setup;
  const smallest = shrink ? await shrinkFaults(first, rerun, stepsMax) : first;
  if (last !== smallest || file !== undefined || (shrink && checkRepeat)) {
    await rerun(smallest.faults, file !== undefined);
  }
  const notes = notesOnRerun(smallest, last);
  let page: string | undefined;
  try {
    if (file && last.failure && last.recording) page = writePage(file, last.recording);
  } catch (error) {
    notes.push(`The replay page could not be written: ${(error as Error).message}`);
  }
  const reported = last.failure === undefined ? smallest : last;
  const { failure, call, sentences, outside } = reported;
  notes.push(...reported.warnings);
  const isStuck = isRaftError(failure?.error, 'RAFT_SIMULATION_STUCK');
  if (outside.length > 0 && !isStuck) {
    notes.push(
      `The test also started real work, which virtual time does not wait for: ${outside.join(', ')}.`,
    );
  }
  if (isStuck && hasLeftTimers && sentences.length === 0) notes.push(pendingTimerHint);
  const cause = failure?.error;
  const error = simulationError({ seed, cause, faults: sentences, page, notes }, call);
  // After one of its own assertions fails, ava shows no other error, so print the message.
  if ([first.failure?.error, cause].some(isAvaFailure)) console.error(error.message);
  return error;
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
