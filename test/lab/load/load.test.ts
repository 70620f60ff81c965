/**
 * Tests the benchmark's load generator (`runLoad()`), and the check of its writes afterwards
 * (`verifyLoad()`).
 *
 * A closed loop keeps a fixed number of calls in flight, while an open loop starts calls at a fixed
 * rate. A ghost is a write that was rejected but stored anyway. The write record lists the writes
 * that a load made, for `verifyLoad()`. A timeline reports the results for each interval of a run.
 */
import test from 'ava';
import { Prng } from '../../../src/base/prng.ts';
import { clientsOnPool, type LoadPool } from '../../../src/lab/load/clients.ts';
import { customCallOf } from '../../../src/lab/load/custom-workload.ts';
import {
  countLatency,
  emptyLatencies,
  type LatencyCounts,
  summarizeLatencies,
} from '../../../src/lab/load/latency.ts';
import { type LoadReport, runLoad } from '../../../src/lab/load/load.ts';
import type { LoadOptions } from '../../../src/lab/load/load-options.ts';
import {
  countDone,
  countWait,
  emptyTimeline,
  summarizeTimeline,
} from '../../../src/lab/load/timeline.ts';
import { acknowledge, emptyWriteRecord, verifyLoad } from '../../../src/lab/load/write-record.ts';
import { FakeCluster } from '../../client/fake-cluster.ts';
import { type Watched, watch } from '../../client/watch.ts';

type Options = Partial<Omit<LoadOptions, 'store' | 'clock'>>;

function start(cluster: FakeCluster, options: Options): Watched<LoadReport> {
  const { client: store, clock } = cluster;
  return watch(runLoad({ store, clock, prng: new Prng(1), seconds: 0.1, ...options }));
}

/** Advances time by one millisecond per round of messages. A call takes one round. */
async function pass(cluster: FakeCluster, ms: number): Promise<void> {
  for (let passed = 0; passed < ms; passed += 1) {
    cluster.clock.advance(1);
    await cluster.round();
  }
}

async function finish(cluster: FakeCluster, load: Watched<LoadReport>): Promise<LoadReport> {
  for (let rounds = 0; load.value === undefined && rounds < 2_000; rounds += 1) {
    await pass(cluster, 1);
  }
  if (load.value === undefined) throw new Error('the load does not end', { cause: load.error });
  return load.value;
}

function total({ fine, coarse }: LatencyCounts): number {
  return [...fine, ...coarse].reduce((sum, count) => sum + count, 0);
}

async function verify(cluster: FakeCluster, ...reports: readonly LoadReport[]): Promise<unknown> {
  const verification = watch(
    verifyLoad(
      cluster.client,
      reports.map(({ writeRecord }) => writeRecord),
    ),
  );
  await cluster.settle();
  return verification.value;
}

test('a closed loop keeps the configured number of calls in flight, and counts all of them', async (t) => {
  await using cluster = new FakeCluster();
  const pending = new Set<number>();
  const load = start(cluster, { outstanding: 8, keys: 20 });

  await pass(cluster, 10);
  for (let round = 0; round < 80; round += 1) {
    await pass(cluster, 1);
    pending.add(cluster.client.counters.pendingCalls);
  }
  const report = await finish(cluster, load);

  t.deepEqual([...pending], [8]);
  // A round, and so a call, takes a millisecond; the first calls take two.
  t.is(report.operations, 792);
  t.is(total(report.latencies), report.operations);
  t.is(report.seconds, 0.1);
  t.is(report.writeRecord.acknowledged, report.operations);
  t.is(cluster.client.counters.pendingCalls, 0);
});

test('without a random number generator, keys are written in round-robin order until the call count is reached', async (t) => {
  await using cluster = new FakeCluster();
  const { client: store, clock } = cluster;

  const load = watch(runLoad({ store, clock, keys: 10, calls: 25, outstanding: 4 }));
  const { operations, seconds, writeRecord } = await finish(cluster, load);

  t.is(operations, 25);
  t.true(seconds > 0 && seconds < 0.1, `${seconds}`);
  t.deepEqual([...writeRecord.lastSerials], [21, 22, 23, 24, 25, 16, 17, 18, 19, 20]);
});

