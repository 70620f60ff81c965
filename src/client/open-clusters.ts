/**
 * Implements `connect`, which opens a store client in the calling thread, and the per-thread
 * registry of the clusters that are open in this process. The registry lets `connect()` find a
 * cluster without being given its _port_ (the connection details from `cluster.port()`).
 *
 *     thread of a cluster ── "these are open" ──> all threads that use balsa
 *                         <── "who is there?" ── connect()
 *
 * Threads exchange these messages over a `BroadcastChannel`, which keeps no thread alive and
 * carries no traffic while no cluster is opening. Each thread opens one client per cluster, and
 * gives every caller its own handle to that client.
 */

import { type BroadcastChannel, threadId } from 'node:worker_threads';
import { Space, supervisorId } from '../actor/space.ts';
import type { Value } from '../api/store.ts';
import { runningStore, threadState } from '../base/copies.ts';
import { isRaftError } from '../base/errors.ts';
import {
  checkOption,
  flag,
  group,
  type Option,
  optional,
  optionError,
  protective,
  text,
} from '../base/options/options.ts';
import { openBroadcastChannel } from '../base/runtime/engine.ts';
import { simulatedStore } from '../base/runtime/simulated.ts';
import { timeoutClock } from '../base/time/clock.ts';
import { type WaitLimit, type WaitOptions, waitOptions, waitUntil } from '../base/time/waiting.ts';
import type { Client } from './client.ts';
import { clientIdOption } from './client-name.ts';
import { EmbeddedClient } from './embedded-client.ts';
import { type ClientPort, openClient, portOption } from './port.ts';

/** The options of `connect`: which cluster to connect to, and how long to wait for it to exist. */
export interface ConnectOptions extends WaitOptions {
  /**
   * The name of the cluster to connect to, as passed to `createCluster`. Default: the only cluster
   * in the process.
   */
  readonly name?: string;
  /**
   * Opens a separate client with this id, so that injected faults can target the client. For
   * example, `cluster.isolate('worker')` cuts off the client whose id is `worker`. The id has 1 to
   * 100 characters, and must not be a node id, a role such as `leader`, or the id of an open
   * client. Without an id, all `connect` calls in a thread share one client. Default: a generated
   * id such as `c1`.
   */
  readonly id?: string | undefined;
  /**
   * Whether the client's requests keep retrying through transient faults. If true, requests have no
   * default timeout. If this value differs from the cluster's `retry` option, `connect` opens a
   * separate client instead of reusing the one that the thread shares. Default: the cluster's
   * setting.
   */
  readonly retry?: boolean | undefined;
}

/**
 * Opens a store client in the calling thread. `port` is the result of `cluster.port()`, a plain
 * object with the cluster's connection details.
 *
 * `options.id` names the client, so that injected faults can target it. `options.retry` sets
 * whether its calls keep retrying through transient faults.
 *
 * Rejects with `RAFT_INVALID_OPTION` for an invalid argument or an id that is in use, with
 * `RAFT_STOPPED` if the cluster is closed, and with `RAFT_OVERLOADED` if about 1,000 clients are
 * already open.
 *
 * @example
 * await using client = await connect(await cluster.port(), { id: 'worker' });
 */
export function connect<V = Value>(
  port: ClientPort,
  options: Pick<ConnectOptions, 'id' | 'retry'>,
): Promise<Client<V>>;
/**
 * Opens a store client in the calling thread, for a cluster that runs in this process. `target` can
 * be the connection details that `cluster.port()` returns. Without those details, `connect`
 * searches all threads of the process for an open cluster.
 *
 * Unless you pass connection details or an `id` option, all `connect` calls in a thread share one
 * client per cluster. Each call returns a new handle to that client, and closing a handle leaves
 * the others open. A client keeps the process alive only while a call is pending or a watch
 * is waiting. The client is released when its thread exits.
 *
 * Rejects with `RAFT_INVALID_OPTION` for an invalid argument or if several clusters match, with
 * `RAFT_TIMEOUT` or the signal's reason if no cluster appears in time, with `RAFT_STOPPED` if the
 * connection details belong to a closed cluster, and with `RAFT_OVERLOADED` if about 1,000 clients
 * are already open.
 *
 * @example
 * await using store = await connect();
 * await store.set('answer', 42);
 */
