/**
 * Lets one change run at a time, keeps its time limit, and cleans up after one that has failed.
 *
 * Invariant: a change and `settle` never run together. `settle` would take the new nodes of the
 * change for leftovers, and record a roster without them. So no call begins before `resume`, and
 * each waits until the last change is settled.
 */

import { failureOf } from '../../api/write-outcome.js';
import { RaftError, type Settled } from '../../base/errors.js';
import { CallDeadline, untilAborted } from '../../base/time/call-deadline.js';
import { cleanUp } from '../../base/time/clean-up.js';
import { timedOut, type WaitLimit } from '../../base/time/waiting.js';
import type { NodeId } from '../../raft/index.js';
import { RunningChange, settle } from './change.js';
import { CopyCheck } from './copies.js';
import type { ChangeHost } from './host.js';
import { LeaderLine } from './leader-line.js';
import { electable } from './majority.js';
import { checkPlan, emptyPlan, isCarriedOut, type Plan } from './plan.js';

/** The wait after a disk has refused the roster. */
const retryMs = 1_000;

/** Makes the plan of a call, when it is that call's turn. */
type Planner = (signal: AbortSignal, copies: CopyCheck) => Plan | Promise<Plan>;

export class Coordinator {
  readonly #host: ChangeHost;
  readonly #line: LeaderLine;
  #call: Promise<unknown> | undefined;
  /** Settles the last change in the background. It never rejects. */
  #settling: Promise<void> | undefined;
  /** Until `resume`. Other processes can order a change while the cluster still starts. */
  #starting: Promise<void> | undefined;
  #endStart: () => void = () => {};

  constructor(host: ChangeHost) {
    this.#host = host;
    this.#line = new LeaderLine(host);
    this.#starting = new Promise((resolve) => {
      this.#endStart = resolve;
    });
  }

  /**
   * The cluster has started. Settles a change that the last process has left open, and waits for
   * that if a leader can come.
   */
  async resume(): Promise<void> {
    this.#starting = undefined;
    this.#endStart();
    if (this.#host.list.isSettled) return;
    const settling = this.#settleLater();
    if (!this.#canElect()) return;
    const timeoutMs = this.#host.options.startTimeoutMs;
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
    checkPlan(emptyPlan, this.#host);
    return await this.#line.leader(signal);
  }

  /** Resolves to the plan when it is carried out. */
  async run(limit: WaitLimit, makePlan: Planner): Promise<Plan> {
    this.#host.closing.throwIfAborted();
    this.#host.checkCapacity(0);
    if (this.#call !== undefined) throw inProgress('another change of members is under way');
    const call = this.#run(limit, makePlan);
    this.#call = call;
    try {
      return await call;
    } finally {
      this.#call = undefined;
    }
  }

  async #run(given: WaitLimit, makePlan: Planner): Promise<Plan> {
    const host = this.#host;
    const copies = new CopyCheck(host);
    let change: RunningChange | undefined;
    let plan: Plan | undefined;
    using limit = this.#limitOf(given, () => {
      const checks = copies.awaited.length > 0 && `${copies.awaited.join(', ')} to check the files`;
      return timedOut(checks || (change?.awaited ?? 'a leader'), given.timeoutMs);
    });
    const { signal } = limit;
    try {
      signal.throwIfAborted();
      if (this.#starting !== undefined) await untilAborted(this.#starting, signal);
      if (!host.list.isSettled) await this.#waitForLast(this.#settleLater(), signal);
      plan = await makePlan(signal, copies);
      checkPlan(plan, host);
      if (plan.add.length + plan.promote.length + plan.remove.length === 0) return plan;
      change = new RunningChange({ host, line: this.#line, copies }, plan);
      await change.carryOut(signal);
      await settle(host, this.#line, signal);
      return plan;
    } catch (error) {
      if (plan !== undefined && change?.isInDoubt) {
        throw failureOf(error, 'unknown', this.#outcomeOf(plan, error), 'change');
      }
      // What a full disk or the close keeps from being taken back is settled later.
      const takenBack = change?.takeBack().catch(() => undefined);
      if (takenBack && !host.list.isSettled) void this.#settleLater(takenBack);
      if (takenBack) await cleanUp(takenBack, { clock: host.clock, signal });
      throw failureOf(error, 'rejected', undefined, 'change');
    }
  }

  #canElect(): boolean {
    return electable(this.#host.status(), this.#host.list.configuration).length > 0;
  }

  /** To settle takes a few ms if there is a leader. A call does not wait much longer. */
  async #waitForLast(settling: Promise<void>, signal: AbortSignal): Promise<void> {
    const refusal = (): RaftError =>
      inProgress('the last change of members is not complete; it needs a majority of its voters');
    if (!this.#canElect()) throw refusal();
    const timeoutMs = this.#host.options.requestTimeoutMs;
    using limit = this.#limitOf({ timeoutMs, signal }, refusal);
    await limit.race(settling);
  }

  /** Begins to settle, and returns the `settle` of the error. */
  #outcomeOf(plan: Plan, cause: unknown): () => Promise<Settled> {
    const host = this.#host;
    const known = this.#settleLater().then((): Settled | undefined => {
      const { isSettled, configuration } = host.list;
      const done = isCarriedOut(plan, configuration);
      return isSettled ? { done, revision: undefined } : undefined;
    });
    return async () => {
      const early = await Promise.race([known, undefined]);
      if (early !== undefined) return early;
      const { requestTimeoutMs: timeoutMs } = host.options;
      const stays = (): RaftError => timedOut('the outcome of the change', timeoutMs);
      using limit = this.#limitOf({ timeoutMs, signal: undefined }, stays);
      const found = await limit.race(known).catch((error: unknown) => {
        throw failureOf(error, 'unknown', undefined, 'change');
      });
      if (found !== undefined) return found;
      throw failureOf(host.closing.reason ?? cause, 'unknown', undefined, 'change');
    };
  }

  #settleLater(after?: Promise<void>): Promise<void> {
    this.#settling ??= this.#settleForGood(after).finally(() => {
      this.#settling = undefined;
    });
    return this.#settling;
  }

  async #settleForGood(after: Promise<void> | undefined): Promise<void> {
    if (after) await after;
    const { closing } = this.#host;
    while (!closing.aborted) {
      try {
        await settle(this.#host, this.#line, closing);
        return;
      } catch {
        // The roster on disk still says that the change is open, so a later try loses nothing.
        await this.#line.pause(retryMs, closing).catch(() => undefined);
      }
    }
  }

  /** The limit of one call: its signal, its time, and the close of the cluster. */
  #limitOf({ timeoutMs, signal }: WaitLimit, late: () => unknown): CallDeadline {
    const { clock, closing } = this.#host;
    return new CallDeadline({ clock, signals: [signal, closing], timeoutMs, late });
  }
}

function inProgress(message: string): RaftError {
  return new RaftError('RAFT_CHANGE_IN_PROGRESS', message, { details: { outcome: 'rejected' } });
}
