/**
 * Defines the sections of docs/benchmarks.md that `balsa bench report` measures by default.
 *
 * Most sections are excerpts of a benchmark (`excerptOf`): they choose the commands to run
 * (`examples`), keep some rows and columns of the table, and have a shorter description.
 * `withFixedSize` gives a section its own size options in place of the report's `--seconds`.
 *
 * Each measurement is published in only one section. A section that needs the same measurement as a
 * reference shows only the ratio.
 */
import { mebibytes, ms, ratioText } from '../../src/base/format/figures.js';
import { backup } from '../backup.js';
import { cache } from '../cache.js';
import { catchUp } from '../catch-up.js';
import { compare, type StoreResult, type Times } from '../compare.js';
import { downtime } from '../downtime.js';
import { etcd } from '../etcd.js';
import { failover } from '../failover.js';
import { growth } from '../growth.js';
import { benchmark, type Column, type Result } from '../harness/benchmark.js';
import { inUnit, ratioRowsOf } from '../harness/ratio-row.js';
import { idle } from '../idle.js';
import { outgrow } from '../outgrow.js';
import { processes } from '../processes.js';
import { queue } from '../queue.js';
import { type PartRow, ratios } from '../ratios.js';
import { replace } from '../replace.js';
import { simulate } from '../simulate.js';
import { single } from '../single.js';
import { start } from '../start.js';
import { throughput } from '../throughput.js';
import { transactions } from '../transactions.js';
import { verbs } from '../verbs.js';
import { excerptOf, type Section, withFixedSize } from './section.js';
import { sweep } from './sweep-section.js';

const loads = {
  '1,024 sets': '',
  '64 sets': '--outstanding 64 --no-baseline',
  '64 sets, threads: 1': '--outstanding 64 --threads 1 --no-baseline',
  '1,024 gets': '--read-ratio 1',
  '1,024 sets, 1 node': '--nodes 1 --no-baseline',
  '1,024 sets, 5 nodes': '--nodes 5 --no-baseline',
  '1,024 sets, on disk': '--data-dir --no-baseline',
  '64 sets, on disk': '--data-dir --outstanding 64 --no-baseline',
};

const manyCalls = excerptOf(throughput, {
  method:
    'One thread keeps 64 or 1,024 calls in flight. On disk, a majority syncs each write ' +
    'before it is acknowledged. `ratio` is the throughput divided by that of the same ' +
    'store without consensus.',
  examples: Object.fromEntries(
    Object.entries(loads).map(([label, words]) => [label, `${words} --seconds 3`]),
  ),
  columns: ['operations/s', 'p50', 'p99', 'ratio'],
  drawn: ['throughput'],
});

const oneSet = excerptOf(single, {
  question: 'How long does a single write take?',
  method:
    'Writes one key repeatedly, awaiting each write before the next. `threads` is the ' +
    'number of threads that the three nodes share (default: 3). With 0, they run on the ' +
    "application's thread. `floor` is a practical lower limit: the p50 of bare threads " +
    'that only wake each other and, on disk, write and sync a record.',
  columns: ['data', 'threads', ['set, p50', 'p50'], 'p99', 'floor'],
});

const reads = excerptOf(verbs, {
  question: 'What do reads, ranges, watches and contended transactions cost?',
  method:
    'Reads are sequential, over 10,000 keys. Watch latency is measured from the `set` call ' +
    'in another thread.',
  examples: { '3 nodes': '--seconds 1' },
  rows: ['time', /./],
  columns: ['measurement', 'time'],
});

