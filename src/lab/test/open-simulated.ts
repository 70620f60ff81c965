/**
 * Creates the store that `openStore`, `createCluster` and `connect` return when application code
 * calls them inside `simulate`. Every directory and URL leads to the same simulated cluster, so the
 * application runs unchanged.
 */

import { checkOption, flag, type Option, optionError } from '../../base/options/options.js';
import type { Client } from '../../client/client.js';
import { clusterOptions } from '../../cluster/options.js';
import { trackedStore } from './calls/tracked-store.js';
import type { TestBed } from './test-bed.js';
import type { SimThread } from './thread.js';

/**
 * Opens a store for the simulated client `thread`. `bed` is the shared state of the current run,
 * and `target` is the first argument of `openStore`.
 *
 * Only the options that affect how calls complete are used: `retry`, `exactlyOnce` and
 * `requestTimeoutMs`. The others concern where data is stored or how nodes run, and are ignored,
 * except that `codec` must match the simulation's. The test function itself (`bed.test`) always
 * keeps its own settings.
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
    const message =
      `The store's 'codec' option differs from the simulation's codec, '${codec}'. ` +
      'Pass the same codec to simulate().';
    throw optionError('codec', message);
  }
  const defaults = thread.settings;
  const { retry, exactlyOnce, requestTimeoutMs = defaults.requestTimeoutMs } = given;
  const settings = {
    retry: checkOption(flag(defaults.retry), 'retry', retry),
    exactlyOnce: checkOption(flag(defaults.exactlyOnce), 'exactlyOnce', exactlyOnce),
    requestTimeoutMs: checkOption(
      clusterOptions.requestTimeoutMs as Option<number>,
      'requestTimeoutMs',
      requestTimeoutMs,
    ),
  };
  const isAddress = typeof target === 'string' && target.startsWith('etcd://');
  // These suggest that the application targets etcd, which enables the etcd-only faults. Check the
  // given options and not `settings`, because the test's own store always has `exactlyOnce`.
  if (isAddress || retry || exactlyOnce) bed.isOnEtcd = true;
  if (thread !== bed.test) bed.limits.recordTimeout(settings.requestTimeoutMs);
  return trackedStore(bed, thread, thread === bed.test ? defaults : settings);
}
