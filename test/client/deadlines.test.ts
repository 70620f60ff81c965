/**
 * Tests `Deadlines`, which enforces the timeouts and abort signals of many calls with one timer.
 * Each call has a deadline, which is disposed when the call finishes.
 */
import test from 'ava';
import { Deadlines } from '../../src/api/transactions/deadlines.ts';
import { Interruption } from '../../src/base/time/interruption.ts';
import { VirtualTime } from '../../src/lab/sim/virtual-time.ts';

const never = new Promise(() => undefined);

function arrange() {
  const time = new VirtualTime();
  const closing = new AbortController();
  const deadlines = new Deadlines(time, closing.signal);
  const ends: [limitMs: number, atMs: number][] = [];
  const timedOut = (limitMs: number) => `late ${ends.push([limitMs, time.nowMs()])}`;
  const add = (timeoutMs: number, signal?: AbortSignal) => {
    const interruption = new Interruption();
    const deadline = deadlines.add({ timeoutMs, signal }, interruption, { timedOut });
    return Object.assign(interruption, { [Symbol.dispose]: () => deadline[Symbol.dispose]() });
  };
  return { time, closing, ends, add };
}

test('each deadline fires on time unless it was disposed, and no timer remains afterwards', (t) => {
  const { time, ends, add } = arrange();

  const all = [5_000, 1_003, 6_000, 17, 2, 7_000].map((limitMs) => add(limitMs));
  for (const at of [0, 2, 5, 2]) all[at][Symbol.dispose]();
  add(30);
  while (time.runNext());

  t.deepEqual(
    ends,
    [2, 17, 30, 1_003].map((ms) => [ms, ms]),
  );
  t.is(time.nowMs(), 1_003);
});

test('the timer stops soon after the last timeout is disposed, even with an infinite deadline', (t) => {
  const { time, add } = arrange();

  add(Infinity);
  add(60_000)[Symbol.dispose]();
  while (time.runNext());

  t.is(time.nowMs(), 5);
});

test('closing stops the timer and aborts all deadlines, including later and infinite ones', async (t) => {
  const { time, closing, ends, add } = arrange();
  const races = [add(100).race(never), add(Infinity).race(never)];

  closing.abort('closed');
  races.push(add(100).race(never));
  while (time.runNext());

  t.deepEqual(await Promise.all(races.map((race) => race.catch(String))), Array(3).fill('closed'));
  t.deepEqual([time.nowMs(), ends], [0, []]);
});

test('a deadline keeps its first abort reason, and a disposed deadline ignores signals', async (t) => {
  const { time, closing, ends, add } = arrange();
  const caller = new AbortController();
  const [aborted, disposed] = [add(10, caller.signal), add(10, caller.signal)];
  disposed[Symbol.dispose]();

  caller.abort('aborted');
  while (time.runNext());
  closing.abort('closed');

  t.is(await aborted.race(never).catch(String), 'aborted');
  t.notThrows(() => disposed.throwIfReached());
  t.deepEqual(ends, []);
});
