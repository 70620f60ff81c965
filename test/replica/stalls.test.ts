/**
 * Tests that TTLs, leases and election timers stay correct when a node's thread stalls after it has
 * read the clock, but before it reads its mailbox. A lease here is the leader lease: the time
 * during which a leader may serve reads without contacting its followers.
 */
import test from 'ava';
import { Timekeeper } from '../../src/replica/node/timekeeper.ts';
import { Fleet, type FleetNode } from './fleet.ts';

/** In these tests, one tick is 1 ms. */
const stallMs = 30;

/** Runs two loop iterations of a node. The first one stalls before it reads the mailbox. */
function stall({ space, members }: Fleet, self: FleetNode): void {
  const { mailbox, replica } = self;
  let nowMs = 0;
  const clock = { nowMs: () => nowMs };
  const time = new Timekeeper({ raft: {}, replica, clock, tickMs: 1, space, self, members });
  time.turn(() => {
    nowMs += stallMs;
    mailbox.drain((frame) => replica.receive(frame, time.readClock()));
  });
  time.turn(() => {});
}

for (const size of [1, 3]) {
  test(`in a cluster of ${size}, a key gets its full ttlMs even if the leader stalls just before the write`, (t) => {
    const fleet = new Fleet({ size });
    const leader = fleet.elect();
    const ttlMs = 50;
    const sentAt = leader.raft.ticks;
    const request = fleet.write(leader.id, (batch) => batch.set('k', 1, [-1, 0, ttlMs]));

    stall(fleet, leader);
    t.is(leader.raft.ticks, sentAt + stallMs, 'the stall counts once');
    fleet.responseTo(request);
    fleet.until(() => leader.machine.size === 0);

    const livedMs = leader.raft.ticks - sentAt - stallMs;
    t.true(livedMs >= ttlMs && livedMs < ttlMs + 15, `${livedMs}`);
  });
}

test('a leader does not serve reads from a lease that expired during a stall', (t) => {
  const fleet = new Fleet();
  const leader = fleet.elect();
  fleet.responseTo(fleet.set(leader.id, 'k', 1));
  fleet.responseTo(fleet.get(leader.id, ['k'], 'lease'), 2);

  fleet.get(leader.id, ['k'], 'lease');
  stall(fleet, leader);

  t.is(leader.replica.gauges.readsServed, 1, 'only the first read is served');
});

test('a follower that stalls just before it receives AppendEntries still waits its full election timeout', (t) => {
  // The lease of the leader relies on this wait.
  const ticksUntilCampaign = (isStalling: boolean): number => {
    const fleet = new Fleet();
    const leader = fleet.elect();
    const follower = fleet.nodes.find((node) => node !== leader) as FleetNode;
    fleet.responseTo(fleet.set(leader.id, 'k', 1));
    follower.isDown = true;
    fleet.responseTo(fleet.set(leader.id, 'k', 2));
    follower.isDown = false;
    if (isStalling) stall(fleet, follower);
    else fleet.round({ ticks: 0 });
    const receivedAt = follower.raft.ticks;
    fleet.isolate(follower.id);
    fleet.until(() => follower.raft.role !== 'follower');
    return follower.raft.ticks - receivedAt;
  };

  t.is(ticksUntilCampaign(true), ticksUntilCampaign(false));
});

test('many stalls within one loop iteration do not depose the leader', (t) => {
  const fleet = new Fleet();
  const { id, mailbox, replica, raft } = fleet.elect();
  fleet.responseTo(fleet.set(id, 'k', 0));
  for (let at = 1; at <= 10; at += 1) fleet.set(id, 'k', at);
  let lateTicks = 0;

  replica.tick();
  mailbox.drain((frame) => {
    lateTicks += stallMs;
    replica.receive(frame, lateTicks);
  });
  replica.flush();

  t.is(raft.role, 'leader');
});
