/**
 * Tests `Pace`, the token bucket that throttles background work such as saving and sending
 * snapshots. While clients are writing, all such work shares one budget. Otherwise it runs at full
 * speed. A tick is the unit of time for a node's timers. A partial snapshot refers to the keys in
 * the store's memory instead of copying them. It cannot be sent to a follower.
 */
import test from 'ava';
import { costOf, Pace } from '../../../src/replica/snapshots/pace.ts';
import { Fleet } from '../fleet.ts';

const kib = 2 ** 10;

/** Creates the pace of a node with 10 ms ticks that has committed an entry in every tick so far. */
function busyNode() {
  const now = { ticks: 0, commitIndex: 0 };
  const pace = new Pace(10);
  const pass = (ticks: number, { entries = 1, waits = true } = {}): void => {
    for (let tick = 0; tick < ticks; tick += 1) {
      now.ticks += 1;
      now.commitIndex += entries;
      pace.tick(now, waits);
    }
  };
  pass(10, { waits: false });
  return { pace, pass };
}

test('the budget grows with time only while work is waiting, and is capped at 1 MiB', (t) => {
  const { pace, pass } = busyNode();
  t.is(pace.leftBytes, 0);

  pass(1);
  t.deepEqual([pace.leftBytes, pace.turnBytes], [320 * kib, 80 * kib]);
  pass(50);
  t.is(pace.leftBytes, 1_024 * kib);
  pass(1, { waits: false });
  t.is(pace.leftBytes, 0);
});

test('all kinds of background work draw on the same budget, each at its own cost', (t) => {
  const { pace, pass } = busyNode();
  pass(1);

  pace.spend(100 * kib, costOf.snapshot);
  pace.spend(400 * kib, costOf.freeing);
  pace.spend(10 * kib, costOf.coldApply);
  t.is(pace.leftBytes, 40 * kib);
  pace.spend(30 * kib, costOf.digest);

  t.false(pace.hasSpare);
  pass(1);
  t.is(pace.leftBytes, 300 * kib);
});

/** Simulates reading `count` pieces, and records its progress in `state`. */
function* pieces(count: number, state = { read: 0, isClosed: false }) {
  try {
    for (; state.read < count; state.read += 1) yield;
    return 'sound';
  } finally {
    state.isClosed = true;
  }
}

test('the time it takes to verify stored files depends on the budget, not on the number of loop iterations', (t) => {
  const { pace, pass } = busyNode();
  const work = pace.run(pieces(400), costOf.reading);

  let turns = 0;
  for (; !work.next().done; turns += 1) pass(1, { waits: false });

  // 100 MiB are worth 80 ticks of the budget. One piece in each turn would take 400.
  t.true(turns >= 80 && turns <= 110, `${turns} turns`);
  pass(1, { waits: false });
  t.is(pace.leftBytes, 0, 'nothing is saved up after its end');
});

test('aborting throttled work runs its cleanup', (t) => {
  const state = { read: 0, isClosed: false };
  const work = busyNode().pace.run(pieces(400, state), costOf.reading);
  work.next();

  t.throws(() => work.throw(new Error('the node is down')), { message: 'the node is down' });

  t.deepEqual(state, { read: 0, isClosed: true });
});

test('a node that receives no writes does its background work at full speed', (t) => {
  const { pace, pass } = busyNode();
  pass(10, { entries: 0 });

  pace.spend(2_000 * kib, costOf.snapshot);

  t.deepEqual([pace.turnBytes, pace.hasSpare], [1_024 * kib, false]);
});

test('writes add enough budget for a snapshot to finish before they fill an eighth of the log', (t) => {
  const capacity = { bytes: 2 ** 28, entries: 2 ** 18 };
  const earnedBy = (snapshotBytes: number, entries: number, byteLength: number): number => {
    const { pace } = busyNode();
    pace.resize(snapshotBytes, capacity);
    for (let entry = 0; entry < entries; entry += 1) pace.earn(byteLength);
    return pace.earnedBytes;
  };

  t.is(earnedBy(2 ** 30, 2 ** 5, 2 ** 20), 2 ** 30, 'by its bytes');
  t.is(earnedBy(2 ** 30, 2 ** 15, 10), 2 ** 30, 'by its rows');
  t.is(earnedBy(kib, 1, kib), 8 * kib, 'and the history stays short');
});

