/**
 * The wait of a fault that names the leader. On a busy machine an election can begin at any moment,
 * also right after a write, so a program cannot know that there is a leader when it calls.
 */
import { isRaftError, RaftError } from '../../errors.js';
import { isVoter } from '../../raft/configuration.js';
import type { Configuration, NodeId } from '../../raft/index.js';
import { hasQuorum } from '../../raft/quorum.js';
import type { Assembly } from '../assembly.js';
import type { ClusterObserver } from '../observer.js';
import type { NodeStatus } from '../status.js';
import type { Waits } from '../waits.js';

export interface LeaderWaitParts {
  readonly assembly: Assembly;
  readonly observer: ClusterObserver;
  readonly waits: Waits;
}

/**
 * Resolves to the next leader. Rejects with `RAFT_NO_LEADER` as soon as none can be elected, or
 * after `requestTimeoutMs`, and with `RAFT_STOPPED`.
 */
export async function nextLeader({ assembly, observer, waits }: LeaderWaitParts): Promise<NodeId> {
  const timeoutMs = assembly.options.requestTimeoutMs;
  try {
    return await waits.until('a leader', { timeoutMs, signal: undefined }, () => {
      const { leaderId, nodes } = observer.status();
      if (leaderId !== undefined || electable(assembly, nodes).length > 0) return leaderId;
      throw noLeader('no majority of the nodes runs and is connected; resume, restart or heal');
    });
  } catch (error) {
    if (!isRaftError(error, 'RAFT_TIMEOUT')) throw error;
    throw noLeader(`none was elected within ${timeoutMs} ms (requestTimeoutMs)`);
  }
}

/** Other voters than the present ones. The `coming` nodes do not exist yet, and reach everybody. */
interface Prospect {
  readonly configuration: Configuration;
  readonly coming?: readonly NodeId[];
}

/** The voters that can get the votes of a majority. What rules and bad links do is not foreseen. */
export function electable(
  { members, networkFaults }: Assembly,
  nodes: readonly NodeStatus[],
  { configuration, coming = [] }: Prospect = members.table,
): NodeId[] {
  const awake = nodes.filter(({ state }) => state === 'running' || state === 'starting');
  const ids = awake.map(({ id }) => id);
  const cut = networkFaults.all.flatMap(({ effect }) =>
    effect.kind === 'partition' ? effect.links : [],
  );
  const reaches = (from: NodeId, to: NodeId): boolean =>
    !cut.some(({ source, destination }) => source === from && destination === to);
  const votesFor = (candidate: NodeId, id: NodeId): boolean =>
    coming.includes(id) || (ids.includes(id) && reaches(candidate, id) && reaches(id, candidate));
  return ids
    .filter((candidate) => isVoter(configuration, candidate))
    .filter((candidate) => hasQuorum(configuration, (id) => votesFor(candidate, id)));
}

function noLeader(why: string): RaftError {
  return new RaftError('RAFT_NO_LEADER', `the fault needs a leader, but ${why}`);
}
