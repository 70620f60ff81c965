/**
 * The part of `balsa bench cache` that measures write throughput on a full cache, where each new
 * key forces an eviction. The result is compared with plain `set` calls on the same store, and with
 * Redis.
 *
 * The in-memory cases use one process. On disk the store is shared, and the writers are the host
 * (the process that runs the nodes), a client process (`guest`), or four processes together.
 */
import type { ParticipantProcess } from '../harness/participant-process.ts';
import { withReference } from '../harness/ratio-row.ts';
import type { SetLoad } from '../jobs/caches.ts';
import { type CacheRow, type Run, withRedisResult } from './run.ts';
import { CacheTestbed, measureInterleaved, resetCaches } from './testbed.ts';

export const processCount = 4;
export const setSliceMs = 150;

type Writers = readonly ParticipantProcess[];
type Case = readonly [name: string, writers: Writers, load: SetLoad];

export async function sets(run: Run): Promise<CacheRow[]> {
  return [...(await inMemory(run)), ...(await onDisk(run))];
}

async function inMemory(run: Run): Promise<CacheRow[]> {
  await using testbed = new CacheTestbed(run, 'in memory');
  const host = await testbed.join();
  const reportProgress = (done: number, what: string): void => run.reportProgress(0.2 * done, what);
  return await measure({ ...run, reportProgress }, [host], casesOf('in memory', host));
}

async function onDisk(run: Run): Promise<CacheRow[]> {
  await using testbed = new CacheTestbed(run, 'on disk');
  const [host, guest] = [await testbed.join(), await testbed.join()];
  const all = [host, guest];
  while (all.length < processCount) all.push(await testbed.join());
  const reportProgress = (done: number, what: string): void =>
    run.reportProgress(0.2 + 0.8 * done, what);
  return await measure({ ...run, reportProgress }, all, [
    ...casesOf('on disk, host', host),
    ...casesOf('on disk, guest', guest),
    [`on disk, ${processCount} × 1`, all, { outstanding: 1 }],
    [`on disk, ${processCount} × 64`, all, { outstanding: 64 }],
    [`on disk, ${processCount} × 1, one key`, all, { outstanding: 1, isOneKey: true }],
  ]);
}

function casesOf(name: string, one: ParticipantProcess): Case[] {
  return [1, 64].map((outstanding) => [
    `${name}, ${outstanding} in flight`,
    [one],
    { outstanding },
  ]);
}

/** Fills a new cache, and then measures the combined writes per second of each case's processes. */
async function measure(run: Run, all: Writers, cases: readonly Case[]): Promise<CacheRow[]> {
  await resetCaches(all, run.bytesMax);
  // Every process takes part in filling the cache, so that its code is warm before it is measured.
  for (const side of ['cache', 'cache', 'plain'] as const) {
    await Promise.all(all.map((one) => one.callCaches('flood', side)));
  }
  if (run.hasRedis) await all[0]?.callCaches('flood', 'redis');
  const rows: CacheRow[] = [];
  for (const [at, [name, writers, load]] of cases.entries()) {
    const what = `sets a second, ${name}`;
    run.reportProgress(at / cases.length, what);
    const speeds = await measureInterleaved(run, async (side) => {
      const each = writers.map((one) => one.callCaches('sets', side, load, setSliceMs));
      return (await Promise.all(each)).reduce((sum, speed) => sum + speed);
    });
    await writers[0]?.callCaches('assertFull');
    const own = { what, unit: 'perSecond', figure: speeds.cache } as const;
    rows.push(withRedisResult(withReference(own, 'plain sets', speeds.plain), speeds.redis));
  }
  return rows;
}
