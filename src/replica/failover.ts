/**
 * Chooses the node that starts an election immediately after the leader's thread has exited. The
 * cluster's supervisor, which monitors the nodes' threads, sees the exit, so failover does not have
 * to wait for an election timeout.
 *
 * A node normally rejects vote requests while it believes that its leader is alive. The successor's
 * request therefore states that the leader has died, so that a node can grant its vote before the
 * supervisor's notification reaches it.
 */
import type { NodeId } from '../raft/index.ts';

interface Candidate {
  readonly id: NodeId;
  readonly lastLogIndex: number;
  readonly lastLogTerm: number;
}

/** Returns the node with the most up-to-date log (§5.4.1), because it is the most likely to win. */
export function failoverCandidate(nodes: readonly Candidate[]): NodeId | undefined {
  const [best] = nodes.toSorted((a, b) => {
    return b.lastLogTerm - a.lastLogTerm || b.lastLogIndex - a.lastLogIndex;
  });
  return best?.id;
}
