/** A node holds its keys once, and at most one whole snapshot, whatever it sends or loads. */
import test from 'ava';
import { Fleet, type FleetNode } from '../fleet.js';

const entryBytesMax = 2 ** 16;
const keys = 200;
const dataBytes = keys * 40_000;

/** A follower that has all keys, and has then missed so much that it needs a snapshot. */
function lagging() {
  const fleet = new Fleet({
    logBytesMax: 32 * entryBytesMax,
    checkpointBytes: 2 * entryBytesMax,
    partialBytesMin: 2 ** 16,
    snapshotBytesMax: 2 ** 26,
    history: { historyBytes: 2 ** 16, historyBytesMax: 2 ** 16 },
  });
  const leader = fleet.elect();
  const away = fleet.nodes.find((node) => node !== leader) as FleetNode;
  let count = 0;
  const write = (rounds: number): void => {
    for (let round = 0; round < rounds; round += 1) {
      fleet.answer(fleet.set(leader.id, `k${count % keys}`, `${count++}`.padEnd(40_000)));
    }
  };
  const lag = (): void => {
    fleet.crash(away.id);
    write(40);
    fleet.restart(away.id);
  };
  const agree = (): void => {
    fleet.until(() => away.replica.lastApplied === leader.replica.lastApplied);
  };
  write(keys);
  lag();
  return { fleet, leader, away, write, lag, agree };
}

test.serial('a follower loads a snapshot into the memory of its old keys', (t) => {
  const { leader, away, agree } = lagging();

  agree();

  t.is(away.machine.digest(), leader.machine.digest());
  const times = (away.machine.records.memory.touchedCount * 2 ** 16) / dataBytes;
  t.true(times < 1.4, `${times} times the data`);
});

test.serial('a follower loads in short turns, and what waits gets the new state', (t) => {
  const { fleet, leader, away } = lagging();
  const { flush } = away.replica;
  // One turn in each round.
  away.replica.flush = () => flush.call(away.replica) && false;
  const inspection = away.replica.inspect();
  inspection.next();
  fleet.until(() => away.machine.isBusy);

  const read = fleet.get(away.id, ['k0'], 'stale');
  let turns = 0;
  for (; away.machine.isBusy; turns += 1) {
    t.false(fleet.answers.has(read) || inspection.next().done);
    fleet.round();
  }

  t.true(turns >= dataBytes / 2 ** 19, `${turns} turns`);
  t.is(fleet.answer(read).values[0], `${keys}`.padEnd(40_000));
  fleet.until(() => away.replica.lastApplied === leader.replica.lastApplied);
  let step = inspection.next();
  while (!step.done) step = inspection.next();
  t.is(step.value.digest, leader.machine.digest());
});

test.serial('nodes need space for one full snapshot, with or without writes in between', (t) => {
  const { fleet, leader, away, write, lag, agree } = lagging();

  // The log of the leader fills up while its snapshot is under way.
  fleet.until(() => leader.raft.transfer !== undefined);
  fleet.round();
  write(60);
  agree();
  lag();
  agree();

  t.is(away.machine.digest(), leader.machine.digest());
  for (const { memory } of [leader, away]) {
    t.is(memory.snapshots.filter(({ byteLength }) => byteLength > dataBytes / 4).length, 1);
  }
});
