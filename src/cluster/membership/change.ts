/**
 * Carries out one membership change against the Raft leader, on behalf of the `Coordinator`.
 *
 *     start new nodes ─> add as learners ─> catch up ─> check files ─> joint ─> final ─> cleanup
 *     └────────────────── a failure is `rejected` ──────────────────┘ └─ a failure is `unknown` ─┘
 *
 * `RunningChange` performs the steps up to the commit of the final configuration. `settle` is the
 * cleanup after any change, successful or not: it deletes the nodes that are no longer members, and
 * stores the membership record.
 *
 * A learner does not count towards any majority, so a new node can be deleted at any time before it
 * is proposed as a voter. The first part can therefore always be rolled back, even without a
 * leader, and its failures have the outcome `rejected` (certainly not applied). Until the change
 * completes, new nodes are called "tentative".
 */

import { bugError } from '../../base/errors.ts';
import { optionError } from '../../base/options/options.ts';
import { untilAborted } from '../../base/time/call-deadline.ts';
import { isMember } from '../../raft/configuration.ts';
import type { MemberChange, NodeId } from '../../raft/index.ts';
import { majorityOf } from '../../raft/quorum.ts';
import type { LeaderView } from '../../replica/membership/leader-changes.ts';
import type { CopyCheck } from './copy-check.ts';
import type { ChangeHost } from './host.ts';
import type { LeaderConnection } from './leader-connection.ts';
import { createNode, retireNode } from './node-lifecycle.ts';
import { isCarriedOut, type Plan, stepsOf, votersAfter } from './plan.ts';

/** The delay before retrying a proposal that the leader has rejected temporarily. */
const retryMs = 10;
/** The rejection reasons that are temporary. */
const temporaryReasons: readonly string[] = [
  ...['not-leader', 'transferring', 'no-commit-in-term', 'stale-configuration'],
  ...['change-in-progress', 'log-full'],
];

/** The collaborators of one membership change. */
export interface ChangeParts {
  readonly host: ChangeHost;
  readonly line: LeaderConnection;
  readonly copies: CopyCheck;
}

export class RunningChange {
  /** Whether the plan may still take effect, or already has. If so, it cannot be rolled back. */
  isInDoubt = false;
  /** What the change is currently waiting for, worded for a timeout error. */
  awaited = 'a leader';
  readonly #host: ChangeHost;
  readonly #copies: CopyCheck;
  readonly #connection: LeaderConnection;
  readonly #plan: Plan;
  readonly #indexesToApply = new Map<NodeId, number>();
  #wasProposed = false;

  constructor({ host, line, copies }: ChangeParts, plan: Plan) {
    this.#host = host;
    this.#copies = copies;
    this.#connection = line;
    this.#plan = plan;
  }

