/**
 * The coordinator of membership changes, and the center of this directory. It runs one change at a
 * time, enforces the call's timeout, and cleans up after failures.
 *
 * `MemberChanges` turns each public call, such as `addNode`, into a `Plan`. The coordinator
 * validates the plan and has a `RunningChange` carry it out, which talks to the Raft leader through
 * `LeaderConnection`. All access to the cluster goes through `ChangeHost`, so the same code also
 * runs in the simulator.
 *
 * A change can leave unneeded nodes behind: those that it removed, or new ones that never became
 * members. Every change therefore ends by "settling" (`settle`): deleting the nodes that are not in
 * the committed configuration, and storing the membership record, the on-disk list of nodes. After
 * a failure or a restart, settling continues in the background until it succeeds. A failed call has
 * the outcome `rejected` if the change was certainly not applied, and `unknown` otherwise.
 *
 * Invariant: a change and `settle` never run concurrently, because `settle` would mistake the
 * change's new nodes for leftovers and store a record without them. No call therefore begins before
 * `resume`, and each one waits until the previous change is settled.
 */

import { failureOf } from '../../api/write-outcome.ts';
import { RaftError, type Settled } from '../../base/errors.ts';
import { withResolvers } from '../../base/runtime/promises.ts';
import { CallDeadline, untilAborted } from '../../base/time/call-deadline.ts';
import { cleanUp } from '../../base/time/clean-up.ts';
import { timedOut, type WaitLimit } from '../../base/time/waiting.ts';
import type { NodeId } from '../../raft/index.ts';
import { RunningChange, settle } from './change.ts';
import { CopyCheck } from './copy-check.ts';
import type { ChangeHost } from './host.ts';
import { LeaderConnection } from './leader-connection.ts';
import { electable } from './majority.ts';
import { checkPlan, emptyPlan, isCarriedOut, type Plan } from './plan.ts';

/** The delay before settling again after a disk has failed to store the membership record. */
const retryMs = 1_000;

/**
 * Builds the plan for a call, once the previous change is settled. `copies` can check whether the
 * nodes' files are intact.
 */
type Planner = (signal: AbortSignal, copies: CopyCheck) => Plan | Promise<Plan>;

export class Coordinator {
  readonly #host: ChangeHost;
  readonly #connection: LeaderConnection;
  /** The change that is running, if any. */
  #call: Promise<unknown> | undefined;
  /** The background task that is settling the last change, if any. Never rejects. */
  #settling: Promise<void> | undefined;
  /**
   * Pending until `resume`, because other processes can request a change while the cluster is still
   * starting.
   */
  #starting: PromiseWithResolvers<void> | undefined = withResolvers();

  constructor(host: ChangeHost) {
    this.#host = host;
    this.#connection = new LeaderConnection(host);
  }

