/**
 * Tests the leader lease, which lets a leader serve reads without contacting other nodes for as
 * long as no other leader can have been elected. Voters guarantee this by rejecting votes shortly
 * after they have received a heartbeat.
 *
 * `leaderEnded()` reports to a node that a leader has stopped, which ends that guarantee. The lease
 * requires the CheckQuorum option, and is shortened by `leaseDriftTicks` to allow for clock drift.
 * In a leadership transfer, the leader sends TimeoutNow to make its successor start an election. A
 * "pitfall" is a numbered category of bugs in docs/internals/mutation-tests.md.
 */
import { seedsOf, trials } from '../support/seeds.ts';
import { sized, test } from '../support/soak.ts';
import { appended, heartbeat, heartbeatResponse, only, requestVote } from './harness/messages.ts';
import { TestNetwork } from './harness/network.ts';
import type { TestNode } from './harness/node.ts';
import { follower, leader, storedVote } from './harness/roles.ts';

/** Returns a three-node leader with CheckQuorum and a committed no-op. Its lease clock is at 10. */
function settled(options: Parameters<typeof leader>[0] = {}): TestNode {
  const node = leader({ checkQuorum: true, leaseDriftTicks: 0, ...options });
  const { currentTerm: term, lastLogIndex: matchIndex } = node.raft;
  for (const from of ['n2', 'n3']) node.step(appended({ term, matchIndex, from }));
  node.sent();
  return node;
}

/** Ticks until the leader sends a heartbeat, and returns the send time on its lease clock. */
function beat(node: TestNode): number {
  node.sent();
  for (let i = 0; i < 2; i += 1) {
    node.tick();
    const sentAt = only(node.sent(), 'heartbeat').at(-1)?.sentAt;
    if (sentAt !== undefined) return sentAt;
  }
  throw new Error('no heartbeat');
}

test('there is no lease until a quorum has responded to a heartbeat', (t) => {
  const node = settled();
  t.is(node.raft.leaseReadIndex(), undefined);
  const sentAt = beat(node);
  t.is(node.raft.leaseReadIndex(), undefined);

  node.step(heartbeatResponse({ term: 1, sentAt }));

  t.is(node.raft.leaseReadIndex(), 1);
});

test('pitfall 31: the lease starts when the heartbeat is sent, not when the response arrives', (t) => {
  const early = settled();
  const late = settled();
  const sentAt = beat(early);
  beat(late);
  early.step(heartbeatResponse({ term: 1, sentAt }));

  early.tick(8);
  late.tick(8);
  late.step(heartbeatResponse({ term: 1, sentAt }));
  t.is(early.raft.leaseReadIndex(), 1);
  t.is(late.raft.leaseReadIndex(), 1);
  early.tick();
  late.tick();

  t.is(early.raft.leaseReadIndex(), undefined, 'ten ticks less two of rounding');
  t.is(late.raft.leaseReadIndex(), undefined);
});

for (const [mayHavePromised, votedFor] of [
  [undefined, undefined],
  [true, undefined],
  [false, 'n2'],
] as const) {
  const title = `a node that has just restarted votes for ${votedFor ?? 'nobody'}`;
  test(`${title} if mayHavePromised (whether a leader's lease may depend on it) is ${mayHavePromised ?? 'omitted'}`, (t) => {
    const node = follower({
      hardState: { currentTerm: 3 },
      checkQuorum: true,
      ...(mayHavePromised === undefined ? {} : { mayHavePromised }),
    });

    node.step(requestVote({ term: 4, from: 'n2' }));

    t.is(storedVote(node), votedFor);
  });
}

for (const [title, endedTerm, votedFor] of [
  ['a voter grants votes immediately once it is told that its leader has stopped', 3, 'n2'],
  [
    "a late report that an earlier leader stopped does not end the current leader's lease",
    2,
    undefined,
  ],
] as const) {
  test(title, (t) => {
    const node = follower({ hardState: { currentTerm: 3 }, checkQuorum: true });
    node.step(heartbeat({ term: 3, from: 'n3' }));

    node.raft.leaderEnded(endedTerm);
    node.step(requestVote({ term: 4, from: 'n2' }));

    t.is(storedVote(node), votedFor);
  });
}

