/**
 * Counts the votes in a running election, for the dashboard and `balsa top`. The input is a
 * `Scene`, the state of the cluster at one moment. The count is derived from each node's term and
 * vote, so it includes votes that are still on their way to the candidate.
 */
import { majorityOf } from '../../raft/quorum.ts';
import type { NodeEvent } from './recording.ts';
import type { Scene } from './scene.ts';

/**
 * Returns the nodes that have voted for this one in its term, or `undefined` for a non-candidate.
 */
export function votesFor(node: NodeEvent, nodes: Scene['nodes']): readonly string[] | undefined {
  if (node.role !== 'candidate' || node.state !== 'running') return undefined;
  return [...nodes.values()]
    .filter(({ term, votedFor }) => term === node.term && votedFor === node.id)
    .map(({ id }) => id);
}

/** Describes each candidate's votes in a sentence, such as `n2 has 1 of 5 votes (3 needed).` */
export function voteCounts({ nodes, members }: Scene): string[] {
  const { voters, outgoing } = members;
  const groups = outgoing ? { 'old votes': outgoing, 'new votes': voters } : { votes: voters };
  return [...nodes.values()].flatMap((node) => {
    const votes = votesFor(node, nodes);
    if (votes === undefined) return [];
    const counts = Object.entries(groups).map(([what, group]) => {
      const count = votes.filter((id) => group.includes(id)).length;
      return `${count} of ${group.length} ${what} (${majorityOf(group.length)} needed)`;
    });
    return `${node.id} has ${counts.join(' and ')}.`;
  });
}
