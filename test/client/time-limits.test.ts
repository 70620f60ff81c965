import test from 'ava';
import { TimeLimits } from '../../src/api/time-limits.js';
import { VirtualTime } from '../../src/lab/sim/virtual-time.js';

test('each limit ends when it is due, unless it was disposed, and then no timer is left', (t) => {
  const time = new VirtualTime();
  const limits = new TimeLimits(time);
  const ends: number[] = [];
  const note = (): void => void ends.push(time.nowMs());

  for (const delayMs of [1_003, 17, 2]) limits.setTimer(delayMs, note);
  limits.setTimer(5_000, note)[Symbol.dispose]();
  while (time.runNext());

  t.deepEqual(ends, [2, 17, 1_003]);
  t.is(time.nowMs(), 1_003);
});

test('disposing all limits ends their timer', (t) => {
  const time = new VirtualTime();
  const limits = new TimeLimits(time);
  limits.setTimer(100, () => t.fail());

  limits[Symbol.dispose]();
  while (time.runNext());

  t.is(time.nowMs(), 0);
});
