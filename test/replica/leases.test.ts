/**
 * Tests how a leader expires keys that have a TTL, and revokes the leases of client threads that
 * have exited. A run is the time from opening a cluster to closing it.
 */
import test from 'ava';
import type { BatchWriter } from '../../src/protocol/batch-writer.ts';
import { op } from '../../src/protocol/command.ts';
import { clientFrame, ownerName } from '../../src/protocol/frames.ts';
import { finish } from '../../src/state-machine/work.ts';
import { clientActor, Fleet, type FleetNode } from './fleet.ts';

/** In these tests, one tick is 1 ms. */
const ttlMs = 50;

/** Returns the number of rounds until the keys are gone from all nodes, without any writes. */
function roundsUntilEmpty(fleet: Fleet): number {
  let rounds = 0;
  fleet.until(() => {
    rounds += 1;
    return fleet.nodes.every(({ isDown, machine }) => isDown || machine.size === 0);
  });
  return rounds;
}

/** Grants a lease to a thread, and sets a key that is attached to it. */
function setFor(fleet: Fleet, { id }: FleetNode, owner: string): void {
  fleet.responseTo(
    fleet.write(id, (batch) => {
      batch.add(op.lease, owner, undefined, [ttlMs]);
      batch.set('k', 1, [-1, 1, 0]);
    }),
  );
}

test('a key with a TTL is deleted on every node, even if there are no further writes', (t) => {
  const fleet = new Fleet();
  const leader = fleet.elect();
  fleet.responseTo(fleet.write(leader.id, (batch) => batch.set('k', 1, [-1, 0, ttlMs])));

  const rounds = roundsUntilEmpty(fleet);

  t.true(rounds >= ttlMs - 5 && rounds < ttlMs + 15, `${rounds}`);
  t.is(new Set(fleet.nodes.map(({ machine }) => machine.digest())).size, 1);
});

test('a key keeps its expiry time when the leader crashes', (t) => {
  const fleet = new Fleet();
  const leader = fleet.elect();
  fleet.responseTo(fleet.write(leader.id, (batch) => batch.set('k', 1, [-1, 0, 2 * ttlMs])));
  for (let round = 0; round < ttlMs; round += 1) fleet.round();

  fleet.crash(leader.id);

  const rounds = roundsUntilEmpty(fleet);
  t.true(rounds >= ttlMs - 5 && rounds < ttlMs + 15, `${rounds}`);
});

test('after its thread has stalled, a leader deletes expired keys before it responds to a read', (t) => {
  const fleet = new Fleet();
  const { id } = fleet.elect();
  fleet.responseTo(fleet.write(id, (batch) => batch.set('k', 1, [-1, 0, ttlMs])));
  fleet.node(id).replica.tick(5_000);

  t.like(fleet.responseTo(fleet.get(id, ['k'], 'stale')), { values: [undefined] });
});

/** Stops all nodes, lets time pass, and starts them as another run. */
function reopen(fleet: Fleet, closedMs: number): FleetNode {
  for (const node of fleet.nodes) fleet.crash(node.id);
  fleet.round({ ticks: closedMs });
  fleet.run = 'later';
  for (const node of fleet.nodes) fleet.restart(node.id);
  fleet.until(() => fleet.leader !== undefined);
  return fleet.leader as FleetNode;
}

for (const role of ['leader', 'follower']) {
  test(`after the cluster is reopened, the first read on a ${role} does not return a key that expired while it was closed`, (t) => {
    const fleet = new Fleet();
    const { id } = fleet.elect();
    fleet.responseTo(
      fleet.write(id, (batch) => {
        batch.set('over', 1, [-1, 0, 1_000]);
        batch.set('stays', 2, [-1, 0, 3_000]);
      }),
    );

    const leader = reopen(fleet, 2_000);

    const asked = fleet.nodes.find(
      (node) => (node === leader) === (role === 'leader'),
    ) as FleetNode;
    fleet.until(() => asked.raft.leaderId !== undefined);
    t.like(fleet.responseTo(fleet.get(asked.id, ['over', 'stays'])), { values: [undefined, 2] });
    t.true(roundsUntilEmpty(fleet) > 900);
  });
}

