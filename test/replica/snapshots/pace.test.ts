/** Background work keeps to one budget while clients write, and goes at full speed otherwise. */
import test from 'ava';
import { costOf, Pace } from '../../../src/replica/snapshots/pace.js';
import { Fleet } from '../fleet.js';

const kib = 2 ** 10;

/** A node with ticks of 10 ms, which has committed an entry in each of them so far. */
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

test('the budget grows with time, but only while work waits, and only up to one turn', (t) => {
  const { pace, pass } = busyNode();
  t.is(pace.leftBytes, 0);

  pass(1);
  t.deepEqual([pace.leftBytes, pace.turnBytes], [320 * kib, 80 * kib]);
  pass(50);
  t.is(pace.leftBytes, 1_024 * kib);
  pass(1, { waits: false });
  t.is(pace.leftBytes, 0);
});

test('all kinds of work spend the same budget', (t) => {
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

/** Reads so many pieces, and tells how far it is. */
function* pieces(count: number, state = { read: 0, isClosed: false }) {
  try {
    for (; state.read < count; state.read += 1) yield;
    return 'sound';
  } finally {
    state.isClosed = true;
  }
}

test('reading files back takes its time from the budget, however few the turns are', (t) => {
  const { pace, pass } = busyNode();
  const work = pace.run(pieces(400), costOf.reading);

  let turns = 0;
  for (; !work.next().done; turns += 1) pass(1, { waits: false });

  // 100 MiB are worth 80 ticks of the budget. One piece in each turn would take 400.
  t.true(turns >= 80 && turns <= 110, `${turns} turns`);
  pass(1, { waits: false });
  t.is(pace.leftBytes, 0, 'nothing is saved up after its end');
});

test('paced work that is given up closes its files', (t) => {
  const state = { read: 0, isClosed: false };
  const work = busyNode().pace.run(pieces(400, state), costOf.reading);
  work.next();

  t.throws(() => work.throw(new Error('the node is down')), { message: 'the node is down' });

  t.deepEqual(state, { read: 0, isClosed: true });
});

test('a node without writes works at full speed', (t) => {
  const { pace, pass } = busyNode();
  pass(10, { entries: 0 });

  pace.spend(2_000 * kib, costOf.snapshot);

  t.deepEqual([pace.turnBytes, pace.hasSpare], [1_024 * kib, false]);
});

test('writes add so much that a snapshot is done before an eighth of the log has filled', (t) => {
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

/** A fleet in which a follower needs a snapshot of 3 MiB or more. It is still cut off. */
function fleetWithLaggard(options = {}) {
  const fleet = new Fleet({ entryBytesMax: 2 ** 18, logBytesMax: 2 ** 22, ...options });
  const leader = fleet.elect();
  const away = fleet.nodes.find((node) => node !== leader) as typeof leader;
  fleet.isolate(away.id);
  for (let key = 0; key < 600; key += 1) {
    fleet.answer(fleet.set(leader.id, `k${key}`, 'v'.repeat(5 * kib)));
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
      // Many messages go to and fro in one tick.
      for (let round = 0; round < 100; round += 1) fleet.round({ ticks: 0 });
      if (hasSnapshot()) break;
      tick();
    }
    return ticks;
  });

  t.true(busy > 30 && busy < 100, `${busy} ticks of 1 ms`);
  t.is(idle, 0);
});

test('a paced transfer finishes even if the writes stop in the middle of it @slow', (t) => {
  const { fleet, parts, write } = fleetWithLaggard();
  fleet.heal();
  fleet.until(() => {
    write();
    return parts.length > 1;
  });

  fleet.until(() => new Set(fleet.nodes.map(({ replica }) => replica.lastApplied)).size === 1);

  t.is(new Set(fleet.nodes.map(({ machine }) => machine.digest())).size, 1);
});

test('a part that found no space on its link is sent in the next tick @slow', (t) => {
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

test('a transfer begins as soon as a partial snapshot has been made whole @slow', (t) => {
  const { fleet, leader, parts, write } = fleetWithLaggard({ partialBytesMin: 2 ** 16 });
  // A busy leader needs many ticks for it.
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