export function connect<V = Value>(target?: ClientPort | ConnectOptions): Promise<Client<V>>;
export async function connect(
  target?: ClientPort | ConnectOptions,
  options?: Pick<ConnectOptions, 'id' | 'retry'>,
): Promise<Client> {
  const checked = checkOption(targetOption, 'options', target);
  // `ports.map(connect)` passes the array index as the second argument.
  const { id, retry } = checkOption(
    ownOption,
    'options',
    typeof options === 'number' ? {} : options,
  );
  const simulated = simulatedStore<Client>({ retry, ...target }, runningStore);
  if (simulated !== undefined) return simulated;
  if ('guest' in checked) return openClient(checked, { id, retry });
  return openClusters().connect({
    ...checked,
    id: checked.id ?? id,
    retry: checked.retry ?? retry,
  });
}

type ConnectRequest = WaitLimit & {
  readonly name: string | undefined;
  readonly id: string | undefined;
  readonly retry: boolean | undefined;
};

const clusterName = protective(
  optional(text('a cluster name')),
  'Pass the name of the cluster. To connect to the only cluster in this process, omit the option.',
);
const own = { id: clientIdOption, retry: optional(flag(false)) };
const ownOption = group<Pick<ConnectRequest, 'id' | 'retry'>>(own, {});

export const connectRequestOption: Option<ConnectRequest> = group<ConnectRequest>(
  { ...waitOptions, name: clusterName, ...own },
  {},
);

const targetOption: Option<ClientPort | ConnectRequest> = {
  expected: 'the result of cluster.port(), or an options object',
  accept: (target, name) =>
    portOption.accept(target, name) ?? connectRequestOption.accept(target, name),
};

/** The description of an open cluster that threads broadcast to each other. */
interface OpenCluster {
  readonly name: string | undefined;
  readonly port: ClientPort;
  /** Whether `connect` without a `name` can find this cluster. */
  readonly isListed: boolean;
}

interface KnownCluster extends OpenCluster {
  /** This thread's client of the cluster. */
  client?: EmbeddedClient | undefined;
  opening?: Promise<void> | undefined;
  /** The error from the last attempt to open `client`, until a `connect` call rethrows it. */
  error?: unknown;
}

declare const BALSA_VERSION: string | undefined;

/**
 * Names the broadcast channel and the global registry. It includes the version, because different
 * versions of balsa are incompatible and must not discover each other.
 */
const key = `balsa ${typeof BALSA_VERSION === 'string' ? BALSA_VERSION : 'from source'}`;

/** Returns this thread's registry, which the ES module and CommonJS builds share. */
export function openClusters(): OpenClusters {
  return threadState(`clusters of ${key}`, () => new OpenClusters());
}

class OpenClusters {
  readonly #known = new Map<string, KnownCluster>();
  #channel: BroadcastChannel | undefined;
  /** The pending `connect` calls. */
  readonly #waits = new Set<{ wake: () => void }>();

  /** Subscribes to the announcements of other threads' clusters, and returns the channel. */
  join(): BroadcastChannel {
    if (this.#channel === undefined) {
      this.#channel = openBroadcastChannel(key);
      this.#channel.onmessage = (event) =>
        this.#handleAnnouncement((event as { data: OpenCluster[] }).data);
      // An empty list asks the other threads to announce their clusters.
      this.#channel.postMessage([]);
    }
    return this.#channel;
  }

