/**
 * Tests converting a timestamp from another thread or process to the local monotonic clock. Such a
 * timestamp (a "moment") contains a monotonic time, a wall-clock time, and a flag that tells
 * whether the monotonic clock is shared by the whole machine.
 */
import test from 'ava';
import { momentOf, monotonicMs, timeOf } from '../../../src/base/time/thread-time.ts';

test('a timestamp from Node.js keeps its monotonic time, regardless of its wall-clock time', (t) => {
  const [atMs, , isOfMachineClock] = momentOf(monotonicMs());

  t.is(timeOf([atMs, 0, isOfMachineClock]), atMs);
});

test('a timestamp without a wall-clock time keeps its monotonic time', (t) => {
  t.is(timeOf([1_234.5]), 1_234.5);
});

test('a timestamp from Bun or Deno is converted using its wall-clock time', (t) => {
  const beforeMs = monotonicMs();
  const atMs = timeOf([0, Date.now() - 60_000, false]);
  const afterMs = monotonicMs();

  // Allow 2 ms, because both wall-clock readings are rounded to milliseconds.
  t.true(atMs >= beforeMs - 60_002 && atMs <= afterMs - 59_998, `${[beforeMs, atMs, afterMs]}`);
});

test('mocking Date.now() does not affect the wall-clock time in a timestamp', (t) => {
  const { now } = Date;
  const beforeMs = now();
  Date.now = () => 0;
  const [, wallMs] = momentOf(monotonicMs());
  Date.now = now;

  t.true(wallMs >= beforeMs - 2 && wallMs <= now() + 2, `${[beforeMs, wallMs]}`);
});
