/**
 * Starts and tracks the _programs_ of a simulator scenario: self-checking workloads that use the
 * store like an application and report any wrong response as an invariant violation. An unexpected
 * error thrown by a program counts as a violation too.
 */
import type { PlannedProgram } from '../scenario.js';
import type { World } from '../world.js';
import { deadlines } from './deadlines.js';
import { feed } from './feed.js';
import { filling } from './filling.js';
import { locks } from './locks.js';
import { moves } from './moves.js';
import { payments } from './payments.js';
import { polls } from './polls.js';
import { Program, type ProgramContext } from './program.js';
import { queue } from './queue.js';
import { steady } from './steady.js';
import { sweeps } from './sweeps.js';
import { table } from './table.js';

const byKind: Readonly<Record<PlannedProgram['kind'], (program: Program) => Promise<void>>> = {
  feed,
  table,
  deadlines,
  payments,
  sweeps,
  polls,
  locks,
  queue,
  filling,
  moves,
  steady,
};

export class Programs {
  /** The kinds of the programs that are still running. */
  readonly running: Set<string> = new Set();
  readonly #context: ProgramContext;
  #declareHealed: () => void = () => {};

  constructor(world: World, given: Pick<ProgramContext, 'untilMs' | 'ended'>) {
    const healed = new Promise<void>((resolve) => {
      this.#declareHealed = resolve;
    });
    this.#context = { world, healed, ...given };
  }

  start(plan: PlannedProgram): void {
    const program = new Program(plan, this.#context);
    this.running.add(plan.kind);
    byKind[plan.kind](program).then(
      () => this.running.delete(plan.kind),
      (error: unknown) =>
        program.report(
          'client and nodes understand each other',
          `The '${plan.kind}' workload threw an unexpected error: ${error}`,
        ),
    );
  }

  /**
   * Signals that the cluster has converged. Each program then makes its final checks and returns.
   */
  finish(): void {
    this.#declareHealed();
  }
}
