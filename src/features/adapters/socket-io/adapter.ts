/**
 * The socket.io adapter for one socket.io namespace. It applies broadcasts and other operations to
 * the local sockets, and sends them to the other servers through the store. `Member`, which all
 * namespaces of a server share, does the sending and receiving.
 *
 * socket.io's `ClusterAdapter` base class handles most incoming messages. Its sending methods are
 * overridden, because they would make local clients wait for the store, and would count the servers
 * before the request has reached the store.
 */
import type { BroadcastOptions, ClusterMessage, ClusterResponse, Room } from 'socket.io-adapter';
import { RaftError } from '../../../base/errors.ts';
import { nextTick, systemClock } from '../../../base/time/clock.ts';
import { Adapter, ClusterAdapter, MessageType } from './base.ts';
import type { Member } from './member.ts';
import type { MessageFields, MessageHeader, Packet, ParserOwner } from './messages.ts';
import { SealingKey } from './sealing.ts';

/** The parts of a socket.io namespace that the adapter uses. */
export interface Namespace {
  readonly name: string;
  readonly server: ParserOwner & { readonly _opts: { readonly connectionStateRecovery?: unknown } };
  readonly adapter?: unknown;
  readonly sockets: ReadonlyMap<string, { _onclose(reason: string): unknown }>;
  use(middleware: (socket: unknown, next: () => void) => void): unknown;
}

interface LocalSocket {
  readonly id: string;
  readonly handshake: Readonly<Record<string, unknown>>;
  readonly rooms: ReadonlySet<Room>;
  readonly data: unknown;
}

/**
 * The in-memory adapter's methods, which act only on this server's sockets. They are looked up at
 * call time, because socket.io replaces some of them when it runs on µWebSockets.js.
 */
const local = Adapter.prototype;

export class StoreAdapter extends ClusterAdapter {
  readonly #nsp: Namespace;
  readonly #member: Member;

  /**
   * `memberOf` returns the server's `Member`. It is passed a random id, in case it must create one.
   */
  constructor(nsp: Namespace, memberOf: (id: string) => Member) {
    super(nsp);
    const member = memberOf(this.uid);
    this.#nsp = nsp;
    this.#member = member;
    member.attach(nsp.name, this);
    // The middleware stays installed after `io.adapter()` replaces this adapter, so check for that.
    nsp.use((_, next) => (nsp.adapter === this ? member.admit(next) : next()));
    if (nsp.server._opts.connectionStateRecovery) {
      const reason = 'A client that reconnects gets a new session.';
      member.scope.report('RAFT_INVALID_OPTION', "does not support 'connectionStateRecovery'", {
        reason,
      });
    }
  }

  override close(): Promise<void> {
    return this.#member.detach(this.#nsp.name, this);
  }

  /**
   * Called by socket.io for each new socket. A socket that was waiting in a middleware can still
   * connect while the server is closing. It is disconnected immediately, while its handlers can
   * still send messages.
   */
  override addAll(id: string, rooms: Set<Room>): Promise<void> | void {
    if (this.#member.isClosing && this.#nsp.adapter === this) {
      nextTick(() => this.#nsp.sockets.get(id)?._onclose('server shutting down'));
    }
    return super.addAll(id, rooms);
  }

  override serverCount(): Promise<number> {
    return Promise.resolve(this.#member.serverCount);
  }

  // None of these methods is `async`. socket.io ignores their promises, so errors must be thrown
  // synchronously.

  override broadcast(packet: Packet, opts: BroadcastOptions): Promise<void> {
    this.#send(MessageType.BROADCAST, opts, { packet });
    return Promise.resolve(local.broadcast.call(this, packet, opts));
  }

  override addSockets(opts: BroadcastOptions, rooms: Room[]): Promise<void> {
    this.#send(MessageType.SOCKETS_JOIN, opts, { rooms });
    return Promise.resolve(local.addSockets.call(this, opts, rooms));
  }

  override delSockets(opts: BroadcastOptions, rooms: Room[]): Promise<void> {
    this.#send(MessageType.SOCKETS_LEAVE, opts, { rooms });
    return Promise.resolve(local.delSockets.call(this, opts, rooms));
  }

  override disconnectSockets(opts: BroadcastOptions, close: boolean): Promise<void> {
    this.#send(MessageType.DISCONNECT_SOCKETS, opts, { close });
    return Promise.resolve(local.disconnectSockets.call(this, opts, close));
  }

  /**
   * Broadcasts a packet and collects the clients' acknowledgements.
   *
   * socket.io calls `serverCount` right after this method, and then waits for that many client
   * counts. The number of servers may change in the meantime, so we report the total in one count
   * and 0 in all the others.
   */
  override broadcastWithAck(
    packet: Packet,
    opts: BroadcastOptions,
    onClientCount: (clientCount: number) => void,
    onAck: (ackValue: unknown) => void,
  ): void {
    let sum = 0;
    const add = (clientCount = 0): void => {
      sum += clientCount;
    };
    const onComplete = (): void => onClientCount(sum);
    const { serverCount } = this.#member;
    if (!opts.flags?.local) {
      this.#member.sendRequest(
        this.#headOf(MessageType.BROADCAST),
        { packet, opts: serializableOptionsOf(opts) },
        // Failures are ignored here, because socket.io reports them through its own timer.
        { onResponse: ({ clientCount }) => add(clientCount), onAck, onComplete, onFailure() {} },
      );
    }
    for (let counts = 1; counts < serverCount; counts += 1) onClientCount(0);
    local.broadcastWithAck.call(this, packet, opts, add, onAck);
    if (opts.flags?.local) onComplete();
  }

  override async fetchSockets(opts: BroadcastOptions): Promise<unknown[]> {
    const lists: unknown[] = [local.fetchSockets.call(this, opts)];
    if (!opts.flags?.local) {
      await new Promise<void>((onComplete, onFailure) => {
        const key = new SealingKey();
        const onResponse = ({ sealed, sockets }: MessageFields): void => {
          try {
            lists.push(sealed ? key.open(sealed) : sockets);
          } catch (cause) {
            const message = "fetchSockets() could not decrypt another server's response.";
            onFailure(new RaftError('RAFT_VALUE_UNREADABLE', message, { cause }));
          }
        };
        const head = this.#headOf(MessageType.FETCH_SOCKETS);
        this.#member.sendRequest(
          head,
          { opts: serializableOptionsOf(opts), publicKey: key.publicKey },
          { onResponse, onComplete, onFailure },
        );
      });
    }
    return (await Promise.all(lists)).flat();
  }

