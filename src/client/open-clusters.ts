/**
 * The open clusters of this process that a thread knows. With them, `connect()` needs no port.
 *
 *     thread of a cluster ── "these are open" ──> all threads that use balsa
 *                         <── "who is there?" ── connect()
 *
 * They talk through a `BroadcastChannel`, which keeps no thread alive and is silent while no
 * cluster opens. Each thread opens one client for a cluster, and gives every caller a handle to it.
 */
import { type BroadcastChannel, threadId } from 'node:worker_threads';
import { Space, supervisorId } from '../actor/space.js';
import type { Value } from '../api/store.js';
import { isRaftError } from '../base/errors.js';
import {
  checkOption,
  flag,
  group,
  invalidOption,
  type Option,
  optional,
  text,
} from '../base/options/options.js';
import { openBroadcastChannel } from '../base/runtime/engine.js';
import { simulatedStore } from '../base/runtime/simulated.js';
import { limitClock } from '../base/time/clock.js';
import { type WaitLimit, type WaitOptions, waitOptions, waitUntil } from '../base/time/waiting.js';
import type { Client } from './client.js';
import { clientIdOption } from './client-name.js';
import { EmbeddedClient } from './embedded-client.js';
import { type ClientPort, openClient, portOption } from './port.js';

/** Which cluster, and how long to wait until somebody creates it. */
export interface ConnectOptions extends WaitOptions {
  /** The `name` that `createCluster` got. Default: the only cluster of the process. */
  readonly name?: string;
  /**
   * Opens a separate client with this name, so that faults can target it:
   * `cluster.isolate('worker')`. It has 1 to 100 characters, and is not that of a node, a role or
   * an open client. Default: a handle to the client of this thread, whose id is `c` and a number.
   */
  readonly id?: string;
  /** As in `openStore`. It needs a separate client if it differs. Default: as the cluster has it. */
  readonly retry?: boolean;
}

/**
 * Opens a client named `options.id`, so that faults can target it. Rejects as `connect(port)` does.
 */
export function connect<V = Value>(
  port: ClientPort,
  options: Pick<ConnectOptions, 'id' | 'retry'>,
): Promise<Client<V>>;
/**
 * Opens a client of a cluster in this thread. With a port, it is the cluster that the port leads
 * to. Otherwise it is a cluster that is open in any thread of this process.
 *
 * Without a port or an `id`, a thread has one client for a cluster. Each call gives a handle to it.
 * Closing the handle leaves the others open. A client does not keep the process alive, except while
 * calls are pending. It is released when its thread ends.
 *
 * Rejects with `RAFT_INVALID_OPTION` for a wrong argument and if several clusters fit, with
 * `RAFT_TIMEOUT` or the reason of the signal if there is no cluster in time, with `RAFT_STOPPED` if
 * the cluster of the port is closed, and with `RAFT_OVERLOADED` if some 1,000 clients are open.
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
  // `ports.map(connect)` passes an index.
  const { id, retry } = checkOption(
    ownOption,
    'options',
    typeof options === 'number' ? {} : options,
  );
  const simulated = simulatedStore<Client>({ retry, ...target });
  if (simulated !== undefined) return simulated;
  if ('guest' in checked) return openClient(checked, { id, retry });
  return openClusters().connect({
    ...checked,
    id: checked.id ?? id,
    retry: checked.retry ?? retry,
  });
}

type Wanted = WaitLimit & {
  readonly name: string | undefined;
  readonly id: string | undefined;
  readonly retry: boolean | undefined;
};

const own = { id: clientIdOption, retry: optional(flag(false)) };
const ownOption = group<Pick<Wanted, 'id' | 'retry'>>(own, {});

export const wantedOption: Option<Wanted> = group<Wanted>(
  { ...waitOptions, name: optional(text('a name')), ...own },
  {},
);

const targetOption: Option<ClientPort | Wanted> = {
  expected: 'what cluster.port() resolves to, or an object with options',
  accept: (target, name) => portOption.accept(target, name) ?? wantedOption.accept(target, name),
};

/** What threads tell each other. */
interface OpenCluster {
  readonly name: string | undefined;
  readonly port: ClientPort;
  /** Whether a `connect` without a name finds it. */
  readonly isListed: boolean;
}

interface KnownCluster extends OpenCluster {
  /** The client of this thread. */
  client?: EmbeddedClient | undefined;
  opening?: Promise<void> | undefined;
  /** Why there is no client. */
  error?: unknown;
}

declare const BALSA_VERSION: string | undefined;

