/** One way to open a store, whatever keeps it. So a program can move without changes. */
import type { BalsaStore } from './api/balsa-store.js';
import type { Value } from './api/store.js';
import { isAddress } from './base/options/address.js';
import { checkOption, flag, invalidOption } from './base/options/options.js';
import { simulatedStore } from './base/runtime/simulated.js';
import { copyClusterOptions, createCluster } from './cluster/create-cluster.js';
import type { ClusterOptions } from './cluster/options.js';
import type { SharedStatus, SharedStore } from './cluster/shared/shared-client.js';
import { openShared } from './cluster/shared/shared-store.js';
import type { EtcdCredentials, EtcdOptions } from './etcd/options.js';
import { openEtcdStore } from './etcd/store.js';

export type { EtcdCredentials, EtcdOptions, SharedStatus, SharedStore };

/** The options of `openStore` without a URL. */
export interface OpenOptions extends ClusterOptions {
  /**
   * Whether all local processes that open this `dataDir` share one store. One of them, the host,
   * runs the nodes, and another one takes over when it exits. Default false: a second one is
   * refused.
   */
  readonly shared?: boolean;
}

/**
 * Opens a store: a cluster in this process, or with a URL a real etcd, version 3.4 to 3.7.
 *
 * Without a URL, the options are those of `createCluster`, and it rejects as that does. An etcd
 * needs the package `@grpc/grpc-js`. The call resolves when the etcd has answered a linearizable
 * read, so address, user and majority are right. Otherwise it rejects within `requestTimeoutMs`:
 *
 * - `RAFT_INVALID_OPTION` for a wrong URL or option, `RAFT_GRPC_MISSING` without the package
 * - `RAFT_WRONG_SERVER` if something else answers: no etcd, an old one, or another certificate
 * - `RAFT_ACCESS_DENIED` for a wrong user or password
 * - `RAFT_TIMEOUT` if nobody answers, or no majority; the message says what each member did
 *
 * @example
 * // Embedded in tests, and an etcd where the variable has its URL.
 * await using store = await openStore(process.env.STORE_URL);
 * await store.set('answer', 42);
 */
export function openStore<V = Value>(
  options?: OpenOptions & { readonly shared?: false },
): Promise<BalsaStore<V>>;
/**
 * Opens the store in `dataDir` together with other processes (docs/guide/processes.md). It keeps
 * the process alive until it is closed. Rejects as `createCluster` does, and with:
 *
 * - `RAFT_INVALID_OPTION` without a `dataDir`, and for an option that differs from that of the host
 * - `RAFT_STORAGE_LOCKED` if a process has the directory without `shared`
 * - `RAFT_WRONG_MACHINE` if its custom machines could not continue those of the host
 * - `RAFT_WRONG_SERVER` if the host runs a release with another protocol
 * - `RAFT_TIMEOUT` if the host is frozen, and `RAFT_OVERLOADED` if it has 1,024 clients
 *
 * @example
 * await using store = await openStore({ dataDir: './data', shared: true });
 */
export function openStore<V = Value>(
  options: OpenOptions & { readonly shared: true },
): Promise<SharedStore<V>>;
/** Opens a store that is shared or not, as the options say. */
export function openStore<V = Value>(options?: OpenOptions): Promise<BalsaStore<V>>;
/** Opens the shared store in a directory: `openStore('./data', { shared: true })`. */
export function openStore<V = Value>(
  dataDir: string,
  options: OpenOptions & { readonly shared: true },
): Promise<SharedStore<V>>;
/**
 * Opens the store in a directory, or in the etcd at `etcd://HOST:PORT`, or at
 * `etcd://HOST:PORT,HOST:PORT` with several members. The port is 2379 by default. With `undefined`
 * it opens a cluster in memory. The options must be those of the kind of store.
 */
export function openStore<V = Value>(
  target: string | undefined,
  options?: EtcdOptions | OpenOptions,
): Promise<BalsaStore<V>>;
export async function openStore(
  target?: string | OpenOptions,
  options?: EtcdOptions | OpenOptions,
): Promise<BalsaStore> {
  const simulated = simulatedStore<BalsaStore>(options ?? target, target);
  if (simulated !== undefined) return simulated;
  if (typeof target === 'string' && isAddress(target)) {
    return await openEtcdStore(target, options as EtcdOptions | undefined);
  }
  const { shared, ...own } = clusterOptionsOf(target, options as OpenOptions | undefined);
  const isShared = checkOption(flag(false), 'shared', shared ?? undefined);
  return isShared ? await openShared(own) : await createCluster(own);
}

function clusterOptionsOf(
  target: string | OpenOptions | undefined,
  options: OpenOptions | undefined,
): OpenOptions {
  if (target instanceof URL) {
    throw invalidOption(
      'target',
      'is a URL object',
      "the string 'etcd://HOST:PORT', or a directory",
    );
  }
  const isPath = typeof target === 'string';
  if (!isPath && target !== undefined) {
    if (options === undefined) return copyClusterOptions(target);
    throw invalidOption('options', 'are given without a URL', 'them as the only argument');
  }
  const given = copyClusterOptions<OpenOptions>(options === undefined ? {} : options);
  if (!isPath) return given;
  if (given.dataDir != null) throw invalidOption('dataDir', 'is given twice', 'one directory');
  return { ...given, dataDir: target };
}
