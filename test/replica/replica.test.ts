/**
 * Tests how a replica (one node's Raft core, storage and state machine) handles writes, reads,
 * restarts and log trimming, with manual time (see fleet.ts). In each loop iteration, a node drains
 * (reads) its mailbox and then sends its output. A tick is its unit of time, a checkpoint is a
 * snapshot that lets it trim its log, and 'in-doubt' means that a write's outcome is unknown. A
 * lease read relies on timing to prove leadership. A "pitfall" is a numbered category of bugs in
 * docs/internals/mutation-tests.md.
 */
import test from 'ava';
import { op } from '../../src/protocol/command.ts';
import { noActor } from '../../src/protocol/frames.ts';
import { outcome } from '../../src/protocol/outcome.ts';
import { type ClientResponse, Fleet, type FleetNode } from './fleet.ts';

function follower(fleet: Fleet): FleetNode {
  return fleet.nodes.find((node) => node !== fleet.leader && !node.isDown) as FleetNode;
}

function register(fleet: Fleet, id: string): number {
  const response = fleet.responseTo(fleet.write(id, (batch) => batch.add(op.register, '')));
  return (response as Extract<ClientResponse, { kind: 'registered' }>).clientId;
}

test('a leader commits a write, applies it everywhere and responds to the client', (t) => {
  const fleet = new Fleet();
  const leader = fleet.elect();

  const response = fleet.responseTo(fleet.set(leader.id, 'a', 1));

  t.deepEqual(response, { kind: 'ok', index: 2, outcomes: [outcome.ok] });
  fleet.until(() => fleet.nodes.every(({ machine }) => machine.size === 1));
  t.is(new Set(fleet.nodes.map(({ machine }) => machine.digest())).size, 1);
});

test('a leader sends an entry before it stores it, and the entry survives if it crashes in between (§10.2.1)', (t) => {
  const fleet = new Fleet();
  const leader = fleet.elect();
  fleet.responseTo(fleet.set(leader.id, 'a', 1));
  leader.storage.append = () => {
    throw new Error('killed');
  };

  fleet.set(leader.id, 'b', 2);
  leader.mailbox.drain((frame) => leader.replica.receive(frame));
  t.throws(() => leader.replica.flush(), { message: 'killed' });
  leader.isDown = true;
  fleet.round();
  fleet.crash(leader.id);
  fleet.restart(leader.id);
  fleet.elect();

  fleet.until(() => fleet.nodes.every(({ machine }) => machine.size === 2));
  t.is(new Set(fleet.nodes.map(({ machine }) => machine.digest())).size, 1);
});

test('a follower sends its acknowledgement before it runs storage maintenance, in the same loop iteration', (t) => {
  const fleet = new Fleet();
  const leader = fleet.elect();
  const { storage, replica, links } = follower(fleet);
  const sent = (): number => links.get(leader.actor)?.memory.counters.sent ?? 0;
  fleet.responseTo(fleet.set(leader.id, 'a', 1));
  fleet.round({ ticks: 0 });
  fleet.set(leader.id, 'a', 2);
  leader.mailbox.drain((frame) => leader.replica.receive(frame));
  leader.replica.flush();
  const before = sent();
  const sentAtMaintenance: number[] = [];
  storage.maintain = () => sentAtMaintenance.push(sent() - before) === 0;

  replica.tick();
  follower(fleet).mailbox.drain((frame) => replica.receive(frame));
  replica.flush();

  t.deepEqual(sentAtMaintenance, [1]);
  t.true(replica.dueTicks > 1);
});

test('a follower whose disk sync is still pending after a tick wakes up again at the next tick', (t) => {
  const fleet = new Fleet();
  const leader = fleet.elect();
  const { storage, replica, raft } = follower(fleet);
  const syncs: (() => void)[] = [];
  storage.sync = (done) => void syncs.push(done);

  fleet.responseTo(fleet.set(leader.id, 'a', 1));
  t.is(replica.dueTicks, 1);
  for (const done of syncs) done();
  fleet.round();

  t.is(raft.stableIndex, raft.lastLogIndex);
  t.true(replica.dueTicks > 1);
});