  /**
   * Announces a cluster created by this thread to all other threads. `client` is this thread's
   * client of it.
   */
  announce(cluster: OpenCluster & { readonly client: EmbeddedClient }): void {
    this.join();
    this.#known.set(keyOf(cluster), { ...cluster });
    this.#broadcast();
    this.#changed();
  }

  /**
   * Removes closed clusters, and closes the channel if no cluster and no pending `connect` is left.
   */
  forget(): void {
    for (const [key, { port }] of this.#known) {
      if (new Space(port.guest.space).incarnation(supervisorId) === 0) this.#known.delete(key);
    }
    if (this.#known.size + this.#waits.size > 0) return;
    this.#channel?.close();
    this.#channel = undefined;
  }

  async connect({ name, id, retry, ...limit }: ConnectRequest): Promise<EmbeddedClient> {
    const example = name === undefined ? '' : `{ name: '${name}' }`;
    const what = `a call to createCluster(${example}) in any thread of this process`;
    const wait = { wake: (): void => {} };
    this.#waits.add(wait);
    try {
      const look = (): KnownCluster | undefined => this.#find(name);
      const onChange = (wake: () => void): unknown => Object.assign(wait, { wake });
      const found = await waitUntil({ clock: timeoutClock, what, check: look, onChange, ...limit });
      const differs = retry !== undefined && retry !== (found.port.options?.retry ?? false);
      if (id !== undefined || differs) return await openClient(found.port, { id, retry });
      return new EmbeddedClient(found.client as EmbeddedClient);
    } finally {
      this.#waits.delete(wait);
      this.forget();
    }
  }

  #handleAnnouncement(clusters: readonly OpenCluster[]): void {
    for (const cluster of clusters) {
      this.#known.getOrInsert(keyOf(cluster), { ...cluster });
    }
    const isOurs = ({ port }: OpenCluster): boolean => port.guest.threadId === threadId;
    if (clusters.length === 0 && [...this.#known.values()].some(isOurs)) this.#broadcast();
    this.forget();
    this.#changed();
  }

  #changed(): void {
    for (const { wake } of this.#waits) wake();
  }

  #broadcast(): void {
    const clusters = [...this.#known.values()].map(
      ({ name, port, isListed }): OpenCluster => ({ name, port, isListed }),
    );
    this.join().postMessage(clusters);
  }

  /**
   * Returns the cluster that matches `name`, with its client open, or `undefined` if the caller
   * must keep waiting. It first opens a client for every match, which weeds out clusters that have
   * closed, and throws if more than one match remains.
   */
  #find(name: string | undefined): KnownCluster | undefined {
    // A cluster may have closed while this thread was blocked.
    this.forget();
    this.join();
    const matching = [...this.#known.values()].filter((one) =>
      name === undefined ? one.isListed : one.name === name,
    );
    for (const cluster of matching) {
      const { client, error } = cluster;
      cluster.error = undefined;
      if (error !== undefined) throw error;
      if (client?.isClosed) cluster.client = undefined;
      if (cluster.client === undefined) cluster.opening ??= this.#open(cluster);
    }
    if (matching.some(({ client }) => client === undefined)) return undefined;
    if (matching.length < 2) return matching[0] && { ...matching[0] };
    const names = matching.map((one) => one.name ?? 'unnamed').join(', ');
    throw optionError(
      'name',
      `connect() found ${matching.length} matching clusters in this process (${names}). Give each ` +
        'a unique name with createCluster({ name }), and select one with connect({ name }).',
    );
  }

  async #open(cluster: KnownCluster): Promise<void> {
    try {
      cluster.client = await openClient(cluster.port);
    } catch (error) {
      // The cluster was closed, or its thread has exited.
      if (isRaftError(error, 'RAFT_STOPPED')) this.#known.delete(keyOf(cluster));
      else cluster.error = error;
    }
    cluster.opening = undefined;
    this.#changed();
  }
}

function keyOf({ port: { guest } }: OpenCluster): string {
  return `${guest.threadId} ${guest.supervisor}`;
}
