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
    'One thread keeps 64 or 1,024 calls in flight. On disk, a majority syncs each write before ' +
    'it is acknowledged. `ratio` divides the speed by that of the same store without consensus.',
  examples: Object.fromEntries(
    Object.entries(loads).map(([label, words]) => [label, `${words} --seconds 3`]),
  ),
  columns: ['operations/s', 'p50', 'p99', 'ratio'],
  drawn: ['throughput'],
});

const oneSet = excerptOf(single, {
  question: 'How long does a single write take?',
  method:
    'Writes one key, and awaits each write before the next. `threads` is the number of threads ' +
    'that the three nodes share. The default is 3. With 0 they run on the thread of the program. ' +
    '`floor` is the p50 of bare threads that only wake each other, and on disk write and sync.',
  columns: ['data', 'threads', ['set, p50', 'p50'], 'p99', 'floor'],
});

const reads = excerptOf(verbs, {
  question: 'What do reads, ranges, watches and contended transactions cost?',
  method:
    'Reads are made one at a time, of 10,000 keys. A watch is timed from the call of `set` in ' +
    'another thread.',
  examples: { '3 nodes': '--seconds 1' },
  rows: ['time', /./],
  columns: ['what', 'time'],
});

const costs: Section = {
  ...benchmark<object, Result, PartRow>({
    ...ratios,
    question: 'What do other calls, the warm-up, the tail and the files cost?',
    method:
      'Calls are made one at a time, and take turns with their reference. The empty state ' +
      'machine does nothing, so its row shows the cost of consensus alone. The warm-up is the ' +
      'time in which V8 optimizes the code of a new cluster. The tail times each set from when ' +
      'it was due, after 13 s of warm-up; the cold start is the first 3 s of that. Its last row ' +
      'has `corruptionCheckMs: 1000`. The files are those of all nodes, after the cluster has closed.',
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
      { head: 'what', of: ({ what }) => what.replace('disk, closed: ', '') },
      {
        head: 'figure',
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
      '`memory` is the peak of the whole process while it writes all keys. `opening` lasts until ' +
      'a closed directory with these keys answers a `get`.',
    columns: ['keys', 'data', 'memory', 'opening'],
    isSteady: true,
  }),
  plots: (examples) =>
    growth.plots(examples).map((plot) => ({ ...plot, panels: { memory: mebibytes, opening: ms } })),
};

const firstWrite = excerptOf(start, {
  method:
    'A fresh process imports balsa. The other rows last from the call of `createCluster` until ' +
    'a write is acknowledged. The bytecode of `balsa compile` shortens them.',
  examples: { 'in a fresh process': '--rounds 3' },
  rows: ['what', /^(?!.*bare)/],
  columns: ['what', 'time'],
});

const atRest = excerptOf(idle, {
  method:
    '`CPU` is a share of one core. `memory` is the resident memory of the whole process. ' +
    'The writes go to fresh processes, which sync each of them. The figures of balsa include the ' +
    'caller, and the others do not.',
  examples: { '3 nodes': '--seconds 20' },
  isSteady: true,
  columns: ['store', 'nodes', 'writes/s', 'CPU', 'memory'],
});

const comparedWithRedis = excerptOf(processes, {
  question: 'How fast is a shared store beside Redis?',
  method: [
    'Two processes are measured in turn. One has joined a store on disk, and the other uses ioredis ' +
      'on a Unix socket. Both stores sync each write before they answer: Redis has ' +
      '`appendfsync always`. Redis writes one copy, and balsa one for each node. A ratio above 1 ' +
      'means that balsa is faster.',
    'A value is a shopping cart of ten items, and there are 500 keys. The rows with `expire`, ' +
      '`keepTtl` and `once` have 32 calls in flight. Each call with `once` has a new idempotency ' +
      'key. Redis does such a call in one Lua script. A transaction reads and writes one of 10,000 ' +
      'counters. For that, Redis has `WATCH` and `MULTI`, on a pool of connections.',
  ].join('\n\n'),
  examples: { '1 node': '--only redis --nodes 1', '3 nodes': '--only redis' },
  rows: ['what', /^(?!.* 16 in flight)/],
  columns: ['what', 'figure', ['its figure', 'Redis'], 'ratio'],
  isSideBySide: true,
});

const takeover = excerptOf(processes, {
  question: 'How long does a takeover last when the host is killed?',
  method:
    'A takeover lasts from SIGKILL of the host until a write of a joined process is ' +
    'acknowledged. With several waiting processes, it lasts until the last write. `ratio` ' +
    'divides it by the time to open the same data without `shared`.',
  examples: { '3 nodes': '--only takeovers' },
  rows: ['what', /^a takeover/],
  columns: ['what', ['figure', 'time'], 'ratio'],
  isSteady: true,
});

const jobs = excerptOf(queue, {
  method:
    'One process adds the jobs to a shared store on disk. Four others each run a worker whose ' +
    'handler does nothing: `4 × 16` means a `concurrency` of 16 in each. BullMQ takes turns with ' +
    'balsa in the same processes, on a Redis with `appendfsync always`. For the time from `add` ' +
    'to the handler, jobs are added one by one.',
  examples: { '1 node': '--only bullmq --nodes 1', '3 nodes': '--only bullmq' },
  rows: ['what', /^(?:jobs|from)/],
  columns: ['what', 'figure', ['its figure', 'BullMQ'], 'ratio'],
  isSideBySide: true,
});

const backlog = excerptOf(queue, {
  question: 'Do results, groups or a long queue slow the workers down?',
  method:
    'Four processes each run a worker with a `concurrency` of 16, on a shared store on disk. ' +
    '`ratio` divides their speed by that with 10,000 plain jobs. The last row is the speed of ' +
    'other jobs, while the first job of that group runs.',
  examples: { '3 nodes': '--only backlog' },
  rows: ['what', /^jobs/],
  columns: ['what', 'ratio'],
  isSteady: true,
});

const caching = excerptOf(cache, {
  method: [
    '`ratio` divides each figure by its reference, and `× Redis` by that of Redis with ' +
      '`allkeys-lru` and the same bound. Values have 1 kB. Redis is on a Unix socket, and has ' +
      '`appendfsync always` beside a store on disk.',
    'The hit ratios are those of generated traces, with a bound of 1 kB for every tenth key. The ' +
      'exact LRU has as many entries as the cache. The LRU of Redis counts in whole seconds, so ' +
      'this fast replay costs it hits. `--trace FILE` replays your own trace.',
    'Hits and sets take turns with plain calls of the same store. Each set evicts an entry, ' +
      'except on one key. `4 × 64` means four processes, each with 64 calls in flight. The rows ' +
      'of sizes divide the peak between 50 and 100 times the bound by the peak before that. The ' +
      'bytes written are about what etcd keeps in its history, for values of 200 bytes.',
  ].join('\n\n'),
  examples: { '3 nodes': '' },
  columns: ['what', 'figure', 'reference', 'ratio', 'Redis', '× Redis'],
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
  question: 'How fast is an embedded store beside a Map, SQLite, lmdb and Redis as a cache?',
  method:
    'Each figure is the speed of balsa in the process of its nodes, divided by that of the other ' +
    'store: below 1, balsa is slower. The stores do different work for a set. On disk, a majority ' +
    'of the nodes syncs each one. SQLite has a write-ahead log and `synchronous = NORMAL`; one ' +
    'transaction for all sets would be much faster. At once means 10,000 calls.',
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
    { head: 'its guarantee for a set', of: ({ guarantee }) => guarantee },
    { head: 'balsa', of: ({ place }) => place },
    speedColumn('one set', 'set', 'micros'),
    speedColumn('one get', 'get', 'micros'),
    speedColumn('sets at once', 'set', 'atOnceMs'),
    speedColumn('gets at once', 'get', 'atOnceMs'),
  ],
});

