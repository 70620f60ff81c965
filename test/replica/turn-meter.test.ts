/**
 * Tests `TurnMeter`, which measures how long a node's loop iterations ("turns") take, separately
 * for those that write a snapshot.
 */
import test from 'ava';
import { TurnMeter } from '../../src/replica/node/turn-meter.ts';

test('turns that write a snapshot are counted separately, each group with its longest turn and its number of long turns', (t) => {
  const meter = new TurnMeter();
  t.teardown(() => meter.close());

  meter.record(3, false);
  meter.record(20, true);
  meter.record(5, true);
  meter.record(10, false);

  t.like(meter.take(), {
    saving: { turns: 2, longestMs: 20, longTurns: 1 },
    otherwise: { turns: 2, longestMs: 10, longTurns: 0 },
  });
  t.is(meter.take().otherwise.turns, 0, 'each call tells what is new');
});

test('a snapshot is reported once, with a duration that spans from its first turn to its last', (t) => {
  const meter = new TurnMeter();
  t.teardown(() => meter.close());

  meter.record(20, true);
  const { saved, savingSinceMs } = meter.take();
  meter.record(5, true);
  meter.record(1, false);
  const after = meter.take();

  t.deepEqual(saved, []);
  t.deepEqual(
    after.saved.map(({ beganMs }) => beganMs),
    [savingSinceMs],
  );
  t.true(after.saved.every(({ beganMs, endedMs }) => endedMs - beganMs > 19.9));
  t.is(after.savingSinceMs, undefined);
  t.deepEqual(meter.take().saved, []);
});

test.serial(
  'a snapshot turn that blocks the thread is reported as event loop delay during saving',
  async (t) => {
    const meter = new TurnMeter();
    t.teardown(() => meter.close());

    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 30);
    meter.record(30, true);
    // The meter's timer was set first, so it fires first.
    await new Promise((resolve) => setTimeout(resolve, 1));

    t.true(meter.take().saving.loopDelayMs.max >= 28);
  },
);
