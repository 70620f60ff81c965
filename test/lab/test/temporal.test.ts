/** Tests programs that use `Temporal` together with a store, a cache and a queue in `simulate()`. */
import test from 'ava';
import { openCache } from '../../../src/features/cache/index.ts';
import { openQueue } from '../../../src/features/queue/index.ts';
import { FaultDurations } from '../../../src/lab/test/faults/fault-durations.ts';
import { compareResponses, responseOf } from '../../../src/lab/test/machines/compare.ts';
import { outline } from '../../protocol/values.ts';
import { byHand } from './programs.ts';

const instant = Temporal.Instant.from('2027-03-01T10:00:00.123456789Z');
const zoned = instant.toZonedDateTimeISO('Asia/Kathmandu');
const duration = Temporal.Duration.from({ seconds: 5 });
const date = zoned.toPlainDate();
const values = [
  ...[instant, zoned, duration, zoned.toPlainDateTime(), zoned.toPlainTime()],
  ...[date, date.toPlainYearMonth(), date.toPlainMonthDay()],
];
const once = { seeds: 1 };

test("Temporal.Now follows a client's skewed clock", async (t) => {
  await byHand(async (sim) => {
    await sim.run('a', () => {});
    sim.skewClock('a', 60_000);

    const [temporalMs, dateMs] = await sim.run('a', () => [
      Temporal.Now.instant().epochMilliseconds,
      Date.now(),
    ]);

    t.is(temporalMs, dateMs);
    t.true(temporalMs > Date.now() + 59_000);
  }, once);
});

test('the default codec stores every Temporal type in a simulation', async (t) => {
  await byHand(async ({ cluster }) => {
    const stored = [...values, Temporal.Now.instant()];
    await cluster.set('key', stored);

    t.deepEqual(outline(await cluster.get('key')), outline(stored));
  }, once);
});

test('with the JSON codec, keys and jobs hold Temporal values as ISO 8601 strings, but a cache keeps them', async (t) => {
  const strings = values.map(String);
  await byHand(
    async ({ cluster }) => {
      await cluster.set('key', values);
      t.deepEqual(await cluster.get('key'), strings);

      const cache = await openCache(cluster, 'cache', { bytesMax: 2 ** 20 });
      await cache.set('key', values);
      t.deepEqual(outline(await cache.get('key')), outline(values));

      const queue = await openQueue(cluster, 'queue');
      const { id } = await queue.add(values);
      t.deepEqual((await queue.job(id)).data, strings);
    },
    { ...once, codec: 'json' },
  );
});

test('a Temporal value is rejected in place of milliseconds or options', async (t) => {
  await byHand(async (sim) => {
    const { cluster } = sim;
    const queue = await openQueue(cluster, 'queue');
    const cache = await openCache(cluster, 'cache', { bytesMax: 2 ** 20 });
    await sim.run('a', () => {});
    for (const value of [duration, instant]) {
      for (const call of [
        () => cluster.set('key', 1, { ttlMs: value }),
        () => cluster.set('key', 1, value),
        () => cluster.get('key', { timeoutMs: value }),
        () => cluster.lock('lock', { ttlMs: value }),
        () => cache.set('key', 1, { ttlMs: value }),
        () => queue.add(1, { delayMs: value }),
        () => sim.skewClock('a', value),
        () => sim.pause('a', { forMs: value }),
      ]) {
        const error = { code: 'RAFT_INVALID_OPTION', message: /Temporal\.\w+.*; expected / };
        await t.throwsAsync(async () => call(), error, String(call));
      }
    }
  }, once);
});

test('a Temporal value or its string counts as a deadline that a long pause can outlast', (t) => {
  const wallClockMs = () => instant.epochMilliseconds - 60_000;
  const isDeadline = (until: unknown): boolean =>
    new FaultDurations({ requestTimeoutMs: 1, wallClockMs }).recordDeadlines({ until });

  for (const value of values) {
    const isExactTime = value === instant || value === zoned;
    t.deepEqual([value, String(value)].map(isDeadline), [isExactTime, isExactTime], String(value));
  }
});

test('the results of two nodes count as different if they differ only in a Temporal value', (t) => {
  for (const wrap of [(at) => at, (at) => ({ list: [at] }), (at) => new Map([[1, at]])]) {
    const [one, other] = [1n, 2n].map((ns) => responseOf(() => wrap(new Temporal.Instant(ns))));

    t.is(compareResponses(one, other), 'different');
  }
});
