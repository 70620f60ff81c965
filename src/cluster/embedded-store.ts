/**
 * The type that `openStore` returns for an embedded store. `Cluster` implements it for a store that
 * one process owns, and `SharedClient` for a store that several processes share.
 */
import type { Store, Value } from '../api/store.ts';
import type { EventOf, Listener, OnceOptions } from '../base/runtime/events.ts';
import type { Client } from '../client/client.ts';
import type { NodeId } from '../raft/index.ts';
import type { ClusterEvent } from '../status/event.ts';
import type { SharedEvent } from '../status/shared-event.ts';
import type { ClusterMetrics, ClusterStatus } from '../status/status.ts';
import type { BackupOptions, ExportedSnapshot } from './backups/backup.ts';
import type { ReplaceNodeOptions } from './membership/options.ts';

/**
 * A store whose Raft nodes balsa runs itself: in memory, in a data directory, or shared by several
 * processes. In addition to the methods of `Store`, it has custom state machines, backups and
 * monitoring, which a store on etcd lacks. `Cluster` and `SharedStore` both implement it.
 *
 * @example
 * await using store = await openStore({ dataDir: './data', shared: isClustered });
 * await store.exportSnapshot('backup.balsa');
 */
export interface EmbeddedStore<V = Value>
  extends Store<V>,
    Pick<Client<V>, 'machine' | 'submit' | 'query' | 'leaderId'> {
  /**
   * Writes the state of the store to a backup file, which contains every write that was acknowledged
   * before the call. The file appears atomically once it is complete and durable, and replaces an
   * existing one.
   *
   * Any process of a shared store can make a backup, and writes the file itself. If the host exits
   * in the meantime, the export starts again with the next one.
   *
   * Rejects with `RAFT_STORAGE_FAILED` if the file cannot be written, and leaves no partial file
   * behind. Can also reject with `RAFT_INVALID_OPTION`, or for the same reasons as a read.
   */
  exportSnapshot(path: string, options?: BackupOptions): Promise<ExportedSnapshot>;
  /** Returns the state of all nodes. Await the result, because a shared store returns a promise. */
  status(): ClusterStatus | Promise<ClusterStatus>;
  /** Returns the metrics of the store's cluster. */
  metrics(): Promise<ClusterMetrics>;
  /**
   * Returns the metrics in the Prometheus text format. Serve them as `text/plain; version=0.0.4`.
   */
  prometheus(): Promise<string>;
  /** Replaces one node with a new one without downtime, and resolves to the new node's name. */
  replaceNode(node: NodeId, options?: ReplaceNodeOptions): Promise<NodeId>;
  /**
   * Calls `listener` for every cluster event of the given `kind`, until the returned object is
   * disposed. Throws `RAFT_INVALID_OPTION` for an unknown kind.
   */
  on<K extends ClusterEvent['kind']>(
    kind: K,
    listener: Listener<EventOf<SharedEvent, K>>,
  ): Disposable;
  /**
   * Resolves to the next cluster event of the given `kind`. Rejects with `RAFT_STOPPED` if the store
   * closes first.
   */
  once<K extends ClusterEvent['kind']>(
    kind: K,
    options?: OnceOptions<EventOf<SharedEvent, K>>,
  ): Promise<EventOf<SharedEvent, K>>;
  /**
   * Calls `listener` for every event of any kind, until the returned object is disposed. Only a
   * shared store emits the events about its host.
   */
  onAny(listener: Listener<SharedEvent>): Disposable;
}