const costs: Section = {
  ...benchmark<object, Result, PartRow>({
    ...ratios,
    question: 'What are the costs of other calls, warm-up, tail latency and disk space?',
    method:
      'Calls are made one at a time, alternating with their reference. The empty state ' +
      'machine does nothing, so its row shows the cost of consensus alone. The warm-up is ' +
      "the period in which V8 optimizes a new cluster's code. The `tail` rows time each set " +
      'from its scheduled start, after 13 s of warm-up, and the cold start is the first 3 s ' +
      'of that warm-up. The last of these rows uses `corruptionCheckMs: 1000`. File sizes ' +
      'are totals for all nodes after the cluster has closed.',
    examples: {
      calls: '--only calls',
      'state machine': '--only machine',
      'warm-up': '--only warmup',
      tail: '--only tail --seconds 10',
      files: '--only disk',
      'files, 1 node': '--only disk --nodes 1',
    },
    rows: (result) => ratioRowsOf(result) as readonly PartRow[],
    columns: [
      { head: 'measurement', of: ({ what }) => what.replace('disk, closed: ', '') },
      {
        head: 'result',
        show: inUnit,
        of: ({ part, figure }) => (['calls', 'warmup'].includes(part) ? undefined : figure),
      },
      { head: 'divided by', of: ({ reference }) => reference?.what },
      { head: 'ratio', show: ratioText, hasRange: true, of: ({ ratio }) => ratio },
    ],
  }),
  examplesAgainst: {
    speed: '--only speed',
    failover: '--only failover',
    // Fewer rounds suffice, because opening a store is slow and varies less than throughput.
    opening: '--only opening --rounds 3',
  },
};

const sizes: Section = {
  ...excerptOf(growth, {
    question: 'How do memory and the time to open grow with the data?',
    method:
      '`memory` is the peak memory use of the process while it writes all keys. `opening` is ' +
      'the time from opening a data directory with these keys until the first `get` returns.',
    columns: ['keys', 'data', 'memory', 'opening'],
    isSteady: true,
  }),
  plots: (examples) =>
    growth.plots(examples).map((plot) => ({ ...plot, panels: { memory: mebibytes, opening: ms } })),
};

const firstWrite = excerptOf(start, {
  method:
    'The first row is the time to import balsa in a fresh process. The others run from the ' +
    '`createCluster` call until a write is acknowledged, and are shorter after `balsa ' +
    'compile` has cached the bytecode.',
  examples: { 'in a fresh process': '--rounds 3' },
  rows: ['measurement', /^(?!.*bare)/],
  columns: ['measurement', 'time'],
});

const atRest = excerptOf(idle, {
  method:
    '`CPU` is a percentage of one core, and `memory` is the resident memory of the whole ' +
    'process. The writes go to fresh processes, which sync every write. The results for ' +
    'balsa include the client, while those for the other stores do not.',
  examples: { '3 nodes': '--seconds 20' },
  isSteady: true,
  columns: ['store', 'nodes', 'writes/s', 'CPU', 'memory'],
});

const comparedWithRedis = excerptOf(processes, {
  question: 'How fast is a shared store compared with Redis?',
  method: [
    'Two client processes are measured alternately. One has joined a shared store on disk, ' +
      'and the other uses ioredis over a Unix socket. Both stores sync each write before ' +
      'responding (Redis uses `appendfsync always`). Redis writes one copy, while balsa ' +
      'writes one per node. A ratio above 1 means that balsa is faster.',
    'Each value is a shopping cart of ten items, and there are 500 keys. The `expire`, ' +
      '`keepTtl` and `once` rows have 32 calls in flight. Each call with `once` has a new ' +
      'idempotency key, which Redis implements with one Lua script. Each transaction reads ' +
      'and writes one of 10,000 counters, for which Redis uses `WATCH` and `MULTI` on a ' +
      'connection pool.',
  ].join('\n\n'),
  examples: { '1 node': '--only redis --nodes 1', '3 nodes': '--only redis' },
  rows: ['measurement', /^(?!.* 16 in flight)/],
  columns: ['measurement', 'result', ['reference result', 'Redis'], 'ratio'],
  isSideBySide: true,
});

const takeover = excerptOf(processes, {
  question: 'How long does a host failover take?',
  method:
    "A host failover (`takeover`) is timed from the host's SIGKILL until a client process " +
    'has a write acknowledged, or with several waiting processes, until the last one has. ' +
    '`ratio` is that time divided by the time to open the same data without `shared`.',
  examples: { '3 nodes': '--only takeovers' },
  rows: ['measurement', /^a takeover/],
  columns: ['measurement', ['result', 'time'], 'ratio'],
  isSteady: true,
});