test('a read on a follower is served without waiting for a tick, even if its own sync is still pending', (t) => {
  const fleet = new Fleet();
  const leader = fleet.elect();
  const late = follower(fleet);
  fleet.responseTo(fleet.set(leader.id, 'a', 1));
  late.storage.sync = () => {};
  const write = fleet.set(leader.id, 'a', 2);
  fleet.until(() => fleet.responses.has(write), { ticks: 0 });

  const read = fleet.get(late.id, ['a']);
  fleet.until(() => fleet.responses.has(read), { ticks: 0 });

  t.like(fleet.responses.get(read), { kind: 'values', values: [2] });
});

test('the response to a forwarded write wakes the follower that forwarded it, whichever that is', (t) => {
  const fleet = new Fleet();
  const leader = fleet.elect();
  fleet.responseTo(fleet.set(leader.id, 'a', 0));

  for (const { id, actor } of fleet.nodes.filter((node) => node !== leader)) {
    const request = fleet.set(id, 'a', 1);
    // Discard the wakeup that the client's request caused.
    fleet.space.takeReasons(actor);
    fleet.until(() => fleet.responses.has(request), { ticks: 0 });

    t.not(fleet.space.takeReasons(actor), 0, id);
  }
});

test('whether a checkpoint is due is checked on the next tick, not after every small write', (t) => {
  const fleet = new Fleet();
  const leader = fleet.elect();
  fleet.responseTo(fleet.set(leader.id, 'a', 1));
  fleet.round({ ticks: 0 });
  let looks = 0;
  const { snapshots } = leader.storage;
  snapshots.keep = () => {
    looks += 1;
  };

  for (let writes = 0; writes < 10; writes += 1) fleet.set(leader.id, 'a', 1);
  for (let rounds = 0; rounds < 5; rounds += 1) fleet.round({ ticks: 0 });
  t.deepEqual([looks, leader.replica.lastApplied], [0, leader.raft.lastLogIndex]);
  fleet.round();

  t.is(looks, 1);
});

test('client requests from one mailbox drain become one entry, and each gets its own response', (t) => {
  const fleet = new Fleet();
  const leader = fleet.elect();

  const first = fleet.set(leader.id, 'a', 1);
  const second = fleet.write(leader.id, (batch) => {
    batch.set('b', 2);
    batch.add(op.delete, 'nobody');
  });
  const third = fleet.set(leader.id, 'c', 3);

  t.deepEqual(fleet.responseTo(first), { kind: 'ok', index: 2, outcomes: [outcome.ok] });
  t.deepEqual(fleet.responses.get(second), {
    kind: 'ok',
    index: 2,
    outcomes: [outcome.ok, outcome.absent],
  });
  t.deepEqual(fleet.responses.get(third), { kind: 'ok', index: 2, outcomes: [outcome.ok] });
  t.is(leader.replica.gauges.entriesProposed, 1);
  t.is(leader.replica.gauges.commandsApplied, 4);
});

test('large writes from one mailbox drain are split into several entries, and all values stay intact', (t) => {
  const fleet = new Fleet({ entryBytesMax: 2 ** 20, logBytesMax: 2 ** 25 });
  const leader = fleet.elect();
  const kibis = [200, 100, 200, 150];

  const requests = kibis.map((kibi, at) =>
    fleet.set(leader.id, `k${at}`, `${at}`.repeat(kibi << 10)),
  );

  // An entry is closed once it reaches 256 KiB, so the third write starts a second entry.
  const indexes = requests.map((request) => {
    const response = fleet.responseTo(request);
    return response.kind === 'ok' ? response.index : 0;
  });
  t.deepEqual(indexes, [2, 2, 3, 3]);
  t.is(leader.replica.gauges.entriesProposed, 2);
  fleet.until(() => fleet.nodes.every(({ machine }) => machine.size === kibis.length));
  for (const { machine } of fleet.nodes) {
    const stored = machine.entries();
    for (const [at, kibi] of kibis.entries()) {
      t.true(String(stored.get(`k${at}`)).endsWith(`${at}`.repeat(kibi << 10)), `k${at}`);
    }
  }
});

test('writes from one mailbox drain that together exceed entryBytesMax are all committed', (t) => {
  const fleet = new Fleet({ entryBytesMax: 2 ** 19, logBytesMax: 2 ** 25 });
  const leader = fleet.elect();

  const requests = [0, 1, 2, 3, 4].map((at) =>
    fleet.set(leader.id, `k${at}`, `${at}`.repeat(150 << 10)),
  );

  for (const request of requests) t.is(fleet.responseTo(request).kind, 'ok');
  fleet.until(() => fleet.nodes.every(({ machine }) => machine.size === 5));
  t.is(new Set(fleet.nodes.map(({ machine }) => machine.digest())).size, 1);
});

