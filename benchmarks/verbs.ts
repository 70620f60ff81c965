/**
 * `balsa bench verbs` measures the store's operations other than `set`, each on a fresh three-node
 * cluster in memory:
 *
 * - `reads`: `peek` (a synchronous read from shared memory) and `get`, with and without concurrent
 *   writes.
 * - `transactions`: many concurrent transactions that contend for the same two keys.
 * - `ranges`: a scan of a tenth of the keys, and the memory overhead per key.
 * - `watches`: the delay from a write until all watchers have received the change.
 */
import { Worker } from 'node:worker_threads';
import { openGuest } from '../src/actor/guest.ts';
import type { Transaction } from '../src/api/store.ts';
import { isRaftError } from '../src/base/errors.ts';
import { count, micros } from '../src/base/format/figures.ts';
import { spreadOf } from '../src/base/format/spread.ts';
import { integer } from '../src/base/options/options.ts';
import { setting } from '../src/base/options/setting.ts';
import { systemClock } from '../src/base/time/clock.ts';
import { moduleFile } from '../src/built-file.ts';
import type { Cluster } from '../src/cluster/cluster.ts';
import { clientsOnPool, openLoadPool } from '../src/lab/load/clients.ts';
import { writeKeys } from '../src/lab/load/load.ts';
import { type Benchmark, benchmark, type Context } from './harness/benchmark.ts';
import * as settings from './harness/settings.ts';
import { Subject } from './harness/subject.ts';
import { measureRoundTrip } from './mailbox.ts';

/** One row of the result table. */
interface Figure {
  readonly what: string;
  /** The measured time in µs. */
  readonly micros?: number;
  /** `micros` divided by the round-trip time of a message to another thread. */
  readonly roundTrips?: number;
  readonly bytes?: number;
}

const readKeys = 10_000;
/** The writes per second that another thread makes while this one reads. */
const rate = 300_000;
const transfers = 200;
const watchers = 100;
/**
 * The maximum number of untimed changes before the watch measurement, enough for the JIT compiler
 * to warm up.
 */
const warmUpChanges = 5_000;

export const verbs: Benchmark = benchmark({
  name: 'verbs',
  summary: 'measure reads, transactions, ranges and watches',
  question:
    'What do reads, transactions, ranges and watches cost, and how much memory does a key use?',
  method:
    'This benchmark uses a three-node cluster in memory. ' +
    `Reads are sequential, over ${count(readKeys)} ` +
    'keys. The range scan covers a tenth of all keys, and `longest turn` is the longest ' +
    'time that a node was blocked during it. Watch latency is the time from a `set` call ' +
    `in another thread until ${watchers} watchers have received the change, one change at ` +
    'a time. `round trips` expresses it in message round trips between two threads. All ' +
    'times except the longest turn are medians. The memory per key is the overhead on one ' +
    'node, excluding the key and value themselves.',
  options: {
    seconds: { ...settings.seconds, default: 2 },
    keys: setting(
      'number of keys for the range and memory measurements',
      integer({ min: 1_000, max: 2_000_000, default: 1_000_000 }),
    ),
  },
  examples: { '3 nodes in memory': '' },
  tiny: '--seconds 0.1 --keys 1000',
  run: async ({ seconds, keys }, context) => {
    const figures: Figure[] = [];
    for (const [at, measure] of [reads, transactions, ranges, watches].entries()) {
      context.reportProgress(at / 4, measure.name);
      using subject = new Subject({}, context);
      await using cluster = await subject.open({ name: `verbs ${at}` });
      const own = { seconds, keys, context: { ...context, signal: subject.signal } };
      figures.push(...(await measure(cluster, own)));
    }
    return { figures };
  },
  rows: ({ figures }) => figures,
  columns: [
    { head: 'measurement', of: ({ what }) => what },
    { head: 'time', show: micros, of: (figure) => figure.micros },
    { head: 'round trips', digits: 1, of: ({ roundTrips }) => roundTrips },
    { head: 'bytes', of: ({ bytes }) => bytes },
  ],
});

