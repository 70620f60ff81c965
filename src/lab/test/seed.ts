/**
 * Runs the user's test function once for `simulate`, with one random seed on a fresh simulated
 * cluster, and reports the result.
 *
 * The driver starts the nodes, calls the test, and then advances virtual time one step (a timer, a
 * message or a node's loop iteration) at a time. It stops when the test finishes, an uncaught error
 * occurs, a cluster invariant breaks, the step limit is reached, or nothing can wake the test any
 * more. Finally it checks the user's custom state machines, if there are any.
 */

import { RaftError } from '../../base/errors.ts';
import { nextTurn, systemClock } from '../../base/time/clock.ts';
import type { Recording } from '../recording/recording.ts';
import { inside } from './ambient/ambient.ts';
import type { BegunCall, EndedCall } from './calls/call.ts';
import type { DrawnFault } from './faults/drawn-fault.ts';
import { noFaults } from './faults/fault-hooks.ts';
import { FaultLog } from './faults/fault-log.ts';
import { type FaultSetup, SeededFaults } from './faults/seeded-faults.ts';
import { interleavingOf } from './interleaving.ts';
import type { Pace, Preemption } from './order.ts';
import { recordingOf } from './page.ts';
import { type Sim, simOf } from './sim.ts';
import {
  causeChain,
  failureText,
  isAvaFailure,
  messageOf,
  originText,
} from './simulation-error.ts';
import { isDeadlocked, realWorkOf, stuckError } from './stuck.ts';
import { type RunSetup, type SimulationSetup, TestBed } from './test-bed.ts';

/**
 * The test function that `simulate` runs once for each random seed. The test fails for that seed if
 * the function throws or its promise rejects.
 */
export type SimulatedTest = (sim: Sim) => unknown;

/** The inputs of one run. */
export interface SeedPlan extends RunSetup, FaultSetup {}

export interface SeedResult {
  /** Why the run failed, or `undefined` if it passed. */
  readonly failure: { readonly error: unknown } | undefined;
  /** The store call that rejected with the failure's error, or with one of its causes. */
  readonly call: BegunCall | undefined;
  /** The random faults that were injected. `sentences` describes them. */
  readonly faults: readonly DrawnFault[];
  readonly sentences: readonly string[];
  /** The timing of the run, and the preemptions that it led to. */
  readonly pace: Pace;
  readonly preemptions: readonly Preemption[];
  /** The number of named clients. */
  readonly clients: number;
  /** Whether the application showed that it targets etcd. */
  readonly isOnEtcd: boolean;
  /** The calls and faults as lines of text, if the run failed and the plan sets `keeps`. */
  readonly interleaving: readonly string[] | undefined;
  /** Descriptions of the real work, such as file reads, that the application started. */
  readonly outside: readonly string[];
  /** Additional lines for the error message, for example from features such as the queue. */
  readonly warnings: readonly string[];
  readonly steps: number;
  /** The virtual time at which the run ended, in ms. */
  readonly endMs: number;
  /** The completed calls. Empty unless the plan sets `keeps`. */
  readonly calls: readonly EndedCall[];
  /** The number of application timers that were still pending at the end. */
  readonly timersLeft: number;
  /** The conditions passed to `sim.sometimes`, by name, and whether this run met each. */
  readonly sometimes: ReadonlyMap<string, boolean>;
  /** The recording for the replay page, if the run was recorded and failed. */
  readonly recording: Recording | undefined;
}

/** The number of steps between checks of whether the application can still make progress. */
const deadlockCheckEvery = 256;
/** How often a run with a `signal` yields to the event loop, in real ms. */
const yieldEveryMs = 20;
/**
 * The simulations that open an in-memory store before a durable one. Their runs reserve the main
 * cluster for the durable store (see `Locations`).
 */
const withMainReserved = new WeakSet<SimulationSetup>();

/**
 * Runs the test once. A failure of the test is part of the result. If the signal is aborted,
 * rejects with its reason, because an interrupted run proves nothing.
 */
