/**
 * The part of `balsa bench cache` that measures write amplification: how many bytes the cache
 * writes to the underlying store per miss and per hit, compared with a plain `set`.
 *
 * The counting happens in a child process (`jobs/cache-writes.ts`). This file sets that process up
 * and turns its results into table rows.
 */
import { withReference } from '../harness/ratio-row.ts';
import type { CacheRow, Run } from './run.ts';
import { CacheTestbed, resetCaches } from './testbed.ts';

export async function writes(run: Run): Promise<CacheRow[]> {
  const { accesses = 10_000 } = run;
  await using testbed = new CacheTestbed(run, 'in memory');
  const one = await testbed.join({ size: 1, threads: 0 });
  await resetCaches([one], Math.max(2 ** 17, 100 * accesses));
  const { plain, ...calls } = await one.callCaches('writes', accesses);
  return Object.entries(calls).map(([name, figure]) => {
    const own = { what: `bytes written, a ${name}`, unit: 'perCall', figure } as const;
    return withReference(own, 'plain set', plain);
  });
}
