import test from 'ava';
import { Collector } from '../../../src/base/memory/collection.js';
import { ManualClock } from '../../client/manual-clock.js';

const mib = 2 ** 20;

/** A collector in a thread that works for a given share of each second. */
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

test('a busy thread is not stopped for a collection, but collects once when it rests', (t) => {
  const { collector, thread, pass } = setUp();

  collector.collectWhenIdle(200 * mib);
  collector.collectWhenIdle(200 * mib);
  pass(30, 0.5);
  t.is(thread.collections, 0);

  pass(5, 0.01);
  t.deepEqual([thread.collections, thread.clock.timers], [1, 0]);
});

test('a thread that never rests collects after a minute', (t) => {
  const { collector, thread, pass } = setUp();

  collector.collectWhenIdle(200 * mib);
  pass(59, 1);
  t.is(thread.collections, 0);
  pass(1, 1);
  t.deepEqual([thread.collections, thread.clock.timers], [1, 0]);
});

test('small amounts set no timer until they add up', (t) => {
  const { collector, thread, pass } = setUp();

  for (let count = 0; count < 63; count += 1) collector.collectWhenIdle(mib);
  collector.collectNow(0);
  t.deepEqual([thread.collections, thread.clock.timers], [0, 0]);

  collector.collectWhenIdle(mib);
  pass(1, 0);
  t.is(thread.collections, 1);
});

test('memory does not pile up in a busy thread', (t) => {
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