export async function runSeed(
  setup: SimulationSetup,
  test: SimulatedTest,
  plan: SeedPlan,
): Promise<SeedResult> {
  setup.signal?.throwIfAborted();
  const run = new SeedRun(setup, plan);
  const { locations } = run.bed.stores;
  locations.isMainReserved = withMainReserved.has(setup);
  try {
    const result = await run.execute(test);
    setup.signal?.throwIfAborted();
    if (!locations.isMainMisplaced) return result;
  } finally {
    run.bed.end();
  }
  withMainReserved.add(setup);
  return await runSeed(setup, test, plan);
}

class SeedRun {
  /** The shared state of the run: the simulated cluster (`world`), the clients and their calls. */
  readonly bed: TestBed;
  readonly #randomFaults: SeededFaults;
  readonly #manualFaults: FaultLog;
  readonly #pace: Pace;
  #steps = 0;
  /** The steps that count towards `stepsMax`: those during which no random fault was active. */
  #ownSteps = 0;
  /** How the test function ended. `undefined` while it runs, or if the run was stopped. */
  #end: { readonly error: unknown } | 'passed' | undefined;

  constructor(setup: SimulationSetup, plan: SeedPlan) {
    this.bed = new TestBed(setup, plan);
    this.#pace = plan.pace;
    this.#randomFaults = new SeededFaults(this.bed, plan);
    this.bed.faults = this.#randomFaults;
    this.#manualFaults = new FaultLog(this.bed, 'by hand');
  }

