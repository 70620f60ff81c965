/** Makes the status of a cluster from its shared memory, for the supervisor and for the gateway. */
import type { Configuration } from '../raft/index.js';
import type { Gauges } from '../replica/gauges.js';
import type { ClusterStatus, NodeStatus } from './status.js';

/** What is known of a node beside its gauges. */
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

/** The program may change what it gets, so the configuration is copied. */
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