interface Size {
  readonly seconds: number;
  readonly keys: number;
  readonly context: Context;
}

async function reads(cluster: Cluster, { seconds, context }: Size): Promise<Figure[]> {
  const { signal } = context;
  await writeKeys({ store: cluster, keys: readKeys, calls: readKeys, signal });
  const both = async (beside: string): Promise<Figure[]> => [
    {
      what: `peek${beside}`,
      micros: await timeReads(seconds / 4, (key) => peekOrGet(cluster, key)),
    },
    {
      what: `await get${beside}`,
      micros: await timeReads(seconds / 4, (key) => cluster.get(key)),
    },
  ];
  // The first run only warms up the JIT compiler.
  await both('');
  const alone = await both('');
  const pool = openLoadPool(1);
  try {
    const ending = new AbortController();
    const size = { outstanding: 1_024, keys: readKeys, rate };
    const ends = AbortSignal.any([signal, ending.signal]);
    const load = clientsOnPool(pool, cluster, size, { ...context, signal: ends })(3_600).catch(
      () => {},
    );
    await cluster.waitForApplied((cluster.status().nodes[0]?.commitIndex ?? 0) + 100, { signal });
    const beside = await both(`, while another thread sets ${count(rate)} keys a second`);
    ending.abort();
    await load;
    signal.throwIfAborted();
    return [...alone, ...beside];
  } finally {
    await pool.destroy();
  }
}

/**
 * Reads a key as an application would: with `peek`, falling back to `get` when the leader must be
 * queried, as during an election.
 */
function peekOrGet(cluster: Cluster, key: string): unknown {
  try {
    return cluster.peek(key);
  } catch (error) {
    if (isRaftError(error, 'RAFT_TRY_GET')) return cluster.get(key);
    throw error;
  }
}

/**
 * Returns the time per read in µs, as the median over repeated passes through all keys. Each pass
 * is timed as a whole, because reading the clock costs as much as reading a key.
 */
async function timeReads(seconds: number, read: (key: string) => unknown): Promise<number> {
  const names = Array.from({ length: readKeys }, (_, at) => `key${at}`);
  const times: number[] = [];
  const endMs = systemClock.nowMs() + 1_000 * seconds;
  for (let beganMs = systemClock.nowMs(); beganMs < endMs;) {
    for (const name of names) {
      const value = read(name);
      if (value instanceof Promise) await value;
    }
    const nowMs = systemClock.nowMs();
    times.push((1_000 * (nowMs - beganMs)) / readKeys);
    beganMs = nowMs;
  }
  return spreadOf(times).median;
}

async function transactions(cluster: Cluster, { seconds, context }: Size): Promise<Figure[]> {
  await cluster.setMany([
    ['a', transfers],
    ['b', 0],
  ]);
  const move = async (tx: Transaction): Promise<void> => {
    const [a = 0, b = 0] = [await tx.get<number>('a'), await tx.get<number>('b')];
    tx.set('a', a - 1);
    tx.set('b', b + 1);
  };
  // The last transfer waits for all others, which exceeds the default timeout on a busy computer.
  const transfer = (): Promise<void> => cluster.transaction(move, { timeoutMs: 120_000 });
  const times: number[] = [];
  for (let left = Math.ceil(30 * seconds); left > 0; left -= 1) {
    context.signal.throwIfAborted();
    const beganMs = systemClock.nowMs();
    await Promise.all(Array.from({ length: transfers }, transfer));
    times.push(systemClock.nowMs() - beganMs);
  }
  const what = `${transfers} transfers at once between two keys`;
  // The first half only warms up the JIT compiler.
  const { median } = spreadOf(times.slice(times.length >> 1));
  return [{ what, micros: 1_000 * median }];
}

