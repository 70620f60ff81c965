/**
 * Classifies a node's membership in a Raft configuration, for display by `balsa member list` and
 * `balsa status`.
 */
import type { Configuration, NodeId } from '../../../raft/index.ts';

/**
 * A node's membership status. During joint consensus, a `joining` voter is only in the new
 * configuration and a `leaving` voter only in the old one. A node is `outside` just before it
 * becomes a learner, and just after its removal.
 */
export type MembershipStatus = 'voter' | 'learner' | 'joining' | 'leaving' | 'outside';

export function membershipStatusOf(
  { voters, outgoing, learners }: Configuration,
  id: NodeId,
): MembershipStatus {
  if (voters.includes(id)) return (outgoing ?? voters).includes(id) ? 'voter' : 'joining';
  if (outgoing?.includes(id)) return 'leaving';
  return learners.includes(id) ? 'learner' : 'outside';
}
