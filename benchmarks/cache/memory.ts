/**
 * The part of `balsa bench cache` that checks whether memory and disk use level off while the cache
 * evicts continuously.
 *
 * A "flood" writes new entries whose total size equals the cache's size limit. Usage is sampled
 * after each flood, and the peak of the second half of the run is compared with the peak of the
 * first. A ratio near 1 means that usage has stopped growing. Redis gets the same load if it is
 * installed.
 */
import { count } from '../../src/base/format/figures.ts';
import { directoryBytes } from '../harness/disk.ts';
import { withReference } from '../harness/ratio-row.ts';
import type { Sizes } from '../jobs/caches.ts';
import { type CacheRow, type Run, withRedisResult } from './run.ts';
import { CacheTestbed, resetCaches } from './testbed.ts';

type Sample = Sizes & { readonly diskBytes: number };

const names: Readonly<Record<keyof Sample, string>> = {
  residentBytes: 'resident memory',
  storeBytes: 'storeBytes',
  diskBytes: 'disk',
};

export async function memory(run: Run): Promise<CacheRow[]> {
  const { floods, hasRedis } = run;
  await using testbed = new CacheTestbed(run, 'on disk');
  const host = await testbed.join();
  await resetCaches([host], run.bytesMax);
  const samplesOf = async (side: 'cache' | 'redis', directory: string): Promise<Sample[]> => {
    const samples: Sample[] = [];
    while (samples.length < floods) {
      run.reportProgress(
        ((side === 'cache' ? 0 : 1) + samples.length / floods) / 2,
        `writing to ${side === 'cache' ? 'the cache' : 'Redis'}`,
      );
      await host.callCaches('flood', side);
      samples.push({
        ...(await host.callCaches('sizes', side)),
        diskBytes: directoryBytes(directory),
      });
    }
    return samples;
  };
  const ours = await samplesOf('cache', testbed.storeDirectory);
  await host.callCaches('assertFull');
  const theirs = hasRedis ? await samplesOf('redis', testbed.redisDirectory) : undefined;
  const half = floods >> 1;
  return (Object.keys(names) as (keyof Sample)[]).map((name) => {
    const peakOf = (samples: Sample[]): number => Math.max(...samples.map((one) => one[name]));
    const what = `${names[name]}, ${count(floods)} times the bound`;
    const own = { what, unit: 'bytes', figure: peakOf(ours.slice(half)) } as const;
    const row = withReference(own, `up to ${count(half)}`, peakOf(ours.slice(0, half)));
    return withRedisResult(row, theirs && peakOf(theirs.slice(half)));
  });
}
