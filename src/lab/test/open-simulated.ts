/**
 * Creates the store that `openStore`, `createCluster` and `connect` return when application code
 * calls them inside `simulate`. The arguments select a simulated cluster as they would select a
 * real one (`stores/locations.ts`), so the application runs unchanged.
 */

import { resolve } from 'node:path';
import { newCluster, runningStore } from '../../base/copies.ts';
import { isAddress } from '../../base/options/address.ts';
import { checkOption, flag, type Option, optionError } from '../../base/options/options.ts';
import type { Client } from '../../client/client.ts';
import { checkDirectoryName, withoutMemoryName } from '../../cluster/data-dir-names.ts';
import { clusterOptions } from '../../cluster/options.ts';
import { rejectSharedOption, sharedWithoutDirectory } from '../../cluster/other-processes.ts';
import type { ClusterOptions } from '../../cluster/public-options.ts';
import { membersOfUrl, resolveEtcdOptions } from '../../etcd/options.ts';
import { trackedStore } from './calls/tracked-store.ts';
import { requestedEtcd } from './stores/etcd-target.ts';
import type { EmbeddedRequest } from './stores/locations.ts';
import type { StoreCluster } from './stores/store-cluster.ts';
import type { TestBed } from './test-bed.ts';
import type { SimThread, StoreSettings } from './thread.ts';

type Given = Readonly<Record<string, unknown>>;

export interface OpenedStore {
  readonly store: Client;
  readonly settings: StoreSettings & { readonly cluster: StoreCluster };
}

/**
 * Opens a store for the simulated client `thread`. `bed` is the shared state of the current run,
 * and `target` is the first argument of `openStore`, or a symbol for the other two functions.
 *
 * Options that concern how nodes run are ignored.
 */
export function openSimulated(
  bed: TestBed,
  thread: SimThread,
  options: unknown,
  target: unknown,
): OpenedStore {
  bed.assertRunning();
  const given: Given = typeof options === 'string' ? {} : Object(options);
  const isEtcd = typeof target === 'string' && isAddress(target);
  const asked = settingsOf(bed, thread, given, { isEtcd });
  const { locations } = bed.stores;
  const open = (cluster: StoreCluster, etcd = requestedEtcd(bed.setup, asked)): OpenedStore => {
    // The calls of the test function always wait until the cluster responds.
    const settings = { ...(thread === bed.test ? thread.settings : asked), cluster, etcd };
    return { store: trackedStore(bed, thread, settings), settings };
  };
  if (isEtcd) {
    const addresses = membersOfUrl(target);
    const exactlyOnce = asked.retry || asked.exactlyOnce;
    const etcd = { ...resolveEtcdOptions(given), addresses, exactlyOnce };
    const cluster = locations.onEtcd(etcd);
    bed.isOnEtcd = true;
    if (cluster === bed) bed.stores.mainEtcd = etcd;
    return open(cluster, etcd);
  }
  if (target === runningStore) {
    const found = locations.find(thread, given['name'] as string | undefined);
    const opened = open(found.cluster);
    const close = (): void => thread.do(() => void opened.store.close());
    if ('connections' in found) found.connections.push(close);
    return opened;
  }
  if (target === newCluster) rejectSharedOption(given);
  const opening = locations.open(thread, requestOf(given, target));
  const opened = open(opening.cluster);
  const { close } = opened.store;
  opened.store.close = () => close().finally(() => locations.close(opening));
  return opened;
}

/** Validates the options that affect how calls complete, and checks the codec. */
function settingsOf(
  bed: TestBed,
  thread: SimThread,
  given: Given,
  { isEtcd }: { readonly isEtcd: boolean },
): StoreSettings {
  const { codec } = bed.setup;
  if (given['codec'] !== undefined && given['codec'] !== codec) {
    const message =
      `The store's 'codec' option differs from the simulation's codec, '${codec}'. ` +
      'Pass the same codec to simulate().';
    throw optionError('codec', message);
  }
  const defaults = thread === bed.test ? bed.setup.storeDefaults : thread.settings;
  const isExact = isEtcd ? (bed.setup.exactlyOnce ?? true) : defaults.exactlyOnce;
  const { retry, exactlyOnce, requestTimeoutMs = defaults.requestTimeoutMs } = given;
  const settings = {
    retry: checkOption(flag(defaults.retry), 'retry', retry),
    exactlyOnce: checkOption(flag(isExact), 'exactlyOnce', exactlyOnce),
    requestTimeoutMs: checkOption(
      clusterOptions.requestTimeoutMs as Option<number>,
      'requestTimeoutMs',
      requestTimeoutMs,
    ),
  };
  // These options suggest that the application targets etcd, which enables the etcd-only faults.
  if (retry || exactlyOnce !== undefined) bed.isOnEtcd = true;
  if (thread !== bed.test) bed.limits.recordTimeout(settings.requestTimeoutMs);
  return settings;
}

/** Validates the options that say where an embedded store is. */
function requestOf(given: Given, target: unknown): EmbeddedRequest {
  const named = { dataDir: typeof target === 'string' ? target : given['dataDir'] };
  const { dataDir } = withoutMemoryName(named as ClusterOptions);
  const paths = typeof dataDir === 'object' ? Object.values(dataDir ?? {}) : [dataDir];
  const directories = (dataDir === undefined ? [] : paths).map((path) => {
    if (typeof path !== 'string' || path === '')
      throw optionError('dataDir', "'dataDir' must be a path, or an object with a path per node.");
    checkDirectoryName(path);
    return resolve(path);
  });
  const isShared = checkOption(flag(false), 'shared', given['shared'] ?? undefined);
  if (isShared && directories.length === 0) throw sharedWithoutDirectory();
  return { directories, isShared, name: given['name'] as string | undefined };
}
