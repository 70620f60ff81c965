/**
 * `simulate`, balsa's deterministic simulation tester for application code. It runs a test function
 * on a simulated cluster once per random seed, under virtual time and with random faults.
 *
 * This file contains the loop over the seeds. It first runs the test without faults and records its
 * store calls (the _survey_). Each later run aims its faults at some of those calls
 * (`faults/plan.ts`). By default it runs the first seed twice to check that the test is
 * deterministic. At the end it checks that the passing seeds mean something: that faults reached
 * the calls, and that the expected situations occurred.
 */
import { counted } from '../../base/format/figures.ts';
import { callback, checkOption, optionError } from '../../base/options/options.ts';
import { assertNodeJs } from '../../base/runtime/engine.ts';
import { mainProcess } from '../../base/time/clock.ts';
import { installAmbient } from './ambient/ambient.ts';
import { current } from './ambient/context.ts';
import { assertTimersAreVirtual } from './ambient/self-check.ts';
import { Coverage, coverageText, type SimulationCoverage } from './coverage.ts';
import { differenceOf } from './difference.ts';
import { explain } from './explain.ts';
import { listedFaults } from './faults/drawn-fault.ts';
import type { FaultName } from './faults/names.ts';
import { FaultPlan } from './faults/plan.ts';
import { Survey } from './faults/survey.ts';
import { withMachineChecks } from './machines/machine-set.ts';
import { type SimulateOptions, settingsOf } from './options.ts';
import { paceOf } from './order.ts';
import { runSeed, type SeedResult, type SimulatedTest } from './seed.ts';
import { errorWithoutFaults } from './simulation-error.ts';
import type { SimulationSetup } from './test-bed.ts';

/** The result of `simulate` when every seed has passed. */
export interface SimulationReport {
  /** The number of seeds that ran. */
  readonly seeds: number;
  /** The number of times that each kind of random fault was injected, across all seeds. */
  readonly faults: Readonly<Partial<Record<FaultName, number>>>;
  /** The store calls that the test made, and the outcomes that the faults gave each of them. */
  readonly coverage: SimulationCoverage;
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
 * clients. The seed determines the faults and the order of calls, so failures are reproducible.
 * Before the seeds, `test` runs once without faults, which shows where to aim them.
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
  internals: Pick<SimulationSetup, 'boundsOf' | 'sizes' | 'seedList'>,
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
  const { seed: only, seedList = only === undefined ? undefined : [only] } = setup;
  const seeds = seedList?.length ?? setup.seeds;
  const coverage = new Coverage();
  const { plan, surveyed } = await planFaults(setup, test, coverage);
  const checkSurvey = async (): Promise<void> => {
    if (surveyed?.failure === undefined) return;
    throw await explain(setup, test, { seed: 1, result: surveyed, hasLeftTimers: false });
  };
  // If the user has asked for another seed, the failure of that seed takes precedence.
  if ((seedList?.[0] ?? 1) === 1) await checkSurvey();
  const faults: Partial<Record<FaultName, number>> = {};
  const sometimes = new Map<string, number>();
  let hasLeftTimers = Boolean(surveyed?.timersLeft);
  for (let at = 0; at < seeds; at += 1) {
    const seed = seedList?.[at] ?? at + 1;
    const isRepeated = at === 0 && setup.checkRepeat;
    // If the user chose one seed, record its calls in the first run, so that someone who is
    // stepping through it in a debugger needs no second run.
    const keeps = isRepeated || only !== undefined ? 'calls' : undefined;
    const run = (counts?: Coverage): Promise<SeedResult> => {
      const schedule = { faults: plan.sourceOf(seed), pace: paceOf(seed) };
      return runSeed(setup, test, { seed, ...schedule, keeps, coverage: counts });
    };
    const result = await run(coverage);
    if (result.failure !== undefined)
      throw await explain(setup, test, { seed, result, hasLeftTimers });
    if (isRepeated) compareRuns(seed, result, await run());
    hasLeftTimers ||= result.timersLeft > 0;
    for (const { variant } of result.faults) faults[variant.name] = (faults[variant.name] ?? 0) + 1;
    // Count the surveyed run as part of seed 1. It may be the only run without faults, which some
    // conditions need.
    const met = new Map(seed === 1 ? surveyed?.sometimes : []);
    for (const [name, isMet] of result.sometimes) met.set(name, isMet || Boolean(met.get(name)));
    for (const [name, isMet] of met)
      sometimes.set(name, (sometimes.get(name) ?? 0) + Number(isMet));
  }
  await checkSurvey();
  const report = { seeds, faults, coverage: coverage.summary };
  // Skip these checks for explicitly chosen seeds. A few seeds need not meet every condition, and
  // their faults may miss their calls.
  if (seedList === undefined) assertMet(sometimes, seeds);
  if (seedList === undefined || plan.isEmpty) assertReached(setup, report);
  if (setup.printCoverage) console.log(coverageText(report.coverage, seeds));
  return sometimes.size === 0 ? report : { ...report, sometimes: Object.fromEntries(sometimes) };
}

/** Runs seed 1 without faults, and plans the faults of all seeds from the calls that it makes. */
async function planFaults(
  setup: SimulationSetup,
  test: SimulatedTest,
  coverage: Coverage,
): Promise<{ plan: FaultPlan; surveyed?: SeedResult }> {
  const survey = new Survey();
  if (setup.faults.length === 0) return { plan: new FaultPlan(survey, setup) };
  const schedule = { seed: 1, faults: listedFaults([]), pace: paceOf(1) };
  const result = await runSeed(setup, test, { ...schedule, survey, coverage });
  survey.isOnEtcd = result.isOnEtcd;
  return { plan: new FaultPlan(survey, setup), surveyed: result };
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
 * Throws if faults were enabled and none of them reached a store call, because nothing was tested.
 */
function assertReached({ faults: enabled }: SimulationSetup, report: SimulationReport): void {
  const { calls, unreached } = report.coverage;
  if (enabled.length === 0 || unreached.length < calls.length) return;
  // These two faults change a clock or all TTLs, and are not aimed at a call.
  const isUnaimed = enabled.every((name) => name === 'clock-skew' || name === 'late-expiry');
  if (isUnaimed && Object.keys(report.faults).length > 0) return;
  const why =
    calls.length === 0
      ? 'The test made no store call. Run your code with sim.run() and await it'
      : "The enabled faults do not apply to the test's calls. Client faults need sim.run(), and " +
        "'lost-reply' needs a write. 'connection-loss' needs a store with exactlyOnce: false. " +
        'Enable more faults or run more seeds';
  const text =
    `No random fault reached a store call in ${counted(report.seeds, 'seed')}, so the test proves ` +
    `nothing about faults. ${why}, or pass faults: 'none' if the test needs no random faults.`;
  throw errorWithoutFaults(text, report.seeds);
}
