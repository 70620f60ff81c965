import test from 'ava';
import { RaftError } from '../../src/base/errors.js';
import { type Clock, systemClock } from '../../src/base/time/clock.js';
import type { Assembly } from '../../src/cluster/assembly.js';
import { Waits } from '../../src/cluster/waits.js';
import type { ClusterStatus, Inspection } from '../../src/status/status.js';

const assembly = { closing: new AbortController().signal, clock: systemClock as Clock } as Assembly;

/** Waits for nodes that do not exist. */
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

test('waiting for nodes that never converge on one index times out', async (t) => {
  let inspections = 0;
  // Under constant writes, two nodes are level at every look, and differ when they are asked.
  const waits = waitsFor(level, () => ({ ...same, lastApplied: ++inspections }));

  await t.throwsAsync(waits.waitForConverged({ timeoutMs: 20 }), {
    code: 'RAFT_TIMEOUT',
    message:
      'Timed out after 20 ms waiting for all nodes to converge, that is, to apply the same log entries.',
  });

  t.true(inspections >= 2);
});

test('a campaign in a later term makes no later leader of the one that is there', async (t) => {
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

test('a node that goes down while nodes are compared is waited for', async (t) => {
  let inspections = 0;
  const waits = waitsFor(level, () => {
    inspections += 1;
    if (inspections === 2) throw new RaftError('RAFT_NODE_DOWN', 'n2 is down');
    return same;
  });

  t.like(await waits.waitForConverged(), { lastApplied: 7, digest: 'same' });
  t.is(inspections, 4);
});

test('nodes have not converged while one of them is starting', async (t) => {
  const starting = { id: 'n3', state: 'starting', lastApplied: 3, lastLogIndex: 9 };
  const waits = waitsFor({ ...level, nodes: [...level.nodes, starting] });

  await t.throwsAsync(waits.waitForConverged({ timeoutMs: 20 }), { code: 'RAFT_TIMEOUT' });
});
