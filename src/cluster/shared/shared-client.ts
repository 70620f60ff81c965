/**
 * The store object that `openStore({ shared: true })` returns in each process, and that CLI
 * commands use.
 *
 * In a shared store, one process (the host) runs the nodes, and the others connect to it over a
 * socket. `SharedClient` extends the ordinary `EmbeddedClient` with events about the host, and with
 * `status`, `metrics`, `exportSnapshot` and `replaceNode`, which it forwards to the gateway, the
 * thread that serves the socket in the current host.
 */

import { resolve } from 'node:path';
import type { Value } from '../../api/store.ts';
import { isRaftError, RaftError } from '../../base/errors.ts';
import { checkOption, checkOptions, text } from '../../base/options/options.ts';
import type { EventSource } from '../../base/runtime/events.ts';
import { holdThread } from '../../base/runtime/keep-alive.ts';
import { wallClockMs } from '../../base/time/clock.ts';
import { type WaitOptions, waitOptions } from '../../base/time/waiting.ts';
import type { Client } from '../../client/client.ts';
import { EmbeddedClient } from '../../client/embedded-client.ts';
import type { ClientSetup } from '../../client/setup.ts';
import type { NodeId } from '../../raft/index.ts';
import type { PeerView } from '../../sharing/peer/peer-options.ts';
import {
  type ChangeOrder,
  changeMembers,
  type MembersView,
} from '../../sharing/socket/operator-messages.ts';
import { prometheusText } from '../../status/prometheus.ts';
import type { SharedEvent } from '../../status/shared-event.ts';
import type { ClusterMetrics, ClusterStatus } from '../../status/status.ts';
import { clusterStatusOf } from '../../status/status-builder.ts';
import {
  type BackupOptions,
  type BackupParts,
  type ExportedSnapshot,
  exportSnapshot,
} from '../backups/backup.ts';
import { GatewayExports } from '../backups/gateway-export.ts';
import type { EmbeddedStore } from '../embedded-store.ts';
import { type ReplaceNodeOptions, replaceNodeOptions } from '../membership/options.ts';
import { socketClock } from './socket-clock.ts';

/**
 * The result of `status()` on a store that several processes share: the state of its nodes, and the
 * id of the process that runs them.
 */
export interface SharedStatus extends ClusterStatus {
  /** The id of the process that runs the nodes. */
  readonly hostPid: number;
}

/**
 * A store that several processes on one machine share. Open it with
 * `openStore({ dataDir, shared: true })`.
 *
 * One process, called the host, runs the Raft nodes. If the host exits, another process takes over.
 * Use `on` to listen for cluster events, and for host events such as `host-lost`.
 */
export interface SharedStore<V = Value>
  extends Client<V>,
    Pick<EmbeddedStore<V>, 'exportSnapshot'>,
    EventSource<SharedEvent> {
  /**
   * Whether this process is the host: the one that runs the shared store's nodes. The value changes
   * when one process takes over from another.
   */
  readonly isHost: boolean;
  /**
   * Returns the state of all nodes of the shared store. Works in every process that shares the
   * store, not only in the host, which runs the nodes.
   *
   * The call puts no load on the nodes, and works even if the host process is busy. If the host has
   * exited, the call waits for another process to take over, and rejects with `RAFT_TIMEOUT` after
   * `timeoutMs`.
   */
  status(options?: WaitOptions): Promise<SharedStatus>;
  /**
   * Returns the metrics of the shared store's cluster.
   *
   * The metrics come from the host, which is the process that currently runs the nodes. They cover
   * the time since that process opened the data directory.
   *
   * Rejects with `RAFT_TIMEOUT` if no host responds within `timeoutMs`, and with
   * `RAFT_INVALID_OPTION` if the host's version of balsa is too old to send metrics.
   */
  metrics(options?: WaitOptions): Promise<ClusterMetrics>;
  /**
   * Returns the metrics in the Prometheus text format. Serve them as `text/plain; version=0.0.4`.
   */
  prometheus(options?: WaitOptions): Promise<string>;
  /**
   * Replaces one node with a new one without downtime, and resolves to the new node's name.
   *
   * Rejects with `RAFT_UNKNOWN_NODE`, `RAFT_CHANGE_IN_PROGRESS`, `RAFT_NO_QUORUM` or
   * `RAFT_TIMEOUT`, and with `RAFT_NODE_DOWN` if the process that runs the nodes exits before the
   * replacement is complete. Aborting `options.signal` rejects the call, but the replacement
   * continues.
   */
  replaceNode(node: NodeId, options?: ReplaceNodeOptions): Promise<NodeId>;
}