test('the share of reads matches readRatio @slow', async (t) => {
  await using cluster = new FakeCluster();

  const { operations, writeRecord } = await finish(
    cluster,
    start(cluster, { outstanding: 64, readRatio: 0.25 }),
  );

  const share = 1 - writeRecord.acknowledged / operations;
  t.true(share > 0.22 && share < 0.28, `${share} of reads`);
});

test('every key is written, and values have the size set by valueBytes', async (t) => {
  await using cluster = new FakeCluster();

  const load = start(cluster, { outstanding: 64, keys: 50, valueBytes: 33, keyPrefix: 'k/' });
  const { writeRecord } = await finish(cluster, load);
  const value = watch(cluster.client.get('k/49'));
  await cluster.settle();

  t.true(writeRecord.indexes.every((index) => index > 0));
  t.is((value.value as Uint8Array).length, 33);
});

test('a closed loop records a stall only for the calls that were in flight during it', async (t) => {
  await using cluster = new FakeCluster();
  const load = start(cluster, { outstanding: 4 });
  await pass(cluster, 10);

  for (const node of cluster.nodes) node.isPaused = true;
  await pass(cluster, 50);
  for (const node of cluster.nodes) node.isPaused = false;
  const { latencies } = await finish(cluster, load);

  t.is(
    latencies.fine.slice(40_000).reduce((sum, count) => sum + count, 0),
    4,
  );
});

test('an open loop starts calls at the configured rate', async (t) => {
  await using cluster = new FakeCluster();

  const report = await finish(cluster, start(cluster, { rate: 5_000, outstanding: 100 }));

  t.true(Math.abs(report.operations - 500) < 20, `${report.operations} operations`);
});

test('an open loop measures latency from the time at which a call was due', async (t) => {
  await using cluster = new FakeCluster();
  const load = start(cluster, { rate: 1_000, outstanding: 4 });
  await pass(cluster, 10);

  for (const node of cluster.nodes) node.isPaused = true;
  await pass(cluster, 50);
  for (const node of cluster.nodes) node.isPaused = false;
  const { latencies, operations } = await finish(cluster, load);

  // 50 calls were due during the stall, though only 4 could be made: they waited 1 to 50 ms.
  const slow = latencies.fine.slice(10_000).reduce((sum, count) => sum + count, 0);
  t.true(slow >= 35 && slow <= 56, `${slow} slow calls`);
  t.true(operations >= 95, `${operations} operations`);
});

/** Runs a load while all nodes are paused, until long after its duration has passed. */
async function stalled(cluster: FakeCluster, options: Options): Promise<LoadReport> {
  for (const node of cluster.nodes) node.isPaused = true;
  const load = start(cluster, options);
  await pass(cluster, 200);
  for (const node of cluster.nodes) node.isPaused = false;
  return await finish(cluster, load);
}

test('a load that gets no response within its duration runs until the responses arrive', async (t) => {
  await using cluster = new FakeCluster();

  const { operations, seconds, latencies } = await stalled(cluster, { outstanding: 4 });

  t.is(operations, 4);
  t.true(seconds >= 0.2, `${seconds}`);
  t.true(summarizeLatencies([latencies]).p50 >= 200_000);
});

for (const rate of [1_000, 1_000_000]) {
  test(`a stalled open loop of ${rate} calls per second records latency for the calls that it could not start`, async (t) => {
    await using cluster = new FakeCluster();

    const { operations, latencies } = await stalled(cluster, { rate, outstanding: 4 });

    t.is(operations, 4);
    t.is(total(latencies), rate / 10);
    const { p50 } = summarizeLatencies([latencies]);
    t.true(p50 > 45_000 && p50 < 55_000, `${p50}`);
  });
}

