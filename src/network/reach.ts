/** Which clients the faults of the network keep from every node that could answer them. */
import type { Configuration } from '../raft/index.js';
import { hasQuorum } from '../raft/quorum.js';

export interface ReachContext {
  readonly nodes: readonly string[];
  /** Who votes. Default: all nodes. */
  readonly configuration?: Configuration;
  /** The nodes that are neither down nor paused. */
  readonly running: readonly string[];
  /** The node that was elected last. It may be down, or cut off. */
  readonly leaderId: string | undefined;
  /** Whether no frame gets through in this direction. */
  readonly isBlocked: (source: string, destination: string) => boolean;
}

/**
 * A client needs a link in both directions to a node that serves. If no node serves, the cluster
 * has the fault. Then a link to any node is enough. A client whose own links are all open is never
 * cut off.
 */
export function cutOffClients(clients: Iterable<string>, context: ReachContext): Set<string> {
  const serving = servingNodes(context);
  const nodes = serving.length > 0 ? serving : context.nodes;
  const isCutOff = (client: string): boolean =>
    !nodes.some((node) => areLinked(client, node, context));
  return new Set([...clients].filter(isCutOff));
}

/** The nodes that hear the leader. If it has no majority, they hear a node that can get one. */
function servingNodes(context: ReachContext): string[] {
  const { nodes, running, leaderId, configuration = { voters: nodes, learners: [] } } = context;
  const peersOf = (node: string): string[] =>
    running.filter((other) => other === node || areLinked(node, other, context));
  const electable = running.filter((node) => {
    const peers = peersOf(node);
    return (
      !configuration.learners.includes(node) && hasQuorum(configuration, (id) => peers.includes(id))
    );
  });
  const leaders = leaderId !== undefined && electable.includes(leaderId) ? [leaderId] : electable;
  return leaders.flatMap(peersOf);
}

function areLinked(one: string, other: string, { isBlocked }: ReachContext): boolean {
  return !isBlocked(one, other) && !isBlocked(other, one);
}
