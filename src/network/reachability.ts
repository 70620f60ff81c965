/**
 * Works out which clients are cut off by injected network faults, meaning that they cannot reach
 * any node that could serve their requests.
 *
 * A client normally reads directly from the nodes' shared memory, which no network fault can block.
 * The cluster uses this result to turn off that fast path for clients that are cut off, and to make
 * them lose their leases.
 */
import type { Configuration } from '../raft/index.ts';
import { hasQuorum } from '../raft/quorum.ts';

export interface ReachContext {
  readonly nodes: readonly string[];
  /** The voters and learners. Default: all nodes are voters. */
  readonly configuration?: Configuration;
  /** The nodes that are neither down nor paused. */
  readonly running: readonly string[];
  /** The most recently elected leader, which may be down or cut off. */
  readonly leaderId: string | undefined;
  /** Whether no frame gets through in this direction. */
  readonly isBlocked: (source: string, destination: string) => boolean;
}

/**
 * Returns the clients that have no link in both directions to a serving node.
 *
 * If no node can serve, the problem lies with the cluster and not with the client, so a link to any
 * node is enough. A client whose own links are all open is never cut off.
 */
export function cutOffClients(clients: Iterable<string>, context: ReachContext): Set<string> {
  const serving = servingNodes(context);
  const nodes = serving.length > 0 ? serving : context.nodes;
  const isCutOff = (client: string): boolean =>
    !nodes.some((node) => areLinked(client, node, context));
  return new Set([...clients].filter(isCutOff));
}

/**
 * The nodes that can serve requests: the leader and the running nodes connected to it. If the
 * leader cannot reach a majority, every node that could be elected takes its place.
 */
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
