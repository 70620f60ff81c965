/** Ends the leases of a client on demand. `Cluster.endLeases` describes it. */

import { isRaftError } from '../../base/errors.js';
import { checkOption, checkOptions, text, unknownNode } from '../../base/options/options.js';
import { sleep } from '../../base/time/clock.js';
import { timedOut, type WaitOptions, waitOptions } from '../../base/time/waiting.js';
import { withIds } from './client-objects.js';
import type { LeaderWaitParts } from './leader-wait.js';

type Parts = Pick<LeaderWaitParts, 'assembly' | 'observer'>;

const askEveryMs = 2;
/** A leader that takes longer may be paused, or no longer the leader. */
const answerMsMax = 500;
const clientOption = text('a client, or its id');

export async function endLeases(parts: Parts, who: unknown, options: WaitOptions): Promise<void> {
  const { assembly } = parts;
  const { members, supervisor, networkFaults, clock, closing } = assembly;
  const { timeoutMs, signal } = checkOptions(waitOptions, options);
  assembly.assertOpen();
  signal?.throwIfAborted();
  const id = checkOption(clientOption, 'client', withIds(who, networkFaults.ownerOf));
  const actor = members.clients.get(id);
  if (actor === undefined) throw unknownNode(id, members.clients.keys());
  const silence = supervisor.space.silences.of(actor);
  silence.revoke();
  const question = [networkFaults.ownerOf(id), silence.revokedLocalLeaseId];
  for (const woken of [...members.table.actors, actor]) supervisor.space.remind(woken);

  const endMs = clock.nowMs() + timeoutMs;
  const logEnds = new Map<number, number>();
  while (!(await haveEnded(parts, question, logEnds))) {
    if (clock.nowMs() >= endMs) throw timedOut(`the leases of ${id} to end`, timeoutMs);
    await sleep(clock, askEveryMs);
    signal?.throwIfAborted();
    closing.throwIfAborted();
  }
}

/**
 * Asks the leader, if it has applied all that may be committed. A new leader may not know that the
 * grant of a lease is (§5.4.2). So `logEnds` keeps, by term, where its log ended at the first look.
 */
async function haveEnded(
  { assembly, observer }: Parts,
  question: readonly unknown[],
  logEnds: Map<number, number>,
): Promise<boolean> {
  const { leaderId, nodes } = observer.status();
  const leader = nodes.find(({ id, state }) => id === leaderId && state === 'running');
  if (leader === undefined || nodes.some((node) => node.commitIndex > leader.lastApplied)) {
    return false;
  }
  const logEnd = logEnds.get(leader.currentTerm) ?? leader.lastLogIndex;
  logEnds.set(leader.currentTerm, logEnd);
  if (leader.lastApplied < logEnd) return false;
  try {
    const child = assembly.supervisor.child(leader.id);
    return (await child.call('hasLeases', question, { timeoutMs: answerMsMax })) === false;
  } catch (error) {
    if (isRaftError(error, 'RAFT_NODE_DOWN') || isRaftError(error, 'RAFT_TIMEOUT')) return false;
    throw error;
  }
}
