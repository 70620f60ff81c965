/**
 * Implements `openStore`, the single entry point for opening a key-value store. Its arguments
 * select the backend: an embedded Raft cluster (in memory or in a data directory), a cluster that
 * several local processes share, or an external etcd. All of them implement `Store`, so an
 * application can switch between them without code changes. Inside a simulation (`balsa/test`),
 * `openStore` returns the simulated store instead.
 */
import type { Store, Value } from './api/store.ts';
import { isAddress } from './base/options/address.ts';
import { checkOption, flag, optionError, undefinedValue } from './base/options/options.ts';
import { simulatedStore } from './base/runtime/simulated.ts';
import { copyClusterOptions, createCluster } from './cluster/create-cluster.ts';
import { memoryAdvice } from './cluster/data-dir-names.ts';
import type { EmbeddedStore } from './cluster/embedded-store.ts';
import type { ClusterOptions } from './cluster/public-options.ts';
import type { SharedStatus, SharedStore } from './cluster/shared/shared-client.ts';
import { openShared } from './cluster/shared/shared-store.ts';
import type { EtcdCredentials, EtcdOptions } from './etcd/options.ts';
import { openEtcdStore } from './etcd/store.ts';

export type { EtcdCredentials, EtcdOptions, SharedStatus, SharedStore };

/** The options of `openStore` for an embedded cluster, as opposed to an etcd URL. */
export interface OpenOptions extends ClusterOptions {
  /**
   * Whether all local processes that open this `dataDir` share one store. One process runs the Raft
   * nodes, and another process takes over when that one exits. If false, a second process that
   * opens the directory fails with `RAFT_STORAGE_LOCKED`. Default: false.
   */
  readonly shared?: boolean | undefined;
}

/**
 * Opens a key-value store: an embedded Raft cluster in this process or, given an `etcd://` URL, a
 * connection to etcd (3.4 to 3.7).
 *
 * An embedded cluster keeps its data in memory unless you set `dataDir`. Its options and errors are
 * those of `createCluster`.
 *
 * Connecting to etcd requires the package `@grpc/grpc-js`. The call resolves once etcd has served a
 * linearizable read, which proves that the address and credentials are correct and that a majority
 * is available. Otherwise it rejects within `requestTimeoutMs`:
 *
 * - `RAFT_INVALID_OPTION` for an invalid URL or option
 * - `RAFT_GRPC_MISSING` if `@grpc/grpc-js` is not installed or cannot be loaded
 * - `RAFT_WRONG_SERVER` if the server is not etcd, is too old, or has an unexpected certificate
 * - `RAFT_ACCESS_DENIED` for a wrong user or password
 * - `RAFT_TIMEOUT` if no member responds, or there is no majority; the message says what each
 *   member did
 *
 * @example
 * await using store = await openStore({ dataDir: './data' });
 * await store.set('answer', 42);
 */
export function openStore<V = Value>(
  options?: OpenOptions & { readonly shared?: false | undefined },
): Promise<EmbeddedStore<V>>;
/**
 * Opens a store that all local processes with the same `dataDir` share (docs/guide/processes.md).
 * One of the processes, the host, runs the Raft nodes. When the host exits, another process takes
 * over. An open store keeps its process alive.
 *
 * In addition to the errors of `createCluster`, the call can reject with:
 *
 * - `RAFT_INVALID_OPTION` without a `dataDir`, or if an option differs from the host's
 * - `RAFT_STORAGE_LOCKED` if another process has opened the directory without `shared`
 * - `RAFT_WRONG_MACHINE` if this process's custom state machines are incompatible with those of the
 *   host
 * - `RAFT_WRONG_SERVER` if the host runs a release with a different protocol
 * - `RAFT_TIMEOUT` if the host is frozen, and `RAFT_OVERLOADED` if it already has 1,024 clients
 *
 * @example
 * await using store = await openStore({ dataDir: './data', shared: true });
 */
export function openStore<V = Value>(
  options: OpenOptions & { readonly shared: true },
): Promise<SharedStore<V>>;
/**
 * Opens a key-value store backed by an embedded Raft cluster. If `options.shared` is true, all
 * local processes with the same `dataDir` share the store.
 *
 * @example
 * await using store = await openStore({ dataDir: './data', shared: isClustered });
 */