test('the pause between the calls of a slow open loop does not count as latency', async (t) => {
  await using cluster = new FakeCluster();

  const { operations, latencies } = await finish(cluster, start(cluster, { rate: 50 }));

  t.is(operations, 5);
  t.true(summarizeLatencies([latencies]).max <= 2_000);
});

test('with slackMs: 0, which allows no timer lateness, an open loop counts the delay of its own timer as latency', async (t) => {
  const p90Of = async (options: Options): Promise<number> => {
    await using cluster = new FakeCluster();
    const { latencies } = await finish(cluster, start(cluster, { rate: 2_000, ...options }));
    return summarizeLatencies([latencies]).p90;
  };

  t.is((await p90Of({ slackMs: 0 })) - (await p90Of({})), 500);
});

test('a load uses nearly all of 100,000 keys, although it precomputes fewer random keys than that @slow', async (t) => {
  const names = new Set<unknown>();
  const store = { get: async (name: unknown) => void names.add(name) } as LoadOptions['store'];

  await runLoad({ store, prng: new Prng(1), readRatio: 1, keys: 100_000, calls: 400_000 });

  t.true(names.size > 90_000, `${names.size} keys`);
});

test('a load continues when some responses are lost, and verifies without lost or ghost writes', async (t) => {
  await using cluster = new FakeCluster({ client: { requestTimeoutMs: 20 } });
  let writes = 0;
  cluster.reaction = () => {
    writes += 1;
    return writes % 3 === 2 ? 'lose-response' : 'respond';
  };

  const report = await finish(cluster, start(cluster, { outstanding: 1, keys: 4 }));
  cluster.reaction = () => 'respond';

  t.true(report.operations > 0);
  const { acknowledged } = report.writeRecord;
  t.like(await verify(cluster, report), { acknowledged, lost: 0, ghosts: 0, samples: [] });
});

test('verifyLoad() does not report writes with an unknown outcome as lost or as ghosts', async (t) => {
  await using cluster = new FakeCluster({ client: { requestTimeoutMs: 20 } });
  let writes = 0;
  cluster.reaction = () => {
    writes += 1;
    return writes > 10 ? 'lose-response' : 'respond';
  };

  const report = await finish(cluster, start(cluster, { outstanding: 1, keys: 1 }));
  cluster.reaction = () => 'respond';

  t.true((report.errors['RAFT_TIMEOUT'] ?? 0) > 0);
  t.true(report.writeRecord.unknown.length > 0);
  t.like(await verify(cluster, report), { lost: 0, ghosts: 0 });
});

test('verifyLoad() reports a deleted key and a stale value as lost writes', async (t) => {
  await using cluster = new FakeCluster();
  const report = await finish(cluster, start(cluster, { outstanding: 4, keys: 5 }));
  const old = watch(cluster.client.get('key3'));
  await cluster.settle();
  const again = await finish(cluster, start(cluster, { outstanding: 4, keys: 5, loadId: 2 }));
  t.like(await verify(cluster, report, again), { lost: 0 });

  void cluster.client.delete('key1');
  void cluster.client.set('key3', old.value);
  await cluster.settle();

  t.like(await verify(cluster, report, again), {
    acknowledged: report.writeRecord.acknowledged + again.writeRecord.acknowledged,
    lost: 2,
    ghosts: 0,
    samples: ['key1', 'key3'],
  });
});

test('the write record keeps the latest write to a key even if acknowledgments arrive out of order', (t) => {
  const writeRecord = emptyWriteRecord(1, 'key', 1);

  acknowledge(writeRecord, 0, 3, 20);
  acknowledge(writeRecord, 0, 2, 20);
  acknowledge(writeRecord, 0, 4, 10);

  const { indexes, firstSerials, lastSerials, acknowledged } = writeRecord;
  t.deepEqual([indexes[0], firstSerials[0], lastSerials[0], acknowledged], [20, 2, 3, 3]);
});

