/**
 * The hit-ratio part of `balsa bench cache`. It replays traces (sequences of key accesses) against
 * balsa's cache, and compares the hit ratio with that of an exact LRU cache with the same number of
 * entries, and with Redis if it is installed.
 */
import { withReference } from '../harness/ratio-row.ts';
import { textBytes } from '../jobs/caches.ts';
import { type CacheRow, type Run, withRedisResult } from './run.ts';
import { CacheTestbed, resetCaches } from './testbed.ts';
import { hitsOfLru, type Trace } from './traces.ts';

/**
 * The smallest cache size limit used. Below this, Redis's client buffers would take up all of its
 * allowed memory.
 */
const sizeLimitBytesMin = 100_000;

/** Returns one row per trace. The cache is sized for about a tenth of the trace's distinct keys. */
export async function hitRatios(run: Run, traces: readonly Trace[]): Promise<CacheRow[]> {
  await using testbed = new CacheTestbed(run, 'in memory');
  // The hit ratio does not depend on the number of nodes, and sequential calls are fastest without
  // worker threads.
  const one = await testbed.join({ size: 1, threads: 0 });
  const rows = [];
  for (const [at, { name, keys }] of traces.entries()) {
    const what = `hit ratio, ${name}`;
    run.reportProgress(at / traces.length, what);
    const bytesMax = Math.max(sizeLimitBytesMin, Math.round(new Set(keys).size / 10) * textBytes);
    await resetCaches([one], bytesMax);
    const hits = await one.callCaches('replay', 'cache', keys);
    const { entries } = await one.callCaches('stats');
    const theirs = run.hasRedis ? await one.callCaches('replay', 'redis', keys) : undefined;
    const percentOf = (count: number): number => (100 * count) / keys.length;
    const own = { what, unit: 'percent', figure: percentOf(hits) } as const;
    const row = withReference(own, 'exact LRU', percentOf(hitsOfLru(keys, entries)));
    const sizes = { accesses: keys.length, bytesMax, entries };
    rows.push({ ...withRedisResult(row, theirs && percentOf(theirs)), ...sizes });
  }
  return rows;
}
