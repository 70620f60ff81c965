/**
 * Tests how the load generator measures downtime, which is the longest period in which writes were
 * attempted but none succeeded. `WriteGaps` records the waits of one client, and `downtimeOf()`
 * combines those of all clients.
 */
import test from 'ava';
import * as fc from 'fast-check';
import { Prng } from '../../../src/base/prng.ts';
import { nextTurn } from '../../../src/base/time/clock.ts';
import { type Downtime, downtimeOf, WriteGaps } from '../../../src/lab/load/downtime.ts';
import { summarizeLatencies } from '../../../src/lab/load/latency.ts';
import { runLoad } from '../../../src/lab/load/load.ts';
import type { CustomCall } from '../../../src/lab/load/load-options.ts';
import { ManualClock } from '../../client/manual-clock.ts';
import { propertySeed } from '../../support/seeds.ts';

interface Write {
  readonly startMs: number;
  readonly takesMs: number;
  readonly outcome: 'succeeded' | 'failed';
}

/** Writes that end later are still pending when the load is interrupted. */
const endMs = 60;

function gapsOf(writes: readonly Write[]) {
  const gaps = new WriteGaps();
  for (let nowMs = 0; nowMs <= endMs; nowMs += 1) {
    for (const { startMs, takesMs, outcome } of writes) {
      if (startMs === nowMs) gaps.started(nowMs);
      if (startMs + takesMs === nowMs) gaps[outcome](nowMs);
    }
  }
  return gaps.finish(endMs);
}

/** Computes the downtime by examining the writes of all clients at every millisecond. */
function model(writes: readonly Write[]): Downtime | undefined {
  let ms = 0;
  let downSinceMs: number | undefined;
  for (let nowMs = 1; nowMs <= endMs; nowMs += 1) {
    const waiting = writes.filter(
      (one) => one.startMs < nowMs && nowMs <= one.startMs + one.takesMs,
    );
    if (waiting.length === 0) continue;
    downSinceMs ??= nowMs - 1;
    ms = Math.max(ms, nowMs - downSinceMs);
    const ended = waiting.filter((one) => one.startMs + one.takesMs === nowMs);
    if (ended.some((one) => one.outcome === 'succeeded')) downSinceMs = undefined;
  }
  return writes.length === 0 ? undefined : { ms, isLowerBound: downSinceMs !== undefined };
}

test('downtimeOf() agrees with a simple model on random writes from several clients', async (t) => {
  const write = fc.record<Write>({
    startMs: fc.nat(endMs - 10),
    takesMs: fc.integer({ min: 1, max: 20 }),
    outcome: fc.constantFrom('succeeded', 'failed'),
  });
  const histories = fc.array(fc.array(write, { maxLength: 6 }), { maxLength: 3 });

  await fc.assert(
    fc.property(histories, (clients) =>
      t.deepEqual(downtimeOf(clients.map(gapsOf)), model(clients.flat())),
    ),
    { seed: propertySeed(), numRuns: 500 },
  );
});

test('WriteGaps merges consecutive writes, so its size does not grow with the throughput', (t) => {
  const gaps = new WriteGaps();

  for (let call = 0; call < 2_000; call += 1) {
    gaps.started(call / 10);
    gaps[call < 1_000 ? 'succeeded' : 'failed']((call + 0.5) / 10);
  }

  t.deepEqual(
    gaps.finish(200).map(({ waits }) => waits.length),
    [1, 1],
  );
});

for (const rate of [100, 1_000]) {
  test(`at ${rate} calls per second, reads and idle time do not affect the downtime`, async (t) => {
    const clock = new ManualClock();
    const customCall: CustomCall = (_key, _value, isRead) =>
      new Promise<void>((resolve) => void clock.setTimer(isRead ? 1 : 7, resolve));
    const size = { rate, readRatio: 0.5, seconds: 0.1, hasTimeline: true };

    const load = runLoad({ ...size, store: undefined, clock, customCall, prng: new Prng(1) });
    for (let passedMs = 0; passedMs < 120; passedMs += 1) {
      clock.advance(1);
      await nextTurn();
    }

    const { writeGaps, readLatencies, writeLatencies, latencies } = await load;
    t.deepEqual(downtimeOf([writeGaps]), { ms: 7, isLowerBound: false });
    t.is(summarizeLatencies([readLatencies]).max, 1_000);
    t.is(summarizeLatencies([writeLatencies]).p50, 7_000);
    t.is(latencies.fine[1_000] + latencies.fine[7_000], rate / 10);
  });
}