/** Versions of balsa do not understand each other, so they do not hear each other either. */
const key = `balsa ${typeof BALSA_VERSION === 'string' ? BALSA_VERSION : 'from source'}`;

/** ES modules and CommonJS load a copy of this package each. The copies of a thread share this. */
export function openClusters(): OpenClusters {
  const shared = globalThis as { [key: symbol]: OpenClusters | undefined };
  shared[Symbol.for(key)] ??= new OpenClusters();
  return shared[Symbol.for(key)] as OpenClusters;
}

class OpenClusters {
  readonly #known = new Map<string, KnownCluster>();
  #channel: BroadcastChannel | undefined;
  /** Calls of `connect` that have not ended. */
  readonly #waits = new Set<{ wake: () => void }>();

  /** Begins to hear of the clusters of other threads. */
  join(): BroadcastChannel {
    if (this.#channel === undefined) {
      this.#channel = openBroadcastChannel(key);
      this.#channel.onmessage = (event) => this.#hear((event as { data: OpenCluster[] }).data);
      // An empty list is a question.
      this.#channel.postMessage([]);
    }
    return this.#channel;
  }

  /** Tells all threads about a cluster of this thread. `client` is the client of this thread. */
  announce(cluster: OpenCluster & { readonly client: EmbeddedClient }): void {
    this.join();
    this.#known.set(keyOf(cluster), { ...cluster });
    this.#tell();
    this.#changed();
  }

  /** Forgets the clusters that are closed, and hears nothing more if there is no other. */
  forget(): void {
    for (const [key, { port }] of this.#known) {
      if (new Space(port.guest.space).incarnation(supervisorId) === 0) this.#known.delete(key);
    }
    if (this.#known.size + this.#waits.size > 0) return;
    this.#channel?.close();
    this.#channel = undefined;
  }

  async connect({ name, id, retry, ...limit }: Wanted): Promise<EmbeddedClient> {
    const example = name === undefined ? '' : `{ name: '${name}' }`;
    const what = `a createCluster(${example}) in any thread of this process`;
    const wait = { wake: (): void => {} };
    this.#waits.add(wait);
    try {
      const look = (): KnownCluster | undefined => this.#find(name);
      const onChange = (wake: () => void): unknown => Object.assign(wait, { wake });
      const found = await waitUntil({ clock: limitClock, what, look, onChange, ...limit });
      const differs = retry !== undefined && retry !== (found.port.options?.retry ?? false);
      if (id !== undefined || differs) return await openClient(found.port, { id, retry });
      return new EmbeddedClient(found.client as EmbeddedClient);
    } finally {
      this.#waits.delete(wait);
      this.forget();
    }
  }

  #hear(news: readonly OpenCluster[]): void {
    for (const cluster of news) {
      if (!this.#known.has(keyOf(cluster))) this.#known.set(keyOf(cluster), { ...cluster });
    }
    const isOurs = ({ port }: OpenCluster): boolean => port.guest.threadId === threadId;
    if (news.length === 0 && [...this.#known.values()].some(isOurs)) this.#tell();
    this.forget();
    this.#changed();
  }

  #changed(): void {
    for (const { wake } of this.#waits) wake();
  }

  #tell(): void {
    const news = [...this.#known.values()].map(
      ({ name, port, isListed }): OpenCluster => ({ name, port, isListed }),
    );
    this.join().postMessage(news);
  }

  /** The cluster with its client, once it is certain that no other cluster fits. */
  #find(name: string | undefined): KnownCluster | undefined {
    // A cluster may have closed while this thread was blocked.
    this.forget();
    this.join();
    const fitting = [...this.#known.values()].filter((one) =>
      name === undefined ? one.isListed : one.name === name,
    );
    for (const cluster of fitting) {
      const { client, error } = cluster;
      cluster.error = undefined;
      if (error !== undefined) throw error;
      if (client?.isClosed) cluster.client = undefined;
      if (cluster.client === undefined) cluster.opening ??= this.#open(cluster);
    }
    if (fitting.some(({ client }) => client === undefined)) return undefined;
    if (fitting.length < 2) return fitting[0] && { ...fitting[0] };
    const names = fitting.map((one) => one.name ?? 'one without a name').join(', ');
    const expected = 'one of them; give each a name of its own: createCluster({ name })';
    throw invalidOption('name', `fits ${fitting.length} clusters (${names})`, expected);
  }

  async #open(cluster: KnownCluster): Promise<void> {
    try {
      cluster.client = await openClient(cluster.port);
    } catch (error) {
      // The cluster was closed, or its thread has ended.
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
