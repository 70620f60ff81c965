/**
 * Tests the effects that a rule of the simulated network can have on frames: drop, delay,
 * duplicate, reorder, corrupt and throttle. A link is the one-way connection from one endpoint (a
 * node or client) to another. Control frames are urgent messages such as heartbeats, and all other
 * frames are data.
 */
import test from 'ava';
import type { Network } from '../../src/network/network.ts';
import type { Effect } from '../../src/network/rule.ts';
import { arrived, createNetwork, frame, numbers, submit, submitAll } from './traffic.ts';

const under = (...effects: Effect[]): Network<number> => {
  const network = createNetwork();
  for (const effect of effects) network.install({ effect });
  return network;
};

test('without rules, frames are delivered immediately and in order', (t) => {
  const network = createNetwork();

  const verdict = submit(network, frame(1), 5);
  submitAll(network, [2, 4], { nowMs: 5 });

  t.like(verdict, { outcome: 'passed', copies: 0, isReordered: false, isCorrupted: false });
  t.is(network.nextDueMs(), 5);
  t.deepEqual(arrived(network, 5), [1, 2, 3, 4]);
  t.is(network.nextDueMs(), undefined);
});

test('a drop rule drops the configured fraction of frames', (t) => {
  const network = under({ kind: 'drop', rate: 0.3 });

  submitAll(network, [1, 5_000]);

  const { submitted, dropped, droppedBy } = network.totals();
  t.true(Math.abs(dropped / submitted - 0.3) < 0.025);
  t.is(droppedBy.loss, dropped);
  t.is(arrived(network, 0).length, submitted - dropped);
});

test('a delayed frame is delivered exactly when its delay has passed', (t) => {
  const network = under({ kind: 'delay', delay: 10 });

  const verdict = submit(network, frame(1), 5);

  t.like(verdict, { outcome: 'delayed' });
  t.is(network.nextDueMs(), 15);
  t.deepEqual(arrived(network, 14.9), []);
  const [delivery] = network.due(15);
  t.like(delivery, { submittedMs: 5, dueMs: 15, isCopy: false });
});

test('delays of several rules add up', (t) => {
  const network = under({ kind: 'delay', delay: 10 }, { kind: 'delay', delay: 7 });

  submitAll(network, [1, 1]);

  t.is(network.nextDueMs(), 17);
});

test('frames on one link stay in order even if their delays differ', (t) => {
  const network = under({ kind: 'delay', delay: { kind: 'uniform', minMs: 0, maxMs: 100 } });

  for (let number = 1; number <= 200; number++) network.submit(frame(number), number);
  const seen = arrived(network, 1_000);

  t.deepEqual(
    seen,
    [...seen].sort((some, other) => some - other),
  );
  t.is(seen.length, 200);
  t.true(network.totals().delayed > 190);
});

test('a slow link does not slow down another one', (t) => {
  const network = createNetwork();
  network.install({ effect: { kind: 'delay', delay: 50 }, between: { from: 'n1', to: 'n2' } });

  submitAll(network, [1, 1]);
  submitAll(network, [2, 2], { destination: 'n3' });
  submitAll(network, [3, 3], { source: 'n2', destination: 'n1' });

  t.deepEqual(arrived(network, 0), [2, 3]);
  t.deepEqual(arrived(network, 50), [1]);
});

test('duplicates are delivered after the original frame, and are marked with isCopy', (t) => {
  const network = under({ kind: 'duplicate', copies: 2 });

  const verdict = submit(network, frame(1), 0);
  network.submit(frame(2), 0);
  const deliveries = network.due(0);

  t.is(verdict.copies, 2);
  t.deepEqual(numbers(deliveries), [1, 1, 1, 2, 2, 2]);
  t.deepEqual(
    deliveries.map(({ isCopy }) => isCopy),
    [false, true, true, false, true, true],
  );
  t.like(network.totals(), { submitted: 2, duplicated: 4, delivered: 6 });
});

test('a duplicate rule duplicates the configured fraction of frames', (t) => {
  const network = under({ kind: 'duplicate', rate: 0.2 });

  submitAll(network, [1, 5_000]);

  t.true(Math.abs(network.totals().duplicated / 5_000 - 0.2) < 0.02);
});

