/**
 * Tests `waitForLeader()` and `waitForConverged()` against faked node statuses. The nodes have
 * converged when they have applied the same log entries and hold the same data.
 */
import test from 'ava';
import { RaftError } from '../../src/base/errors.ts';
import { type Clock, systemClock } from '../../src/base/time/clock.ts';
import type { Assembly } from '../../src/cluster/assembly.ts';
import { Waits } from '../../src/cluster/waits.ts';
import type { ClusterStatus, Inspection } from '../../src/status/status.ts';

const assembly = { closing: new AbortController().signal, clock: systemClock as Clock } as Assembly;

/** Creates `Waits` for a fake cluster with this status. */
function waitsFor(status: object, inspect = (): Inspection => same): Waits {
  return new Waits(assembly, {
    status: () => status as ClusterStatus,
    inspect: async () => inspect(),
  });
}

const same = { lastApplied: 7, digest: 'same', keys: 0 };
const level = {
  leaderId: 'n1',
  currentTerm: 1,
  nodes: ['n1', 'n2'].map((id) => ({ id, state: 'running', lastApplied: 7, lastLogIndex: 7 })),
};

test('waitForConverged() times out if the nodes never reach the same index', async (t) => {
  let inspections = 0;
  // As under constant writes, the nodes look equal in every status but differ when inspected.
  const waits = waitsFor(level, () => ({ ...same, lastApplied: ++inspections }));

  await t.throwsAsync(waits.waitForConverged({ timeoutMs: 20 }), {
    code: 'RAFT_TIMEOUT',
    message:
      'Timed out after 20 ms waiting for all nodes to converge, that is, to apply the same log entries.',
  });

  t.true(inspections >= 2);
});

test("waitForLeader({ afterTerm }) uses the leader's own term, not a candidate's higher one", async (t) => {
  const nodes = [
    { state: 'running', id: 'n1', role: 'leader', currentTerm: 5 },
    { state: 'running', id: 'n2', role: 'candidate', currentTerm: 6 },
  ];
  const waits = waitsFor({ leaderId: 'n1', currentTerm: 6, nodes });

  t.is(await waits.waitForLeader({ afterTerm: 4 }), 'n1');
  await t.throwsAsync(waits.waitForLeader({ afterTerm: 5, timeoutMs: 20 }), {
    code: 'RAFT_TIMEOUT',
  });
});

test('waitForConverged() retries if a node goes down during the comparison', async (t) => {
  let inspections = 0;
  const waits = waitsFor(level, () => {
    inspections += 1;
    if (inspections === 2) throw new RaftError('RAFT_NODE_DOWN', 'n2 is down');
    return same;
  });

  t.like(await waits.waitForConverged(), { lastApplied: 7, digest: 'same' });
  t.is(inspections, 4);
});

test('waitForConverged() does not resolve while a node is still starting', async (t) => {
  const starting = { id: 'n3', state: 'starting', lastApplied: 3, lastLogIndex: 9 };
  const waits = waitsFor({ ...level, nodes: [...level.nodes, starting] });

  await t.throwsAsync(waits.waitForConverged({ timeoutMs: 20 }), { code: 'RAFT_TIMEOUT' });
});
