/**
 * Implements `Cluster.transferLeadership` (dissertation §3.10).
 *
 * A leader accepts no writes during a transfer, and abandons the transfer after an election
 * timeout. To delay writes only once, this code waits until the target has caught up, and then
 * makes a single attempt. It tries again only if a third node has become the leader.
 */
import { isRaftError, RaftError } from '../base/errors.ts';
import { checkOptions, describe, optionError } from '../base/options/options.ts';
import { CallDeadline } from '../base/time/call-deadline.ts';
import { sleep } from '../base/time/clock.ts';
import { timedOut, type WaitOptions, waitOptions } from '../base/time/waiting.ts';
import type { NodeId, TransferResult } from '../raft/index.ts';
import type { NodeStatus } from '../status/status.ts';
import type { Assembly } from './assembly.ts';
import type { ClusterObserver } from './observer.ts';
import type { Waits } from './waits.ts';

interface TransferParts {
  readonly assembly: Assembly;
  readonly observer: ClusterObserver;
  readonly waits: Waits;
}

export async function transferLeadership(
  parts: TransferParts,
  to: NodeId,
  options: WaitOptions,
): Promise<void> {
  const { assembly, observer, waits } = parts;
  const { clock } = assembly;
  checkSuccessor(parts, to);
  const { timeoutMs, signal } = checkOptions(waitOptions, options);
  if (observer.status().leaderId === to) return;
  const what = `${to} to become the leader`;
  const late = (): RaftError => timedOut(what, timeoutMs);
  using deadline = new CallDeadline({ clock, signals: [signal], timeoutMs, late });
  // The deadline began before any of the waits, so it ends them before their own timeouts do.
  const limit = { timeoutMs, signal: deadline.signal };
  const committed = Math.max(...observer.status().nodes.map(({ commitIndex }) => commitIndex));
  // A leader may tell the target to campaign until it abandons the transfer, and the election then
  // takes at most another timeout.
  const { minMs, maxMs } = assembly.options.electionTimeout;
  let progressMs = clock.nowMs();
  let asked: NodeId | undefined;

  /**
   * Returns `to` if it is the leader, or the current leader if that node should now be asked to
   * transfer. Returns `undefined` to keep waiting.
   */
  const nextLeader = (): NodeId | undefined => {
    const { leaderId } = observer.status();
    if (leaderId === to) return to;
    const target = checkSuccessor(parts, to);
    const isReady = target.state !== 'starting' && target.lastLogIndex >= committed;
    if (leaderId === undefined || (!isReady && isCatchingUp(target))) progressMs = clock.nowMs();
    else if (isReady && leaderId !== asked) return leaderId;
    else if (clock.nowMs() > progressMs + minMs + maxMs) throw abandoned(to);
    return undefined;
  };

  for (;;) {
    const leader = await waits.until(what, limit, nextLeader);
    if (leader === to) return;
    if (await requestTransfer(assembly, leader, to, limit)) asked = leader;
    else await sleep(clock, assembly.options.heartbeatMs, limit);
    progressMs = clock.nowMs();
  }
}

/** Returns the status of `to`. Throws unless it is a voting member of the cluster and not down. */
function checkSuccessor(
  { assembly: { members }, observer }: TransferParts,
  to: NodeId,
): NodeStatus {
  members.node(to);
  if (members.table.configuration.learners.includes(to)) {
    throw optionError(
      'to',
      `Cannot transfer leadership to ${describe(to)}, because it is a learner. Promote it with ` +
        'promoteNode() first.',
    );
  }
  const status = observer.status().nodes.find(({ id }) => id === to);
  if (status !== undefined && status.state !== 'down') return status;
  throw new RaftError(
    'RAFT_NODE_DOWN',
    `Cannot transfer leadership to ${to}, because it is down. Restart it first.`,
    { details: { outcome: 'rejected', nodeId: to } },
  );
}

/**
 * Whether a lagging node can be expected to catch up. A follower is presumably in contact with the
 * leader, because it would otherwise soon start an election.
 */
function isCatchingUp({ state, role }: NodeStatus): boolean {
  return state === 'starting' || (state === 'running' && role === 'follower');
}

/**
 * Asks a node to transfer leadership. Resolves to false if it is no longer the leader or rejects
 * the request.
 */
async function requestTransfer(
  assembly: Assembly,
  leader: NodeId,
  to: NodeId,
  limit: WaitOptions,
): Promise<boolean> {
  const child = assembly.supervisor.child(leader);
  try {
    return ((await child.call('transferLeadership', [to], limit)) as TransferResult).accepted;
  } catch (error) {
    if (isRaftError(error, 'RAFT_NODE_DOWN')) return false;
    throw error;
  }
}

/** The outcome is unknown, because the leader's request to campaign may still reach the target. */
function abandoned(to: NodeId): RaftError {
  return new RaftError(
    'RAFT_TIMEOUT',
    `The leadership transfer to ${to} was abandoned, because ${to} did not take over within an ` +
      'election timeout. Check that it is not paused or cut off from the other nodes, and try again.',
    { details: { outcome: 'unknown', nodeId: to } },
  );
}