  /**
   * Runs the change, and resolves when the final configuration is committed. Call `settle`
   * afterwards.
   */
  async carryOut(signal: AbortSignal): Promise<void> {
    const { list, directories } = this.#host;
    const { add } = this.#plan;
    const leaderId = await this.#connection.leader(signal);
    list.isSettled = false;
    if (add.length === 0) await directories?.record(list.membershipRecord);
    else await this.#addLearners(leaderId, signal);
    if (stepsOf(this.#plan).length > 0) await this.#changeVoters(signal);
    this.isInDoubt = true;
    list.tentative.clear();
  }

  /**
   * Rolls back by deleting the new nodes. Allowed only while `isInDoubt` is false. Call `settle`
   * afterwards.
   */
  async rollBack(): Promise<void> {
    for (const id of [...this.#host.list.tentative]) {
      await retireNode(this.#host, id, { mayHaveVoted: this.#wasProposed });
    }
  }

  async #addLearners(leaderId: NodeId, signal: AbortSignal): Promise<void> {
    const { add } = this.#plan;
    const ids = add.map(({ id }) => id);
    this.awaited = `${ids.join(', ')} to start`;
    for (const node of add) {
      signal.throwIfAborted();
      await createNode(this.#host, node, leaderId);
    }
    await untilAborted(this.#host.start(ids), signal);
    this.awaited = `a leader to add ${ids.join(', ')} to the cluster`;
    const steps = ids.map((id) => ({ kind: 'add-learner', id }) as const);
    for (;;) {
      const view = await this.#connection.stableView(signal);
      if (ids.every((id) => isMember(view.configuration, id))) return;
      await this.#propose(view, steps, signal);
    }
  }

  /**
   * Proposes the promotions and removals as one change once that is safe, and retries until it is
   * committed.
   */
  async #changeVoters(signal: AbortSignal): Promise<void> {
    const plan = this.#plan;
    for (;;) {
      const view = await this.#connection.stableView(signal, (seen) => {
        if (isCarriedOut(plan, seen.configuration)) return true;
        // The stable configuration lacks the change, so any earlier proposal was dropped by a new
        // leader.
        this.isInDoubt = false;
        return this.#isReady(seen);
      });
      if (isCarriedOut(plan, view.configuration)) return;
      if (!(await this.#mayRemove(view, signal))) continue;
      signal.throwIfAborted();
      this.isInDoubt = true;
      this.#wasProposed = true;
      this.awaited = 'the membership change to be committed';
      await this.#propose(view, stepsOf(plan), signal);
    }
  }

  /**
   * Whether the remaining voters have enough intact copies of the data. If not, pauses before
   * returning.
   */
  async #mayRemove({ configuration }: LeaderView, signal: AbortSignal): Promise<boolean> {
    const staying = votersAfter(configuration, stepsOf(this.#plan));
    if (await this.#copies.allows({ staying, removed: this.#plan.remove }, signal)) return true;
    this.awaited = `a majority of ${staying.join(', ')} to be running`;
    await this.#connection.pause(retryMs, signal);
    return false;
  }

  /**
   * Whether all nodes to be promoted have caught up, and so has a majority of the future voters.
   */
  #isReady(view: LeaderView): boolean {
    const { promote } = this.#plan;
    for (const id of promote) {
      const failure = this.#host.failureOf(id);
      if (failure !== undefined) throw failure;
    }
    const voters = votersAfter(view.configuration, stepsOf(this.#plan));
    const late = voters.filter((id) => {
      return !view.caughtUp.includes(id) || (promote.includes(id) && !this.#hasApplied(id, view));
    });
    const lateLearners = late.filter((id) => promote.includes(id));
    const names = (lateLearners.length > 0 ? lateLearners : late).map((id) => `'${id}'`);
    this.awaited = `${names.length === 1 ? 'node' : 'nodes'} ${names.join(', ')} to catch up`;
    return lateLearners.length === 0 && voters.length - late.length >= majorityOf(voters.length);
  }

  /**
   * Whether a learner has applied everything that the leader had applied when the learner's log
   * first caught up. A voter with a long apply backlog could win an election, and would then be
   * unable to serve for a while.
   */
  #hasApplied(id: NodeId, { leaderId }: LeaderView): boolean {
    const index = this.#indexesToApply.getOrInsertComputed(id, () =>
      this.#connection.appliedBy(leaderId),
    );
    return this.#connection.appliedBy(id) >= index;
  }

  async #propose(
    view: LeaderView,
    steps: readonly MemberChange[],
    signal: AbortSignal,
  ): Promise<void> {
    const response = await this.#connection.propose(view, steps, signal);
    if (response === undefined || response.accepted) return;
    this.isInDoubt = false;
    if (response.reason === 'too-long') {
      throw optionError(
        'name',
        'With this node name, the member list would not fit into one log entry. Use a shorter ' +
          "name, or raise 'entryBytesMax'.",
      );
    }
    if (!temporaryReasons.includes(response.reason)) {
      const message =
        `The leader ${view.leaderId} unexpectedly rejected the membership change ` +
        `(${response.reason}).`;
      throw bugError(message);
    }
    await this.#connection.pause(retryMs, signal);
  }
}

/**
 * Reconciles the existing nodes with the committed configuration, whatever the outcome of the last
 * change. Deletes nodes that are not members, removes leftover learners from the configuration, and
 * stores the membership record as settled.
 *
 * This needs a leader, and no other membership operation may run at the same time.
 */
export async function settle(
  host: ChangeHost,
  line: LeaderConnection,
  signal: AbortSignal,
): Promise<void> {
  const { list } = host;
  for (;;) {
    const view = await line.stableView(signal);
    const { voters, learners } = view.configuration;
    // If an old node is no longer a member, the change was committed, so keep the node that
    // replaces it.
    const old = list.ids.filter((id) => !list.tentative.has(id));
    if (old.some((id) => !isMember(view.configuration, id))) list.tentative.clear();
    for (const id of list.recordPromotions(voters)) host.emit('node-promoted', id);
    for (const id of list.ids) {
      const stays = voters.includes(id) || (learners.includes(id) && !list.tentative.has(id));
      if (!stays) await retireNode(host, id, { mayHaveVoted: true });
    }
    const gone = learners.filter((id) => !list.has(id));
    if (gone.length === 0) {
      await host.directories?.record({ ...list.membershipRecord, isSettled: true });
      list.isSettled = true;
      return;
    }
    const steps = gone.map((id) => ({ kind: 'remove', id }) as const);
    if (!(await line.propose(view, steps, signal))?.accepted) await line.pause(retryMs, signal);
  }
}
