import test from 'ava';
import { TurnMeter } from '../../src/replica/node/turn-meter.js';

test('turns that save are counted apart, each with the longest and the long ones', (t) => {
  const watch = new TurnMeter();
  t.teardown(() => watch.close());

  watch.note(3, false);
  watch.note(20, true);
  watch.note(5, true);
  watch.note(10, false);

  t.like(watch.take(), {
    saving: { turns: 2, longestMs: 20, longTurns: 1 },
    otherwise: { turns: 2, longestMs: 10, longTurns: 0 },
  });
  t.is(watch.take().otherwise.turns, 0, 'each call tells what is new');
});

test('a save lasts from its first turn to its last, and is reported once', (t) => {
  const watch = new TurnMeter();
  t.teardown(() => watch.close());

  watch.note(20, true);
  const { saved, savingSinceMs } = watch.take();
  watch.note(5, true);
  watch.note(1, false);
  const after = watch.take();

  t.deepEqual(saved, []);
  t.deepEqual(
    after.saved.map(({ beganMs }) => beganMs),
    [savingSinceMs],
  );
  t.true(after.saved.every(({ beganMs, endedMs }) => endedMs - beganMs > 19.9));
  t.is(after.savingSinceMs, undefined);
  t.deepEqual(watch.take().saved, []);
});

test.serial('a turn that saves and blocks the thread is a delay of the saving time', async (t) => {
  const watch = new TurnMeter();
  t.teardown(() => watch.close());

  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 30);
  watch.note(30, true);
  // The timer of the watch was set first, so it fires first.
  await new Promise((resolve) => setTimeout(resolve, 1));

  t.true(watch.take().saving.loopDelayMs.max >= 28);
});