const comparedWithEtcd = excerptOf(etcd, {
  method:
    'Three nodes and three members of etcd take turns with durable sets, on one disk. The ' +
    'ratios divide the figure of balsa by that of etcd. docs/etcd/comparison.md says what differs.',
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
    'The store and a bare client of `@grpc/grpc-js` write in turn to three members of etcd, ' +
    'whose data is in memory. `ratio` divides the speed of the store by that of the bare client. ' +
    'Writes to one key keep their order, so they go one at a time.',
  examples: { '3 members': '--data-dir /dev/shm --seconds 2' },
  rows: ['client', /^store/],
  columns: ['load', 'client', 'a second', 'p50', ['speed ratio', 'ratio']],
});

const faults = excerptOf(downtime, {
  method:
    'Three nodes on disk get 5,000 writes a second, and each fault happens 20 times. The time is ' +
    'the longest one without an acknowledged write. Each fault meets a healthy cluster. The other ' +
    'nodes are told at once when the leader crashes or its disk fails. After a pause, a cut or ' +
    'an unannounced crash they wait for their election timeout of 150 to 300 ms, as on a network.',
  columns: ['fault', ['writes stand still for', 'median'], 'min', 'max'],
  drawn: ['downtime'],
  isSteady: true,
});

const catchingUp = excerptOf(catchUp, {
  method:
    'A follower on disk misses a million writes to 100,000 keys. It starts again under 20,000 ' +
    'writes a second. The percentiles are those of these writes.',
  examples: { 'on disk': '--data-dir --seconds 2' },
  columns: [['level', 'caught up after'], 'by', 'p99 before', ['during', 'p99 during']],
});

const replacing = excerptOf(replace, {
  method:
    '`replaceNode` replaces a follower with a million keys on disk, under 5,000 writes a second. ' +
    'The percentiles are those of these writes.',
  examples: { 'on disk': '--data-dir --seconds 2' },
  columns: ['replaced in', 'p99 before', ['during', 'p99 during'], 'max during', 'failed'],
});

const exporting = excerptOf(backup, {
  method:
    'Exports a million keys to a file, and imports it again. Meanwhile a client makes one write ' +
    'after the other. Its longest write shows how long the cluster stood still.',
  rows: ['takes', /./],
  columns: [['during', 'what'], 'takes', 'file', ['max', 'longest write']],
  isSteady: true,
});

const seeds = excerptOf(simulate, {
  method:
    '`simulate` runs on one thread. In each seed, two clients add 1 to a counter with `retry`, ' +
    'and the test reads it. The time includes the warm-up.',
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