test('when a leader has stopped, its successor gets the vote of a node that was not told about the stop', (t) => {
  const options = { hardState: { currentTerm: 3 }, checkQuorum: true, preVote: true };
  const successor = follower(options);
  const voter = follower({ ...options, id: 'n2' });
  const follows = follower({ ...options, id: 'n2', hardState: { currentTerm: 4 } });
  for (const node of [successor, voter]) node.step(heartbeat({ term: 3, from: 'n3', to: node.id }));
  follows.step(heartbeat({ term: 4, from: 'n3', to: 'n2' }));

  successor.raft.leaderEnded(3, { campaigns: true });
  successor.run();
  const requests = only(successor.sent(), 'request-vote').filter(({ to }) => to === 'n2');
  voter.step(...requests);
  follows.step(...requests);

  t.is(storedVote(voter), 'n1');
  t.is(storedVote(follows), undefined);
  t.is(follows.raft.leaderId, 'n3');
});

test('a late report that an earlier leader has stopped does not start an election against the current leader', (t) => {
  const node = follower({ hardState: { currentTerm: 4 } });
  node.step(heartbeat({ term: 4, from: 'n3' }));

  node.raft.leaderEnded(3, { campaigns: true });
  node.run();

  t.is(node.raft.leaderId, 'n3');
  t.is(node.raft.currentTerm, 4);
});

test('the lease is shortened by leaseDriftTicks', (t) => {
  const node = settled({ leaseDriftTicks: 3 });
  const sentAt = beat(node);
  node.step(heartbeatResponse({ term: 1, sentAt }));

  node.tick(5);
  t.is(node.raft.leaseReadIndex(), 1);
  node.tick();

  t.is(node.raft.leaseReadIndex(), undefined);
});

test('the lease runs from the most recent heartbeat that a quorum has acknowledged', (t) => {
  const node = settled({ voters: ['n1', 'n2', 'n3', 'n4', 'n5'] });
  const first = beat(node);
  node.step(heartbeatResponse({ term: 1, sentAt: first, from: 'n2' }));
  t.is(node.raft.leaseReadIndex(), undefined);
  const second = beat(node);
  node.step(heartbeatResponse({ term: 1, sentAt: second, from: 'n2' }));
  node.step(heartbeatResponse({ term: 1, sentAt: first, from: 'n3' }));
  t.is(node.raft.leaseReadIndex(), 1);

  for (const from of ['n4', 'n5']) node.step(heartbeatResponse({ term: 1, sentAt: -99, from }));
  node.tick(first + 9 - second);

  t.is(node.raft.leaseReadIndex(), undefined);
});

test('a leader whose thread was stalled has lost its lease when it resumes', (t) => {
  const node = settled();
  const sentAt = beat(node);
  node.step(heartbeatResponse({ term: 1, sentAt }));
  t.is(node.raft.leaseReadIndex(), 1);

  node.tick(1, 50);

  t.is(node.raft.role, 'leader', 'its timers did not jump');
  t.is(node.raft.leaseReadIndex(), undefined);
});

test('a leader has no lease if CheckQuorum is disabled (raft-rs …without_check_quorum)', (t) => {
  const node = settled({ checkQuorum: false });
  const sentAt = beat(node);

  for (const from of ['n2', 'n3']) node.step(heartbeatResponse({ term: 1, sentAt, from }));

  t.is(node.raft.leaseReadIndex(), undefined);
});

test('a follower has no lease, and neither does a leader that has not yet committed in its term', (t) => {
  t.is(follower({ checkQuorum: true }).raft.leaseReadIndex(), undefined);

  const node = leader({ checkQuorum: true, terms: [1, 1] });
  const sentAt = beat(node);
  for (const from of ['n2', 'n3']) node.step(heartbeatResponse({ term: 2, sentAt, from }));

  t.is(node.raft.leaseReadIndex(), undefined);
});

test('pitfall 31: there is no lease during a transfer, or after one whose TimeoutNow may still arrive (etcd-io/raft#99)', (t) => {
  const node = settled();
  const respond = () => {
    const sentAt = beat(node);
    for (const from of ['n2', 'n3']) node.step(heartbeatResponse({ term: 1, sentAt, from }));
  };
  respond();
  t.is(node.raft.leaseReadIndex(), 1);
  node.transfer('n2');
  t.is(only(node.sent(), 'timeout-now').length, 1);
  t.is(node.raft.leaseReadIndex(), undefined);
  for (let i = 0; i < 6; i += 1) respond();
  t.is(node.raft.status().transferee, undefined, 'given up');

  t.is(node.raft.leaseReadIndex(), undefined, 'the order is still out there');
});