  /**
   * Enables changes once the cluster has started. Settles a change that the previous process left
   * unfinished, and waits for that if a leader can be elected.
   */
  async resume(): Promise<void> {
    this.#starting?.resolve();
    this.#starting = undefined;
    if (this.#host.list.isSettled) return;
    const settling = this.#settleLater();
    if (!this.#canElect()) return;
    const timeoutMs = this.#host.options.startTimeoutMs;
    using limit = this.#deadlineOf({ timeoutMs, signal: undefined }, () => undefined);
    await limit.race(settling).catch(() => undefined);
  }

  /**
   * Resolves when no change is using directories or threads any more. Call this while the cluster
   * closes.
   */
  async whenIdle(): Promise<void> {
    await this.#call?.catch(() => undefined);
    await this.#settling;
  }

  /**
   * Waits for a leader that can make a change. Rejects with `RAFT_NO_QUORUM` if none can be
   * elected.
   */
  async leader(signal: AbortSignal): Promise<NodeId> {
    checkPlan(emptyPlan, this.#host);
    return await this.#connection.leader(signal);
  }

  /**
   * Runs one membership change, and resolves to its plan when it is complete. Rejects with
   * `RAFT_CHANGE_IN_PROGRESS` if another one is running.
   */
  async run(limit: WaitLimit, makePlan: Planner): Promise<Plan> {
    this.#host.closing.throwIfAborted();
    this.#host.checkCapacity(0);
    if (this.#call !== undefined)
      throw inProgress('Another membership change is in progress. Try again when it has finished.');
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
    using limit = this.#deadlineOf(given, () => {
      const checks =
        copies.awaited.length > 0 && `${copies.awaited.join(', ')} to verify the data on disk`;
      return timedOut(checks || (change?.awaited ?? 'a leader'), given.timeoutMs);
    });
    const { signal } = limit;
    try {
      signal.throwIfAborted();
      if (this.#starting !== undefined) await untilAborted(this.#starting.promise, signal);
      if (!host.list.isSettled) await this.#waitForLast(this.#settleLater(), signal);
      plan = await makePlan(signal, copies);
      checkPlan(plan, host);
      if (plan.add.length + plan.promote.length + plan.remove.length === 0) return plan;
      change = new RunningChange({ host, line: this.#connection, copies }, plan);
      await change.carryOut(signal);
      await settle(host, this.#connection, signal);
      return plan;
    } catch (error) {
      if (plan !== undefined && change?.isInDoubt) {
        throw failureOf(error, 'unknown', this.#outcomeOf(plan, error), 'change');
      }
      // If a full disk or the closing of the cluster prevents the rollback, settling finishes it
      // later.
      const rollback = change?.rollBack().catch(() => undefined);
      if (rollback && !host.list.isSettled) void this.#settleLater(rollback);
      if (rollback) await cleanUp(rollback, { clock: host.clock, signal });
      throw failureOf(error, 'rejected', undefined, 'change');
    }
  }

  #canElect(): boolean {
    return electable(this.#host.status(), this.#host.list.configuration).length > 0;
  }

  /**
   * Waits for the previous change to be settled. That takes a few ms if there is a leader, so the
   * wait is limited to `requestTimeoutMs`.
   */
  async #waitForLast(settling: Promise<void>, signal: AbortSignal): Promise<void> {
    const unsettledError = (): RaftError =>
      inProgress(
        'The previous membership change has not finished. It needs a majority of its voters to ' +
          'be running and connected. Bring those nodes back, and try again.',
      );
    if (!this.#canElect()) throw unsettledError();
    const timeoutMs = this.#host.options.requestTimeoutMs;
    using limit = this.#deadlineOf({ timeoutMs, signal }, unsettledError);
    await limit.race(settling);
  }

  /**
   * Starts settling in the background, and returns the function behind `error.settle()`, which
   * tells the caller whether the change took effect.
   */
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
      const stays = (): RaftError => timedOut('the outcome of the membership change', timeoutMs);
      using limit = this.#deadlineOf({ timeoutMs, signal: undefined }, stays);
      const found = await limit.race(known).catch((error: unknown) => {
        throw failureOf(error, 'unknown', undefined, 'change');
      });
      if (found !== undefined) return found;
      throw failureOf(host.closing.reason ?? cause, 'unknown', undefined, 'change');
    };
  }

  /**
   * Starts settling in the background, after `after` resolves, unless that is already in progress.
   */
  #settleLater(after?: Promise<void>): Promise<void> {
    this.#settling ??= this.#settleWithRetries(after).finally(() => {
      this.#settling = undefined;
    });
    return this.#settling;
  }

  async #settleWithRetries(after: Promise<void> | undefined): Promise<void> {
    if (after) await after;
    const { closing } = this.#host;
    while (!closing.aborted) {
      try {
        await settle(this.#host, this.#connection, closing);
        return;
      } catch {
        // The stored membership record still marks the change as unsettled, so it is safe to retry
        // later.
        await this.#connection.pause(retryMs, closing).catch(() => undefined);
      }
    }
  }

  /**
   * Creates the deadline of one call, which combines its signal, its timeout and the closing of the
   * cluster.
   */
  #deadlineOf({ timeoutMs, signal }: WaitLimit, late: () => unknown): CallDeadline {
    const { clock, closing } = this.#host;
    return new CallDeadline({ clock, signals: [signal, closing], timeoutMs, late });
  }
}

function inProgress(message: string): RaftError {
  return new RaftError('RAFT_CHANGE_IN_PROGRESS', message, { details: { outcome: 'rejected' } });
}
