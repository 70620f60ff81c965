/**
 * Handles the handshakes and calls that other processes address to the gateway itself. The gateway
 * is the socket server through which those processes reach a cluster's nodes. Their reads and
 * writes do not pass through this file (see `relay.ts`).
 *
 * A call is either `revisionAt`, which finds the revision at which a watch starts, or comes from an
 * _operator_, a tool such as `balsa top` that inspects or changes the cluster.
 *
 * Operators can list the connected clients and the past failovers of a shared store. This file
 * therefore also tracks the clients, and the processes that have been the store's host. The list of
 * hosts is not on disk, so every client keeps a copy and hands it to the next host.
 */

import type { ActorContext } from '../../actor/behavior.ts';
import { packError, RaftError } from '../../base/errors.ts';
import type { Clock } from '../../base/time/clock.ts';
import { timeOf } from '../../base/time/thread-time.ts';
import { isPeerOwner } from '../../protocol/frames.ts';
import {
  type ClientNotice,
  checkAgreement,
  type Hello,
  protocolError,
  protocolFor,
} from '../socket/notices.ts';
import {
  amendHosts,
  type ConnectedClient,
  type HostRun,
  mergeHosts,
  readRun,
} from '../socket/presence.ts';
import type { GatewayLimits } from './bounds.ts';
import type { ClientConnection } from './connection.ts';
import type { NodeMemories } from './node-memories.ts';
import { OperatorCalls } from './operator-calls.ts';
import { RevisionFinder } from './revision-finder.ts';
import type { GatewayRecord } from './startup-record.ts';

/** The maximum number of concurrently connected clients. */
export const clientsMax = 1_024;

export class GatewayReception {
  /** The processes that have hosted the store; see `Presence.hosts`. */
  hosts: HostRun[] | undefined;
  readonly #clients = new Map<ClientConnection, ConnectedClient>();
  readonly #record: GatewayRecord;
  readonly #finder: RevisionFinder;
  readonly #operators: OperatorCalls;
  readonly #callsMax: number;
  readonly #onResult: () => void;

  constructor(
    context: ActorContext<GatewayRecord>,
    nodes: NodeMemories,
    clock: Clock,
    bounds: GatewayLimits,
  ) {
    this.#callsMax = bounds.openCallsMax;
    this.#record = context.data;
    this.#finder = new RevisionFinder(nodes, clock, context.data.settings.tickMs);
    this.#operators = new OperatorCalls(context, nodes, () => ({
      hosts: this.hosts ?? [],
      clients: [...this.#clients.values()],
    }));
    this.hosts = this.#record.host && [this.#record.host];
    this.#onResult = () => context.wake();
  }

  /**
   * Throws unless the notice is a valid hello from a client that is allowed to connect. `others` is
   * the number of clients already connected.
   */
  admit(notice: ClientNotice, others: number): asserts notice is Hello {
    const { access, clusterId, settings } = this.#record;
    if (notice.kind !== 'hello') throw protocolError('a request before the handshake');
    const isApplication = notice.isOperator !== true;
    if (isApplication && access !== 'shared') throw notShared(this.#record);
    checkAgreement({ protocol: protocolFor(notice), clusterId, settings }, notice);
    const { owner } = notice;
    if (typeof owner !== 'string' || !isPeerOwner(owner))
      throw protocolError('a handshake without a valid client name');
    if (others < clientsMax) return;
    const message = `The shared store has reached its limit of ${clientsMax} connected clients. Close some of them.`;
    throw new RaftError('RAFT_OVERLOADED', message, { details: { outcome: 'rejected' } });
  }

  /**
   * Records an admitted client until its connection closes, and merges in the hosts that it knows
   * of.
   */
  register(connection: ClientConnection, hello: Hello): void {
    const { owner, isOperator } = hello;
    const client = { owner, isOperator: isOperator === true, process: readRun(hello.process) };
    if (this.hosts) this.#changeHosts(mergeHosts(this.hosts, hello.hosts));
    this.#clients.set(connection, client);
    connection.closed.addEventListener('abort', () => this.#clients.delete(connection));
  }

  /** Records the time at which this host's nodes became ready to serve. */
  recordReady(readyAt: number): void {
    if (this.hosts) this.#changeHosts(amendHosts(this.hosts, { readyAt }));
  }

  /**
   * Updates the list of hosts and sends it to all clients, because any client may be the one that
   * passes the list to the next host.
   */
  #changeHosts(hosts: HostRun[]): void {
    if (JSON.stringify(hosts) === JSON.stringify(this.hosts)) return;
    this.hosts = hosts;
    for (const connection of this.#clients.keys()) connection.sendNotice({ kind: 'hosts', hosts });
  }

  /**
   * Starts a call. Returns false if it must wait because the connection has too many pending calls.
   */
  call(
    connection: ClientConnection,
    { id, method, args }: ClientNotice & { kind: 'call' },
  ): boolean {
    const { calls } = connection;
    if (calls.size >= this.#callsMax) return false;
    if (!Array.isArray(args) || calls.has(id)) throw protocolError('a malformed call');
    const ending = new AbortController();
    calls.set(id, ending);
    const result =
      method === 'revisionAt'
        ? this.#finder.revisionAt(timeOf(args))
        : this.#operators.call(method, args, { signal: ending.signal, closed: connection.closed });
    void result
      .then((value) => connection.sendNotice({ kind: 'result', id, value }))
      .catch((error: unknown) =>
        connection.sendNotice({ kind: 'result', id, error: packError(error) }),
      )
      .finally(() => {
        calls.delete(id);
        this.#onResult();
      });
    return true;
  }
}

function notShared({ access, pid }: GatewayRecord): RaftError {
  return new RaftError(
    'RAFT_STORAGE_LOCKED',
    `Process ${pid} has opened the data directory for its exclusive use. To share the store, use ` +
      'openStore({ dataDir, shared: true }) in every process.',
    { details: { pid, isCommand: access === 'command' } },
  );
}
