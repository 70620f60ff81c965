/** Lets one change run at a time, keeps its time limit, and cleans up after one that has failed. */

import { failureOf } from '../../api/write-outcome.js';
import { RaftError, type Settled } from '../../errors.js';
import { invalidOption } from '../../options/options.js';
import type { NodeId } from '../../raft/index.js';
import { CallDeadline } from '../../time/call-deadline.js';
import { timedOut, type WaitLimit } from '../../time/waiting.js';
import type { Assembly } from '../assembly.js';
import { electable } from '../faults/leader-wait.js';
import type { ClusterObserver } from '../observer.js';
import { RunningChange, settle } from './change.js';
import { LeaderLine } from './leader-line.js';
import { checkPlan, emptyPlan, isCarriedOut, type Plan } from './plan.js';

/** The wait after a disk has refused the roster. */
const retryMs = 1_000;

export class Coordinator {
  readonly #assembly: Assembly;
  readonly #observer: ClusterObserver;
  readonly #line: LeaderLine;
  #call: Promise<unknown> | undefined;
  /** Settles the last change in the background. It never rejects. */
  #settling: Promise<void> | undefined;

  constructor(assembly: Assembly, observer: ClusterObserver) {
    this.#assembly = assembly;
    this.#observer = observer;
    this.#line = new LeaderLine(assembly, observer);
  }

  /** Settles a change that the last process has left open. Waits for that if a leader can come. */
  async resume(): Promise<void> {
    const assembly = this.#assembly;
    if (assembly.members.isSettled) return;
    const settling = this.#settleLater();
    if (electable(assembly, this.#observer.status().nodes).length === 0) return;
    const timeoutMs = assembly.options.startTimeoutMs;
    using limit = this.#limitOf({ timeoutMs, signal: undefined }, () => undefined);
    await limit.race(settling).catch(() => undefined);
  }

  /** Resolves when nothing works on directories or threads any more. The cluster is closing. */
  async ended(): Promise<void> {
    await this.#call?.catch(() => undefined);
    await this.#settling;
  }

  /** Waits for a leader that can make a change. Rejects with `RAFT_NO_QUORUM` if none can come. */
  async leader(signal: AbortSignal): Promise<NodeId> {
    checkPlan(emptyPlan, this.#assembly, this.#observer.status().nodes);
    return await this.#line.leader(signal);
  }

  /** Makes the plan when it is this call's turn, and resolves to it when it is carried out. */
  async run(
    limit: WaitLimit,
    makePlan: (signal: AbortSignal) => Plan | Promise<Plan>,
  ): Promise<Plan> {
    this.#assembly.assertOpen();
    if (this.#assembly.options.recordTo !== undefined) {
      throw invalidOption('recordTo', 'is set', 'a cluster without input logs for a change');
    }
    if (this.#call !== undefined) throw inProgress('another change of members is under way');
    const call = this.#run(limit, makePlan);
    this.#call = call;
    try {
      return await call;
    } finally {
      this.#call = undefined;
    }
  }

  async #run(
    given: WaitLimit,
    makePlan: (signal: AbortSignal) => Plan | Promise<Plan>,
  ): Promise<Plan> {
    const assembly = this.#assembly;
    let change: RunningChange | undefined;
    let plan: Plan | undefined;
    using limit = this.#limitOf(given, () =>
      timedOut(change?.awaited ?? 'a leader', given.timeoutMs),
    );
    const { signal } = limit;
    try {
      signal.throwIfAborted();
      if (!assembly.members.isSettled) await this.#waitForLast(this.#settleLater(), signal);
      plan = await makePlan(signal);
      checkPlan(plan, assembly, this.#observer.status().nodes);
      if (plan.add.length + plan.promote.length + plan.remove.length === 0) return plan;
      change = new RunningChange(assembly, this.#line, plan);
      await change.carryOut(signal);
      await settle(assembly, this.#line, signal);
      return plan;
    } catch (error) {
      if (plan !== undefined && change?.isInDoubt) {
        throw failureOf(error, 'unknown', this.#outcomeOf(plan, error), 'change');
      }
      // What a full disk or the close keeps from being taken back is settled later.
      await change?.takeBack().catch(() => undefined);
      if (change !== undefined && !assembly.members.isSettled) void this.#settleLater();
      throw failureOf(error, 'rejected', undefined, 'change');
    }
  }

  /** To settle takes a few ms if there is a leader. A call does not wait much longer. */
  async #waitForLast(settling: Promise<void>, signal: AbortSignal): Promise<void> {
    const refusal = (): RaftError =>
      inProgress('the last change of members is not complete; it needs a majority of its voters');
    if (electable(this.#assembly, this.#observer.status().nodes).length === 0) throw refusal();
    const timeoutMs = this.#assembly.options.requestTimeoutMs;
    using limit = this.#limitOf({ timeoutMs, signal }, refusal);
    await limit.race(settling);
  }

  /** Begins to settle, and returns the `settle` of the error. */
  #outcomeOf(plan: Plan, cause: unknown): () => Promise<Settled> {
    const assembly = this.#assembly;
    const known = this.#settleLater().then((): Settled | undefined => {
      const { isSettled, table } = assembly.members;
      const done = isCarriedOut(plan, table.configuration);
      return isSettled ? { done, revision: undefined } : undefined;
    });
    return async () => {
      const early = await Promise.race([known, undefined]);
      if (early !== undefined) return early;
      const { requestTimeoutMs: timeoutMs } = assembly.options;
      const stays = (): RaftError => timedOut('the outcome of the change', timeoutMs);
      using limit = this.#limitOf({ timeoutMs, signal: undefined }, stays);
      const found = await limit.race(known).catch((error: unknown) => {
        throw failureOf(error, 'unknown', undefined, 'change');
      });
      if (found !== undefined) return found;
      throw failureOf(assembly.closing.reason ?? cause, 'unknown', undefined, 'change');
    };
  }

  #settleLater(): Promise<void> {
    this.#settling ??= this.#settleForGood().finally(() => {
      this.#settling = undefined;
    });
    return this.#settling;
  }

  async #settleForGood(): Promise<void> {
    const { closing } = this.#assembly;
    while (!closing.aborted) {
      try {
        await settle(this.#assembly, this.#line, closing);
        return;
      } catch {
        // The roster on disk still says that the change is open, so a later try loses nothing.
        await this.#line.pause(retryMs, closing).catch(() => undefined);
      }
    }
  }

  /** The limit of one call: its signal, its time, and the close of the cluster. */
  #limitOf({ timeoutMs, signal }: WaitLimit, late: () => unknown): CallDeadline {
    const { clock, closing } = this.#assembly;
    return new CallDeadline({ clock, signals: [signal, closing], timeoutMs, late });
  }
}

function inProgress(message: string): RaftError {
  return new RaftError('RAFT_CHANGE_IN_PROGRESS', message, { details: { outcome: 'rejected' } });
}