test('each duplicate of a frame is delayed, corrupted and counted independently', (t) => {
  const network = under(
    { kind: 'duplicate', copies: 50 },
    { kind: 'delay', delay: { kind: 'uniform', minMs: 0, maxMs: 10 } },
    { kind: 'corrupt', rate: 0.5 },
    { kind: 'reorder', withinMs: 0 },
  );

  network.submit(frame(1), 0);
  const deliveries = network.due(10);

  t.is(new Set(deliveries.map(({ dueMs }) => dueMs)).size, 51);
  const damaged = deliveries.filter(({ corruption }) => corruption !== undefined).length;
  t.true(damaged > 10 && damaged < 40);
  t.like(network.totals(), { corrupted: damaged, delayed: 51, reordered: 51 });
});

test('a dropped frame is not duplicated', (t) => {
  const network = under({ kind: 'duplicate' }, { kind: 'drop' });

  const verdict = submit(network, frame(1), 0);

  t.like(verdict, { outcome: 'dropped', copies: 0 });
  t.like(network.totals(), { duplicated: 0, dropped: 1 });
});

test('a reordered frame can overtake delayed frames', (t) => {
  const network = createNetwork();
  const slow = network.install({ effect: { kind: 'delay', delay: 100 } });
  network.submit(frame(1), 0);
  slow.release();
  network.install({ effect: { kind: 'delay', delay: 100 }, limit: 1 });
  network.install({ effect: { kind: 'reorder', withinMs: 0 }, skip: 2, limit: 1 });

  submitAll(network, [2, 4]);

  t.deepEqual(arrived(network, 0), [1, 4]);
  t.deepEqual(arrived(network, 100), [2, 3]);
});

test('a reordered frame is delayed by at most withinMs, and later frames overtake it', (t) => {
  const network = under({ kind: 'reorder', rate: 0.5, withinMs: 20 });

  for (let number = 1; number <= 400; number++) network.submit(frame(number), number);
  const deliveries = network.due(1_000);

  t.true(deliveries.every(({ dueMs, submittedMs }) => dueMs - submittedMs <= 20));
  const seen = numbers(deliveries);
  t.notDeepEqual(
    seen,
    [...seen].sort((some, other) => some - other),
  );
  t.true(Math.abs(network.totals().reordered - 200) < 40);
  const lateMost = Math.max(...deliveries.map(({ dueMs, submittedMs }) => dueMs - submittedMs));
  t.true(lateMost > 15);
});

test('frames that a reorder rule does not match stay in order', (t) => {
  const network = createNetwork();
  network.install({ effect: { kind: 'delay', delay: { kind: 'exponential', meanMs: 10 } } });
  network.install({ effect: { kind: 'reorder', withinMs: 50 }, kinds: ['heartbeat'] });

  for (let number = 1; number <= 300; number++) {
    network.submit(frame(number, number % 2 ? { kind: 'heartbeat' } : {}), number);
  }
  const seen = numbers(network.due(10_000)).filter((number) => number % 2 === 0);

  t.deepEqual(
    seen,
    [...seen].sort((some, other) => some - other),
  );
});

test('a corrupted frame is delivered with one bit marked for flipping, which can be any bit', (t) => {
  const network = under({ kind: 'corrupt', rate: 0.5 });

  submitAll(network, [1, 2_000], { byteLength: 3 });
  const damage = network.due(0).flatMap(({ corruption }) => corruption ?? []);

  t.true(Math.abs(damage.length - 1_000) < 90);
  t.is(network.totals().corrupted, damage.length);
  const positions = new Set(damage.map(({ byteOffset, bit }) => byteOffset * 8 + bit));
  t.deepEqual(
    [...positions].sort((some, other) => some - other),
    [...Array(24).keys()],
  );
});

test('an empty frame is never corrupted', (t) => {
  const network = under({ kind: 'corrupt' });

  const verdict = submit(network, frame(1, { byteLength: 0 }), 0);

  t.false(verdict.isCorrupted);
  t.is(network.totals().corrupted, 0);
});

