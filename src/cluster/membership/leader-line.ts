/**
 * Questions and orders to whichever node leads.
 *
 * An order names the term of its leader, and calls to one node keep their order. A view counts only
 * if its term is at least that of every earlier view. So a stable view shows the result of every
 * earlier order, even if that order got no answer.
 */

import { isRaftError } from '../../base/errors.js';
import { ExponentialBackoff } from '../../base/time/backoff.js';
import { sleep } from '../../base/time/clock.js';
import type { MemberChange, NodeId } from '../../raft/index.js';
import type { ChangeAnswer, LeaderView } from '../../replica/membership/leader-changes.js';
import type { CallLimit, ChangeHost } from './host.js';
import { electable } from './majority.js';

/** The first waits between two questions are short, because most steps take a few ms. */
const pauseMs = { min: 1, max: 25 } as const;
/** A leader that takes longer may be paused, or no longer the leader. */
const answerMsMax = 500;

export class LeaderLine {
  readonly #host: ChangeHost;
  #term = 0;

  constructor(host: ChangeHost) {
    this.#host = host;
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
      signal.throwIfAborted();
      const { leaderId } = this.#host.status();
      const view =
        leaderId === undefined
          ? undefined
          : await answerTo(this.#host.call(leaderId, ['leaderView'], limitOf(signal)), signal);
      if (view !== undefined && view.term >= this.#term) {
        this.#term = view.term;
        this.#host.noteConfiguration(view);
        if (view.isStable && isWanted(view)) return view;
      }
      await this.pause(backoff.next(), signal);
    }
  }

  /** Waits for a leader with a majority. One that was cut off a moment ago does not know it yet. */
  async leader(signal: AbortSignal): Promise<NodeId> {
    const canLead = ({ leaderId }: LeaderView): boolean =>
      electable(this.#host.status(), this.#host.list.configuration).includes(leaderId);
    return (await this.stableView(signal, canLead)).leaderId;
  }

  /** Undefined: no answer came, so the leader may have accepted it. */
  async propose(
    { leaderId, term, index }: LeaderView,
    steps: readonly MemberChange[],
    signal: AbortSignal,
  ): Promise<ChangeAnswer | undefined> {
    const call = ['proposeChange', steps, { term, expectedIndex: index }] as const;
    return await answerTo(this.#host.call(leaderId, call, limitOf(signal)), signal);
  }

  /** The last index that a node has applied. */
  appliedBy(nodeId: NodeId): number {
    return this.#host.status().nodes.find(({ id }) => id === nodeId)?.lastApplied ?? 0;
  }

  /** Rejects with the reason of the signal. */
  async pause(ms: number, signal: AbortSignal): Promise<void> {
    signal.throwIfAborted();
    await sleep(this.#host.clock, ms, { signal });
    signal.throwIfAborted();
  }
}

function limitOf(signal: AbortSignal): CallLimit {
  signal.throwIfAborted();
  return { timeoutMs: answerMsMax, signal };
}

async function answerTo<Answer>(
  call: Promise<Answer>,
  signal: AbortSignal,
): Promise<Answer | undefined> {
  try {
    return await call;
  } catch (error) {
    signal.throwIfAborted();
    // The node is down, silent, being restarted, or has lost its storage.
    if (isRaftError(error)) return undefined;
    throw error;
  }
}
