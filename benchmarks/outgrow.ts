/**
 * `balsa bench outgrow` measures the overhead of balsa's etcd engine, compared with a bare gRPC
 * client that makes the same writes.
 *
 * An application that outgrows the embedded cluster can use the same `Store` API on a real etcd.
 * This benchmark starts three local etcd members and measures writes with 1 and with 64 calls in
 * flight, and the first write of a new store. It then measures the throughput of a watch, and checks that the revisions it delivers are
 * consecutive and have the expected number of changes.
 */
import type { Store } from '../src/api/store.ts';
import { count, micros } from '../src/base/format/figures.ts';
import { spreadOf } from '../src/base/format/spread.ts';
import { integer } from '../src/base/options/options.ts';
import { setting, type ValuesOf } from '../src/base/options/setting.ts';
import { systemClock } from '../src/base/time/clock.ts';
import { loadGrpc } from '../src/etcd/connection/grpc.ts';
import { methods } from '../src/etcd/protobuf/messages.ts';
import { encode } from '../src/etcd/protobuf/wire.ts';
import { openEtcdStore } from '../src/etcd/store.ts';
import {
  countLatency,
  emptyLatencies,
  type LatencyCounts,
  type LatencyMicros,
  summarizeLatencies,
} from '../src/lab/load/latency.ts';
import { ScratchDirectory } from '../src/lab/measure/scratch-directory.ts';
import { type Benchmark, benchmark, type Context } from './harness/benchmark.ts';
import { EtcdMembers, etcdVersion } from './harness/etcd/etcd-members.ts';
import * as settings from './harness/settings.ts';

const options = {
  valueBytes: settings.valueBytes,
  dataDir: settings.dataDir,
  seconds: { ...settings.seconds, help: 'seconds to measure each client, per load', default: 5 },
  events: setting(
    'number of changes for the watch to receive, 100 per revision',
    integer({ min: 100, max: 1_000_000, default: 100_000 }),
  ),
};

/** One row of the result table. */
interface Figure {
  readonly what: string;
  readonly client: string;
  readonly perSecond: number;
  readonly latencyMicros?: LatencyMicros;
  /**
   * `speedRatio` and `p50Ratio` are the throughput and the median latency, divided by those of the
   * load's first client.
   */
  readonly speedRatio?: number;
  readonly p50Ratio?: number;
}

export const outgrow: Benchmark = benchmark({
  name: 'outgrow',
  summary: "measure the store's overhead on etcd",
  question: 'How much overhead does the store add on etcd, compared with a bare client?',
  method:
    "This benchmark starts three etcd members on this machine. balsa's store and a bare " +
    '`@grpc/grpc-js` client alternately write to 1,024 keys. By default, each write of the ' +
    'store has an idempotency key, which `exactlyOnce: false` turns off. Writes to a single key must stay in order, so they are sent one ' +
    "at a time. The ratios are the store's results divided by those of the bare client. " +
    'A short session opens a store, writes one key and closes the store. Its ratios compare ' +
    'the default with `exactlyOnce: false`. ' +
    'Finally, a watch receives many changes, and the run fails if one is missing or out of ' +
    'order. The benchmark is skipped if etcd is not installed.',
  options,
  examples: { "with etcd's data in memory (Linux)": '--data-dir /dev/shm' },
  tiny: '--seconds 0.1 --events 200',
  run,
  rows: ({ figures }: { readonly figures: readonly Figure[] }) => figures,
  columns: [
    { head: 'load', of: ({ what }) => what },
    { head: 'client', of: ({ client }) => client },
    { head: 'operations/s', of: ({ perSecond }) => perSecond, hasRange: true },
    { head: 'p50', show: micros, of: ({ latencyMicros }) => latencyMicros?.p50 },
    { head: 'p99', show: micros, of: ({ latencyMicros }) => latencyMicros?.p99 },
    { head: 'speed ratio', digits: 2, of: ({ speedRatio }) => speedRatio },
    { head: 'p50 ratio', digits: 2, of: ({ p50Ratio }) => p50Ratio },
  ],
});

