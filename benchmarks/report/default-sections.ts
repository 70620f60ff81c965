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
import { mebibytes, ms, ratioText } from '../../src/base/format/figures.ts';
import { backup } from '../backup.ts';
import { cache } from '../cache.ts';
import { catchUp } from '../catch-up.ts';
import { compare, type StoreResult, type Times } from '../compare.ts';
import { downtime } from '../downtime.ts';
import { etcd } from '../etcd.ts';
import { failover } from '../failover.ts';
import { growth } from '../growth.ts';
import { benchmark, type Column, type Result } from '../harness/benchmark.ts';
import { inUnit, ratioRowsOf } from '../harness/ratio-row.ts';
import { idle } from '../idle.ts';
import { outgrow } from '../outgrow.ts';
import { processes } from '../processes.ts';
import { queue } from '../queue.ts';
import { type PartRow, ratios } from '../ratios.ts';
import { replace } from '../replace.ts';
import { simulate } from '../simulate.ts';
import { single } from '../single.ts';
import { start } from '../start.ts';
import { throughput } from '../throughput.ts';
import { transactions } from '../transactions.ts';
import { verbs } from '../verbs.ts';
import { excerptOf, type Section, withFixedSize } from './section.ts';
import { slowDisk } from './slow-disk-section.ts';
import { sweep } from './sweep-section.ts';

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
    'store without consensus. The gets share that thread, so their latency includes the time ' +
    'that they wait for one another. Each returns a new `Uint8Array`, which ' +
    '[costs more than a string or a `Buffer`](edge-cases/store.md#how-each-type-is-stored).',
  examples: Object.fromEntries(
    Object.entries(loads).map(([label, words]) => [label, `${words} --seconds 3`]),
  ),
  columns: ['operations/s', 'p50', 'p99', 'ratio'],
  drawn: ['throughput'],
});

const oneSet = excerptOf(single, {
  question: 'How long does a single write take?',
  method: [
    'This benchmark writes one key repeatedly, awaiting each write before the next. `threads` ' +
      'is the number of threads that the three nodes share (default: 3). With 0, the nodes run ' +
      "on the application's thread.",
    '`floor` is a practical lower limit for the latency. It is the p50 of threads that run ' +
      'no Raft code and only wake each other. In the on-disk case, those threads also write ' +
      'and sync a record.',
  ].join('\n\n'),
  columns: ['data', 'threads', ['set, p50', 'p50'], 'p99', 'floor'],
});

const reads = excerptOf(verbs, {
  question: 'What do reads, ranges, watches and contended transactions cost?',
  method: [
    'The `peek` and `get` rows make one read at a time, over 10,000 keys. The `transfers` ' +
      'row is the total time for 200 concurrent transactions that all update the same two keys.',
    'The `entries` row is the time for a range scan, and `longest turn` is the longest time ' +
      'that a node was blocked during the scans. The last row is the time from a `set` call in ' +
      'another thread until 100 watchers have received the change.',
  ].join('\n\n'),
  examples: { '3 nodes': '--seconds 1' },
  rows: ['time', /./],
  columns: ['measurement', 'time'],
});

