/**
 * The part of `balsa bench cache` that measures the time per cache hit, compared with a plain `get`
 * on the same store and with Redis.
 *
 * The store is shared between processes. Hits are measured in the host, the process that runs the
 * nodes, and in a client process (`guest`) that reaches the host over a socket. Reads of tagged
 * entries have no Redis equivalent.
 */
import { withReference } from '../harness/ratio-row.ts';
import type { HitLoad } from '../jobs/caches.ts';
import { type CacheRow, type Run, withRedisResult } from './run.ts';
import { CacheTestbed, measureInterleaved, resetCaches } from './testbed.ts';

export const hitKeys = 1_000;
export const hitSliceMs = 100;
/** A cache size limit large enough for all keys, so that every read is a hit. */
const bytesMax = 2 ** 23;

const usual = { call: 'get', value: 'text', isTagged: false, keys: hitKeys } as const;
const calls = {
  get: usual,
  getOrLoad: { ...usual, call: 'getOrLoad' },
  'get with a tag': { ...usual, isTagged: true },
} as const;
/**
 * Small values, measured only in the host, where they best reveal the cache's overhead over a plain
 * `get`.
 */
const small = {
  'get of 20 bytes': { ...usual, value: 'short' },
  'get of a small object': { ...usual, value: 'object' },
} as const;

export async function hits(run: Run): Promise<CacheRow[]> {
  await using testbed = new CacheTestbed(run, 'on disk');
  const [host, guest] = [await testbed.join(), await testbed.join()];
  const places = [
    ['host', host, 1, { ...calls, ...small }],
    ['guest, 1 in flight', guest, 1, calls],
    ['guest, 64 in flight', guest, 64, calls],
  ] as const;
  await resetCaches([host, guest], bytesMax);
  const rows: CacheRow[] = [];
  for (const [at, [place, one, outstanding, kinds]] of places.entries()) {
    for (const [name, kind] of Object.entries(kinds)) {
      const what = `a hit, ${name}, ${place}`;
      run.reportProgress(at / places.length, what);
      const load: HitLoad = { ...kind, outstanding };
      const hasRedis = run.hasRedis && !load.isTagged;
      await one.callCaches('prepare', load);
      const micros = await measureInterleaved({ ...run, hasRedis }, async (side) => {
        return 1e6 / (await one.callCaches('hits', side, load, hitSliceMs));
      });
      const row = withReference(
        { what, unit: 'micros', figure: micros.cache },
        'plain get',
        micros.plain,
      );
      rows.push(load.isTagged ? row : withRedisResult(row, micros.redis));
    }
  }
  return rows;
}
