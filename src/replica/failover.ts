/** Failover: who campaigns at once when the thread of the leader has ended. */
import type { NodeId } from '../raft/index.js';

interface Candidate {
  readonly id: NodeId;
  readonly lastLogIndex: number;
  readonly lastLogTerm: number;
}

/** The node whose log is most up to date (§5.4.1), because it is the most likely to win. */
export function failoverCandidate(nodes: readonly Candidate[]): NodeId | undefined {
  const [best] = nodes.toSorted((a, b) => {
    return b.lastLogTerm - a.lastLogTerm || b.lastLogIndex - a.lastLogIndex;
  });
  return best?.id;
}