export class SharedClient extends EmbeddedClient implements SharedStore, EmbeddedStore {
  readonly on: SharedStore['on'] = (kind, listener) => this.#peer.events.on(kind, listener);
  readonly onAny: SharedStore['onAny'] = (listener) => this.#peer.events.onAny(listener);
  readonly once: SharedStore['once'] = (kind, options) =>
    this.#peer.events.once(kind, options).finally(holdThread());
  readonly #peer: PeerView;
  readonly #name: string | undefined;
  readonly #exports: GatewayExports;

  /** `name` is the label for the store's Prometheus metrics. */
  constructor(setup: ClientSetup, peer: PeerView, name?: string) {
    super({ ...setup, clock: socketClock, wallClock: wallClockMs });
    this.#peer = peer;
    this.#name = name;
    this.#exports = new GatewayExports(peer.calls, peer.codec);
  }

  get isHost(): boolean {
    return this.#peer.isHost;
  }

  async status(options: WaitOptions = {}): Promise<SharedStatus> {
    const { nodes, configuration } = (await this.#queryGateway('members', options)) as MembersView;
    return { ...clusterStatusOf(nodes, configuration), hostPid: this.#peer.hostPid };
  }

  async metrics(options: WaitOptions = {}): Promise<ClusterMetrics> {
    return (await this.#queryGateway('metrics', options)) as ClusterMetrics;
  }

  async prometheus(options: WaitOptions = {}): Promise<string> {
    const [status, metrics] = await Promise.all([this.status(options), this.metrics(options)]);
    return prometheusText(this.#name, status, metrics);
  }

  exportSnapshot(path: string, options: BackupOptions = {}): Promise<ExportedSnapshot> {
    const parts: BackupParts = {
      client: this,
      findLeader: async (limit) => (await this.status(limit)).leaderId,
      exportFrom: (request, signal) => this.#exports.run(request, signal),
    };
    return exportSnapshot(parts, path, options).finally(holdThread());
  }

  async replaceNode(node: NodeId, options: ReplaceNodeOptions = {}): Promise<NodeId> {
    const { name, dataDir, timeoutMs, signal } = checkOptions(replaceNodeOptions, options);
    const order: ChangeOrder = {
      kind: 'replace',
      node: checkOption(text('a node name'), 'node', node),
      name,
      dataDir: dataDir && resolve(dataDir),
    };
    const limit = { timeoutMs: Math.ceil(timeoutMs), ...(signal && { signal }) };
    try {
      const { added } = await changeMembers(this.#peer.calls, order, limit);
      return added[0] as NodeId;
    } catch (error) {
      if (!isRaftError(error) || error.details.outcome !== undefined) throw error;
      const details = { ...error.details, outcome: 'unknown' } as const;
      throw new RaftError(error.code, error.message, { cause: error, details });
    }
  }

  /** Sends a read-only query to the gateway, and repeats it if the host changes. */
  #queryGateway(method: 'members' | 'metrics', options: WaitOptions): Promise<unknown> {
    const { timeoutMs, signal } = checkOptions(waitOptions, options);
    const limit = { timeoutMs, ...(signal && { signal }), isRepeated: true };
    return this.#peer.calls.call(method, [], limit);
  }
}
