import test from 'ava';
import { momentOf, monotonicMs, timeOf } from '../../../src/base/time/thread-time.js';

test('a moment of another Node.js is taken as it is, whatever its wall clock shows', (t) => {
  const [atMs, , isOfMachineClock] = momentOf(monotonicMs());

  t.is(timeOf([atMs, 0, isOfMachineClock]), atMs);
});

test('a moment without a wall-clock time is taken as it is', (t) => {
  t.is(timeOf([1_234.5]), 1_234.5);
});

test('a moment of Bun or Deno is found by the wall clock', (t) => {
  const beforeMs = monotonicMs();
  const atMs = timeOf([0, Date.now() - 60_000, false]);
  const afterMs = monotonicMs();

  // `Date.now()` has whole ms, and so has the reading that it is compared with.
  t.true(atMs >= beforeMs - 60_002 && atMs <= afterMs - 59_998, `${[beforeMs, atMs, afterMs]}`);
});

test('a fake Date does not move a moment', (t) => {
  const { now } = Date;
  const beforeMs = now();
  Date.now = () => 0;
  const [, wallMs] = momentOf(monotonicMs());
  Date.now = now;

  t.true(wallMs >= beforeMs - 2 && wallMs <= now() + 2, `${[beforeMs, wallMs]}`);
});
