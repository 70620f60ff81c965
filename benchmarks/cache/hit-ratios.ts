/** The share of hits on each trace, beside an exact LRU. */
import { beside } from '../harness/ratio-row.js';
import { textBytes } from '../jobs/caches.js';
import { besideRedis, type CacheRow, type Run } from './run.js';
import { renew, Stage } from './stage.js';
import { hitsOfLru, type Trace } from './traces.js';

/** Below this, the buffers of its client would take all the room of Redis. */
const boundBytesMin = 100_000;

export async function hitRatios(run: Run, traces: readonly Trace[]): Promise<CacheRow[]> {
  await using stage = new Stage(run, 'in memory');
  // The hits do not depend on the nodes, and one call after the other is fastest without threads.
  const one = await stage.join({ size: 1, threads: 0 });
  const rows = [];
  for (const [at, { name, keys }] of traces.entries()) {
    const what = `hit ratio, ${name}`;
    run.tell(at / traces.length, what);
    const bytesMax = Math.max(boundBytesMin, Math.round(new Set(keys).size / 10) * textBytes);
    await renew([one], bytesMax);
    const hits = await one.askCaches('replay', 'cache', keys);
    const { entries } = await one.askCaches('stats');
    const theirs = run.hasRedis ? await one.askCaches('replay', 'redis', keys) : undefined;
    const percentOf = (count: number): number => (100 * count) / keys.length;
    const own = { what, unit: 'percent', figure: percentOf(hits) } as const;
    const row = beside(own, 'exact LRU', percentOf(hitsOfLru(keys, entries)));
    const sizes = { accesses: keys.length, bytesMax, entries };
    rows.push({ ...besideRedis(row, theirs && percentOf(theirs)), ...sizes });
  }
  return rows;
}