test('writes that arrive in the same mailbox drain that deposes the leader fail and are not applied', (t) => {
  const fleet = new Fleet({ entryBytesMax: 2 ** 20, logBytesMax: 2 ** 25 });
  const leader = fleet.elect();
  const others = fleet.nodes.filter((node) => node !== leader);
  for (const { id } of others) fleet.cut.add(`${leader.actor}>${id}`);

  const requests = [0, 1, 2].map((at) => fleet.set(leader.id, `k${at}`, 'v'.repeat(200 << 10)));
  leader.mailbox.drain(leader.replica.receive);
  leader.raft.step({
    kind: 'append-entries',
    from: others[0]?.id ?? '',
    to: leader.id,
    term: leader.raft.currentTerm + 1,
    prevLogIndex: 1,
    prevLogTerm: leader.raft.currentTerm,
    entries: [],
    leaderCommit: 1,
    replicatedByAll: 0,
  });
  leader.replica.flush();
  leader.mailbox.release();

  t.is(leader.raft.role, 'follower');
  for (const request of requests) t.is(fleet.responseTo(request).kind, 'refused');
  t.is(leader.machine.size, 0);
});

test('a follower forwards a write to the leader, and relays the response (etcd TestProposalByProxy)', (t) => {
  const fleet = new Fleet();
  fleet.elect();
  const node = follower(fleet);

  t.is(fleet.responseTo(fleet.set(node.id, 'a', 1)).kind, 'ok');
  t.is(node.replica.gauges.forwarded, 1);
  t.is(node.replica.gauges.pending, 0);
});

test('a node that knows of no leader rejects a write immediately with no-leader', (t) => {
  const fleet = new Fleet();

  const response = fleet.responseTo(fleet.set('n1', 'a', 1), 2);

  t.deepEqual(response, { kind: 'refused', reason: 'no-leader', leader: noActor });
});

test('a rejected write is not applied when a duplicate of it arrives later', (t) => {
  const fleet = new Fleet();
  const requestId = fleet.set('n1', 'a', 1);
  t.is(fleet.responseTo(requestId).kind, 'refused');
  fleet.elect();

  fleet.set('n1', 'a', 1, { requestId });
  fleet.responseTo(fleet.set('n1', 'b', 1));

  t.is(fleet.leader?.machine.size, 1);
});

test('clients are notified of the leader, and again whenever it changes', (t) => {
  const fleet = new Fleet();
  const leader = fleet.elect();

  t.is(fleet.hints.at(-1), leader.actor);
  fleet.crash(leader.id);
  fleet.until(() => fleet.leader !== undefined && fleet.hints.at(-1) === fleet.leader.actor);
  t.not(fleet.leader, leader);
});

test('pitfall 35: a leader that is deposed with a pending write responds with in-doubt, never with ok', (t) => {
  const fleet = new Fleet();
  const old = fleet.elect();
  fleet.isolate(old.id);

  const lost = fleet.set(old.id, 'a', 'lost');
  const response = fleet.responseTo(lost);
  fleet.until(() => fleet.leader !== undefined && fleet.leader !== old);
  const kept = fleet.responseTo(fleet.set((fleet.leader as FleetNode).id, 'a', 'kept'));
  fleet.heal();
  fleet.until(() => fleet.nodes.every(({ replica }) => replica.gauges.commandsApplied === 1));

  t.is(response.kind === 'refused' && response.reason, 'in-doubt');
  t.is(kept.kind, 'ok');
  t.is(old.replica.gauges.pending, 0);
  t.deepEqual(fleet.responses.get(lost), response, 'no second answer came');
});

