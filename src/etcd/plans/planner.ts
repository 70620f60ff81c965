/**
 * The entry point of `src/etcd/plans/`, which turns a write of the `Store` API into commits that
 * etcd can evaluate. Most writes become one commit. The others must read first:
 *
 * - `plan.ts` decides which keys a write reads, and `plan-execution.ts` executes it.
 * - `move-plan.ts` executes a write that has a `move`.
 *
 * Every write first waits for this client's earlier writes to the same keys (`../call-queue.ts`).
 */

import type { CalledWrite } from '../../api/writes/called-write.ts';
import { moveIn } from '../../api/writes/move.ts';
import { footprintOf, type Outcome } from '../../api/writes/write.ts';
import { CallQueue } from '../call-queue.ts';
import { HeadReader } from './head-reader.ts';
import { executeMove, type MoveEngine } from './move-plan.ts';
import type { PlanEngine } from './plan-engine.ts';
import { executeWrite } from './plan-execution.ts';

export class WritePlanner {
  /** Orders the writes to the same keys, including those that need no plan. */
  readonly order: CallQueue;
  readonly #engine: MoveEngine;

  constructor(engine: PlanEngine) {
    this.order = new CallQueue({ ...engine, clock: engine.limitClock ?? engine.clock });
    this.#engine = { ...engine, heads: new HeadReader(engine.limits) };
  }

  /** Executes a write. Its position in the order of writes is fixed when this method returns. */
  write(write: CalledWrite): Promise<Outcome> {
    const engine = this.#engine;
    const move = moveIn(write.operations);
    const queued = { ...footprintOf(write), call: write.call, closing: engine.closing };
    return this.order.run(queued, (call) =>
      move
        ? executeMove(engine, { ...write, call }, move)
        : executeWrite(engine, { ...write, call }),
    );
  }
}