test('verifyLoad() reports a rejected write that was stored as a ghost', async (t) => {
  await using cluster = new FakeCluster();
  const report = await finish(cluster, start(cluster, { outstanding: 4, keys: 2 }));
  const [serial = 0] = report.writeRecord.lastSerials;

  report.writeRecord.rejected.push(0, serial);

  t.like(await verify(cluster, report), { ghosts: 1, lost: 0, samples: ['key0'] });
});

test('the write records of two loads on the same keys pass verifyLoad() together, but one alone shows lost writes', async (t) => {
  await using cluster = new FakeCluster();
  const loads = [1, 2].map((loadId) => start(cluster, { outstanding: 16, keys: 10, loadId }));

  const reports = [];
  for (const load of loads) reports.push(await finish(cluster, load));

  t.like(await verify(cluster, ...reports), { lost: 0, ghosts: 0 });
  // Checked alone, a load sees the other load's writes as its own writes being lost.
  const [first] = reports;
  const alone = (await verify(cluster, ...(first ? [first] : []))) as { lost: number };
  t.true(alone.lost > 0);
});

test('an abort stops the load early, and the report covers the time until then', async (t) => {
  await using cluster = new FakeCluster();
  const controller = new AbortController();
  const load = start(cluster, {
    outstanding: 4,
    seconds: 60,
    signal: controller.signal,
    onProgress: () => {},
  });
  await pass(cluster, 50);

  controller.abort();
  await pass(cluster, 10);

  t.is(load.value?.seconds, 0.05);
  t.true((load.value?.operations ?? 0) > 150);
  t.is(cluster.clock.timers, 0);
});

test('closing the store stops the load', async (t) => {
  await using cluster = new FakeCluster();
  const load = start(cluster, { outstanding: 4, seconds: 60, rate: 2_000 });
  await pass(cluster, 20);

  await cluster.client.close();
  await pass(cluster, 5);

  t.true((load.value?.errors['RAFT_STOPPED'] ?? 0) > 0);
  t.is(cluster.clock.timers, 0);
});

test('onDone receives the start and end time of every counted call', async (t) => {
  await using cluster = new FakeCluster();
  const told: number[] = [];
  const load = start(cluster, {
    outstanding: 4,
    onDone: (startMs, endMs) => told.push(endMs - startMs),
  });

  const report = await finish(cluster, load);

  t.is(told.length, report.operations);
  const counts = emptyLatencies();
  for (const ms of told) countLatency(counts, ms);
  t.deepEqual(counts, report.latencies);
});

test('onProgress is called four times per second', async (t) => {
  await using cluster = new FakeCluster();
  const told: number[] = [];
  const load = start(cluster, {
    outstanding: 2,
    seconds: 1,
    onProgress: (operations) => told.push(operations),
  });

  await finish(cluster, load);

  // Two calls a millisecond, once the first ones are done.
  t.deepEqual(told, [496, 996, 1_496, 1_996]);
});

test('percentiles are computed over the merged histograms', (t) => {
  const [one, two] = [emptyLatencies(), emptyLatencies()];
  for (let micros = 1; micros <= 1_000; micros += 1) countLatency(one, micros / 1_000);
  for (let count = 0; count < 5; count += 1) countLatency(two, 250.5);
  // Just above 2^32 µs.
  countLatency(two, 4_294_968);

  const latencies = summarizeLatencies([one, two]);

  t.deepEqual(latencies, { p50: 503, p90: 906, p99: 996, p999: 251_000, max: 4_295_000_000 });
  t.deepEqual(summarizeLatencies([emptyLatencies()]), { p50: 0, p90: 0, p99: 0, p999: 0, max: 0 });
});

