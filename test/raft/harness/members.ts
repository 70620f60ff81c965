/** Provides helpers for writing membership changes in tests, and for generating random ones. */
import type { Prng } from '../../../src/base/prng.ts';
import type { Configuration, MemberChange, Message, NodeId } from '../../../src/raft/index.ts';
import { type NetworkOptions, TestNetwork } from './network.ts';
import type { TestNode } from './node.ts';

export const addLearner = (id: NodeId): MemberChange => ({ kind: 'add-learner', id });
export const promote = (id: NodeId): MemberChange => ({ kind: 'promote', id });
export const demote = (id: NodeId): MemberChange => ({ kind: 'demote', id });
export const remove = (id: NodeId): MemberChange => ({ kind: 'remove', id });
export const addVoter = (id: NodeId): MemberChange[] => [addLearner(id), promote(id)];

/** Creates a network in which n1 is the leader, and all members know its no-op is committed. */
export function led(options: NetworkOptions = {}): { net: TestNetwork; n1: TestNode } {
  const net = new TestNetwork(options);
  const n1 = net.elect('n1');
  net.tick();
  return { net, n1 };
}

/** Proposes a change that must be accepted, and delivers everything. Returns its index. */
export function change(net: TestNetwork, id: NodeId, ...changes: MemberChange[]): number {
  const result = net.at(id, (node) => node.change(changes));
  if (!result.accepted) throw new Error(`change refused: ${result.reason}`);
  net.settle();
  return result.index;
}

/** Whether the message is an AppendEntries that contains the entry at `index`. */
export function carries(message: Message, index: number): boolean {
  return message.kind === 'append-entries' && message.entries.some((e) => e.index === index);
}

/** Generates up to four random changes, each for a different node and valid for that node. */
export function drawChange(
  prng: Prng,
  { voters, learners }: Configuration,
  ids: readonly NodeId[],
): MemberChange[] {
  const chosen = new Set(Array.from({ length: prng.int(1, 4) }, () => prng.pick(ids)));
  return [...chosen].flatMap((id) => {
    if (voters.includes(id)) return prng.pick([demote(id), remove(id)]);
    if (learners.includes(id)) return prng.pick([promote(id), promote(id), remove(id)]);
    return prng.pick([[addLearner(id)], addVoter(id)]);
  });
}
