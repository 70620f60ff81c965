/**
 * Decides which simulated cluster the application gets when it opens a store in `simulate`, by the
 * same rules as in production:
 *
 * - A directory, or an etcd cluster with a prefix, keeps its data for the whole run.
 * - A directory can be opened only once at a time, unless everyone opens it with `shared`.
 * - A store in memory is new each time, and ends when it is closed or its process crashes.
 * - `connect` finds a store that is open.
 *
 * The _main_ cluster, which `sim.cluster` controls, is assigned to the first directory or etcd that
 * is opened. If the program opens neither, it is assigned to the first in-memory store. That is not
 * known in advance, so a run may have to be repeated (see `isMainMisplaced`).
 */
import { RaftError } from '../../../base/errors.ts';
import { describe, optionError } from '../../../base/options/options.ts';
import { clientText } from '../calls/call.ts';
import type { SimThread } from '../thread.ts';
import type { EtcdTarget } from './etcd-target.ts';
import type { StoreCluster } from './store-cluster.ts';

/** What the application asks for when it opens an embedded store. */
export interface EmbeddedRequest {
  /** The absolute paths of the data directories. Empty for a store in memory. */
  readonly directories: readonly string[];
  readonly isShared: boolean;
  readonly name: string | undefined;
}

/** An embedded store that a process has opened and not yet closed. */
export interface Opening extends EmbeddedRequest {
  readonly thread: SimThread;
  readonly cluster: StoreCluster;
  /** The functions that close the clients which `connect` opened for this store. */
  readonly connections: (() => void)[];
}

/**
 * A store is lasting if it has a location: a directory, an etcd, or a name that `connect` gives.
 */
type StoreKind = 'lasting' | 'memory';

export class Locations {
  /**
   * Whether the main cluster is kept for a directory or etcd, because the program will open one.
   */
  isMainReserved = false;
  /**
   * Set when the program opens a directory or etcd after a store in memory got the main cluster.
   * The run must then stop, and be repeated with `isMainReserved`.
   */
  isMainMisplaced = false;
  readonly #main: StoreCluster;
  readonly #addCluster: () => StoreCluster;
  #mainKind: StoreKind | undefined;
  readonly #directories = new Map<string, StoreCluster>();
  readonly #etcds: { readonly etcd: EtcdTarget; readonly cluster: StoreCluster }[] = [];
  /** The stores that `connect` has asked for by name before anyone opened them. */
  readonly #awaited = new Map<string | undefined, StoreCluster>();
  readonly #open = new Set<Opening>();

  constructor(main: StoreCluster, addCluster: () => StoreCluster) {
    this.#main = main;
    this.#addCluster = addCluster;
  }

  /** Opens an embedded store. Throws `RAFT_STORAGE_LOCKED` if its directory is in use. */
  open(thread: SimThread, request: EmbeddedRequest): Opening {
    const { directories, isShared, name } = request;
    for (const other of this.#open) {
      const directory = other.directories.find((one) => directories.includes(one));
      if (directory && !(isShared && other.isShared)) throw lockedError(directory, other, thread);
    }
    const kind = directories.length > 0 ? 'lasting' : 'memory';
    const known = directories.map((one) => this.#directories.get(one)).find(Boolean);
    const cluster = known ?? this.#awaited.get(name) ?? this.#take(kind);
    this.#awaited.delete(name);
    for (const directory of directories) this.#directories.set(directory, cluster);
    const opening = { ...request, thread, cluster, connections: [] };
    this.#open.add(opening);
    return opening;
  }

  close(opening: Opening): void {
    if (this.#open.delete(opening)) for (const close of opening.connections) close();
  }

  /** Closes the stores of a process that has crashed. */
  closeAllOf(thread: SimThread): void {
    for (const opening of this.#open) if (opening.thread === thread) this.close(opening);
  }

  /**
   * Finds the store for `connect`. A simulated client can also represent a worker thread, so if it
   * has not opened a matching store itself, it gets another client's. If nobody has opened one, the
   * test presumably omits the code that creates the cluster, and a cluster is provided anyway.
   */
  find(thread: SimThread, name: string | undefined): Opening | Pick<Opening, 'cluster'> {
    const all = [...this.#open].filter((one) => name === undefined || one.name === name);
    const own = all.filter((one) => one.thread === thread);
    const matching = own.length > 0 ? own : all;
    const count = new Set(matching.map(({ cluster }) => cluster)).size;
    if (count > 1) {
      const text =
        `connect() found ${count} matching clusters. Give each a unique name with ` +
        'createCluster({ name }), and select one with connect({ name }).';
      throw optionError('name', text);
    }
    const [found] = matching;
    // A shared store outlives the process that opened it first.
    if (found)
      return found.isShared && found.thread !== thread ? { cluster: found.cluster } : found;
    if (name === undefined) return { cluster: this.#main };
    const cluster = this.#awaited.getOrInsertComputed(name, () => this.#take('lasting'));
    return { cluster };
  }

  /**
   * Returns the cluster for a prefix on etcd. Addresses that have a member in common are the same
   * etcd. Throws `RAFT_INVALID_OPTION` for two stores that share only some of their data.
   */
  onEtcd(etcd: EtcdTarget): StoreCluster {
    const { addresses, prefix, separateLocks } = etcd;
    const overlapping = this.#etcds.find(
      ({ etcd: other }) =>
        other.addresses.some((one) => addresses.some((own) => hostOf(own) === hostOf(one))) &&
        (prefix.startsWith(other.prefix) || other.prefix.startsWith(prefix)),
    );
    const other = overlapping?.etcd ?? etcd;
    if (other.prefix !== prefix) {
      const text =
        `The prefixes ${describe(other.prefix)} and ${describe(prefix)} overlap on the same etcd, ` +
        'which simulate() cannot model. Use one prefix, or two of which neither starts with the other.';
      throw optionError('prefix', text);
    }
    if (other.separateLocks !== separateLocks) {
      const text =
        "Two stores on the same etcd differ in 'separateLocks', so their locks would not exclude " +
        'each other. Use the same setting in both.';
      throw optionError('separateLocks', text);
    }
    const cluster = overlapping?.cluster ?? this.#take('lasting');
    if (String(other.addresses) !== String(addresses) || !overlapping)
      this.#etcds.push({ etcd, cluster });
    return cluster;
  }

  #take(kind: StoreKind): StoreCluster {
    if (kind === 'lasting' && this.#mainKind === 'memory') this.isMainMisplaced = true;
    if (this.#mainKind || (kind === 'memory' && this.isMainReserved)) return this.#addCluster();
    this.#mainKind = kind;
    return this.#main;
  }
}

/** Normalizes a `HOST:PORT` address for comparison. */
function hostOf(address: string): string {
  return address.toLowerCase().replace(/^(?:127\.0\.0\.1|\[::1\]):/, 'localhost:');
}

function lockedError(directory: string, holder: Opening, thread: SimThread): RaftError {
  const rule =
    holder.thread === thread
      ? 'Close the store or cluster that has it open before you open it again.'
      : 'Only one process can open it at a time.';
  const text =
    `${directory} is in use by ${clientText(holder.thread.id)}. ${rule} ` +
    'To share the store, use openStore({ dataDir, shared: true }) in all processes.';
  return new RaftError('RAFT_STORAGE_LOCKED', text, { details: { directory } });
}