test('a throttled link delivers frames at its configured bandwidth', (t) => {
  const network = under({ kind: 'throttle', bytesPerSecond: 10_000 });

  submitAll(network, [1, 3]);
  submitAll(network, [4, 4], { nowMs: 1_000 });

  t.deepEqual(
    network.due(2_000).map(({ dueMs }) => dueMs),
    [10, 20, 30, 1_010],
  );
  t.like(network.totals(), { throttled: 4, delayed: 4 });
});

test('control frames overtake throttled data, keep their own order, and use bandwidth', (t) => {
  const network = under({ kind: 'throttle', bytesPerSecond: 10_000, queueBytesMax: 1_300 });

  submitAll(network, [1, 1], { byteLength: 1_000 });
  submitAll(network, [2, 3], { isControl: true });
  submitAll(network, [4, 5]);
  submitAll(network, [6, 6], { isControl: true });

  // Frame 5 finds the data queue full, which does not affect frame 6.
  t.deepEqual(
    network.due(1_000).map(({ frame, dueMs }) => `${frame.payload} at ${dueMs}`),
    ['2 at 10', '3 at 20', '6 at 30', '1 at 100', '4 at 130'],
  );
});

test('control frames do not overtake data on a link without a bandwidth limit', (t) => {
  const network = createNetwork();
  network.link({ delayMs: 50, kinds: ['append-entries'] });

  submitAll(network, [1, 1]);
  submitAll(network, [2, 2], { kind: 'heartbeat', isControl: true });

  t.deepEqual(arrived(network, 50), [1, 2]);
});

test("installing a rule on another link does not reset a throttled link's queue", (t) => {
  const network = under({ kind: 'throttle', bytesPerSecond: 10_000 });
  submitAll(network, [1, 1]);

  network.install({ effect: { kind: 'drop' }, between: { from: 'n3' } });

  submitAll(network, [2, 2]);
  t.deepEqual(arrived(network, 19), [1]);
  t.is(network.nextDueMs(), 20);
});

test('a throttle rule limits each link separately', (t) => {
  const network = under({ kind: 'throttle', bytesPerSecond: 10_000 });

  submitAll(network, [1, 1]);
  submitAll(network, [2, 2], { destination: 'n3' });

  t.deepEqual(arrived(network, 10), [1, 2]);
});

test("a frame that does not fit in a throttled link's queue is dropped and counted", (t) => {
  const network = under({ kind: 'throttle', bytesPerSecond: 1_000, queueBytesMax: 250 });

  submitAll(network, [1, 2]);
  const verdict = submit(network, frame(3), 0);
  submitAll(network, [4, 4], { nowMs: 50 });

  t.like(verdict, { outcome: 'dropped', reason: 'throttle' });
  t.is(network.totals().droppedBy.throttle, 1);
  t.deepEqual(arrived(network, 299), [1, 2]);
  t.deepEqual(arrived(network, 300), [4]);
});

test('an idle throttled link accepts a frame that is larger than its queue', (t) => {
  const network = under({ kind: 'throttle', bytesPerSecond: 1_000, queueBytesMax: 50 });

  submitAll(network, [1, 1]);
  submitAll(network, [2, 2], { byteLength: 1, nowMs: 99.5 });

  t.deepEqual(arrived(network, 100), [1]);
  t.is(network.nextDueMs(), 101);
});

test('on a link with both a throttle and a delay, the delay starts once the frame has been transmitted', (t) => {
  const network = under({ kind: 'delay', delay: 5 }, { kind: 'throttle', bytesPerSecond: 10_000 });

  submitAll(network, [1, 2]);

  t.deepEqual(
    network.due(100).map(({ dueMs }) => dueMs),
    [15, 25],
  );
});

test('a dropped frame uses no bandwidth, even if the throttle rule was installed first', (t) => {
  const network = createNetwork();
  network.install({ effect: { kind: 'throttle', bytesPerSecond: 10_000 } });
  network.install({ effect: { kind: 'drop' }, limit: 5 });

  submitAll(network, [1, 6]);

  t.is(network.nextDueMs(), 10);
  t.deepEqual(arrived(network, 10), [6]);
});
