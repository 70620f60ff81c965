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

import { count, ratioText } from '../src/base/format/figures.ts';
import type { ValuesOf } from '../src/base/options/setting.ts';
import { hitRatios } from './cache/hit-ratios.ts';
import { hitKeys, hitSliceMs, hits } from './cache/hits.ts';
import { memory } from './cache/memory.ts';
import { type CacheRow, options, parts, type Run } from './cache/run.ts';
import { processCount, setSliceMs, sets } from './cache/sets.ts';
import { generatedTraces, readTrace } from './cache/traces.ts';
import { writes } from './cache/writes.ts';
import { type Benchmark, benchmark, type Context } from './harness/benchmark.ts';
import { inUnit, ratioColumns } from './harness/ratio-row.ts';
import { isRedisInstalled } from './harness/redis-server.ts';
import { Subject } from './harness/subject.ts';
import { changeBytes } from './jobs/cache-writes.ts';

export const cache: Benchmark = benchmark({
  name: 'cache',
  summary: "measure the cache's hit ratio, speed and memory use",
  question: 'How does the cache compare with Redis in hit ratio, speed and memory use?',
  method: [
    '`ratio` is each result divided by a reference from the same run, and `× Redis` is the ' +
      'result divided by that of Redis. Values are 1 kB strings unless the row says ' +
      'otherwise.',
    '`hit-ratio` replays a trace of key accesses through `getOrLoad`, with a size limit of ' +
      '1 kB for every ten distinct keys. The reference is an exact LRU cache with as many ' +
      "entries as balsa's cache holds at the end. Three traces are generated from `--seed`: " +
      'a Zipf distribution, the same with scans of keys that are never used again, and one ' +
      'whose popular keys change over time. `--trace` replays a file of 32-bit big-endian ' +
      'keys instead.',
    `\`hits\` measures the time per cache hit, on ${count(hitKeys)} keys. Hits alternate ` +
      `with plain gets of the same values in ${hitSliceMs} ms time slices, and both include ` +
      'building the key. The cache records its hits in the background, and that work may ' +
      'fall into any slice.',
    '`sets` writes new keys to a full cache, so that each write evicts an entry. These ' +
      `writes alternate in ${setSliceMs} ms time slices with plain sets, which overwrite as ` +
      'many keys as fit within the size limit. Speeds and times are medians over the slices.',
    '`host` is the process that runs the nodes, and `guest` is a client process, which ' +
      `requires a store on disk. \`${processCount} × 64\` means ${processCount} processes ` +
      'including the host, each with 64 calls in flight.',
    '`memory` writes `--floods` times the size limit (the `bound`) to a cache on disk, and ' +
      'samples memory and disk use after each multiple of the limit. Usage fluctuates, so ' +
      'the result is the peak in the second half of the run, and the reference is the peak ' +
      'in the first half.',
    '`writes` counts the bytes written to the store: the keys and values of all changes, ' +
      `plus ${changeBytes} bytes per change. This is roughly what etcd keeps in its history. ` +
      'In this part, values are 200 bytes, the cache is full, and each entry that is hit is ' +
      'read ten times.',
    'Redis uses a Unix socket and `maxmemory-policy allkeys-lru`, and its memory limit is ' +
      "the cache's size limit plus what it uses when empty. When compared with a store on " +
      'disk, it uses `appendfsync always`. Its LRU clock has a resolution of one second, so ' +
      'a fast replay lowers its hit ratio. The comparison requires redis-server, and ioredis ' +
      'in the working directory or in `NODE_PATH`.',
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
