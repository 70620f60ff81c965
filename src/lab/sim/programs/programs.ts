/** Runs the programs of a scenario. */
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
};

export class Programs {
  /** The kinds of those that have not ended. */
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
      (error: unknown) => program.report('client and nodes understand each other', `${error}`),
    );
  }

  /** The cluster has come to rest. Each program does its last checks, and ends. */
  finish(): void {
    this.#declareHealed();
  }
}
