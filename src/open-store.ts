/** One way to open a store, whatever keeps it. So a program can move without changes. */
import type { Store } from './api/store.js';
import { createCluster } from './cluster/cluster.js';
import type { ClusterOptions } from './cluster/options.js';
import type { EtcdCredentials, EtcdOptions } from './etcd/options.js';
import { openEtcdStore } from './etcd/store.js';
import { invalidOption } from './options.js';

export type { EtcdCredentials, EtcdOptions };

/**
 * Opens a store: a cluster in this process, or with a URL a real etcd, version 3.4 or newer.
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
export function openStore(options?: ClusterOptions): Promise<Store>;
/**
 * Opens a store in the etcd at `etcd://HOST:PORT`, or at `etcd://HOST:PORT,HOST:PORT` with several
 * members. The port is 2379 by default. With `undefined` and no options, it opens a cluster in
 * memory.
 */
export function openStore(url: string | undefined, options?: EtcdOptions): Promise<Store>;
export async function openStore(
  target?: string | ClusterOptions,
  options?: EtcdOptions,
): Promise<Store> {
  if (typeof target === 'string') return await openEtcdStore(target, options);
  if (options === undefined) return await createCluster(target);
  throw invalidOption('options', 'are given without a URL', 'them as the only argument');
}
