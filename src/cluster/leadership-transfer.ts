/**
 * Implements `Cluster.transferLeadership`. It asks the current leader to hand over to the target
 * node, and repeats the request with whichever node leads next, until the target is the leader or
 * the call times out.
 */
import { isRaftError } from '../base/errors.js';
import { checkOptions, describe, optionError } from '../base/options/options.js';
import { timedOut, type WaitOptions, waitOptions } from '../base/time/waiting.js';
import type { NodeId, TransferResult } from '../raft/index.js';
import type { Assembly } from './assembly.js';
import type { ClusterObserver } from './observer.js';
import type { Waits } from './waits.js';

interface TransferParts {
  readonly assembly: Assembly;
  readonly observer: ClusterObserver;
  readonly waits: Waits;
}

export async function transferLeadership(
  { assembly, observer, waits }: TransferParts,
  to: NodeId,
  options: WaitOptions,
): Promise<void> {
  checkSuccessor(assembly, to);
  const limit = checkOptions(waitOptions, options);
  const { signal } = limit;
  const { clock } = assembly;
  const deadlineMs = clock.nowMs() + limit.timeoutMs;
  while (observer.status().leaderId !== to) {
    // Check again on every attempt, because a membership change may have happened in between.
    checkSuccessor(assembly, to);
    if (clock.nowMs() > deadlineMs) throw timedOut(`${to} to become the leader`, limit.timeoutMs);
    const timeoutMs = Math.max(1, deadlineMs - clock.nowMs());
    const left = { timeoutMs, ...(signal && { signal }) };
    const leader = await waits.waitForLeader(left);
    if (leader === to) return;
    const isRequested = await requestTransfer(assembly, leader, to, left);
    if (!isRequested) continue;
    const { electionTimeout } = assembly.options;
    // The leader abandons a failed transfer after an election timeout, and can then be asked again.
    const attemptTimeoutMs = Math.min(timeoutMs, 2 * electionTimeout.maxMs);
    const isDone = await waits
      .until(`${to} to become the leader`, { signal, timeoutMs: attemptTimeoutMs }, () =>
        observer.status().leaderId === to ? true : undefined,
      )
      .catch((error: unknown) => {
        if (isRaftError(error, 'RAFT_TIMEOUT') && clock.nowMs() < deadlineMs) return false;
        throw error;
      });
    if (isDone) return;
  }
}

/** Throws unless `to` is a member of the cluster and not a learner. */
function checkSuccessor({ members }: Assembly, to: NodeId): void {
  members.node(to);
  if (members.table.configuration.learners.includes(to)) {
    throw optionError(
      'to',
      `Cannot transfer leadership to ${describe(to)}, because it is a learner. Promote it with ` +
        'promoteNode() first.',
    );
  }
}

/**
 * Asks the leader to hand over. Resolves to true if the caller should wait for a new leader, and to
 * false if the leader rejected the request.
 */
async function requestTransfer(
  assembly: Assembly,
  leader: NodeId,
  to: NodeId,
  limit: WaitOptions,
): Promise<boolean> {
  const child = assembly.supervisor.child(leader);
  try {
    const result = (await child.call('transferLeadership', [to], limit)) as TransferResult;
    return result.accepted || result.reason === 'not-leader';
  } catch (error) {
    if (!isRaftError(error, 'RAFT_NODE_DOWN')) throw error;
    // A node that is down no longer leads, so the caller waits for the next leader as if this one
    // had agreed.
    return true;
  }
}
