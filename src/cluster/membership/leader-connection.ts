/**
 * The connection through which a membership change (`coordinator.ts`) talks to whichever node is
 * currently the Raft leader. It polls the leader for its view of the membership (`LeaderView`), and
 * sends the leader proposals for changes.
 *
 * A proposal may get no response, so the caller needs another way to learn the result. Three rules
 * provide one:
 *
 * - A proposal is valid only in the term that it names.
 * - Calls to one node are handled in order.
 * - A view is accepted only if its term is at least that of every earlier view.
 *
 * A stable view, one with no change in progress, therefore shows the final result of every earlier
 * proposal.
 */

import { isRaftError } from '../../base/errors.ts';
import { ExponentialBackoff } from '../../base/time/backoff.ts';
import { sleep } from '../../base/time/clock.ts';
import type { MemberChange, NodeId } from '../../raft/index.ts';
import type { ChangeResult, LeaderView } from '../../replica/membership/leader-changes.ts';
import type { CallLimit, ChangeHost } from './host.ts';
import { electable } from './majority.ts';

/** The backoff between polls. It starts short, because most steps take only a few ms. */
const pauseMs = { min: 1, max: 25 } as const;
/** The timeout for one call. A leader that takes longer may be paused or deposed. */
const responseMsMax = 500;

export class LeaderConnection {
  readonly #host: ChangeHost;
  /** The highest term of any view so far. */
  #term = 0;

  constructor(host: ChangeHost) {
    this.#host = host;
  }

  /**
   * Polls the leader until no change is in progress and `isWanted` accepts the view. Rejects with
   * the signal's reason, or with an error thrown by `isWanted`.
   */
  async stableView(
    signal: AbortSignal,
    isWanted: (view: LeaderView) => boolean = () => true,
  ): Promise<LeaderView> {
    for (const backoff = new ExponentialBackoff(pauseMs); ;) {
      signal.throwIfAborted();
      const { leaderId } = this.#host.status();
      const view =
        leaderId === undefined
          ? undefined
          : await responseTo(this.#host.call(leaderId, ['leaderView'], limitOf(signal)), signal);
      if (view !== undefined && view.term >= this.#term) {
        this.#term = view.term;
        this.#host.recordConfiguration(view);
        if (view.isStable && isWanted(view)) return view;
      }
      await this.pause(backoff.next(), signal);
    }
  }

  /**
   * Waits for a leader that can reach a majority. A leader that was just cut off does not know it
   * yet, so its own view is not enough.
   */
  async leader(signal: AbortSignal): Promise<NodeId> {
    const canLead = ({ leaderId }: LeaderView): boolean =>
      electable(this.#host.status(), this.#host.list.configuration).includes(leaderId);
    return (await this.stableView(signal, canLead)).leaderId;
  }

  /**
   * Proposes a change to the configuration in the given view. Resolves to `undefined` if no
   * response arrives, in which case the leader may still have accepted it.
   */
  async propose(
    { leaderId, term, index }: LeaderView,
    steps: readonly MemberChange[],
    signal: AbortSignal,
  ): Promise<ChangeResult | undefined> {
    const call = ['proposeChange', steps, { term, expectedIndex: index }] as const;
    return await responseTo(this.#host.call(leaderId, call, limitOf(signal)), signal);
  }

  /** Returns the last index that a node has applied. */
  appliedBy(nodeId: NodeId): number {
    return this.#host.status().nodes.find(({ id }) => id === nodeId)?.lastApplied ?? 0;
  }

  /** Sleeps for `ms`. Rejects with the signal's reason if it aborts. */
  async pause(ms: number, signal: AbortSignal): Promise<void> {
    signal.throwIfAborted();
    await sleep(this.#host.clock, ms, { signal });
    signal.throwIfAborted();
  }
}

function limitOf(signal: AbortSignal): CallLimit {
  signal.throwIfAborted();
  return { timeoutMs: responseMsMax, signal };
}

/** Awaits a call to a node, and returns `undefined` if the node is unavailable. */
async function responseTo<Result>(
  call: Promise<Result>,
  signal: AbortSignal,
): Promise<Result | undefined> {
  try {
    return await call;
  } catch (error) {
    signal.throwIfAborted();
    // The node is down, unresponsive or restarting, or has lost its storage.
    if (isRaftError(error)) return undefined;
    throw error;
  }
}