  override serverSideEmit(packet: unknown[]): Promise<void> {
    const head = this.#headOf(MessageType.SERVER_SIDE_EMIT);
    const ack = packet.at(-1);
    if (typeof ack !== 'function') {
      this.#member.send(head, { packet });
      return Promise.resolve();
    }
    const responses: unknown[] = [];
    this.#member.sendRequest(
      head,
      { packet: packet.slice(0, -1) },
      {
        onResponse: (fields) => responses.push(fields.packet),
        onComplete: () => ack(null, responses),
        onFailure: (error) => ack(Object(error), responses),
      },
    );
    return Promise.resolve();
  }

  /** Handles a message from another server. */
  receive(from: string, { type, nsp, requestId }: MessageHeader, fields: MessageFields): void {
    if (type === MessageType.FETCH_SOCKETS) {
      void this.#sendSockets(from, fields);
      return;
    }
    if (type === MessageType.BROADCAST) {
      const opts = optionsIn(fields);
      if (requestId === undefined) {
        // Bypass the base class, which would append an offset for connection state recovery to the
        // arguments.
        local.broadcast.call(this, fields.packet, opts);
        return;
      }
      void this.#expireAcks(fields.packet as Packet, opts);
    }
    this.onMessage({ uid: from, nsp, type, data: fields } as ClusterMessage);
  }

  /**
   * Sends a message for the base class. Returns an empty offset, because this adapter does not
   * support connection state recovery.
   */
  protected override async doPublish(message: ClusterMessage): Promise<string> {
    this.#member.send(this.#headOf(message.type), 'data' in message ? message.data : {});
    return '';
  }

  protected override async doPublishResponse(to: string, response: ClusterResponse): Promise<void> {
    const { type, data } = response;
    this.#respond({ ...this.#headOf(type), to, requestId: data.requestId }, () => data);
  }

  /** Responds to another server's `fetchSockets`. Handshakes never reach the store unencrypted. */
  async #sendSockets(to: string, request: MessageFields): Promise<void> {
    const { requestId, publicKey } = request;
    const sockets = await local.fetchSockets.call(this, optionsIn(request));
    const head = { ...this.#headOf(MessageType.FETCH_SOCKETS_RESPONSE), to, requestId };
    if (sockets.length === 0) this.#respond(head, () => ({ sockets }));
    else if (publicKey !== undefined) {
      this.#respond(head, () => ({ sealed: SealingKey.seal(sockets.map(detailsOf), publicKey) }));
    } else {
      const reason =
        'That server runs balsa 0.7.0 or earlier, which cannot receive handshakes encrypted, so ' +
        'its call times out. Upgrade balsa on that server.';
      this.#member.scope.report('RAFT_INVALID_OPTION', "ignored another server's fetchSockets()", {
        reason,
      });
    }
  }

  #respond(head: MessageHeader, fields: () => MessageFields): void {
    try {
      this.#member.send(head, fields());
    } catch (error) {
      this.#member.scope.reportCause(
        "could not respond to another server's request",
        error,
        'RAFT_VALUE_NOT_CLONEABLE',
      );
    }
  }

  #send(type: MessageType, opts: BroadcastOptions, fields: MessageFields): void {
    if (opts.flags?.local) return;
    this.#member.send(this.#headOf(type), { ...fields, opts: serializableOptionsOf(opts) });
  }

  #headOf(type: MessageType): MessageHeader {
    return { type, nsp: this.#nsp.name };
  }

  /**
   * Removes a broadcast's acknowledgement callbacks after its timeout, so that they don't leak if
   * clients never respond. socket.io does this only on the sending server.
   */
  async #expireAcks(packet: Packet, opts: BroadcastOptions): Promise<void> {
    const sockets = await local.fetchSockets.call(this, opts);
    // The base class has assigned the packet's id by now.
    const { id } = packet;
    const forget = (): void => {
      for (const socket of sockets) socket.acks.delete(id);
    };
    const delayMs = this.#member.timeoutOf(opts.flags);
    if (sockets.length > 0) systemClock.setTimer(delayMs, forget, { keepsAlive: false });
  }
}

/** Returns what `fetchSockets` reports about a socket, as socket.io's own adapters do. */
function detailsOf({ id, handshake: whole, rooms, data }: LocalSocket): object {
  // The session store of express-session may contain circular references.
  const { sessionStore: _, ...handshake } = whole;
  return { id, handshake, rooms: [...rooms], data };
}

function optionsIn({ opts }: MessageFields): BroadcastOptions {
  const { rooms, except, flags } = opts ?? {};
  return { rooms: new Set(rooms), except: new Set(except), flags } as BroadcastOptions;
}

function serializableOptionsOf({
  rooms,
  except,
  flags,
}: BroadcastOptions): NonNullable<MessageFields['opts']> {
  return { rooms: [...rooms], except: [...(except ?? [])], flags };
}
