/**
 * Predicts whether the voters of a configuration can elect a leader, given which nodes are running
 * and which links are cut, and explains why not. Membership changes and faults use this to fail
 * immediately instead of waiting for a timeout.
 */
import { isVoter, votersOf } from '../../raft/configuration.ts';
import type { Configuration, NodeId } from '../../raft/index.ts';
import { hasQuorum } from '../../raft/quorum.ts';
import type { Connectivity, HostedNode } from './host.ts';

/** Whether a node is running or starting, as opposed to down or paused. */
export function isAwake({ state }: Pick<HostedNode, 'state'>): boolean {
  return state === 'running' || state === 'starting';
}

/**
 * Returns the voters that could collect the votes of a majority. Only partitions are considered,
 * not fault rules or lossy links. The `coming` nodes are about to be added, and are assumed to
 * reach every node.
 */
export function electable(
  { nodes, isCut }: Connectivity,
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

/**
 * Describes what keeps these voters from forming a majority, such as `n2 is down and n3 is paused`.
 */
export function obstaclesOf(
  { nodes, isCut }: Connectivity,
  configuration: Configuration,
  coming: readonly NodeId[],
): string {
  const voters = votersOf(configuration).filter((id) => !coming.includes(id));
  const away = voters.flatMap((id) => {
    const node = nodes.find((one) => one.id === id);
    if (node === undefined)
      return `${id} is a voter whose data was not found (remove or replace it)`;
    return isAwake(node) ? [] : `${id} is ${node.state}`;
  });
  const hasCuts = voters.some((source) => voters.some((other) => isCut(source, other)));
  return [...away, ...(hasCuts ? ['the network is partitioned'] : [])].join(' and ');
}