/** Creates a cluster with an isolated follower that needs a snapshot of at least 3 MiB. */
function fleetWithLaggard(options = {}) {
  const fleet = new Fleet({ entryBytesMax: 2 ** 18, logBytesMax: 2 ** 22, ...options });
  const leader = fleet.elect();
  const away = fleet.nodes.find((node) => node !== leader) as typeof leader;
  fleet.isolate(away.id);
  for (let key = 0; key < 600; key += 1) {
    fleet.responseTo(fleet.set(leader.id, `k${key}`, 'v'.repeat(5 * kib)));
  }
  const parts: number[] = [];
  const receive = away.replica.receive.bind(away.replica);
  away.replica.receive = (frame) => {
    if (frame.end - frame.start > 8 * kib) parts.push(Math.floor((frame.end - frame.start) / kib));
    receive(frame);
  };
  const write = (): void => void fleet.set(leader.id, 'small', 1);
  const hasSnapshot = (): boolean => away.replica.lastApplied > 100;
  return { fleet, leader, away, parts, write, hasSnapshot };
}

test('a busy leader spreads a snapshot over many ticks, and an idle one sends it immediately @slow', (t) => {
  const [busy = 0, idle] = [true, false].map((isBusy) => {
    const { fleet, parts, write, hasSnapshot } = fleetWithLaggard();
    const tick = (): void => {
      if (isBusy) write();
      fleet.round();
    };
    for (let round = 0; round < 200; round += 1) tick();
    fleet.heal();
    while (parts.length === 0) tick();
    let ticks = 0;
    for (; ticks < 100; ticks += 1) {
      // Many round trips fit in one tick.
      for (let round = 0; round < 100; round += 1) fleet.round({ ticks: 0 });
      if (hasSnapshot()) break;
      tick();
    }
    return ticks;
  });

  t.true(busy > 30 && busy < 100, `${busy} ticks of 1 ms`);
  t.is(idle, 0);
});

test('a throttled snapshot transfer finishes even if the writes stop in the middle of it @slow', (t) => {
  const { fleet, parts, write } = fleetWithLaggard();
  fleet.heal();
  fleet.until(() => {
    write();
    return parts.length > 1;
  });

  fleet.until(() => new Set(fleet.nodes.map(({ replica }) => replica.lastApplied)).size === 1);

  t.is(new Set(fleet.nodes.map(({ machine }) => machine.digest())).size, 1);
});

test("a snapshot part that does not fit in the follower's message buffer is resent at the next tick @slow", (t) => {
  const { fleet, leader, away, parts } = fleetWithLaggard();
  const link = leader.links.get(away.actor);
  const begin = link.begin.bind(link);
  let refusals = 0;
  link.begin = (lane, kind, byteLength, ...rest) => {
    const isRefused = refusals === 0 && parts.length > 0 && byteLength > 8 * kib;
    refusals += Number(isRefused);
    return !isRefused && begin(lane, kind, byteLength, ...rest);
  };
  fleet.heal();
  fleet.until(() => refusals > 0);
  const before = parts.length;

  fleet.round();
  fleet.round();

  t.true(parts.length > before);
});

test('a transfer starts as soon as the leader has replaced its partial snapshot with a full one @slow', (t) => {
  const { fleet, leader, parts, write } = fleetWithLaggard({ partialBytesMin: 2 ** 16 });
  // A busy leader needs many ticks to write the full snapshot.
  const tick = (): void => {
    write();
    fleet.round();
  };
  for (let round = 0; round < 200; round += 1) tick();
  t.truthy(leader.storage.snapshots.partial);
  fleet.heal();
  while (leader.storage.snapshots.partial !== undefined) tick();

  for (let round = 0; round < 3; round += 1) tick();

  t.true(parts.length > 0);
});
