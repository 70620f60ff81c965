/**
 * Waits for a leader on behalf of a node fault that targets one, such as `cluster.crash('leader')`.
 *
 * On a busy machine an election can start at any moment, even right after a write, so the caller
 * cannot know that a leader exists. The fault therefore waits for the next leader, and fails early
 * if the running and connected nodes cannot elect one.
 */
import { isRaftError, RaftError } from '../../base/errors.ts';
import type { NodeId } from '../../raft/index.ts';
import type { NodeStatus } from '../../status/status.ts';
import type { Assembly } from '../assembly.ts';
import type { Connectivity } from '../membership/host.ts';
import { electable } from '../membership/majority.ts';
import type { ClusterObserver } from '../observer.ts';
import type { Waits } from '../waits.ts';

export interface LeaderWaitParts {
  readonly assembly: Assembly;
  readonly observer: ClusterObserver;
  readonly waits: Waits;
}

/**
 * Resolves to the leader as soon as there is one. Rejects with `RAFT_NO_LEADER` if none can be
 * elected or after `requestTimeoutMs`, and with `RAFT_STOPPED` if the cluster closes.
 */
export async function nextLeader({ assembly, observer, waits }: LeaderWaitParts): Promise<NodeId> {
  const timeoutMs = assembly.options.requestTimeoutMs;
  try {
    return await waits.until('a leader', { timeoutMs, signal: undefined }, () => {
      const { leaderId, nodes, configuration } = observer.status();
      if (leaderId !== undefined) return leaderId;
      if (electable(connectivityOf(assembly, nodes), configuration).length > 0) return undefined;
      throw noLeader(
        'no majority of the nodes is running and connected. Call resume(), restart() or heal() ' +
          'first.',
      );
    });
  } catch (error) {
    if (!isRaftError(error, 'RAFT_TIMEOUT')) throw error;
    throw noLeader(
      `none was elected within ${timeoutMs} ms ('requestTimeoutMs'). Call waitForLeader() ` +
        'first, or select the nodes by name.',
    );
  }
}

/**
 * Describes which nodes can reach each other. Only partitions count as cuts, not rules or lossy
 * links.
 */
export function connectivityOf(
  { networkFaults }: Assembly,
  nodes: readonly NodeStatus[],
): Connectivity {
  const cut = networkFaults.all.flatMap(({ effect }) =>
    effect.kind === 'partition' ? effect.links : [],
  );
  const isCut = (from: NodeId, to: NodeId): boolean =>
    cut.some(({ source, destination }) => source === from && destination === to);
  return { nodes, isCut };
}

function noLeader(why: string): RaftError {
  return new RaftError('RAFT_NO_LEADER', `Selecting nodes by role needs a leader, but ${why}`);
}