test("a thread's lease lasts as long as the thread, and is revoked when the thread exits", (t) => {
  const fleet = new Fleet();
  const leader = fleet.elect();
  setFor(fleet, leader, ownerName('fleet', clientActor, 1));
  for (let round = 0; round < 5 * ttlMs; round += 1) fleet.round();
  t.true(fleet.nodes.every(({ machine }) => machine.size === 1));

  fleet.replaceClient();

  const rounds = roundsUntilEmpty(fleet);
  t.true(rounds < 15, `${rounds}`);
});

test("a thread's lease is revoked even if the thread exits while a leadership transfer blocks writes", (t) => {
  const fleet = new Fleet();
  const leader = fleet.elect();
  const [other] = fleet.nodes.filter((node) => node !== leader);
  setFor(fleet, leader, ownerName('fleet', clientActor, 1));
  // A transfer to a node that is down blocks writes until it times out.
  fleet.crash(`${other?.id}`);
  t.true(leader.raft.transferLeadership(`${other?.id}`).accepted);

  fleet.replaceClient();

  t.true(roundsUntilEmpty(fleet) < 50);
  t.is(fleet.leader, leader);
});

test('when a thread with 2,500 leases exits, all are revoked and the leader then stops appending entries @slow', (t) => {
  const fleet = new Fleet({ entryBytesMax: 2 ** 18 });
  const leader = fleet.elect();
  const owner = ownerName('fleet', clientActor, 1);
  const opened = fleet.write(leader.id, (batch) => {
    for (let left = 2500; left > 0; left -= 1) batch.add(op.lease, owner, undefined, [ttlMs]);
    batch.set('k', 1, [-1, 2500, 0]);
  });
  fleet.responseTo(opened);

  fleet.replaceClient();
  roundsUntilEmpty(fleet);

  t.deepEqual([...leader.machine.leases.owners], []);
  for (let round = 0; round < 10; round += 1) fleet.round();
  const { lastLogIndex } = leader.replica.gauges;
  for (let round = 0; round < 100; round += 1) fleet.round();
  t.is(leader.replica.gauges.lastLogIndex, lastLogIndex, 'the leader has nothing left to say');
});

test('after the cluster is reopened, the lease of a thread from the earlier run expires after its TTL', (t) => {
  const fleet = new Fleet();
  setFor(fleet, fleet.elect(), ownerName('fleet', clientActor, 1));

  const leader = reopen(fleet, 0);

  t.like(fleet.responseTo(fleet.get(leader.id, ['k'])), { values: [1] });
  t.true(roundsUntilEmpty(fleet) < ttlMs);
});

test("a client's request to keep old revisions is ignored if it arrives after the client has disconnected", (t) => {
  const fleet = new Fleet();
  const { id, replica } = fleet.elect();
  const hold = (serial: number): void => {
    fleet.send(id, clientFrame.hold, new Uint8Array(Float64Array.of(serial, 1).buffer));
  };
  hold(1);
  fleet.round();
  t.is(replica.watches.size, 1);

  hold(2);
  replica.detachClient(clientActor);
  fleet.round();

  t.is(replica.watches.size, 0);
});

test('timesLeft() returns the remaining TTLs of many keys in chunks of 2,000 @slow', (t) => {
  const fleet = new Fleet();
  const { id, machine } = fleet.elect();
  for (let first = 0; first < 4_500; first += 500) {
    const fill = (batch: BatchWriter): void => {
      for (let at = first; at < first + 500; at += 1) batch.set(`k${at}`, 1, [-1, 0, 9_000 + at]);
    };
    fleet.responseTo(fleet.write(id, fill));
  }

  const pairs = finish(machine.timesLeft()).map(({ length }) => length / 2);

  t.deepEqual(pairs, [2_000, 2_000, 500]);
});