const jobs = excerptOf(queue, {
  method:
    'One process adds jobs to a shared store on disk. Four others each run a worker with ' +
    'an empty handler, and `4 × 16` means that each has a `concurrency` of 16. BullMQ ' +
    'alternates with balsa in the same processes, using Redis with `appendfsync always`. ' +
    'To measure the time from `add` to the handler, jobs are added one at a time.',
  examples: { '1 node': '--only bullmq --nodes 1', '3 nodes': '--only bullmq' },
  rows: ['measurement', /^(?:jobs|from)/],
  columns: ['measurement', 'result', ['reference result', 'BullMQ'], 'ratio'],
  isSideBySide: true,
});

const backlog = excerptOf(queue, {
  question: 'Do results, groups or a long queue slow the workers down?',
  method:
    'Four processes each run a worker with a `concurrency` of 16, on a shared store on ' +
    'disk. `ratio` is their throughput divided by their throughput with 10,000 plain jobs. ' +
    'The last row measures other jobs while the busy group is blocked by its first job.',
  examples: { '3 nodes': '--only backlog' },
  rows: ['measurement', /^jobs/],
  columns: ['measurement', 'ratio'],
  isSteady: true,
});

const caching = excerptOf(cache, {
  method: [
    '`ratio` is each result divided by its reference, and `× Redis` is the result divided ' +
      'by that of Redis with `allkeys-lru` and the same size limit. Values are 1 kB. Redis ' +
      'uses a Unix socket, and `appendfsync always` when it is compared with a store on disk.',
    'Hit ratios are measured on generated traces, with a size limit of 1 kB for every ten ' +
      "distinct keys. The exact LRU has as many entries as the cache. Redis's LRU clock has " +
      'a resolution of one second, so this fast replay lowers its hit ratio. Use `--trace ' +
      'FILE` to replay your own trace.',
    'Hits and sets alternate with plain calls on the same store. Each set evicts an entry, ' +
      'except in the `one key` row. `4 × 64` means four processes, each with 64 calls in ' +
      'flight. The size rows write 100 times the size limit (the `bound`), and compare the ' +
      'peak in the second half with the peak in the first. The bytes written are roughly ' +
      'what etcd keeps in its history, for 200-byte values.',
  ].join('\n\n'),
  examples: { '3 nodes': '' },
  columns: ['measurement', 'result', 'reference', 'ratio', 'Redis', '× Redis'],
  isSteady: true,
});

/** The results of another store, with those of the balsa configuration that it is compared with. */
interface Peer extends StoreResult {
  readonly place: string;
  readonly balsa: StoreResult | undefined;
}

/**
 * Returns a column that shows balsa's speed divided by the other store's. Above 1, balsa is faster.
 */
function speedColumn(head: string, call: 'set' | 'get', time: keyof Times): Column<Peer> {
  return {
    head,
    show: (ratio) => ratio.toLocaleString('en-US', { maximumSignificantDigits: 2 }),
    of: (peer) => {
      const [theirs, ours] = [peer[call], peer.balsa?.[call]];
      return theirs && ours && theirs[time] / ours[time];
    },
  };
}

const comparedWithOthers = benchmark<object, Result, Peer>({
  ...compare,
  question: 'How fast is an embedded store compared with a Map, SQLite, lmdb and Redis as a cache?',
  method:
    "Each number is balsa's speed, in the process that runs its nodes, divided by the " +
    "other store's speed. Below 1, balsa is slower. The stores differ in durability. On " +
    "disk, a majority of balsa's nodes syncs each set. SQLite uses a write-ahead log and " +
    '`synchronous = NORMAL`, and would be much faster with all sets in one transaction. ' +
    'The `concurrent` columns make 10,000 calls concurrently.',
  rows: (result): Peer[] => {
    const stores = result['stores'] as readonly StoreResult[];
    const others = stores.filter(({ name }) => !/^(?:balsa|etcd)/.test(name));
    return others.map((store) => {
      const place = /^(?:Map|redis)/.test(store.name) ? 'in memory' : 'on disk';
      const balsa = stores.find(({ name }) => name.startsWith(`balsa, 3 nodes ${place}`));
      return { ...store, place, balsa };
    });
  },
  columns: [
    { head: 'store', of: ({ name }) => name },
    { head: 'write guarantee', of: ({ guarantee }) => guarantee },
    { head: 'balsa', of: ({ place }) => place },
    speedColumn('one set', 'set', 'micros'),
    speedColumn('one get', 'get', 'micros'),
    speedColumn('concurrent sets', 'set', 'atOnceMs'),
    speedColumn('concurrent gets', 'get', 'atOnceMs'),
  ],
});

