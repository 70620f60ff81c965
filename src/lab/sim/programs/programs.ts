/** Runs the programs of a scenario. */
import type { PlannedProgram } from '../scenario.js';
import type { Stage } from '../stage.js';
import { deadlines } from './deadlines.js';
import { feed } from './feed.js';
import { filling } from './filling.js';
import { locks } from './locks.js';
import { payments } from './payments.js';
import { polls } from './polls.js';
import { Program, type ProgramTerms } from './program.js';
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
};

export class Programs {
  /** The kinds of those that have not ended. */
  readonly running: Set<string> = new Set();
  readonly #terms: ProgramTerms;
  #beginRest: () => void = () => {};

  constructor(stage: Stage, given: Pick<ProgramTerms, 'untilMs' | 'ended'>) {
    const rest = new Promise<void>((resolve) => {
      this.#beginRest = resolve;
    });
    this.#terms = { stage, rest, ...given };
  }

  start(plan: PlannedProgram): void {
    const program = new Program(plan, this.#terms);
    this.running.add(plan.kind);
    byKind[plan.kind](program).then(
      () => this.running.delete(plan.kind),
      (error: unknown) => program.report('client and nodes understand each other', `${error}`),
    );
  }

  /** The cluster has come to rest. Each program does its last checks, and ends. */
  finish(): void {
    this.#beginRest();
  }
}
