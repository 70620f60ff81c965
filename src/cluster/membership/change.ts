/**
 * One change of members, from its plan to its outcome.
 *
 *     new nodes start ─> learners ─> caught up ─> copies checked ─> joint ─> final ─> removed nodes end
 *     └─────────────────── a failure is `rejected` ───────────────┘ └─ `unknown` ─┘
 *
 * A learner counts for nothing, so a new one may be ended at any time before it is proposed as a
 * voter. That is why the first part can always be taken back, even without a leader.
 */

import { RaftError } from '../../base/errors.js';
import { invalidOption } from '../../base/options/options.js';
import { untilAborted } from '../../base/time/call-deadline.js';
import { isMember } from '../../raft/configuration.js';
import type { MemberChange, NodeId } from '../../raft/index.js';
import { majorityOf } from '../../raft/quorum.js';
import type { LeaderView } from '../../replica/membership/leader-changes.js';
import type { CopyCheck } from './copies.js';
import type { ChangeHost } from './host.js';
import type { LeaderLine } from './leader-line.js';
import { createNode, retireNode } from './node-lifecycle.js';
import { isCarriedOut, type Plan, stepsOf, votersAfter } from './plan.js';

/** The wait after a leader has refused a proposal for now. */
const retryMs = 10;
/** Refusals that end by themselves. */
const passing: readonly string[] = [
  ...['not-leader', 'transferring', 'no-commit-in-term', 'stale-configuration'],
  ...['change-in-progress', 'log-full'],
];

/** What the steps of one call work with. */
export interface ChangeParts {
  readonly host: ChangeHost;
  readonly line: LeaderLine;
  readonly copies: CopyCheck;
}

export class RunningChange {
  /** Whether the cluster may still carry the plan out, or has done so. */
  isInDoubt = false;
  /** What it waits for, in the words of an error. */
  awaited = 'a leader';
  readonly #host: ChangeHost;
  readonly #copies: CopyCheck;
  readonly #line: LeaderLine;
  readonly #plan: Plan;
  readonly #indexesToApply = new Map<NodeId, number>();
  #wasProposed = false;

  constructor({ host, line, copies }: ChangeParts, plan: Plan) {
    this.#host = host;
    this.#copies = copies;
    this.#line = line;
    this.#plan = plan;
  }

  /** Resolves when the final configuration is committed. Then `settle` must follow. */
  async carryOut(signal: AbortSignal): Promise<void> {
    const { list, directories } = this.#host;
    const { add } = this.#plan;
    const leaderId = await this.#line.leader(signal);
    list.isSettled = false;
    if (add.length === 0) await directories?.record(list.membershipRecord);
    else await this.#addLearners(leaderId, signal);
    if (stepsOf(this.#plan).length > 0) await this.#changeVoters(signal);
    this.isInDoubt = true;
    list.tentative.clear();
  }

  /** Ends the new nodes. Call it only while nothing is in doubt. Then `settle` must follow. */
  async takeBack(): Promise<void> {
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
    this.awaited = `a leader to add ${ids.join(', ')}`;
    const steps = ids.map((id) => ({ kind: 'add-learner', id }) as const);
    for (;;) {
      const view = await this.#line.stableView(signal);
      if (ids.every((id) => isMember(view.configuration, id))) return;
      await this.#propose(view, steps, signal);
    }
  }

  async #changeVoters(signal: AbortSignal): Promise<void> {
    const plan = this.#plan;
    for (;;) {
      const view = await this.#line.stableView(signal, (seen) => {
        if (isCarriedOut(plan, seen.configuration)) return true;
        // A new leader has not kept the proposal.
        this.isInDoubt = false;
        return this.#isReady(seen);
      });
      if (isCarriedOut(plan, view.configuration)) return;
      if (!(await this.#mayRemove(view, signal))) continue;
      signal.throwIfAborted();
      this.isInDoubt = true;
      this.#wasProposed = true;
      this.awaited = 'the change to be committed';
      await this.#propose(view, stepsOf(plan), signal);
    }
  }

  async #mayRemove({ configuration }: LeaderView, signal: AbortSignal): Promise<boolean> {
    const staying = votersAfter(configuration, stepsOf(this.#plan));
    if (await this.#copies.allows({ staying, removed: this.#plan.remove }, signal)) return true;
    this.awaited = `a majority of ${staying.join(', ')} to run`;
    await this.#line.pause(retryMs, signal);
    return false;
  }

  /** Whether the new voters have caught up, and a majority of all next voters has, too. */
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
    this.awaited = `${(lateLearners.length > 0 ? lateLearners : late).join(', ')} to catch up`;
    return lateLearners.length === 0 && voters.length - late.length >= majorityOf(voters.length);
  }

  /**
   * Whether a learner has applied what the leader had applied when its log first caught up. A voter
   * with a long backlog could win an election, and would then serve nobody for a while.
   */
  #hasApplied(id: NodeId, { leaderId }: LeaderView): boolean {
    const index = this.#indexesToApply.get(id) ?? this.#line.appliedBy(leaderId);
    this.#indexesToApply.set(id, index);
    return this.#line.appliedBy(id) >= index;
  }

  async #propose(
    view: LeaderView,
    steps: readonly MemberChange[],
    signal: AbortSignal,
  ): Promise<void> {
    const answer = await this.#line.propose(view, steps, signal);
    if (answer === undefined || answer.accepted) return;
    this.isInDoubt = false;
    if (answer.reason === 'too-long') {
      throw invalidOption(
        'name',
        'makes the list of members longer than an entry',
        'a shorter one',
      );
    }
    if (!passing.includes(answer.reason)) {
      const message = `${view.leaderId} has refused a change of members: ${answer.reason}`;
      throw new RaftError('RAFT_BROKEN_INVARIANT', message);
    }
    await this.#line.pause(retryMs, signal);
  }
}

/**
 * Makes the nodes that exist and the committed configuration agree, whatever became of the last
 * change. It needs a leader, and nothing else may work on the members meanwhile.
 */
export async function settle(
  host: ChangeHost,
  line: LeaderLine,
  signal: AbortSignal,
): Promise<void> {
  const { list } = host;
  for (;;) {
    const view = await line.stableView(signal);
    const { voters, learners } = view.configuration;
    // A node that is removed proves that the change was made, so its successor stays.
    const old = list.ids.filter((id) => !list.tentative.has(id));
    if (old.some((id) => !isMember(view.configuration, id))) list.tentative.clear();
    for (const id of list.notePromotions(voters)) host.emit('node-promoted', id);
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