test('pitfall 31: the lease is restored if a transfer times out before TimeoutNow was sent', (t) => {
  const node = settled();
  node.propose('x');
  const respond = () => {
    const sentAt = beat(node);
    for (const from of ['n2', 'n3']) node.step(heartbeatResponse({ term: 1, sentAt, from }));
  };
  respond();
  node.transfer('n2');
  t.is(node.raft.leaseReadIndex(), undefined);
  for (let i = 0; i < 6; i += 1) respond();

  t.is(node.raft.status().transferee, undefined);
  t.is(node.raft.leaseReadIndex(), 1);
});

test('a single voter always holds its lease', (t) => {
  const node = leader({ voters: ['n1'], checkQuorum: true });

  node.tick(100);

  t.is(node.raft.leaseReadIndex(), 1);
});

/**
 * Runs three nodes whose clocks run at different rates: node i ticks in `rates[i]` of 100 steps.
 * Partitions, transfers and restarts happen at random. Returns the number of lease reads that were
 * served, and how many of them were stale.
 */
function staleLeaseReads(seed: number, rates: readonly number[], drift: number): number[] {
  const net = new TestNetwork({ size: 3, seed, leaseDriftTicks: drift });
  const ids = [...net.nodes.keys()];
  const phase = rates.map(() => 0);
  let served = 0;
  let stale = 0;
  for (let step = 0; step < 1500; step += 1) {
    for (const [i, id] of ids.entries()) {
      phase[i] = (phase[i] ?? 0) + (rates[i] ?? 100);
      if ((phase[i] ?? 0) < 100) continue;
      phase[i] = (phase[i] ?? 0) - 100;
      net.at(id, (node) => node.tick());
    }
    // A message stays in flight for up to a few steps.
    for (let i = net.queue.length; i > 0; i -= 1) if (net.prng.next() < 0.7) net.deliver();
    const chance = net.prng.next();
    const someone = net.prng.pick(ids);
    if (chance < 0.02) net.isolate(someone);
    else if (chance < 0.05) net.heal();
    else if (chance < 0.06) net.at(someone, (node) => node.transfer(net.prng.pick(ids)));
    else if (chance < 0.07) net.at(someone, restart);
    for (const { id, raft } of net.nodes.values()) {
      if (raft.role === 'leader') net.at(id, (node) => node.propose(`${step}`));
      const index = raft.leaseReadIndex();
      if (index === undefined) continue;
      served += 1;
      if (index < net.invariants.commitIndex) stale += 1;
    }
  }
  return [served, stale];
}

function restart(node: TestNode): void {
  node.crash();
  node.restart();
}

sized(
  'no lease read is stale while clock drift is within the limit, despite partitions and transfers @slow',
  (t) => {
    let reads = 0;
    for (const seed of seedsOf('lease reads', { quick: 2, full: 12, first: 0 })) {
      // The slowest clock loses two ticks in ten against the fastest.
      const rates = [80, 100, 90].map((_, i, all) => all[(i + seed) % 3] ?? 100);
      const [served = 0, stale = 0] = staleLeaseReads(seed, rates, 2);
      t.is(stale, 0, `seed ${seed}`);
      reads += served;
    }
    t.true(reads > trials(100, 1_000), `${reads} reads were served`);
  },
);

for (const { ticks, drift, isStale } of [
  { ticks: 0.3, drift: 2, isStale: true },
  { ticks: 0.3, drift: 7, isStale: false },
  { ticks: 0.8, drift: 2, isStale: false },
]) {
  const outcome = isStale ? 'serves a stale read' : 'serves no stale read';
  test(`an isolated leader whose clock runs at ${ticks} times normal speed, with leaseDriftTicks ${drift}, ${outcome}`, (t) => {
    const net = new TestNetwork({ size: 3, leaseDriftTicks: drift });
    net.elect('n1');
    net.tick(2);
    net.isolate('n1');
    let owed = 0;
    let stale = 0;

    for (let step = 0; step < 60; step += 1) {
      net.tick(1, ['n2', 'n3']);
      owed += ticks;
      if (owed >= 1) net.tick(1, ['n1']);
      if (owed >= 1) owed -= 1;
      const index = net.node('n1').raft.leaseReadIndex();
      if (index !== undefined && index < net.invariants.commitIndex) stale += 1;
    }

    t.is(stale > 0, isStale);
    t.true(net.invariants.commitIndex > 1, 'the others went on');
  });
}
