/**
 * Provides functions that create a Raft node in a given role. As in the Raft paper, PreVote and
 * CheckQuorum are off unless the options enable them.
 */
import type { NodeId, ProgressStatus } from '../../../src/raft/index.ts';
import { vote } from './messages.ts';
import { type NodeOptions, TestNode } from './node.ts';

const plain = { preVote: false, checkQuorum: false };

export function follower(options: NodeOptions = {}): TestNode {
  return new TestNode({ ...plain, ...options });
}

/** Creates a candidate in the next term, and discards the messages that it has sent. */
export function candidate(options: NodeOptions = {}): TestNode {
  const node = follower(options);
  node.tick(node.options.electionTicksMin ?? 10);
  node.sent();
  return node;
}

/**
 * Creates a leader that all voters have elected and that has sent its no-op, and discards the
 * messages that it has sent. `term` sets the term that it leads.
 */
export function leader({ term, ...options }: NodeOptions & { term?: number } = {}): TestNode {
  const currentTerm = term === undefined ? undefined : { hardState: { currentTerm: term - 1 } };
  const node = new TestNode({ ...plain, ...options, ...currentTerm });
  // Wait out the period in which a restarted node honors a previous leader's lease.
  node.tick(node.options.electionTicksMin ?? 10);
  if (node.raft.role === 'follower') node.campaign();
  const campaign = node.sent();
  for (const { to, kind, term } of campaign) {
    const from = { from: to, to: node.id };
    if (kind === 'request-vote') node.step(vote({ term, ...from }));
    if (kind === 'pre-vote') {
      node.step({ kind: 'pre-vote-response', granted: true, term, ...from });
      for (const request of node.sent()) {
        if (request.kind === 'request-vote') {
          node.step(vote({ term: request.term, from: request.to, to: node.id }));
        }
      }
    }
  }
  if (node.raft.role !== 'leader') throw new Error(`${node.id} did not win`);
  node.sent();
  return node;
}

/** Returns the node's persisted `votedFor`. */
export function storedVote(node: TestNode): NodeId | undefined {
  return node.disk.hardState.votedFor;
}

/** Returns the leader's replication progress for a peer. */
export function progressOf(node: TestNode, peer: NodeId): ProgressStatus {
  const progress = node.raft.status().progress?.[peer];
  if (progress === undefined) throw new Error(`${node.id} has no progress of ${peer}`);
  return progress;
}