async function ranges(cluster: Cluster, { keys, context }: Size): Promise<Figure[]> {
  const { signal } = context;
  const before = await memoryOf(cluster);
  const valueBytes = 8;
  for (let part = 0; part < 10; part += 1) {
    const calls = Math.floor(keys / 10);
    const load = { keyPrefix: `${part}/`, keys: calls, calls, valueBytes, loadId: part + 1 };
    await writeKeys({ store: cluster, signal, ...load });
  }
  const total = await cluster.count();
  const textBytes = `0/${Math.floor(keys / 10) - 1}`.length + valueBytes;
  const perKey = ((await memoryOf(cluster)) - before) / total - textBytes;
  const nodes = cluster.options.nodes;
  const times: number[] = [];
  for (const node of nodes) await cluster.turns(node);
  for (let part = 0; part < 10; part += 1) {
    const beganMs = systemClock.nowMs();
    let found = 0;
    for await (const _ of cluster.entries({ prefix: `${part}/` })) found += 1;
    if (found * 10 !== total)
      throw new Error(
        `A range scan of the prefix '${part}/' returned ${found} of ${total} keys, but should ` +
          'have returned a tenth of them.',
      );
    times.push(systemClock.nowMs() - beganMs);
  }
  const turns = await Promise.all(nodes.map((node) => cluster.turns(node)));
  const longest = Math.max(
    ...turns.flatMap(({ saving, otherwise }) => [saving.longestMs, otherwise.longestMs]),
  );
  const range = `entries of ${count(total / 10)} keys out of ${count(total)}`;
  return [
    { what: range, micros: 1_000 * spreadOf(times).median },
    { what: 'longest turn of a node meanwhile', micros: 1_000 * longest },
    { what: 'memory for each small key', bytes: perKey },
  ];
}

/**
 * Returns the size in bytes of the shared memory that holds a node's keys and values, taking the
 * largest node.
 */
async function memoryOf(cluster: Cluster): Promise<number> {
  let stores: readonly SharedArrayBuffer[] = [];
  // Every `Guest` actor that connects to a cluster receives the nodes' shared memory buffers.
  const guest = await openGuest((await cluster.port()).guest, ({ data }) => {
    stores = (data as { memories: SharedArrayBuffer[] }).memories;
    return { turn: () => false };
  });
  await guest.close();
  return Math.max(...stores.map(({ byteLength }) => byteLength));
}

/**
 * Returns the source of a worker thread that writes the current time to the watched key whenever
 * the shared counter `turns` is incremented.
 */
const writer = (name: string): string => `
  import { workerData as turns } from 'node:worker_threads';
  const { connect } = await import(${JSON.stringify(moduleFile('src/index').href)});
  const store = await connect(${JSON.stringify({ name })});
  setInterval(() => {}, 1_000);
  for (let done = 0; ; done += 1) {
    while (Atomics.load(turns, 0) === done) await Atomics.waitAsync(turns, 0, done).value;
    await store.set('watched', process.hrtime.bigint());
  }`;

async function watches(cluster: Cluster, { seconds, context }: Size): Promise<Figure[]> {
  const { signal } = context;
  const { p50: roundTripMicros } = await measureRoundTrip(seconds / 2, signal);
  const turns = new Int32Array(new SharedArrayBuffer(4));
  const source = writer(`${cluster.options.name}`);
  const thread = new Worker(new URL(`data:text/javascript,${encodeURIComponent(source)}`), {
    workerData: turns,
  });
  try {
    const many = Array.from({ length: watchers }, () => cluster.watch<bigint>('watched'));
    const change = async (): Promise<number> => {
      signal.throwIfAborted();
      const all = Promise.all(many.map((watch) => watch.next()));
      Atomics.add(turns, 0, 1);
      Atomics.notify(turns, 0);
      const [first] = await all;
      const setAt = first?.value?.changes[0]?.value ?? 0n;
      return Number(process.hrtime.bigint() - setAt) / 1_000;
    };
    for (let left = Math.min(warmUpChanges, 2_500 * seconds); left > 0; left -= 1) await change();
    const times: number[] = [];
    for (const endMs = systemClock.nowMs() + 1_000 * seconds; systemClock.nowMs() < endMs;) {
      times.push(await change());
    }
    const { median } = spreadOf(times);
    const what = `until ${watchers} watchers have a change`;
    return [{ what, micros: median, roundTrips: median / roundTripMicros }];
  } finally {
    await thread.terminate();
  }
}