for (const { patienceTicks, cause } of [
  { patienceTicks: 1e6, cause: 'the leader changes' },
  { patienceTicks: 5, cause: 'the leader does not respond in time' },
]) {
  test(`pitfall 36: a follower responds to a forwarded write with in-doubt when ${cause}`, (t) => {
    const fleet = new Fleet({ patienceTicks });
    const leader = fleet.elect();
    const node = follower(fleet);
    fleet.isolate(leader.id);

    const response = fleet.responseTo(fleet.set(node.id, 'a', 1));

    t.is(response.kind === 'refused' && response.reason, 'in-doubt');
    t.is(node.replica.gauges.pending, 0);
    t.is(node.raft.leaderId === leader.id, cause !== 'the leader changes');
  });
}

test('pitfall 32: election timeouts are randomized separately for each node and each restart @slow', (t) => {
  const roundsToCampaign = (fleet: Fleet, { id, replica }: FleetNode): number => {
    let rounds = 0;
    fleet.isolate(id);
    fleet.until(() => {
      rounds += 1;
      return replica.gauges.campaigns > 0;
    });
    return rounds;
  };
  const alone = new Fleet({ size: 1 });
  const incarnations = Array.from({ length: 8 }, () => {
    alone.crash('n1');
    alone.restart('n1');
    return roundsToCampaign(alone, alone.node('n1'));
  });
  const nodes = Array.from({ length: 9 }, (_, at) => {
    const fleet = new Fleet({ size: 9 });
    return roundsToCampaign(fleet, fleet.nodes[at] as FleetNode);
  });

  t.true(new Set(incarnations).size > 2, `${incarnations}`);
  t.true(new Set(nodes).size > 2, `${nodes}`);
});

test('pitfall 33: a retried write is applied once, and gets the original response', (t) => {
  const fleet = new Fleet();
  const leader = fleet.elect();
  const clientId = register(fleet, leader.id);
  const stamp = { clientId, firstSerial: 1 };

  const first = fleet.responseTo(
    fleet.write(leader.id, (b) => b.cas('a', { expected: 0, value: 1 }), stamp),
  );
  fleet.responseTo(fleet.set(leader.id, 'a', 0));
  const again = fleet.responseTo(
    fleet.write(leader.id, (b) => b.cas('a', { expected: 0, value: 1 }), stamp),
  );

  t.deepEqual(again, first);
  t.deepEqual(again.kind === 'ok' && again.outcomes, [outcome.mismatch]);
  const read = fleet.responseTo(fleet.get(leader.id, ['a']));
  t.deepEqual(read.kind === 'values' && read.values, [0]);
});

for (const role of ['leader', 'follower'] as const) {
  test(`a linearizable read on a ${role} is served locally and sees the latest write (etcd TestReadOnlyOptionSafe)`, (t) => {
    const fleet = new Fleet();
    const leader = fleet.elect();
    const node = role === 'leader' ? leader : follower(fleet);
    const write = fleet.responseTo(fleet.set(leader.id, 'a', 'new'));

    const read = fleet.responseTo(fleet.get(node.id, ['a', 'b']));

    t.true(read.kind === 'values' && write.kind === 'ok' && read.index >= write.index);
    t.deepEqual(read.kind === 'values' && read.values, ['new', undefined]);
    t.is(node.replica.gauges.readsServed, 1);
  });
}

test('an isolated leader rejects a linearizable read, but still serves a stale read', (t) => {
  const fleet = new Fleet();
  const leader = fleet.elect();
  fleet.responseTo(fleet.set(leader.id, 'a', 1));
  fleet.isolate(leader.id);

  const response = fleet.responseTo(fleet.get(leader.id, ['a']));

  t.is(response.kind, 'refused');
  t.is(leader.replica.gauges.pending, 0);
  const stale = fleet.responseTo(fleet.get(leader.id, ['a'], 'stale'));
  t.deepEqual(stale.kind === 'values' && stale.values, [1]);
});

test('a lease read is served immediately while the lease is valid, and waits otherwise', (t) => {
  const fleet = new Fleet();
  const leader = fleet.elect();
  fleet.responseTo(fleet.set(leader.id, 'a', 1));
  for (let round = 0; round < 10; round += 1) fleet.round();

  const held = fleet.responseTo(fleet.get(leader.id, ['a'], 'lease'), 2);
  fleet.isolate(leader.id);
  for (let round = 0; round < 9; round += 1) fleet.round();
  const request = fleet.get(leader.id, ['a'], 'lease');
  fleet.round();

  t.is(held.kind, 'values');
  t.false(fleet.responses.get(request)?.kind === 'values');
});