export function openStore<V = Value>(options?: OpenOptions): Promise<EmbeddedStore<V>>;
/**
 * Opens the store in `dataDir`, and shares it with the other local processes that open the same
 * directory with `shared: true`.
 *
 * @example
 * await using store = await openStore('./data', { shared: true });
 */
export function openStore<V = Value>(
  dataDir: string,
  options: OpenOptions & { readonly shared: true },
): Promise<SharedStore<V>>;
/**
 * Opens an embedded store in a directory, or in memory. The first argument is a literal that cannot
 * be an etcd URL. For any other path, write `openStore({ dataDir })`.
 *
 * @example
 * await using store = await openStore('./data');
 */
export function openStore<V = Value>(
  dataDir: ':memory:' | `${'' | '.' | '..'}/${string}`,
  options?: OpenOptions,
): Promise<EmbeddedStore<V>>;
/**
 * Opens an embedded store in `dataDir`, with `machines`, `stateMachine` or `shared`. With these
 * options, an etcd URL rejects with `RAFT_INVALID_OPTION`.
 *
 * @example
 * await using store = await openStore(process.env.DATA_DIR ?? 'data', { shared: isClustered });
 */
export function openStore<V = Value>(
  dataDir: string,
  options: OpenOptions &
    (
      | { readonly machines: object }
      | { readonly stateMachine: string | object }
      | { readonly shared: boolean }
    ),
): Promise<EmbeddedStore<V>>;
/**
 * Opens an embedded store in a directory, or connects to etcd at `etcd://HOST:PORT`.
 *
 * To list several etcd members, write `etcd://HOST:PORT,HOST:PORT`. The port is 2379 by default. The
 * target `':memory:'` opens an in-memory store, and `undefined` rejects with `RAFT_INVALID_OPTION`.
 * Pass `EtcdOptions` with a URL, and `OpenOptions` otherwise. Because the target may be etcd, the
 * result is a `Store` rather than an `EmbeddedStore`.
 *
 * @example
 * await using store = await openStore(process.env.STORE_URL ?? './data');
 */
export function openStore<V = Value>(
  target: string,
  options?: EtcdOptions | OpenOptions,
): Promise<Store<V>>;
export async function openStore(
  ...args: [
    target?: string | OpenOptions | undefined,
    options?: EtcdOptions | OpenOptions | undefined,
  ]
): Promise<Store> {
  const [target, options] = args;
  const simulated = simulatedStore<Store>(options ?? target, target);
  if (simulated !== undefined) return simulated;
  if (args.length > 0 && target === undefined) throw undefinedValue('target', targetAdvice);
  if (typeof target === 'string' && isAddress(target)) {
    return await openEtcdStore(target, options as EtcdOptions | undefined);
  }
  const { shared, ...own } = clusterOptionsOf(
    target === undefined ? {} : target,
    options as OpenOptions | undefined,
  );
  const isShared = checkOption(flag(false), 'shared', shared ?? undefined);
  return isShared ? await openShared(own) : await createCluster(own);
}

const targetAdvice = `openStore() needs to know where the store is. ${memoryAdvice}`;

/** Combines the arguments of the non-etcd overloads of `openStore` into one options object. */
function clusterOptionsOf(
  target: string | OpenOptions,
  options: OpenOptions | undefined,
): OpenOptions {
  if (target instanceof URL) {
    throw optionError(
      'target',
      "openStore() does not accept a URL object. Pass a string: either 'etcd://HOST:PORT' or the " +
        'path of a directory.',
    );
  }
  if (typeof target !== 'string') {
    if (options === undefined) return copyClusterOptions(target);
    throw optionError(
      'options',
      'openStore() takes a second argument only after a directory or an etcd URL. Otherwise, pass ' +
        'all options in the first argument.',
    );
  }
  const given = copyClusterOptions<OpenOptions>(options === undefined ? {} : options);
  if (given.dataDir != null) {
    throw optionError(
      'dataDir',
      "The data directory was passed both as the first argument and as 'dataDir'. Pass it only once.",
    );
  }
  return { ...given, dataDir: target };
}
