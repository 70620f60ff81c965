/**
 * Tests sending a snapshot to followers (§7) while the leader keeps writing and taking newer
 * snapshots, and when the leader changes during a transfer. A "pitfall" is a numbered category of
 * bugs in docs/internals/mutation-tests.md.
 */
import { soak, test } from '../../support/soak.ts';
import { Fleet } from '../fleet.ts';

const entryBytesMax = 4096;
/** Limits under which the log must be trimmed after about eight entries. */
const tiny = { entryBytesMax, logBytesMax: 16 * entryBytesMax, checkpointBytes: entryBytesMax };
const value = 'v'.repeat(entryBytesMax / 2 - 1);
/** Enough keys for a snapshot of 30 parts. */
const keys = 60;
/**
 * The number of rounds that a transfer needs, at one part per round. The snapshot also contains the
 * last 1 MiB of changes, which is 256 parts.
 */
const transferRounds = 350;

/** A fleet with a leader that writes once in each round. */
function busyFleet(size: number): { fleet: Fleet; write: (rounds: number) => void } {
  const fleet = new Fleet({ ...tiny, size });
  const leader = fleet.elect();
  let count = 0;
  const write = (rounds: number): void => {
    for (let round = 0; round < rounds; round += 1) {
      fleet.set(leader.id, `k${count % keys}`, value);
      count += 1;
      fleet.round();
    }
  };
  return { fleet, write };
}

function followersOf(fleet: Fleet): string[] {
  return fleet.nodes.filter((node) => node !== fleet.leader).map(({ id }) => id);
}

test('pitfall 26: a snapshot transfer completes, however many newer snapshots the leader takes meanwhile @slow', (t) => {
  const { fleet, write } = busyFleet(3);
  const away = followersOf(fleet)[0] as string;
  fleet.isolate(away);
  write(3 * keys);
  fleet.heal();

  const applied = [fleet.node(away).replica.lastApplied];
  for (let turn = 0; turn < 3; turn += 1) {
    const before = fleet.node(away).replica.lastApplied;
    const isHere = (): boolean => fleet.node(away).replica.lastApplied > before;
    for (let rounds = 0; rounds < transferRounds && !isHere(); rounds += 1) write(1);
    applied.push(fleet.node(away).replica.lastApplied);
  }

  // The log is too short for the follower to catch up, but each transfer advances it.
  for (const [at, index] of applied.slice(1).entries()) {
    t.true(index > (applied[at] as number), `${applied}`);
  }
  // Once the writes stop, the follower catches up completely.
  fleet.until(() => new Set(fleet.nodes.map(({ replica }) => replica.lastApplied)).size === 1);
  const digests = fleet.nodes.map(({ machine }) => machine.digest());
  t.is(new Set(digests).size, 1);
  t.true(
    [...fleet.responses.values()].every(({ kind }) => kind === 'ok'),
    'no write had to wait',
  );
});

soak('pitfall 26: two followers that need snapshots at overlapping times both receive one', (t) => {
  const { fleet, write } = busyFleet(5);
  const [first, second] = followersOf(fleet) as [string, string];
  fleet.isolate(first);
  fleet.isolate(second);
  write(3 * keys);

  fleet.heal();
  fleet.isolate(second);
  write(15);
  // In the middle of the transfer to the first.
  fleet.heal();
  write(2 * transferRounds);

  const after = [first, second].map((id) => fleet.node(id).replica.lastApplied);
  t.true(Math.min(...after) > 3 * keys, `${after}`);
});

test('the leader stops retaining a snapshot for a follower that becomes unreachable during the transfer', (t) => {
  const { fleet, write } = busyFleet(3);
  const [away, other] = followersOf(fleet) as [string, string];
  fleet.isolate(away);
  write(3 * keys);
  fleet.heal();
  write(10);
  const { raft } = fleet.leader as NonNullable<Fleet['leader']>;
  t.truthy(raft.transfer);

  fleet.isolate(away);
  write(30);

  t.is(raft.transfer, undefined);
  t.true(raft.status().progress?.[other]?.state === 'replicate');
});

/** Only the leader has trimmed its log, and it has sent most of its snapshot to `away`. */
function midTransfer() {
  const fleet = new Fleet({ entryBytesMax, checkpointBytes: 2 ** 18 });
  const leader = fleet.elect();
  const away = fleet.node(followersOf(fleet)[0]);
  fleet.isolate(away.id);
  for (let key = 0; leader.storage.log.snapshotIndex === 0; key += 1) {
    fleet.responseTo(fleet.set(leader.id, `k${key}`, value));
  }
  leader.storage.trim(leader.storage.log.snapshotIndex);
  leader.raft.compact(leader.storage.log.snapshotIndex);
  const begin = away.storage.beginSnapshot.bind(away.storage);
  const sinks = [];
  away.storage.beginSnapshot = (head) => sinks[sinks.push(begin(head)) - 1];
  const emptyBytes = memoryOf(away);
  fleet.heal();
  fleet.until(() => memoryOf(away) > emptyBytes + 2 ** 17);
  return { fleet, leader, away, sinks, emptyBytes };
}

const memoryOf = (node) => node.machine.records.memory.usedBytes;

test('a follower discards a half-received snapshot and frees its memory when the leader changes', (t) => {
  const { fleet, leader, away, sinks, emptyBytes } = midTransfer();
  t.false(sinks[0].isAbandoned);

  fleet.crash(leader.id);
  fleet.until(() => ![undefined, leader.id].includes(away.raft.leaderId));

  t.true(sinks[0].isAbandoned);
  t.is(memoryOf(away), emptyBytes);
  fleet.until(() => away.replica.lastApplied > leader.replica.lastApplied);
  t.is(away.machine.digest(), fleet.leader.machine.digest());
});

test('a transfer resumes where it stopped if the same leader is reelected', (t) => {
  const { fleet, leader, away, sinks } = midTransfer();
  const term = leader.raft.currentTerm;
  fleet.crash(followersOf(fleet).find((id) => id !== away.id));
  fleet.isolate(away.id);
  fleet.until(() => fleet.leader === undefined);

  fleet.heal();
  fleet.until(() => away.storage.log.snapshotIndex > 0);

  t.true(leader.raft.currentTerm > term);
  t.is(sinks.length, 1);
});
