/** A leader sends a snapshot in small steps while clients write, and at full speed otherwise. */
import test from 'ava';
import { gentlePieceBytes, TransferPace } from '../../../src/replica/snapshots/transfer-pace.js';
import { Fleet } from '../fleet.js';

const kib = 2 ** 10;

/** A leader with ticks of 10 ms, which has applied so many entries a second so far. */
function setUp(entriesPerSecond: number, snapshotBytes = 2 ** 28) {
  const activity = { ticks: 0, entries: 0, bytes: 0 };
  const capacity = { bytes: 2 ** 28, entries: 2 ** 18 };
  const pace = new TransferPace(() => ({ ...activity }), 10, { snapshotBytes, capacity });
  const pass = (ticks: number, { rate = entriesPerSecond, hasTransfer = true } = {}): void => {
    for (let tick = 0; tick < ticks; tick += 1) {
      activity.ticks += 1;
      activity.entries += rate / 100;
      pace.tick(hasTransfer);
    }
  };
  pass(10);
  return { pace, activity, pass };
}

test('the pace is gentle only while a follower waits and clients write often', (t) => {
  const { pace, pass } = setUp(200);
  t.true(pace.isGentle);

  pass(1, { hasTransfer: false });
  t.false(pace.isGentle);

  pass(20, { rate: 100 });
  t.false(pace.isGentle);
  t.is(pace.nextPartBytes('n2'), 1_024 * kib);
});

test('parts grow on a slow link, and shrink when it is fast again', (t) => {
  const { pace, pass } = setUp(200);
  const after = (ticks: number): number => {
    pass(ticks);
    return pace.nextPartBytes('n2') / kib;
  };

  t.deepEqual([0, 0, 1, 3, 5].map(after), [32, 32, 64, 256, 1_024]);
  t.is(pace.nextPartBytes('n3'), 32 * kib);
  t.deepEqual([0, 0, 0, 0, 0, 0].map(after), [512, 256, 128, 64, 32, 32]);
});

test('parts grow with the writes, so that the log does not outrun the snapshot', (t) => {
  const { pace, activity } = setUp(1_000, 2 ** 27 - 2 ** 20);
  pace.nextPartBytes('n2');

  activity.bytes += 10 * kib;

  t.is(pace.nextPartBytes('n2'), 160 * kib);
  // Many small entries fill the rows of the log first.
  activity.entries += 100;
  t.is(pace.nextPartBytes('n2'), 400 * kib);
});

test('a larger state has larger pieces and parts', (t) => {
  const sizes = [0, 2 ** 27, 2 ** 29, 2 ** 34];
  const pieces = sizes.map((bytes) => gentlePieceBytes(bytes) / kib);
  const parts = sizes.map((bytes) => setUp(1_000, bytes).pace.nextPartBytes('n2') / kib);

  t.deepEqual(pieces, [8, 8, 32, 256]);
  t.deepEqual(parts, [16, 16, 64, 512]);
});

/** A fleet in which a follower needs a snapshot of 3 MiB or more. It is still cut off. */
function fleetWithLaggard() {
  const fleet = new Fleet({ entryBytesMax: 2 ** 18, logBytesMax: 2 ** 22 });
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
  return { fleet, parts, write, hasSnapshot };
}

test('a busy leader sends small parts, and an idle one large parts', (t) => {
  const medians = [true, false].map((isBusy) => {
    const { fleet, parts, write, hasSnapshot } = fleetWithLaggard();
    const pass = (): void => {
      if (isBusy) write();
      fleet.round();
    };
    for (let round = 0; round < 200; round += 1) pass();
    fleet.heal();
    // Many messages go to and fro in one tick.
    for (let round = 0; round < 5_000 && !hasSnapshot(); round += 1) {
      if (parts.length === 0) pass();
      else fleet.round({ ticks: 0 });
    }
    t.true(hasSnapshot());
    return parts.toSorted((a, b) => a - b)[parts.length >> 1];
  });

  t.deepEqual(medians, [16, 256]);
});

test('a gentle transfer ends, although the writes cease in the middle of it', (t) => {
  const { fleet, parts, write } = fleetWithLaggard();
  fleet.heal();
  fleet.until(() => {
    write();
    return parts.length > 1;
  });

  fleet.until(() => new Set(fleet.nodes.map(({ replica }) => replica.lastApplied)).size === 1);

  t.is(new Set(fleet.nodes.map(({ machine }) => machine.digest())).size, 1);
});
