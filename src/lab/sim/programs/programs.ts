/**
 * Starts and tracks the _programs_ of a simulator scenario: self-checking workloads that use the
 * store like an application and report any wrong response as an invariant violation. An unexpected
 * error thrown by a program counts as a violation too.
 */
import { withResolvers } from '../../../base/runtime/promises.ts';
import type { PlannedProgram } from '../scenario.ts';
import type { World } from '../world.ts';
import { deadlines } from './deadlines.ts';
import { feed } from './feed.ts';
import { filling } from './filling.ts';
import { locks } from './locks.ts';
import { moves } from './moves.ts';
import { payments } from './payments.ts';
import { polls } from './polls.ts';
import { Program, type ProgramContext } from './program.ts';
import { queue } from './queue.ts';
import { steady } from './steady.ts';
import { sweeps } from './sweeps.ts';
import { table } from './table.ts';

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
  readonly #healed = withResolvers();

  constructor(world: World, given: Pick<ProgramContext, 'untilMs' | 'ended'>) {
    this.#context = { world, healed: this.#healed.promise, ...given };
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
    this.#healed.resolve();
  }
}
