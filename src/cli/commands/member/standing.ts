/** What a configuration makes of a node, in one word. */
import type { Configuration, NodeId } from '../../../raft/index.js';

/**
 * `joining` and `leaving` are the voters that only one half of a joint configuration has. A node
 * is `outside` just before it becomes a learner, and just after its removal.
 */
export type Standing = 'voter' | 'learner' | 'joining' | 'leaving' | 'outside';

export function standingOf({ voters, outgoing, learners }: Configuration, id: NodeId): Standing {
  if (voters.includes(id)) return (outgoing ?? voters).includes(id) ? 'voter' : 'joining';
  if (outgoing?.includes(id)) return 'leaving';
  return learners.includes(id) ? 'learner' : 'outside';
}