const comparedWithEtcd = excerptOf(etcd, {
  method:
    'Durable sets are measured alternately on three balsa nodes and on three etcd members, ' +
    "using the same disk. The ratios are balsa's results divided by etcd's. See " +
    'docs/etcd/comparison.md for how the two differ.',
  examples: { 'durable sets': '--seconds 2' },
  rows: ['store', /etcd/],
  columns: [
    ['outstanding', 'in flight'],
    ['sets/s', 'etcd, sets/s'],
    ['ratio', 'speed ratio'],
    ['p99', 'etcd, p99'],
    'p99 ratio',
  ],
});

const onEtcd = excerptOf(outgrow, {
  method:
    'The store and a bare `@grpc/grpc-js` client alternately write to three etcd members, ' +
    "which keep their data in memory. `ratio` is the store's throughput divided by the " +
    "bare client's. Writes to a single key must stay in order, so they are sent one at a " +
    'time.',
  examples: { '3 members': '--data-dir /dev/shm --seconds 2' },
  rows: ['client', /^store/],
  columns: ['load', 'client', 'operations/s', 'p50', ['speed ratio', 'ratio']],
});

const faults = excerptOf(downtime, {
  method:
    'Three nodes on disk receive 5,000 writes per second, and each fault is injected 20 ' +
    'times, always into a healthy cluster. The downtime is the longest gap between ' +
    'acknowledged writes. The other nodes are notified immediately when the leader crashes ' +
    'or its disk fails. After a pause, a partition or an unannounced crash, they wait for ' +
    'their election timeout of 150 to 300 ms, as on a real network.',
  columns: ['fault', ['downtime', 'median'], 'min', 'max'],
  drawn: ['downtime'],
  isSteady: true,
});

const catchingUp = excerptOf(catchUp, {
  method:
    'A follower on disk misses a million writes to 100,000 keys, and then restarts under a ' +
    'load of 20,000 writes per second. The percentiles are the latencies of that load.',
  examples: { 'on disk': '--data-dir --seconds 2' },
  columns: ['caught up after', 'via', 'p99 before', 'p99 during'],
});

const replacing = excerptOf(replace, {
  method:
    '`replaceNode` replaces a follower that has a million keys on disk, under a load of ' +
    '5,000 writes per second. The percentiles are the latencies of that load.',
  examples: { 'on disk': '--data-dir --seconds 2' },
  columns: ['replaced in', 'p99 before', 'p99 during', 'max during', 'failed'],
});

const exporting = excerptOf(backup, {
  method:
    'Exports a million keys to a file and imports them again, while a client makes one ' +
    'write at a time. Its longest write shows how long the cluster was blocked.',
  rows: ['duration', /./],
  columns: [['during', 'operation'], 'duration', 'file size', ['max', 'longest write']],
  isSteady: true,
});

const seeds = excerptOf(simulate, {
  method:
    '`simulate` runs on one thread. For each seed, two clients increment a counter with ' +
    '`retry` enabled, and the test checks the result. The time includes the JIT warm-up.',
  columns: ['faults', 'seeds/s'],
});

/** The default sections by name, in page order. */
export const defaultSections: ReadonlyMap<string, Section> = new Map([
  ['throughput', manyCalls],
  ['sweep', sweep],
  ['single', oneSet],
  ['verbs', reads],
  ['ratios', withFixedSize(costs)],
  ['growth', withFixedSize(sizes, '--seconds 0.1')],
  ['start', firstWrite],
  ['idle', atRest],
  ['processes', withFixedSize(comparedWithRedis, '--seconds 2')],
  ['queue', withFixedSize(jobs, '--rounds 3 --samples 500')],
  ['backlog', withFixedSize(backlog)],
  ['cache', withFixedSize(caching)],
  ['compare', comparedWithOthers],
  ['transactions', transactions],
  ['etcd', comparedWithEtcd],
  ['outgrow', onEtcd],
  ['downtime', faults],
  ['failover', failover],
  ['takeover', withFixedSize(takeover)],
  ['catch-up', catchingUp],
  ['replace', replacing],
  ['backup', withFixedSize(exporting, '--rounds 2')],
  ['simulate', withFixedSize(seeds, '--seeds 500')],
]);
