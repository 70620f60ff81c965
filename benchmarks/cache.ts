/**
 * `balsa bench cache` measures the hit ratio, speed and resource use of `balsa/cache`, the
 * size-limited cache built on the store.
 *
 * Each result is compared with a reference from the same run, such as an exact LRU or a plain store
 * call, and with Redis if it is installed. This file defines the command and runs the five parts,
 * which are in `cache/`:
 *
 * - `cache/hit-ratios.ts`: the hit ratio on traces of key accesses.
 * - `cache/hits.ts`: the time per cache hit.
 * - `cache/sets.ts`: write throughput when the cache is full.
 * - `cache/memory.ts`: memory and disk use under continuous eviction.
 * - `cache/writes.ts`: the bytes written to the store per miss and per hit.
 */

import { count, ratioText } from '../src/base/format/figures.js';
import type { ValuesOf } from '../src/base/options/setting.js';
import { hitRatios } from './cache/hit-ratios.js';
import { hitKeys, hitSliceMs, hits } from './cache/hits.js';
import { memory } from './cache/memory.js';
import { type CacheRow, options, parts, type Run } from './cache/run.js';
import { processCount, setSliceMs, sets } from './cache/sets.js';
import { generatedTraces, readTrace } from './cache/traces.js';
import { writes } from './cache/writes.js';
import { type Benchmark, benchmark, type Context } from './harness/benchmark.js';
import { inUnit, ratioColumns } from './harness/ratio-row.js';
import { isRedisInstalled } from './harness/redis-server.js';
import { Subject } from './harness/subject.js';
import { changeBytes } from './jobs/cache-writes.js';

export const cache: Benchmark = benchmark({
  name: 'cache',
  question: 'What does a cache hit, and what does it cost, beside Redis?',
  method: [
    '`ratio` divides each figure by a reference from the same run, and `× Redis` by that of ' +
      'Redis. Values are texts of 1 kB, unless a row names others.',
    'A hit ratio is that of `getOrLoad` on a trace, with a bound of 1 kB for every tenth key. The ' +
      'reference is an exact LRU with as many entries as the cache has at the end. The traces are ' +
      'made from `--seed`: a Zipf distribution, the same with scans of keys that never return, and ' +
      'one whose popular keys change. `--trace` replays a file instead, which has each key as a ' +
      '32-bit big-endian number.',
    `The time of a hit is that of a slice of ${hitSliceMs} ms, divided by its calls. Hits take ` +
      `turns with plain gets of the same values, on ${count(hitKeys)} keys. Both build the key ` +
      'for each call. The cache reports its hits in the background, which may fall into any slice.',
    `Sets into a full cache take turns with plain sets, in slices of ${setSliceMs} ms. Each has a ` +
      'new key, and so evicts an entry. Plain sets overwrite as many keys as fit into the bound. ' +
      `\`${processCount} × 64\` means the host and its guests, each with 64 calls in flight. Only ` +
      'a store on disk has guests. A speed or a time is the median of its slices.',
    'For memory and disk, `--floods` times the bound goes through a cache on disk. Sizes are read ' +
      'each time that the bound has gone through. They rise and fall, so the figure is the peak ' +
      'of the second half, and the reference that of the first.',
    'The bytes written are the keys and values of all changes, and ' +
      `${changeBytes} more for each, which is about what etcd keeps in its history. Here values ` +
      'have 200 bytes, the cache is full, and each entry that is hit is read ten times.',
    'Redis has `maxmemory-policy allkeys-lru`, and the same bound above what it uses when empty. ' +
      'Beside a store on disk it has `appendfsync always`. It is always reached through a Unix ' +
      'socket. Its LRU counts in whole seconds, so a fast replay costs it hits. The comparison ' +
      'needs the program redis-server, and ioredis in the working directory or in `NODE_PATH`.',
  ].join('\n\n'),
  options,
  examples: { '3 nodes': '', 'sets on 1 node': '--nodes 1 --only sets' },
  tiny: '--accesses 500 --rounds 1 --bytes-max 1MiB --floods 2',
  run: measure,
  rows: rowsOf,
  columns: [
    ...ratioColumns,
    { head: 'Redis', show: inUnit, of: ({ redis }) => redis && (redis.figure ?? 'not installed') },
    { head: '× Redis', show: ratioText, of: ({ redis }) => redis?.ratio },
  ],
});

/**
 * Runs the selected parts in order. By default all parts run, but `--trace` selects only the hit
 * ratio.
 */
async function measure(size: ValuesOf<typeof options>, context: Context) {
  const { trace: file, accesses, only = file === undefined ? undefined : 'hit-ratio' } = size;
  const traces =
    file === undefined ? generatedTraces(context.seed, accesses) : [readTrace(file, accesses)];
  using subject = new Subject(size, context);
  const hasRedis = await isRedisInstalled();
  const measures = {
    'hit-ratio': (run: Run) => hitRatios(run, traces),
    hits,
    sets,
    memory,
    writes,
  };
  const wanted = only === undefined ? parts : [only];
  const ratios: CacheRow[] = [];
  for (const [at, part] of wanted.entries()) {
    const reportProgress = (done: number, what: string): void =>
      context.reportProgress((at + done) / wanted.length, what);
    const run = { ...size, ...context, dataDir: subject.path, hasRedis, reportProgress };
    ratios.push(...(await measures[part](run)));
  }
  return { ratios, disk: subject.disk };
}

function rowsOf({ ratios }: { readonly ratios: readonly CacheRow[] }): readonly CacheRow[] {
  return ratios;
}
