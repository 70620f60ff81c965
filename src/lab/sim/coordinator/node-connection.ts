/**
 * Carries calls from the membership coordinator (the component behind `addNode` and `removeNode`)
 * to simulated nodes, in place of the calls between threads that a real cluster uses. A call reads
 * the leader's view of the membership, proposes a change, or verifies a node's files.
 *
 * As between real threads, the calls to one node stay in order, wait while the node is paused or
 * blocked on its disk, and are executed even if the caller has given up.
 */
import { nodeDown } from '../../../actor/request-errors.ts';
import { CallDeadline } from '../../../base/time/call-deadline.ts';
import { timedOut } from '../../../base/time/waiting.ts';
import type { CallLimit, ChangeCallName } from '../../../cluster/membership/host.ts';
import { votersAfter } from '../../../cluster/membership/plan.ts';
import type { MemberChange } from '../../../raft/index.ts';
import type { BootedReplica } from '../../../replica/boot.ts';
import type { ChangeCondition, ChangeResult } from '../../../replica/membership/leader-changes.ts';
import type { NodeCall } from '../../../replica/node/node-calls.ts';
import type { SimNode } from '../node.ts';
import type { World } from '../world.ts';
import type { CoordinatorThread } from './coordinator-thread.ts';

export type Call = { [Name in ChangeCallName]: NodeCall<Name> }[ChangeCallName];

/** The interval at which a waiting call checks whether its node is running again. */
const pollIntervalMs = 10;

export class NodeConnection {
  /** Called with each membership change that a leader has accepted. */
  onProposal: (steps: readonly MemberChange[], voters: readonly string[]) => void = () => {};
  readonly #world: World;
  readonly #thread: CoordinatorThread;
  readonly #queues = new Map<SimNode, (() => void)[]>();

  constructor(world: World, thread: CoordinatorThread) {
    this.#world = world;
    this.#thread = thread;
  }

  async call(id: string, call: Call, { timeoutMs, signal }: CallLimit): Promise<unknown> {
    const node = this.#world.slots.withId(id);
    const late = (): Error => timedOut(id, timeoutMs ?? 0);
    using limit = new CallDeadline({ clock: this.#thread, signals: [signal], timeoutMs, late });
    this.#thread.onStep();
    if (node === undefined) throw nodeDown(id);
    return await limit.race(this.#dispatch(node, call));
  }

  async #dispatch(node: SimNode, call: Call): Promise<unknown> {
    if (call[0] === 'leaderView')
      return await this.#runOnNode(node, ({ replica }) => replica.changes.view);
    if (call[0] === 'proposeChange') {
      return await this.#runOnNode(node, (booted) => this.#propose(node, booted, call[1], call[2]));
    }
    const { incarnation } = node;
    const work = node.storage?.verify?.();
    while (await this.#runOnNode(node, () => work?.next().done === false, incarnation));
    return undefined;
  }

  #propose(
    node: SimNode,
    { raft, replica }: BootedReplica,
    steps: readonly MemberChange[],
    condition: ChangeCondition,
  ): ChangeResult {
    const voters = votersAfter(raft.configuration, steps);
    const result = replica.changes.propose(steps, condition);
    if (!result.accepted) return result;
    this.#world.proposed(node, steps, voters);
    this.onProposal(steps, voters);
    return result;
  }

  /**
   * Runs `act` on the node between two of its loop iterations. The request and the result each take
   * a random time to travel.
   */
  #runOnNode<T>(
    node: SimNode,
    act: (booted: BootedReplica) => T,
    incarnation: number = node.incarnation,
  ): Promise<T> {
    const thread = this.#thread;
    return new Promise((resolve, reject) => {
      const queue = this.#queues.getOrInsert(node, []);
      queue.push(() => {
        try {
          if (node.booted === undefined || node.incarnation !== incarnation)
            throw nodeDown(node.id);
          const result = act(node.booted);
          thread.setTimer(thread.drawMs(), () => resolve(result));
        } catch (error) {
          thread.setTimer(thread.drawMs(), () => reject(error));
        }
        node.wake();
      });
      const { time } = this.#world;
      const deliver = (): void => {
        if (node.isUp && (node.isPaused || node.isStalled)) time.setTimer(pollIntervalMs, deliver);
        else queue.shift()?.();
      };
      time.setTimer(thread.drawMs(), deliver);
    });
  }
}
