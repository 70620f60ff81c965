/**
 * Tests partial snapshots on nodes with in-memory storage. A partial snapshot does not copy the
 * keys, but refers to their versions in the store's memory, which therefore cannot be freed until
 * the next snapshot. `checkpointBytes` is the log size at which a node normally saves a snapshot.
 */
import test from 'ava';
import { openMemoryStorage } from '../../../src/storage/index.ts';
import { Fleet, type FleetNode, type FleetOptions } from '../fleet.ts';

const entryBytesMax = 4096;
const value = 'v'.repeat(1_000);

function written(options: FleetOptions = {}) {
  const fleet = new Fleet({
    entryBytesMax,
    logBytesMax: 64 * entryBytesMax,
    checkpointBytes: entryBytesMax,
    partialBytesMin: 2_000,
    ...options,
  });
  const leader = fleet.elect();
  let count = 0;
  const write = (rounds: number): void => {
    for (let round = 0; round < rounds; round += 1) {
      fleet.set(leader.id, `k${count++ % 50}`, value);
      fleet.round();
    }
  };
  write(100);
  agree(fleet);
  return { fleet, leader, write };
}

function agree(fleet: Fleet): void {
  fleet.until(() => new Set(fleet.nodes.map(({ replica }) => replica.lastApplied)).size === 1);
}

function hasPartial({ memory }: FleetNode): boolean {
  return openMemoryStorage(memory).snapshots.partial !== undefined;
}

function digestsOf({ nodes }: Fleet): string[] {
  return [...new Set(nodes.map(({ machine }) => machine.digest()))];
}

test('nodes with partial snapshots recover every key after they all restart at the same time', (t) => {
  const { fleet } = written();
  const entries = fleet.nodes.map(({ machine }) => machine.entries());
  t.true(fleet.nodes.every(hasPartial));

  for (let round = 0; round < 2; round += 1) for (const { id } of fleet.nodes) fleet.restart(id);
  fleet.elect();
  fleet.until(() => fleet.nodes.every(({ raft }) => raft.commitIndex === raft.lastLogIndex));

  t.is(entries[0]?.size, 50);
  t.deepEqual(
    fleet.nodes.map(({ machine }) => machine.entries()),
    entries,
  );
  t.is(digestsOf(fleet).length, 1);
});

test('a leader with a partial snapshot creates a full one for a lagging follower, without needing a new write @slow', (t) => {
  const { fleet, leader, write } = written();
  const away = fleet.nodes.find((node) => node !== leader) as FleetNode;
  fleet.isolate(away.id);
  write(200);
  t.true(hasPartial(leader));
  t.true(leader.replica.gauges.firstLogIndex > away.raft.lastLogIndex + 1);

  fleet.heal();
  agree(fleet);

  t.is(digestsOf(fleet).length, 1);
  write(200);
  t.true(fleet.nodes.every(hasPartial), 'afterwards they are partial again');
});

test('a partial snapshot is renewed before the log reaches checkpointBytes, so that old versions can be freed @slow', (t) => {
  const { leader, write } = written({ logBytesMax: 2 ** 24, checkpointBytes: 2 ** 23 });

  write(2_200);

  t.true(hasPartial(leader));
  t.true(leader.replica.gauges.logBytes <= 2 ** 22);
});

test('a node saves full snapshots if a partial one might later be too large to convert to a full one', (t) => {
  const { fleet } = written({ snapshotBytesMax: 90_000 });

  t.false(fleet.nodes.some(hasPartial));
  t.true(fleet.nodes.every(({ replica }) => replica.gauges.firstLogIndex > 80));
});
