/** Whether voters can elect a leader, and if not, why not. */
import { isVoter, votersOf } from '../../raft/configuration.js';
import type { Configuration, NodeId } from '../../raft/index.js';
import { hasQuorum } from '../../raft/quorum.js';
import type { HostedNode, Reach } from './host.js';

export function isAwake({ state }: Pick<HostedNode, 'state'>): boolean {
  return state === 'running' || state === 'starting';
}

/**
 * The voters that can get the votes of a majority. What rules and bad links do is not foreseen. The
 * `coming` nodes do not exist yet, and reach everybody.
 */
export function electable(
  { nodes, isCut }: Reach,
  configuration: Configuration,
  coming: readonly NodeId[] = [],
): NodeId[] {
  const ids = nodes.filter(isAwake).map(({ id }) => id);
  const votesFor = (candidate: NodeId, id: NodeId): boolean =>
    coming.includes(id) || (ids.includes(id) && !isCut(candidate, id) && !isCut(id, candidate));
  return ids
    .filter((candidate) => isVoter(configuration, candidate))
    .filter((candidate) => hasQuorum(configuration, (id) => votesFor(candidate, id)));
}

/** All that keeps these voters apart, in words: `n2 is down, links are cut`. */
export function obstaclesOf(
  { nodes, isCut }: Reach,
  configuration: Configuration,
  coming: readonly NodeId[],
): string {
  const voters = votersOf(configuration).filter((id) => !coming.includes(id));
  const away = voters.flatMap((id) => {
    const node = nodes.find((one) => one.id === id);
    if (node === undefined) return `${id} is a voter without a node (remove or replace it)`;
    return isAwake(node) ? [] : `${id} is ${node.state}`;
  });
  const hasCuts = voters.some((source) => voters.some((other) => isCut(source, other)));
  return [...away, ...(hasCuts ? ['links are cut'] : [])].join(', ');
}
