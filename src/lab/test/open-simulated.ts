/** What `openStore`, `createCluster` and `connect` give to simulated code. */

import { checkOption, flag, invalidOption, type Option } from '../../base/options/options.js';
import type { Client } from '../../client/client.js';
import { clusterOptions } from '../../cluster/options.js';
import { notedStore } from './calls/noted-store.js';
import type { TestBed } from './test-bed.js';
import type { SimThread } from './thread.js';

/**
 * A store of this thread. Of the options, only those count that change how calls end. The others
 * say where the data is, or how the nodes run. `target` is the first argument of `openStore`.
 */
export function openSimulated(
  bed: TestBed,
  thread: SimThread,
  options: unknown,
  target: unknown,
): Client {
  bed.assertRunning();
  const given: Record<string, unknown> = Object(options);
  const { codec } = bed.setup;
  if (given['codec'] !== undefined && given['codec'] !== codec) {
    const expected = `'${codec}', or the same codec in the options of simulate`;
    throw invalidOption('codec', 'is not that of the simulation', expected);
  }
  const usual = thread.settings;
  const { retry, exactlyOnce, requestTimeoutMs = usual.requestTimeoutMs } = given;
  const settings = {
    retry: checkOption(flag(usual.retry), 'retry', retry),
    exactlyOnce: checkOption(flag(usual.exactlyOnce), 'exactlyOnce', exactlyOnce),
    requestTimeoutMs: checkOption(
      clusterOptions.requestTimeoutMs as Option<number>,
      'requestTimeoutMs',
      requestTimeoutMs,
    ),
  };
  const isAddress = typeof target === 'string' && target.startsWith('etcd://');
  // The store of the test always has `exactlyOnce`, so only what the program says counts.
  if (isAddress || retry || exactlyOnce) bed.isOnEtcd = true;
  if (thread !== bed.test) bed.limits.noteTimeout(settings.requestTimeoutMs);
  return notedStore(bed, thread, thread === bed.test ? usual : settings);
}