test('a response that is too large for one message is delivered in several parts', (t) => {
  const fleet = new Fleet();
  const leader = fleet.elect();
  const keys = Array.from({ length: 4 }, (_, at) => `k${at}`);
  for (const key of keys) fleet.responseTo(fleet.set(leader.id, key, key.repeat(20_000)));

  const read = fleet.responseTo(fleet.get(leader.id, keys));

  t.deepEqual(
    read.kind === 'values' && read.values,
    keys.map((key) => key.repeat(20_000)),
  );
});

test("responses that do not fit in the client's message buffer are all delivered as the client reads", (t) => {
  const fleet = new Fleet();
  const leader = fleet.elect();
  fleet.responseTo(fleet.set(leader.id, 'big', 'x'.repeat(60_000)));

  // 40 responses of 60 kB do not fit in the client's 1 MiB ring buffer.
  const requests = Array.from({ length: 40 }, () => fleet.get(leader.id, ['big']));
  for (const request of requests) {
    const response = fleet.responseTo(request);
    t.is(response.kind === 'values' && (response.values[0] as string).length, 60_000);
  }
  t.is(leader.replica.gauges.pending, 0);
});

test('every node trims the log entries that it has in a snapshot and that all nodes have received @slow', (t) => {
  const fleet = new Fleet({ checkpointBytes: 2 ** 16 });
  const leader = fleet.elect();
  const value = 'x'.repeat(1000);

  for (let at = 0; at < 300; at += 1) fleet.responseTo(fleet.set(leader.id, `k${at % 7}`, value));
  for (let round = 0; round < 20; round += 1) fleet.round();

  for (const { replica } of fleet.nodes) {
    const { firstLogIndex, lastLogIndex } = replica.gauges;
    t.true(firstLogIndex > 150, `from ${firstLogIndex}`);
    t.true(lastLogIndex >= 300);
  }
});

test('the leader keeps its log for a follower that is down, and trims it once that follower has caught up @slow', (t) => {
  const fleet = new Fleet({ checkpointBytes: 2 ** 16 });
  const leader = fleet.elect();
  const away = follower(fleet);
  fleet.crash(away.id);
  const value = 'x'.repeat(1000);
  for (let at = 0; at < 300; at += 1) fleet.responseTo(fleet.set(leader.id, `k${at % 7}`, value));

  t.true(leader.replica.gauges.firstLogIndex < 5);
  fleet.restart(away.id);
  fleet.until(() => away.machine.digest() === leader.machine.digest());
  for (let round = 0; round < 20; round += 1) fleet.round();
  t.true(leader.replica.gauges.firstLogIndex > 150);
});

test('restarted nodes recover their state from the snapshot and the log, and apply each command once @slow', (t) => {
  const fleet = new Fleet({ checkpointBytes: 2 ** 16 });
  fleet.elect();
  const clientId = register(fleet, 'n1');
  for (let serial = 1; serial <= 200; serial += 1) {
    const stamp = { clientId, firstSerial: serial };
    const step = { expected: serial === 1 ? undefined : serial - 1, value: serial };
    const response = fleet.responseTo(
      fleet.write(
        'n1',
        (b) => {
          b.set('pad', 'x'.repeat(1000));
          b.cas('n', serial === 1 ? { expected: null, value: 1 } : step);
          if (serial === 1) b.set('n', 1);
        },
        { ...stamp, firstSerial: serial * 3 },
      ),
    );
    t.is(response.kind, 'ok');
  }
  for (const { id } of fleet.nodes) {
    fleet.crash(id);
    fleet.restart(id);
    fleet.elect();
  }
  fleet.responseTo(fleet.set('n1', 'last', 1));
  fleet.until(() => new Set(fleet.nodes.map(({ machine }) => machine.digest())).size === 1);

  const read = fleet.responseTo(fleet.get('n2', ['n', 'last']));
  t.deepEqual(read.kind === 'values' && read.values, [200, 1]);
});

test('pitfall 41: a restarted node does not receive messages that were sent before its restart', (t) => {
  const fleet = new Fleet();
  const leader = fleet.elect();
  const node = follower(fleet);
  fleet.set(node.id, 'a', 1);

  fleet.crash(node.id);
  fleet.restart(node.id);
  for (let round = 0; round < 30; round += 1) fleet.round();

  t.is(leader.machine.size, 0);
});
