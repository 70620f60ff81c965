/**
 * Tests `endLeases()`, which revokes a client's leases, against a fake cluster whose leader
 * changes.
 */
import test from 'ava';
import { systemClock } from '../../../src/base/time/clock.ts';
import { endLeases } from '../../../src/cluster/faults/lease-revocation.ts';

/** Fakes a cluster with the client `a`. Each call of `status()` reports the next leader state. */
function clusterOf(leaders) {
  const asked = [];
  let leader = leaders[0];
  const call = async () => {
    asked.push(leader);
    return false;
  };
  const status = () => {
    leader = leaders.shift() ?? leader;
    const node = { id: 'n2', state: 'running', commitIndex: leader.lastApplied, ...leader };
    return { leaderId: 'n2', nodes: [node] };
  };
  const space = { silences: { of: () => ({ revoke() {} }) }, remind() {} };
  const assembly = {
    members: { clients: new Map([['a', 3]]), table: { actors: [] } },
    supervisor: { space, child: () => ({ call }) },
    networkFaults: { ownerOf: (id) => id },
    clock: systemClock,
    closing: new AbortController().signal,
    assertOpen() {},
  };
  return { parts: { assembly, observer: { status } }, asked };
}

test('endLeases() asks a new leader only after it has applied the entries that it had when elected', async (t) => {
  const elected = { currentTerm: 2, lastApplied: 5, lastLogIndex: 7 };
  const successor = { currentTerm: 3, lastApplied: 7, lastLogIndex: 9 };
  // Under load, its log is always ahead.
  const busy = { currentTerm: 3, lastApplied: 9, lastLogIndex: 20 };
  const { parts, asked } = clusterOf([elected, successor, busy]);

  await endLeases(parts, 'a', { timeoutMs: 60_000 });

  t.deepEqual(asked, [busy]);
});
