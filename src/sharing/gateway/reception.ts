/** Who may connect to the gateway, and what it answers to the notices of those who have. */

import type { ActorContext } from '../../actor/behavior.js';
import { packError, RaftError } from '../../base/errors.js';
import type { Clock } from '../../base/time/clock.js';
import { timeOf } from '../../base/time/thread-time.js';
import { isPeerOwner } from '../../protocol/frames.js';
import {
  type ClientNotice,
  checkAgreement,
  type Hello,
  notUnderstood,
  protocolFor,
} from '../socket/notices.js';
import {
  amendHosts,
  type ConnectedClient,
  type HostRun,
  mergeHosts,
  readRun,
} from '../socket/presence.js';
import type { GatewayBounds } from './bounds.js';
import type { ClientConnection } from './connection.js';
import type { NodeMemories } from './node-memories.js';
import { OperatorCalls } from './operator-calls.js';
import type { GatewayRecord } from './record.js';
import { RevisionFinder } from './revision-finder.js';

/** Clients that are connected at once. */
export const clientsMax = 1_024;

export class GatewayReception {
  /** See `Presence.hosts`. */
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
    bounds: GatewayBounds,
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

  /** Throws unless this is the hello of a client that may come in beside so many others. */
  admit(notice: ClientNotice, others: number): asserts notice is Hello {
    const { access, clusterId, settings } = this.#record;
    if (notice.kind !== 'hello') throw notUnderstood('no hello');
    const isProgram = notice.isOperator !== true;
    if (isProgram && access !== 'shared') throw notShared(this.#record);
    checkAgreement({ protocol: protocolFor(notice), clusterId, settings }, notice);
    const { owner } = notice;
    if (typeof owner !== 'string' || !isPeerOwner(owner))
      throw notUnderstood('a hello without a name');
    if (others < clientsMax) return;
    const message = `${clientsMax} clients are connected to the store; close some of them`;
    throw new RaftError('RAFT_OVERLOADED', message, { details: { outcome: 'rejected' } });
  }

  /** Notes a client that has come in, until its connection closes. */
  register(connection: ClientConnection, hello: Hello): void {
    const { owner, isOperator } = hello;
    const client = { owner, isOperator: isOperator === true, process: readRun(hello.process) };
    if (this.hosts) this.#changeHosts(mergeHosts(this.hosts, hello.hosts));
    this.#clients.set(connection, client);
    connection.closed.addEventListener('abort', () => this.#clients.delete(connection));
  }

  /** The nodes of this host serve since then. */
  noteReady(readyAt: number): void {
    if (this.hosts) this.#changeHosts(amendHosts(this.hosts, { readyAt }));
  }

  /** Any of the clients may be the one that carries the list to the next host. */
  #changeHosts(hosts: HostRun[]): void {
    if (JSON.stringify(hosts) === JSON.stringify(this.hosts)) return;
    this.hosts = hosts;
    for (const connection of this.#clients.keys()) connection.tell({ kind: 'hosts', hosts });
  }

  /** Begins a call. False if it has to wait. */
  call(
    connection: ClientConnection,
    { id, method, args }: ClientNotice & { kind: 'call' },
  ): boolean {
    const { calls } = connection;
    if (calls.size >= this.#callsMax) return false;
    if (!Array.isArray(args) || calls.has(id)) throw notUnderstood('a call that cannot be read');
    const ending = new AbortController();
    calls.set(id, ending);
    const result =
      method === 'revisionAt'
        ? this.#finder.revisionAt(timeOf(args))
        : this.#operators.call(method, args, { signal: ending.signal, closed: connection.closed });
    void result
      .then((value) => connection.tell({ kind: 'result', id, value }))
      .catch((error: unknown) => connection.tell({ kind: 'result', id, error: packError(error) }))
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
    `process ${pid} has opened the directory for itself; expected ` +
      'openStore({ dataDir, shared: true }) in every process',
    { details: { pid, isCommand: access === 'command' } },
  );
}
