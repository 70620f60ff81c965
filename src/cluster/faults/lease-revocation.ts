/**
 * Implements `Cluster.endLeases`, a fault that revokes all leases and locks of one client.
 *
 * The revocation is recorded in shared memory (`actor/silences.ts`), and the nodes and the client
 * are woken so that each acts on the record. The call then polls the leader until the client has no
 * revoked leases left.
 */

import { isRaftError } from '../../base/errors.ts';
import { checkOption, checkOptions, text, unknownNode } from '../../base/options/options.ts';
import { sleep } from '../../base/time/clock.ts';
import { timedOut, type WaitOptions, waitOptions } from '../../base/time/waiting.ts';
import { withIds } from './client-objects.ts';
import type { LeaderWaitParts } from './leader-wait.ts';

type Parts = Pick<LeaderWaitParts, 'assembly' | 'observer'>;

const pollIntervalMs = 2;
/** The timeout for one query. A leader that takes longer may be paused or deposed. */
const responseMsMax = 500;
const clientOption = text('a client or a client id');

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
  // The arguments of `hasLeases`: the name under which the client owns leases, and the highest of
  // its local lease ids that is revoked.
  const queryArgs = [networkFaults.ownerOf(id), silence.revokedLocalLeaseId];
  for (const woken of [...members.table.actors, actor]) supervisor.space.remind(woken);

  const endMs = clock.nowMs() + timeoutMs;
  const logEnds = new Map<number, number>();
  while (!(await areLeasesRevoked(parts, queryArgs, logEnds))) {
    if (clock.nowMs() >= endMs) throw timedOut(`the leases of ${id} to be revoked`, timeoutMs);
    await sleep(clock, pollIntervalMs);
    signal?.throwIfAborted();
    closing.throwIfAborted();
  }
}

/**
 * Whether the leader confirms that the leases are gone.
 *
 * The leader is queried only once it has applied everything that may be committed, because a new
 * leader may not know yet that a lease grant is committed (§5.4.2). `logEnds` stores, for each
 * term, the leader's last log index at the first check, which the leader must have applied.
 */
async function areLeasesRevoked(
  { assembly, observer }: Parts,
  queryArgs: readonly unknown[],
  logEnds: Map<number, number>,
): Promise<boolean> {
  const { leaderId, nodes } = observer.status();
  const leader = nodes.find(({ id, state }) => id === leaderId && state === 'running');
  if (leader === undefined || nodes.some((node) => node.commitIndex > leader.lastApplied)) {
    return false;
  }
  const logEnd = logEnds.getOrInsert(leader.currentTerm, leader.lastLogIndex);
  if (leader.lastApplied < logEnd) return false;
  try {
    const child = assembly.supervisor.child(leader.id);
    return (await child.call('hasLeases', queryArgs, { timeoutMs: responseMsMax })) === false;
  } catch (error) {
    if (isRaftError(error, 'RAFT_NODE_DOWN') || isRaftError(error, 'RAFT_TIMEOUT')) return false;
    throw error;
  }
}