const badOptions: readonly Options[] = [
  { seconds: 0 },
  { outstanding: 0 },
  { rate: 0 },
  { valueBytes: 7 },
  { keys: 1.5 },
  { readRatio: 1.1 },
  { loadId: -1 },
];
for (const options of badOptions) {
  test(`runLoad() rejects the options ${JSON.stringify(options)}`, async (t) => {
    await using cluster = new FakeCluster();

    const load = start(cluster, options);
    await cluster.settle();

    t.regex(load.summary, /^RAFT_INVALID_OPTION/);
  });
}

for (const outstanding of [2, 1_000]) {
  test(`with ${outstanding} calls in flight, a stall longer than the timeout is recorded for every call that was due`, async (t) => {
    await using cluster = new FakeCluster({ client: { requestTimeoutMs: 20 } });

    const report = await stalled(cluster, { rate: 1_000, outstanding, hasTimeline: true });

    t.is(report.operations, 0);
    t.is(total(report.latencies), 100);
    const [first, second] = summarizeTimeline([report.timeline]);
    t.is(first.due + second.due, 100);
    t.true(first.latencyMicros.p50 >= 20_000 && second.failed > 0);
  });
}

test("a timeline counts a call's latency in the interval when it was due, and its throughput in the interval when it completed", (t) => {
  const threads = [1_000, 2_000].map((startMs) => {
    const counts = emptyTimeline(startMs, 0.15);
    countWait(counts, startMs + 10, startMs + 110, 1);
    countDone(counts, 'succeeded', startMs + 110);
    countDone(counts, 'succeeded', startMs + 150);
    return counts;
  });

  const steps = summarizeTimeline(threads);

  t.deepEqual(
    steps.map(({ due, opsPerSecond }) => `${due} ${opsPerSecond}`),
    ['2 0', '0 0', '0 40'],
  );
  t.true(steps[0].latencyMicros.p50 >= 100_000 && steps[0].latencyMicros.max <= 102_000);
});

test('with the zipf option, keys are chosen in proportion to 1 / rank', async (t) => {
  const drawn = { key0: 0, key1: 0, key2: 0 };
  const customCall = async (key: string) => drawn[key]++;

  await runLoad({
    store: undefined,
    customCall,
    prng: new Prng(1),
    keys: 3,
    zipf: 1,
    calls: 5_500,
  });

  t.deepEqual(
    Object.values(drawn).map((times) => Math.round(times / 250)),
    [12, 6, 4],
  );
});

test('a custom workload that never waits can still be aborted by a timer, and gets a unique id per call @slow', async (t) => {
  const ids = new Set();
  const caller = { store: {}, prng: new Prng(1), loadId: 1 };
  const customCall = customCallOf(async (_, { id }) => ids.add(id), caller);

  const report = await runLoad({
    ...caller,
    customCall,
    calls: 1e6,
    signal: AbortSignal.timeout(1),
  });

  t.true(report.operations < 1e6 && ids.size >= report.operations);
});

test('an open loop starts an overdue call as soon as another finishes, without waiting for its next tick', async (t) => {
  await using cluster = new FakeCluster();
  const load = start(cluster, { rate: 3_000, outstanding: 1, customCall: async () => {} });

  const { operations } = await finish(cluster, load);

  t.true(operations >= 297 && operations <= 300, `${operations} operations`);
});

test('clients that share a rate are staggered evenly, and together do not exceed it', async (t) => {
  await using cluster = new FakeCluster();
  const { clock } = cluster;
  const [times, startMs] = [[], clock.nowMs()];
  const customCall = async () => times.push(clock.nowMs() - startMs);
  const run = ({ load }) => runLoad({ ...load, clock, customCall });
  const pool = { options: { maxThreads: 4 }, run } as unknown as LoadPool;
  const [size, context] = [
    { outstanding: 4, rate: 50 },
    { seed: 1, signal: undefined },
  ];

  void clientsOnPool(pool, { port: async () => undefined }, size, context)(0.1);
  await cluster.round();
  await pass(cluster, 110);

  t.deepEqual(times, [0, 20, 40, 60, 80]);
});
