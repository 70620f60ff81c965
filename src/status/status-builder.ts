/**
 * Assembles the public `NodeStatus` and `ClusterStatus` objects from the _gauges_ that each node
 * publishes in shared memory (role, term, commit index and so on). The same code reports the status
 * in the cluster's own process and, through its socket, to other processes.
 */
import type { Configuration } from '../raft/index.ts';
import type { Gauges } from '../replica/gauges.ts';
import type { ClusterStatus, NodeStatus } from './status.ts';

/** The parts of a node's status that do not come from its gauges. */
export interface NodeFacts extends Pick<NodeStatus, 'id' | 'state' | 'incarnation'> {
  readonly isDiverged: boolean;
  readonly failure: NodeStatus['failure'];
  readonly diskFaults?: NodeStatus['diskFaults'];
}

export function nodeStatusOf(
  gauges: Gauges,
  { id, state, incarnation, failure, isDiverged, diskFaults }: NodeFacts,
  { learners }: Configuration,
): NodeStatus {
  return {
    ...gauges,
    id,
    isLearner: learners.includes(id),
    incarnation,
    ...(failure && { failure: { code: failure.code, message: failure.message } }),
    ...(isDiverged && { isDiverged }),
    ...(diskFaults && { diskFaults }),
    state,
  };
}

/**
 * Combines the status of all nodes into that of the cluster. The configuration is copied, because
 * the application may modify the result.
 */
export function clusterStatusOf(
  nodes: readonly NodeStatus[],
  { voters, outgoing, learners }: Configuration,
): ClusterStatus {
  const leaders = nodes.filter(({ role, state }) => role === 'leader' && state === 'running');
  return {
    leaderId: leaders.sort((a, b) => b.currentTerm - a.currentTerm)[0]?.id,
    currentTerm: Math.max(...nodes.map(({ currentTerm }) => currentTerm)),
    configuration: {
      voters: [...voters],
      ...(outgoing && { outgoing: [...outgoing] }),
      learners: [...learners],
    },
    nodes,
  };
}
