/**
 * Tests that a response never reaches the wrong incarnation of its requester. An incarnation is one
 * lifetime of a node or client, and a new one reuses the same address.
 */
import test from 'ava';
import { Fleet, type FleetNode } from './fleet.ts';

/** Creates a leader that cannot commit, with a pending write that a follower has forwarded. */
function inDoubt(): { fleet: Fleet; leader: FleetNode; follower: FleetNode } {
  const fleet = new Fleet();
  const leader = fleet.elect();
  const [follower, other] = fleet.nodes.filter((node) => node !== leader) as [FleetNode, FleetNode];
  fleet.crash(other.id);
  fleet.cut.add(`${leader.id}>${follower.id}`);
  fleet.set(follower.id, 'before', 1);
  fleet.until(() => leader.replica.gauges.entriesProposed === 1);
  return { fleet, leader, follower };
}

test('a restarted follower does not mistake the response to a write it forwarded earlier for that of a new write', (t) => {
  const { fleet, leader, follower } = inDoubt();
  const before = leader.raft.lastLogIndex;

  // The follower restarts and reuses the request id before the first write is committed.
  fleet.crash(follower.id);
  fleet.restart(follower.id);
  fleet.cut.clear();
  fleet.cut.add(`${follower.id}>${leader.id}`);
  fleet.until(() => follower.raft.leaderId === leader.id);
  fleet.cut.clear();
  const response = fleet.responseTo(fleet.set(follower.id, 'after', 2));

  t.is(leader.raft.role, 'leader');
  t.is(response.kind === 'ok' && response.index, before + 1);
});

test('a new client does not receive the response to a request from an earlier client with the same address', (t) => {
  const { fleet, leader } = inDoubt();
  const early = fleet.set(leader.id, 'early', 1);
  fleet.until(() => leader.replica.gauges.entriesProposed === 2);

  // A new client gets the same actor number before the write is committed.
  fleet.replaceClient();
  fleet.cut.clear();
  fleet.until(() => leader.replica.gauges.pending === 0);
  fleet.round();

  t.false(fleet.responses.has(early));
});
