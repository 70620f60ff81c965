/**
 * Tests when `Collector` forces a garbage collection after it is told that memory has become
 * unused. It prefers to wait until the thread is idle.
 */
import test from 'ava';
import { Collector } from '../../../src/base/memory/collection.ts';
import { ManualClock } from '../../client/manual-clock.ts';

const mib = 2 ** 20;

/** Creates a collector in a fake thread that is busy for a given fraction of each second. */
function setUp({ isTight = false } = {}) {
  const clock = new ManualClock();
  const thread = {
    clock,
    worked: 0,
    collections: 0,
    workedMs: () => thread.worked,
    isAddressSpaceLimited: () => isTight,
    collect: () => void thread.collections++,
  };
  const pass = (seconds: number, share: number): void => {
    for (let second = 0; second < seconds; second += 1) {
      thread.worked += 1_000 * share;
      clock.advance(1_000);
    }
  };
  return { collector: new Collector(thread), thread, pass };
}

test('a collection is postponed while the thread is busy, and runs once when it becomes idle', (t) => {
  const { collector, thread, pass } = setUp();

  collector.collectWhenIdle(200 * mib);
  collector.collectWhenIdle(200 * mib);
  pass(30, 0.5);
  t.is(thread.collections, 0);

  pass(5, 0.01);
  t.deepEqual([thread.collections, thread.clock.timers], [1, 0]);
});

test('a thread that is never idle runs the collection after one minute', (t) => {
  const { collector, thread, pass } = setUp();

  collector.collectWhenIdle(200 * mib);
  pass(59, 1);
  t.is(thread.collections, 0);
  pass(1, 1);
  t.deepEqual([thread.collections, thread.clock.timers], [1, 0]);
});

test('small amounts of garbage schedule no collection until they add up to 64 MiB', (t) => {
  const { collector, thread, pass } = setUp();

  for (let count = 0; count < 63; count += 1) collector.collectWhenIdle(mib);
  collector.collectNow(0);
  t.deepEqual([thread.collections, thread.clock.timers], [0, 0]);

  collector.collectWhenIdle(mib);
  pass(1, 0);
  t.is(thread.collections, 1);
});

test('a large amount of accumulated garbage is collected without waiting for the thread to be idle', (t) => {
  const { collector, thread } = setUp();

  const counts = Array.from({ length: 6 }, () => {
    collector.collectWhenIdle(300 * mib);
    return thread.collections;
  });

  t.deepEqual(counts, [0, 0, 1, 1, 1, 2]);
  t.is(thread.clock.timers, 0);
});

test('with a limited address space, even a small amount of memory is collected immediately', (t) => {
  const { collector, thread } = setUp({ isTight: true });

  collector.collectWhenIdle(1);

  t.deepEqual([thread.collections, thread.clock.timers], [1, 0]);
});