const costs: Section = {
  ...benchmark<object, Result, PartRow>({
    ...ratios,
    question: 'What are the costs of other calls, warm-up, tail latency and disk space?',
    method: [
      'Each `ratio` is a measurement divided by the reference in the `divided by` column. ' +
        'The `calls` rows make one call at a time, alternating with the reference call, and ' +
        'compare their times. `once` means that the call has an idempotency key.',
      'The `state machine` row submits commands to a state machine that does nothing, so it ' +
        'shows the cost of consensus alone. The `warm-up` rows compare the throughput of a new ' +
        'cluster, whose code V8 is still optimizing, with its throughput a few seconds later.',
      'The `tail` rows send sets at a fixed rate, and time each set from its scheduled ' +
        'start. `cold start` covers the first 3 s of a new cluster, and the other rows are ' +
        'measured after 13 s of warm-up. `no store` is the same loop without a store. `checked ' +
        'every second` runs the corruption check with `corruptionCheckMs: 1000`.',
      "The `files` rows show the total size of all nodes' files after the cluster has closed.",
    ].join('\n\n'),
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
    'The first row is the time to import balsa in a fresh process. The other rows are the time ' +
    'from the `createCluster` call until the first write is acknowledged. Running `balsa ' +
    'compile` beforehand shortens those times, because it caches the bytecode.',
  examples: { 'in a fresh process': '--rounds 3' },
  rows: ['measurement', /^(?!.*bare)/],
  columns: ['measurement', 'time'],
});

const atRest = excerptOf(idle, {
  method:
    '`CPU` is a percentage of one core, and `memory` is the resident memory of the whole ' +
    'process. In the rows with writes, each store runs in fresh processes and syncs every ' +
    'write to disk. The results for balsa include the client, while those for the other stores ' +
    'do not.',
  examples: { '3 nodes': '--seconds 20' },
  isSteady: true,
  columns: ['store', 'nodes', 'writes/s', 'CPU', 'memory'],
});

const comparedWithRedis = excerptOf(processes, {
  question: 'How fast is a shared store compared with Redis?',
  method: [
    'Two client processes are measured alternately. One has joined a shared store on disk, ' +
      'and the other uses ioredis over a Unix socket. Both stores sync each write before ' +
      'responding (Redis uses `appendfsync always`). Redis writes one copy, while balsa writes ' +
      'one per node. A ratio above 1 means that balsa is faster.',
    'Each value is a shopping cart of ten items, and there are 500 keys. Each transaction ' +
      'reads and writes one of 10,000 counters, for which Redis uses `WATCH` and `MULTI` on a ' +
      'connection pool.',
    'The `expire`, `keepTtl` and `once` rows have 32 calls in flight. Each call with the ' +
      '`once` option has a new idempotency key. On Redis, one Lua script implements the ' +
      'equivalent of such a call.',
  ].join('\n\n'),
  examples: { '1 node': '--only redis --nodes 1', '3 nodes': '--only redis' },
  rows: ['measurement', /^(?!.* 16 in flight)/],
  columns: ['measurement', 'result', ['reference result', 'Redis'], 'ratio'],
  isSideBySide: true,
});

const takeover = excerptOf(processes, {
  question: 'How long does a host failover take?',
  method: [
    'A host failover (`takeover` in the table) happens when the process that runs a shared ' +
      "store's nodes dies, and a client process replaces it. The time runs from killing the " +
      "host with SIGKILL until a client's write is acknowledged. With 16 waiting client " +
      'processes, it runs until all their writes are acknowledged.',
    '`ratio` is the failover time divided by the time to open the same data without the ' +
      '`shared` option.',
  ].join('\n\n'),
  examples: { '3 nodes': '--only takeovers' },
  rows: ['measurement', /^a takeover/],
  columns: ['measurement', ['result', 'time'], 'ratio'],
  isSteady: true,
});

const jobs = excerptOf(queue, {
  method: [
    'One process adds jobs to a shared store on disk, and four other processes each run a ' +
      'worker with an empty handler. `4 × 16` means that each of the four workers has a ' +
      '`concurrency` of 16. To measure the time from `add` to the handler, jobs are added one ' +
      'at a time.',
    'The same processes run balsa and BullMQ alternately, and BullMQ uses Redis with ' +
      "`appendfsync always`. `ratio` is balsa's result divided by BullMQ's.",
  ].join('\n\n'),
  examples: { '1 node': '--only bullmq --nodes 1', '3 nodes': '--only bullmq' },
  rows: ['measurement', /^(?:jobs|from)/],
  columns: ['measurement', 'result', ['reference result', 'BullMQ'], 'ratio'],
  isSideBySide: true,
});

const backlog = excerptOf(queue, {
  question: 'Do results, groups or a long queue slow the workers down?',
  method: [
    'Four processes each run a worker with a `concurrency` of 16, on a shared store on disk. ' +
      '`ratio` is the throughput in the situation that the row names, divided by the ' +
      'throughput with 10,000 plain jobs. Below 1, the workers are slower.',
    "In the last row, a million jobs wait in one job group, blocked behind that group's " +
      'running job. The row measures the throughput of the jobs outside that group.',
  ].join('\n\n'),
  examples: { '3 nodes': '--only backlog' },
  rows: ['measurement', /^jobs/],
  columns: ['measurement', 'ratio'],
  isSteady: true,
});

const caching = excerptOf(cache, {
  method: [
    '`ratio` is each result divided by the measurement in the `reference` column. `× Redis` ' +
      'is the result divided by that of Redis with `allkeys-lru` and the same size limit. ' +
      'Values are 1 kB. Redis is accessed over a Unix socket, and uses `appendfsync always` ' +
      'when it is compared with a store on disk.',
    'The `hit ratio` rows replay generated traces of key accesses, on a cache that is large ' +
      'enough for about a tenth of the distinct keys. The reference is an exact LRU cache with ' +
      "the same number of entries. Redis's LRU clock has a resolution of one second, so this " +
      'fast replay lowers its hit ratio. Use `--trace FILE` to replay your own trace.',
    'The `a hit` and `sets` rows compare cache calls with plain `get` and `set` calls on the ' +
      'same store. Each cache set evicts an entry, except in the `one key` row. `host` is the ' +
      'process that runs the nodes, and `guest` is a client process. `4 × 64` means four ' +
      'processes, each with 64 calls in flight.',
    'The `100 times the bound` rows check whether memory and disk use keep growing while 100 ' +
      "times the cache's size limit is written to it. The result is the peak during the second " +
      'half of the run, and the reference (`up to 50`) is the peak during the first half.',
    'The `bytes written` rows show how much a cache miss or hit writes to the store, with ' +
      "200-byte values. On etcd, this is roughly how much the call adds to etcd's history.",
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
  method: [
    "Each number is balsa's speed divided by the other store's speed, so below 1 balsa is " +
      'slower. balsa is called from the process that runs its nodes. The `concurrent` columns ' +
      'make 10,000 calls concurrently.',
    'The stores differ in durability. When balsa is on disk, a majority of its nodes syncs ' +
      'each set. SQLite uses a write-ahead log and `synchronous = NORMAL`, and would be much ' +
      'faster with all sets in one transaction.',
  ].join('\n\n'),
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
  method: [
    'A balsa store on etcd and a bare `@grpc/grpc-js` client alternately write to three etcd ' +
      "members, which keep their data in memory. `ratio` is the store's throughput divided by " +
      "the bare client's.",
    'By default, each write has an idempotency key, which `exactlyOnce: false` turns off. In ' +
      'the `one key` row, the store sends the writes one at a time, because writes to the same ' +
      'key must stay in order. `open, set and close` uses a new store for each write, as a short ' +
      'script does, and its `ratio` compares the default with `exactlyOnce: false`.',
  ].join('\n\n'),
  examples: { '3 members': '--data-dir /dev/shm --seconds 2' },
  rows: ['client', /^store/],
  columns: ['load', 'client', 'operations/s', 'p50', ['speed ratio', 'ratio']],
});

const faults = excerptOf(downtime, {
  method: [
    'Three nodes on disk receive 5,000 writes per second, and each fault is injected 20 ' +
      'times, always into a healthy cluster. The downtime is the longest gap between ' +
      'acknowledged writes.',
    'When the leader crashes or its disk fails, the other nodes are notified immediately. ' +
      'They are not notified when the leader is paused (`stands still`), is partitioned (`cut ' +
      'off`) or crashes unannounced. In those cases they wait for their election timeout of ' +
      '150 to 300 ms, as on a real network.',
  ].join('\n\n'),
  columns: ['fault', ['downtime', 'median'], 'min', 'max'],
  drawn: ['downtime'],
  isSteady: true,
});

const catchingUp = excerptOf(catchUp, {
  method:
    'A follower on disk misses a million writes to 100,000 keys, and then restarts while the ' +
    'cluster receives 20,000 writes per second. The p99 columns show the latency of those ' +
    'writes before and during the catch-up.',
  examples: { 'on disk': '--data-dir --seconds 2' },
  columns: ['caught up after', 'via', 'p99 before', 'p99 during'],
});

const replacing = excerptOf(replace, {
  method:
    '`replaceNode` replaces a follower that has a million keys on disk, while the cluster ' +
    'receives 5,000 writes per second. The p99 and max columns show the latency of those ' +
    'writes before and during the replacement.',
  examples: { 'on disk': '--data-dir --seconds 2' },
  columns: ['replaced in', 'p99 before', 'p99 during', 'max during', 'failed'],
});

const exporting = excerptOf(backup, {
  method:
    'This benchmark exports a million keys to a file, while a client makes one write at a ' +
    "time. That client's longest write shows how long the export blocked the cluster.",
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
  ['slow-disk', slowDisk],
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
