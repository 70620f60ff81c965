/** Runs the function of a simulation once, and says how it ended. */

import { RaftError } from '../../base/errors.js';
import { nextTurn, systemClock } from '../../base/time/clock.js';
import type { Recording } from '../recording/recording.js';
import { inside } from './ambient/ambient.js';
import type { BegunCall, EndedCall } from './calls/call.js';
import type { DrawnFault, FaultSource } from './faults/draw.js';
import { FaultLog } from './faults/fault-log.js';
import { SeededFaults } from './faults/seeded-faults.js';
import { recordingOf } from './page.js';
import { type Sim, simOf } from './sim.js';
import {
  causeChain,
  failureText,
  isAvaFailure,
  messageOf,
  originText,
} from './simulation-error.js';
import { isHopeless, outsideOf, stuckError } from './stuck.js';
import { type Kept, type SimulationSetup, TestBed } from './test-bed.js';

/** The function that `simulate` runs for each seed. */
export type SimulatedTest = (sim: Sim) => unknown;

export interface SeedPlan {
  readonly seed: number;
  readonly faults: FaultSource;
  /** Default: nothing. */
  readonly keeps?: Kept | undefined;
}

export interface SeedResult {
  /** Absent if the seed has passed. */
  readonly failure: { readonly error: unknown } | undefined;
  /** The call that has rejected with that error, or with its cause. */
  readonly call: BegunCall | undefined;
  readonly faults: readonly DrawnFault[];
  readonly sentences: readonly string[];
  /** What the program had begun in the real world, and what had not ended with it. */
  readonly outside: readonly string[];
  /** What features, such as the queue, have to say if the seed fails. */
  readonly warnings: readonly string[];
  readonly steps: number;
  /** When it has ended, in virtual ms. */
  readonly endMs: number;
  /** Empty unless the plan keeps them. */
  readonly calls: readonly EndedCall[];
  /** Timers of the program that were pending at the end. */
  readonly timersLeft: number;
  readonly sometimes: ReadonlyMap<string, boolean>;
  /** Of a recorded seed that has failed. */
  readonly recording: Recording | undefined;
}

/** After so many steps the driver looks whether the program can still go on. */
const lookEvery = 256;
/** A seed that has a signal lets the event loop turn so often, in real ms. */
const turnEveryMs = 20;

/** Rejects with the reason of the signal. A run that it has cut short says nothing. */
export async function runSeed(
  setup: SimulationSetup,
  test: SimulatedTest,
  plan: SeedPlan,
): Promise<SeedResult> {
  setup.signal?.throwIfAborted();
  const run = new SeedRun(setup, plan);
  try {
    const result = await run.to(test);
    setup.signal?.throwIfAborted();
    return result;
  } finally {
    run.bed.end();
  }
}

class SeedRun {
  readonly bed: TestBed;
  readonly #drawn: SeededFaults;
  readonly #byHand: FaultLog;
  #steps = 0;
  /** Without those during drawn faults. */
  #ownSteps = 0;
  #end: { readonly error: unknown } | 'passed' | undefined;

  constructor(setup: SimulationSetup, { seed, faults, keeps }: SeedPlan) {
    this.bed = new TestBed(setup, seed, keeps);
    this.#drawn = new SeededFaults(this.bed, faults);
    this.bed.faults = this.#drawn;
    this.#byHand = new FaultLog(this.bed, 'by hand');
  }

  async to(test: SimulatedTest): Promise<SeedResult> {
    const { bed } = this;
    // Custom machines run in the driver. They must not see the real time either.
    await inside(bed.test, () => this.#drive(test));
    const outside = outsideOf(bed);
    // A pass would say nothing about the work that still waits.
    const isStuck = this.#end === undefined || (this.#end === 'passed' && outside.length > 0);
    const stuck = isStuck ? { error: this.#whyStuck() } : undefined;
    // Only now does Node.js tell of rejections that nobody has handled. Other tests run, too.
    await nextTurn();
    for (const error of bed.unhandled.values()) bed.fail(error);
    const own = bed.uncaught ?? stuck ?? (this.#end === 'passed' ? undefined : this.#end);
    await bed.machines.tryFreshModules(bed.world);
    const { failure, notes } = await this.#withMachines(own);
    const call = this.#callOf(failure?.error);
    return {
      failure,
      call,
      faults: this.#drawn.begun,
      sentences: this.#drawn.log.sentences,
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

  /** A mistake of a machine comes first, because it explains what else has gone wrong. */
  async #withMachines(
    own: SeedResult['failure'],
  ): Promise<Pick<SeedResult, 'failure'> & { notes: string[] }> {
    const { machines, world, test } = this.bed;
    const check = (): Promise<RaftError | undefined> =>
      machines.check(world, own ? 'failed' : 'passed');
    const error = machines.makers.size > 0 ? await inside(test, check) : undefined;
    if (error === undefined) return { failure: own, notes: [] };
    if (isAvaFailure(own?.error))
      return { failure: own, notes: [`Also, ${error.message}${originText(error)}`] };
    const notes =
      own && !world.violation
        ? [`The test fails, too: ${messageOf(own.error)}${originText(own.error)}`]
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
        await test(simOf(bed, this.#byHand));
        this.#end = 'passed';
      } catch (error) {
        this.#end = { error };
      }
    });
    await this.#runProgram();
    if (this.#end !== 'passed' || bed.setup.machineChecks.size === 0) return;
    for (const thread of bed.threads) thread.halt();
    await bed.machines.compareNodes(world);
    if (world.violation !== undefined) this.#end = undefined;
  }

  /**
   * Steps alone never let the event loop turn, so the timer of a test runner could not abort the
   * signal. A turn comes between two steps, and must change nothing that the program can see.
   */
  async #runProgram(): Promise<void> {
    const { world, setup } = this.bed;
    const { signal } = setup;
    if (signal === undefined) return await world.runWhile(() => this.#isGoingOn());
    for (;;) {
      const turnAtMs = systemClock.nowMs() + turnEveryMs;
      let isTurnDue = false;
      await world.runWhile(() => {
        isTurnDue = systemClock.nowMs() >= turnAtMs;
        return !isTurnDue && !signal.aborted && this.#isGoingOn();
      });
      if (!isTurnDue) return;
      await nextTurn();
    }
  }

  #isGoingOn(): boolean {
    const { bed } = this;
    if (this.#end !== undefined || bed.uncaught !== undefined) return false;
    this.#steps += 1;
    if (!this.#drawn.step()) this.#ownSteps += 1;
    bed.spin.peeks = 0;
    bed.spin.retries = 0;
    if (this.#ownSteps > bed.setup.stepsMax) return false;
    return this.#steps % lookEvery !== 0 || !isHopeless(bed);
  }

  #whyStuck(): unknown {
    const { bed } = this;
    const { violation } = bed.world;
    if (violation?.error instanceof RaftError) return violation.error;
    if (violation !== undefined) {
      const text = `'${violation.invariant}' does not hold: ${violation.text}`;
      return new RaftError('RAFT_BROKEN_INVARIANT', text, { cause: violation.error });
    }
    const isEndless = this.#ownSteps > bed.setup.stepsMax;
    return stuckError(bed, { isEndless, inForce: this.#byHand.inForce });
  }
}