async function run({ dataDir, ...load }: ValuesOf<typeof options>, context: Context) {
  const version = await etcdVersion();
  if (version === undefined) {
    const skipped = 'etcd is not installed. On Debian, run "apt-get install etcd-server".';
    return { skipped, figures: [] };
  }
  using directory = new ScratchDirectory(dataDir);
  const { signal } = context;
  await using members = await EtcdMembers.start({ size: 3, directory: directory.path, signal });
  const runContext = { ...context, signal: AbortSignal.any([signal, members.signal]) };
  return { figures: await measure(members, load, runContext), etcd: { version } };
}

type Load = Omit<ValuesOf<typeof options>, 'dataDir'>;
type Put = () => Promise<unknown>;

/** There are many short rounds, because the machine may be busy with other work at times. */
const rounds = 20;
const plainClient = 'store, exactlyOnce: false';

/** One load, and the clients that are measured under it. */
interface Comparison {
  readonly what: string;
  readonly outstanding: number;
  readonly puts: Readonly<Record<string, Put>>;
}

async function measure(members: EtcdMembers, load: Load, context: Context): Promise<Figure[]> {
  const value = Buffer.alloc(load.valueBytes, 'x');
  const url = `etcd://${members.addresses.join()}`;
  const grpc = await loadGrpc();
  const { port } = await members.leader();
  const bare = new grpc.Client(`127.0.0.1:${port}`, grpc.credentials.createInsecure());
  await using store = await openEtcdStore(url, { codec: 'bytes' });
  await using plain = await openEtcdStore(url, { codec: 'bytes', exactlyOnce: false });
  const [path] = methods.put;
  const asIs = (bytes: Buffer): Buffer => bytes;
  let count = 0;
  const nextKey = (): string => {
    count += 1;
    return `key/${count % 1_024}`;
  };
  const puts: Readonly<Record<string, Put>> = {
    'bare grpc-js': () =>
      new Promise((resolve, reject) => {
        const bytes = encode('PutRequest', { key: Buffer.from(nextKey()), value });
        bare.makeUnaryRequest(path, asIs, asIs, bytes, (error, response) => {
          if (error) reject(error);
          else resolve(response);
        });
      }),
    store: () => store.set(nextKey(), value),
    [plainClient]: () => plain.set(nextKey(), value),
  };
  const session = (exactlyOnce: boolean) => async (): Promise<void> => {
    await using brief = await openEtcdStore(url, { codec: 'bytes', exactlyOnce });
    await brief.set(nextKey(), value);
  };
  const oneKey = { 'store, one key': () => store.set('key', value) };
  const loads: readonly Comparison[] = [
    { what: 'one set at a time', outstanding: 1, puts },
    { what: '64 sets at a time', outstanding: 64, puts: { ...puts, ...oneKey } },
    {
      what: 'open, set and close',
      outstanding: 1,
      puts: { [plainClient]: session(false), store: session(true) },
    },
  ];
  try {
    const figures: Figure[] = [];
    for (const [at, comparison] of loads.entries()) {
      const reportProgress = (part: number, what: string): void =>
        context.reportProgress((0.9 * (at + part)) / loads.length, what);
      figures.push(...(await compare(comparison, load.seconds, { ...context, reportProgress })));
    }
    context.reportProgress(0.9, 'watching');
    return [...figures, await watch(store, load.events, context.signal)];
  } finally {
    bare.close();
  }
}

/** A client's write function and its results, with one array element per measurement window. */
interface Score {
  readonly put: Put;
  readonly latencies: LatencyCounts[];
  readonly speeds: number[];
}

/**
 * Measures each client with `outstanding` writes in flight. The first client is the reference for
 * the ratios. The clients alternate in short windows, because the speed of the machine varies over
 * time.
 */
