/** What a hit costs, in plain gets. */
import { beside } from '../harness/ratio-row.js';
import type { HitLoad } from '../jobs/caches.js';
import { besideRedis, type CacheRow, type Run } from './run.js';
import { inTurns, renew, Stage } from './stage.js';

export const hitKeys = 1_000;
export const hitSliceMs = 100;
/** All keys fit. */
const bytesMax = 2 ** 23;

const usual = { call: 'get', value: 'text', isTagged: false, keys: hitKeys } as const;
const calls = {
  get: usual,
  getOrLoad: { ...usual, call: 'getOrLoad' },
  'get with a tag': { ...usual, isTagged: true },
} as const;
/** In the host these show best what the cache adds to a get. */
const small = {
  'get of 20 bytes': { ...usual, value: 'short' },
  'get of a small object': { ...usual, value: 'object' },
} as const;

export async function hits(run: Run): Promise<CacheRow[]> {
  await using stage = new Stage(run, 'on disk');
  const [host, guest] = [await stage.join(), await stage.join()];
  const places = [
    ['host', host, 1, { ...calls, ...small }],
    ['guest, 1 in flight', guest, 1, calls],
    ['guest, 64 in flight', guest, 64, calls],
  ] as const;
  await renew([host, guest], bytesMax);
  const rows: CacheRow[] = [];
  for (const [at, [place, one, outstanding, kinds]] of places.entries()) {
    for (const [name, kind] of Object.entries(kinds)) {
      const what = `a hit, ${name}, ${place}`;
      run.tell(at / places.length, what);
      const load: HitLoad = { ...kind, outstanding };
      const hasRedis = run.hasRedis && !load.isTagged;
      await one.askCaches('prepare', load);
      const micros = await inTurns({ ...run, hasRedis }, async (side) => {
        return 1e6 / (await one.askCaches('hits', side, load, hitSliceMs));
      });
      const row = beside({ what, unit: 'micros', figure: micros.cache }, 'plain get', micros.plain);
      rows.push(load.isTagged ? row : besideRedis(row, micros.redis));
    }
  }
  return rows;
}