  async execute(test: SimulatedTest): Promise<SeedResult> {
    const { bed } = this;
    // The nodes run the user's state machines within the driver, so it needs virtual time as well.
    await inside(bed.test, () => this.#drive(test));
    const outside = realWorkOf(bed);
    // Real work, such as file I/O, fails even a test that passed, because the simulation did not
    // wait for that work.
    const isStuck = this.#end === undefined || (this.#end === 'passed' && outside.length > 0);
    const stuck = isStuck ? { error: this.#whyStuck() } : undefined;
    // Node.js reports unhandled rejections only when the event loop runs. This also lets other
    // tests run.
    await nextTurn();
    for (const error of bed.unhandled.values()) bed.fail(error);
    const own = bed.uncaught ?? stuck ?? (this.#end === 'passed' ? undefined : this.#end);
    for (const { machines, world } of bed.stores.clusters) await machines.tryFreshModules(world);
    const { failure, notes } = await this.#withMachines(own);
    const call = this.#callOf(failure?.error);
    const { faults } = this.#randomFaults.log;
    const allFaults = [...faults, ...this.#manualFaults.faults];
    return {
      failure,
      call,
      faults: this.#randomFaults.begun,
      sentences: faults.map(({ text }) => text),
      pace: this.#pace,
      preemptions: bed.turns.preemptions,
      clients: bed.named.size,
      isOnEtcd: bed.isOnEtcd,
      interleaving: failure && bed.isTraced ? interleavingOf(bed.callsSoFar, allFaults) : undefined,
      outside,
      warnings: [...notes, ...bed.features.warnings],
      steps: this.#steps,
      endMs: bed.world.time.nowMs(),
      calls: bed.calls,
      timersLeft: bed.threads.reduce((sum, { timers }) => sum + timers.size, 0),
      sometimes: bed.sometimes,
      recording: failure && recordingOf(bed, failureText(failure.error, call)),
    };
  }

  /**
   * Checks the custom state machines, and combines the result with the test's own failure. A state
   * machine bug takes precedence, because it explains whatever else went wrong.
   */
  async #withMachines(
    own: SeedResult['failure'],
  ): Promise<Pick<SeedResult, 'failure'> & { notes: string[] }> {
    const { machines, stores, world, test } = this.bed;
    const check = (): Promise<RaftError | undefined> =>
      stores.checkMachines(own ? 'failed' : 'passed');
    const error = machines.makers.size > 0 ? await inside(test, check) : undefined;
    if (error === undefined) return { failure: own, notes: [] };
    if (isAvaFailure(own?.error))
      return {
        failure: own,
        notes: [`A second problem was found: ${error.message}${originText(error)}`],
      };
    const notes =
      own && !world.violation
        ? [`The test itself also failed: ${messageOf(own.error)}${originText(own.error)}`]
        : [];
    return { failure: { error }, notes };
  }

  #callOf(error: unknown): BegunCall | undefined {
    return causeChain(error)
      .map((one) => this.bed.failedCalls.get(one))
      .find(Boolean);
  }

  async #drive(test: SimulatedTest): Promise<void> {
    const { bed } = this;
    const { world } = bed;
    bed.start();
    await world.runWhile(() => !world.nodes.every(({ booted }) => booted?.replica.lastApplied));
    if (world.violation !== undefined) return;
    bed.test.do(async () => {
      try {
        await test(simOf(bed, this.#manualFaults));
        this.#end = 'passed';
      } catch (error) {
        this.#end = { error };
      }
    });
    await this.#runProgram();
    if (this.#end === 'passed' && bed.uncaught === undefined) await this.#findForgottenWork();
    if (this.#end !== 'passed' || bed.setup.machineChecks.size === 0) return;
    for (const thread of bed.threads) thread.halt();
    for (const cluster of bed.stores.clusters) await cluster.machines.compareNodes(cluster.world);
    if (world.violation !== undefined) this.#end = undefined;
  }

  /** Fails the run if the test has returned without awaiting some of its work. */
  async #findForgottenWork(): Promise<void> {
    const { bed } = this;
    const { unhandled, setup, faults, calls } = bed;
    const hadFaults = this.#randomFaults.begun.length > 0;
    const suspects = bed.work.suspects({ hadFaults, simulation: setup });
    if (suspects.length === 0) return;
    // Collect the test's own unhandled rejections first, because what follows is not part of it.
    await nextTurn();
    if (bed.unhandled.size > 0) return;
    const callCount = calls.length;
    bed.faults = noFaults;
    const error = await bed.work.finish(suspects, { unhandled, simulation: setup });
    Object.assign(bed, { faults, uncaught: undefined });
    bed.unhandled.clear();
    calls.length = callCount;
    if (error !== undefined) this.#end = { error };
  }

  /**
   * Steps the simulation until the test stops. Stepping never yields to the event loop, so a test
   * runner's timer could not abort the signal. If there is a signal, this method therefore yields
   * periodically between two steps, which must change nothing that the application can observe.
   */
  async #runProgram(): Promise<void> {
    const { world, setup } = this.bed;
    const { signal } = setup;
    if (signal === undefined) return await world.runWhile(() => this.#shouldContinue());
    for (;;) {
      const turnAtMs = systemClock.nowMs() + yieldEveryMs;
      let isTurnDue = false;
      await world.runWhile(() => {
        isTurnDue = systemClock.nowMs() >= turnAtMs;
        return !isTurnDue && !signal.aborted && this.#shouldContinue();
      });
      if (!isTurnDue) return;
      await nextTurn();
    }
  }

  /** Called before each step. Counts the step, and returns false if the run should stop. */
  #shouldContinue(): boolean {
    const { bed } = this;
    if (this.#end !== undefined || bed.uncaught !== undefined) return false;
    this.#steps += 1;
    if (!this.#randomFaults.step()) this.#ownSteps += 1;
    bed.spin.peeks = 0;
    bed.spin.retries = 0;
    if (this.#ownSteps > bed.setup.stepsMax) return false;
    return this.#steps % deadlockCheckEvery !== 0 || !isDeadlocked(bed);
  }

  #whyStuck(): unknown {
    const { bed } = this;
    const { violation } = bed.world;
    if (violation?.error instanceof RaftError) return violation.error;
    if (violation !== undefined) {
      const text =
        'The simulated cluster violated the invariant ' +
        `'${violation.invariant}': ${violation.text}\n  Unless the test uses a custom ` +
        'state machine that is not deterministic, this is a bug in balsa. ' +
        'Please report it with the seed.';
      return new RaftError('RAFT_BROKEN_INVARIANT', text, { cause: violation.error });
    }
    const isEndless = this.#ownSteps > bed.setup.stepsMax;
    return stuckError(bed, { isEndless, activeFaults: this.#manualFaults.activeFaults });
  }
}
