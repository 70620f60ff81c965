/**
 * Questions and orders to whichever node leads.
 *
 * An order names the term of its leader, and calls to one node keep their order. A view counts only
 * if its term is at least that of every earlier view. So a stable view shows the result of every
 * earlier order, even if that order got no answer.
 */

import { isRaftError } from '../../errors.js';
import type { MemberChange, NodeId } from '../../raft/index.js';
import type { ChangeAnswer, LeaderView } from '../../replica/membership/leader-changes.js';
import { ExponentialBackoff } from '../../time/backoff.js';
import { sleep } from '../../time/clock.js';
import type { Assembly } from '../assembly.js';
import { electable } from '../faults/leader-wait.js';
import type { ClusterObserver } from '../observer.js';

/** The first waits between two questions are short, because most steps take a few ms. */
const pauseMs = { min: 1, max: 25 } as const;
/** A leader that takes longer may be paused, or no longer the leader. */
const answerMsMax = 500;

export class LeaderLine {
  readonly #assembly: Assembly;
  readonly #observer: ClusterObserver;
  #term = 0;

  constructor(assembly: Assembly, observer: ClusterObserver) {
    this.#assembly = assembly;
    this.#observer = observer;
  }

  /**
   * Asks until no change is under way and `isWanted` agrees. Rejects with the reason of the signal,
   * and with what `isWanted` throws.
   */
  async stableView(
    signal: AbortSignal,
    isWanted: (view: LeaderView) => boolean = () => true,
  ): Promise<LeaderView> {
    for (const backoff = new ExponentialBackoff(pauseMs); ; ) {
      const { leaderId } = this.#observer.status();
      const view = await this.#call<LeaderView>(leaderId, ['leaderView'], signal);
      if (view !== undefined && view.term >= this.#term) {
        this.#term = view.term;
        // The leader has told of each configuration before this one, and each is an event.
        this.#assembly.supervisor.readMail();
        this.#assembly.noteConfiguration(view);
        if (view.isStable && isWanted(view)) return view;
      }
      await this.pause(backoff.next(), signal);
    }
  }

  /** Waits for a leader with a majority. One that was cut off a moment ago does not know it yet. */
  async leader(signal: AbortSignal): Promise<NodeId> {
    const canLead = ({ leaderId }: LeaderView): boolean =>
      electable(this.#assembly, this.#observer.status().nodes).includes(leaderId);
    return (await this.stableView(signal, canLead)).leaderId;
  }

  /** Undefined: no answer came, so the leader may have accepted it. */
  propose(
    { leaderId, term, index }: LeaderView,
    steps: readonly MemberChange[],
    signal: AbortSignal,
  ): Promise<ChangeAnswer | undefined> {
    return this.#call(leaderId, ['proposeChange', steps, { term, expectedIndex: index }], signal);
  }

  /** The last index that a node has applied. */
  appliedBy(nodeId: NodeId): number {
    return this.#observer.status().nodes.find(({ id }) => id === nodeId)?.lastApplied ?? 0;
  }

  /** Rejects with the reason of the signal. */
  async pause(ms: number, signal: AbortSignal): Promise<void> {
    signal.throwIfAborted();
    await sleep(this.#assembly.clock, ms, { signal });
    signal.throwIfAborted();
  }

  async #call<Answer>(
    nodeId: string | undefined,
    [method, ...args]: [string, ...unknown[]],
    signal: AbortSignal,
  ): Promise<Answer | undefined> {
    signal.throwIfAborted();
    if (nodeId === undefined) return undefined;
    try {
      const child = this.#assembly.supervisor.child(nodeId);
      return (await child.call(method, args, { timeoutMs: answerMsMax, signal })) as Answer;
    } catch (error) {
      signal.throwIfAborted();
      // The node is down, silent, being restarted, or has lost its storage.
      if (isRaftError(error)) return undefined;
      throw error;
    }
  }
}
