/**
 * Tests memory use during snapshot transfers: a node keeps one copy of its keys and at most one
 * full snapshot, whether it sends or loads a snapshot.
 */
import test from 'ava';
import { Fleet, type FleetNode } from '../fleet.ts';

const entryBytesMax = 2 ** 16;
const keys = 200;
const dataBytes = keys * 40_000;

/**
 * Creates a follower that had all keys, and then missed so many writes that it needs a snapshot.
 */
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
      fleet.responseTo(fleet.set(leader.id, `k${count % keys}`, `${count++}`.padEnd(40_000)));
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

test.serial('a follower that loads a snapshot reuses the memory of its old keys', (t) => {
  const { leader, away, agree } = lagging();

  agree();

  t.is(away.machine.digest(), leader.machine.digest());
  const times = (away.machine.records.memory.touchedCount * 2 ** 16) / dataBytes;
  t.true(times < 1.4, `${times} times the data`);
});

test.serial(
  'a follower loads a snapshot over many loop iterations, and reads that wait for it see the new state',
  (t) => {
    const { fleet, leader, away } = lagging();
    const { flush } = away.replica;
    // Run only one loop iteration per round.
    away.replica.flush = () => flush.call(away.replica) && false;
    const inspection = away.replica.inspect();
    inspection.next();
    fleet.until(() => away.machine.isBusy);

    const read = fleet.get(away.id, ['k0'], 'stale');
    let turns = 0;
    for (; away.machine.isBusy; turns += 1) {
      t.false(fleet.responses.has(read) || inspection.next().done);
      fleet.round();
    }

    t.true(turns >= dataBytes / 2 ** 19, `${turns} turns`);
    t.is(fleet.responseTo(read).values[0], `${keys}`.padEnd(40_000));
    fleet.until(() => away.replica.lastApplied === leader.replica.lastApplied);
    let step = inspection.next();
    while (!step.done) step = inspection.next();
    t.is(step.value.digest, leader.machine.digest());
  },
);

test.serial(
  'after repeated transfers, with or without writes, the leader and the follower each keep one full snapshot',
  (t) => {
    const { fleet, leader, away, write, lag, agree } = lagging();

    // The leader's log fills up while its snapshot is being sent.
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
  },
);