async function compare(
  { what, outstanding, puts }: Comparison,
  seconds: number,
  { signal, reportProgress }: Context,
): Promise<Figure[]> {
  const scores = Object.entries(puts).map(([client, put]) => {
    return { client, put, latencies: [] as LatencyCounts[], speeds: [] as number[] };
  });
  const warmUp = { latencies: [], speeds: [] };
  for (const { put } of scores)
    await measureWindow({ put, ...warmUp }, outstanding, seconds / 2, signal);
  for (let round = 0; round < rounds; round += 1) {
    reportProgress(round / rounds, what);
    for (const score of scores) await measureWindow(score, outstanding, seconds / rounds, signal);
  }
  const figures = scores.map(({ client, latencies, speeds }) => {
    const perSecond = spreadOf(speeds).median;
    return { client, perSecond, latencyMicros: summarizeLatencies(latencies) };
  });
  const [bare] = figures;
  return figures.map((figure) => {
    if (bare === undefined || figure === bare) return { what, ...figure };
    const p50Ratio = figure.latencyMicros.p50 / bare.latencyMicros.p50;
    return { what, ...figure, speedRatio: figure.perSecond / bare.perSecond, p50Ratio };
  });
}

/**
 * Keeps `outstanding` writes in flight for `seconds`, and appends the results to the client's
 * `Score`.
 */
async function measureWindow(
  { put, latencies, speeds }: Score,
  outstanding: number,
  seconds: number,
  signal: AbortSignal,
): Promise<void> {
  const counts = emptyLatencies();
  const beganMs = systemClock.nowMs();
  const endMs = beganMs + 1_000 * seconds;
  let writes = 0;
  const caller = async (): Promise<void> => {
    for (let nowMs = beganMs; nowMs < endMs;) {
      signal.throwIfAborted();
      await put();
      const respondedMs = systemClock.nowMs();
      countLatency(counts, respondedMs - nowMs);
      writes += 1;
      nowMs = respondedMs;
    }
  };
  await Promise.all(Array.from({ length: outstanding }, caller));
  latencies.push(counts);
  speeds.push((1_000 * writes) / (systemClock.nowMs() - beganMs));
}

/** The number of keys that each revision changes in the watch measurement. */
const changesPerRevision = 100;

/**
 * Measures how many changes per second a watch delivers. Throws if a delivered revision is not the
 * next one written, or has the wrong number of changes. Keys are not compared, and a watch that
 * ends before the last revision is not detected.
 */
async function watch(store: Store, events: number, signal: AbortSignal): Promise<Figure> {
  const revisions = Math.ceil(events / changesPerRevision);
  const changes = store.watch<Uint8Array>({ prefix: 'watched/' }, { signal });
  const beganMs = systemClock.nowMs();
  const write = async (): Promise<void> => {
    for (let revision = 0; revision < revisions; revision += 1) {
      const atomic = store.atomic();
      const value = Buffer.from(`${revision}`);
      for (let at = 0; at < changesPerRevision; at += 1) atomic.set(`watched/${at}`, value);
      await atomic.commit({ signal });
    }
  };
  const writing = write();
  let seen = 0;
  for await (const { changes: found } of changes) {
    const numbers = new Set(found.map(({ value }) => Number(Buffer.from(value ?? []).toString())));
    if (found.length !== changesPerRevision || numbers.size !== 1 || !numbers.has(seen)) {
      throw new Error(
        `The watch delivered the wrong changes for write ${seen}. Expected ` +
          `${changesPerRevision} keys with the value ${seen}, but got ${found.length} with the ` +
          `values ${[...numbers]}.`,
      );
    }
    seen += 1;
    if (seen === revisions) break;
  }
  await writing;
  const perSecond = (1_000 * revisions * changesPerRevision) / (systemClock.nowMs() - beganMs);
  const all = count(revisions * changesPerRevision);
  return {
    what: `a watch of ${all} changes`,
    client: 'store',
    perSecond,
  };
}
