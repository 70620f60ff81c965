/** `Cluster.transferLeadership`: asks whoever leads to hand over, until the wanted node leads. */
import { isRaftError } from '../base/errors.js';
import { checkOptions, invalidValue } from '../base/options/options.js';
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
    // A change of members may come in between.
    checkSuccessor(assembly, to);
    if (clock.nowMs() > deadlineMs) throw timedOut(`${to} to lead`, limit.timeoutMs);
    const timeoutMs = Math.max(1, deadlineMs - clock.nowMs());
    const left = { timeoutMs, ...(signal && { signal }) };
    const leader = await waits.waitForLeader(left);
    if (leader === to) return;
    const isAsked = await orderTransfer(assembly, leader, to, left);
    if (!isAsked) continue;
    const { electionTimeout } = assembly.options;
    // A transfer that has failed is over after an election timeout. Then the leader is asked
    // again.
    const patienceMs = Math.min(timeoutMs, 2 * electionTimeout.maxMs);
    const isDone = await waits
      .until(`${to} to lead`, { signal, timeoutMs: patienceMs }, () =>
        observer.status().leaderId === to ? true : undefined,
      )
      .catch((error: unknown) => {
        if (isRaftError(error, 'RAFT_TIMEOUT') && clock.nowMs() < deadlineMs) return false;
        throw error;
      });
    if (isDone) return;
  }
}

function checkSuccessor({ members }: Assembly, to: NodeId): void {
  members.node(to);
  if (members.table.configuration.learners.includes(to)) {
    throw invalidValue('to', to, 'a voter; promote this learner first');
  }
}

/** Asks the leader to hand over; false if it cannot be asked. */
async function orderTransfer(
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
    // It no longer leads. The caller waits for the next leader as if this one had agreed.
    return true;
  }
}
