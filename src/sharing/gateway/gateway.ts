/**
 * The gateway: the actor through which other processes reach a cluster's Raft nodes. This is the
 * entry point of `src/sharing/gateway/`. It runs in the host (the process with the nodes) on its
 * own thread, so it keeps serving while the application's thread is busy.
 *
 *     client ── socket ──> gateway ── ring buffer ──> node      writes, watches, ranges
 *     client ── socket ──> gateway ── direct read ──> memory    single keys
 *
 * A client sends two kinds of frame: binary requests for a node, and notices, which are JSON
 * messages for the gateway itself, such as the handshake. Each client is identified by its owner
 * name, under which it holds leases and locks. To the nodes, the gateway is a single client. The
 * work is divided as follows:
 *
 * - `ClientConnection` does the framing and backpressure for one socket.
 * - `GatewayReception` checks the handshake and runs calls to the gateway itself.
 * - `Relay` forwards requests to the nodes, and routes the responses back.
 * - `MemoryResponder` serves single-key reads from the leader's shared memory.
 * - `GatewayHolds` merges the clients' requests to keep old revisions.
 * - `Owners` tells the nodes whether the owner of a lease is still alive.
 */

import { runActor } from '../../actor/actor.ts';
import type { ActorContext, Behavior } from '../../actor/behavior.ts';
import type { ControlMethods } from '../../actor/control.ts';
import type { Frame } from '../../actor/mailbox/mailbox.ts';
import type { ActorId } from '../../actor/space.ts';
import { MemberTable } from '../../base/memory/member-table.ts';
import { nodeSystem } from '../../base/system/node-system.ts';
import type { Connection, System } from '../../base/system/system.ts';
import type { Clock } from '../../base/time/clock.ts';
import { FailureBoard } from '../../client/routing/failure-board.ts';
import { Routing } from '../../client/routing/routing.ts';
import { bytesIn } from '../../protocol/bytes.ts';
import {
  clientFrame,
  gatewayFrame,
  peerOwnerBytes,
  readHeaderBytes,
  topicsOfClient,
} from '../../protocol/frames.ts';
import type { ClusterEvent } from '../../status/event.ts';
import { storageFailure } from '../../storage/storage-error.ts';
import type { FrameReader } from '../socket/frames.ts';
import {
  type ClientNotice,
  type NodesNotice,
  noticeBytesMax,
  noticeKind,
  protocolError,
  protocolFor,
  readNotice,
} from '../socket/notices.ts';
import { PipeGuard } from '../socket/pipe-key.ts';
import { hostName, SocketFolder } from '../socket/socket-folder.ts';
import { type GatewayLimits, gatewayLimits } from './bounds.ts';
import { ClientConnection, type ConnectionOwner } from './connection.ts';
import { GatewayHolds } from './holds.ts';
import { MemoryResponder } from './memory-responder.ts';
import { NodeLinks } from './node-links.ts';
import { NodeMemories } from './node-memories.ts';
import { Owners } from './owners.ts';
import { clientsMax, GatewayReception } from './reception.ts';
import { headOf, Relay } from './relay.ts';
import type { GatewayNodes, GatewayRecord } from './startup-record.ts';

/** A connection that has not completed the handshake is closed after this time. */
const helloMsMax = 10_000;
/** The interval at which requests are checked for expiry while the nodes are slow to respond. */
const checkEveryMs = 20;
/** `#limitMemory` totals the buffered bytes on only one in this many calls. */
const sumEvery = 16;

/** Runs the gateway actor on the current thread. */
export function runGateway(): void {
  // A startup error is ignored here because `runActor` reports it to the supervisor.
  const start = (context: ActorContext<GatewayRecord>): Promise<Behavior> =>
    startGateway(context, nodeSystem);
  runActor(start, { canBlock: false }).catch(() => undefined);
}

/** Creates the gateway, and resolves once it is listening on its socket. */
export async function startGateway(
  context: ActorContext<GatewayRecord>,
  system: System,
): Promise<Behavior> {
  const folder = new SocketFolder(context.data.places, system);
  const guard = system.hasSocketFiles ? undefined : new PipeGuard(folder);
  const gateway = new Gateway(context, folder, guard);
  try {
    await folder.listen(hostName, (socket) => gateway.accept(socket));
    guard?.publish();
  } catch (error) {
    // A store that is not shared must also work where a socket cannot be created.
    if (context.data.access !== 'private')
      throw storageFailure(error, 'creating a socket', folder.path);
  }
  return gateway;
}

class Gateway implements Behavior, ConnectionOwner {
  readonly bounds: GatewayLimits;
  readonly #context: ActorContext<GatewayRecord>;
  readonly #clock: Clock;
  readonly #members: MemberTable;
  readonly #failures: FailureBoard;
  readonly #routing: Routing;
  readonly #links: NodeLinks;
  readonly #relay: Relay;
  readonly #holds: GatewayHolds;
  readonly #owners: Owners;
  readonly #memories: NodeMemories;
  readonly #memory: MemoryResponder;
  readonly #reception: GatewayReception;
  readonly #guard: PipeGuard | undefined;
  /** All connections, by number. */
  readonly #connections = new Map<number, ClientConnection>();
  /** The connections that have completed the handshake, by owner name. */
  readonly #clients = new Map<string, ClientConnection>();
  readonly #unflushed = new Set<ClientConnection>();
  /** The connections whose next frame is waiting for capacity. */
  readonly #blocked = new Set<ClientConnection>();
  /** The state of the nodes, as last sent to the clients. */
  #state: NodesNotice;
  /** The version of the member table that `#state` reflects. */
  #membersVersion = 0;
  /**
   * The actor ids of all nodes ever announced to clients. Removed nodes stay, because a client may
   * not know of the removal yet.
   */
  readonly #announcedActors = new Set<ActorId>();
  #lastNumber = 0;
  #sinceSum = 0;
  /** When to next check the in-flight requests, or 0 if there are none. */
  #checkAtMs = 0;

  constructor(context: ActorContext<GatewayRecord>, folder: SocketFolder, guard?: PipeGuard) {
    const { data, space, incarnation } = context;
    const clock = folder.system.clock.steady ?? folder.system.clock;
    const { bounds = gatewayLimits } = data;
    this.bounds = bounds;
    this.#context = context;
    this.#clock = clock;
    this.#guard = guard;
    this.#members = new MemberTable(data.members);
    this.#failures = new FailureBoard(data.failures, this.#members);
    this.#routing = new Routing(this.#members, space, () => true);
    this.#links = new NodeLinks(context, this.#members);
    this.#relay = new Relay(context, clock, bounds);
    this.#holds = new GatewayHolds(this.#links, incarnation, bounds.sharedRevisionsMax);
    this.#memories = new NodeMemories(data.nodes, space.clock);
    this.#memory = new MemoryResponder(this.#memories.reader, bounds);
    this.#reception = new GatewayReception(context, this.#memories, clock, bounds);
    const onEnd = (owner: string): void => this.#holds.forget(owner);
    this.#owners = new Owners({ folder, links: this.#links, onEnd, endsMax: bounds.ownerEndsMax });
    this.#state = this.#stateOfNodes();
    this.#links.broadcast('started', { lane: 'control', kind: gatewayFrame.started });
    const { livenessSockets } = folder;
    this.#holds.expect(livenessSockets);
    for (const owner of livenessSockets) this.#owners.probe(owner);
  }

  readonly control: ControlMethods = {
    setNodes: (nodes: GatewayNodes) => {
      this.#memories.replace(nodes);
      this.#context.wake();
    },
    noteReady: (readyAt: number) => {
      this.#reception.recordReady(readyAt);
      this.#context.wake();
    },
    publish: (event: ClusterEvent) => {
      for (const client of this.#clients.values()) client.sendNotice({ kind: 'event', event });
      this.#context.wake();
    },
  };

  linkDetached(actor: ActorId): void {
    this.#links.forget(actor);
    this.#relay.forgetHint(actor);
  }

  accept(socket: Connection): void {
    this.#lastNumber += 1;
    const connection = new ClientConnection(socket, this.#lastNumber, this);
    this.#connections.set(connection.number, connection);
    const closeIfNoHello = (): unknown => connection.owner ?? connection.close();
    // Allow twice `clientsMax` connections, so that excess clients can still send a hello and learn
    // why they are rejected.
    if (this.#connections.size > 2 * clientsMax) connection.close();
    else this.#clock.setTimer(helloMsMax, closeIfNoHello, { keepsAlive: false });
  }

  turn(): boolean {
    const { mailbox, space } = this.#context;
    this.#broadcastNodeChanges();
    mailbox.drain(this.#receive);
    mailbox.release();
    this.#links.flush();
    if (this.#checkAtMs > 0 && space.clock.nowMs() >= this.#checkAtMs) this.#reportWait();
    for (const connection of this.#blocked.size > 0 ? [...this.#blocked] : []) {
      this.#blocked.delete(connection);
      connection.read();
    }
    this.onRead();
    return false;
  }

  dueMs(): number {
    return this.#checkAtMs || Number.POSITIVE_INFINITY;
  }

  /** Closes all connections, so that the clients immediately start looking for the next host. */
  close(): void {
    for (const connection of this.#connections.values()) connection.close();
  }

  // ── from the clients ──

  onFrame(connection: ClientConnection, frame: FrameReader): boolean {
    const isDone =
      frame.kind === noticeKind
        ? this.#handleNotice(connection, frame)
        : this.#handleNodeFrame(connection, frame);
    if (!isDone) this.#blocked.add(connection);
    return isDone;
  }

  onRead(): void {
    for (const connection of this.#unflushed) connection.flush();
    this.#unflushed.clear();
    this.#limitMemory();
  }

  onOutput(connection: ClientConnection): void {
    this.#unflushed.add(connection);
  }

  onClose(connection: ClientConnection): void {
    const { number, owner, hasWatches } = connection;
    this.#connections.delete(number);
    this.#blocked.delete(connection);
    const ended = { kind: gatewayFrame.watchesEnded, correlationId: number * topicsOfClient };
    // Use the same lane as the watch frames, so that none of them can arrive after this one.
    if (hasWatches) this.#links.broadcast(`watches ${number}`, { lane: 'bulk', ...ended });
    if (owner === undefined || this.#clients.get(owner) !== connection) return;
    this.#clients.delete(owner);
    this.#owners.probe(owner);
  }

  /** Handles a frame addressed to a node. Returns false if it must wait. */
  #handleNodeFrame(connection: ClientConnection, frame: FrameReader): boolean {
    const { kind, actor, incarnation, correlationId } = frame;
    const { owner } = connection;
    if (owner === undefined) throw protocolError('a request before the handshake');
    if (kind === clientFrame.hold) {
      this.#holds.receive(owner, frame);
      return true;
    }
    if (!this.#announcedActors.has(actor)) throw protocolError('a message for an unknown node');
    if (kind !== clientFrame.write && kind !== clientFrame.read && kind !== clientFrame.watch) {
      throw protocolError(`a message of the unknown type ${kind}`);
    }
    const response = kind === clientFrame.read ? this.#memory.response(frame) : undefined;
    if (response !== undefined && this.#mayTrustMemory) {
      connection.send(
        { kind: clientFrame.partOfResponse, actor, incarnation, correlationId },
        response,
      );
      return true;
    }
    this.#broadcastNodeChanges();
    this.#scheduleWaitCheck();
    return this.#relay.forward(connection, frame);
  }

  /**
   * Whether a read from shared memory is safe to return. An exiting process releases its data
   * directory while this thread may still be running.
   */
  get #mayTrustMemory(): boolean {
    const { space, id, incarnation } = this.#context;
    return space.incarnation(id) === incarnation && this.#routing.hasLivingMajority;
  }

  /**
   * Expires old requests, and marks the gateway as waiting if a request has been in flight for
   * `quietMs`. Quiescent (idle) nodes resume their heartbeats while any actor is waiting.
   */
  #reportWait(): void {
    const { space, id } = this.#context;
    this.#relay.expire(this.#clock.nowMs());
    const { oldestPendingMs } = this.#relay;
    const leftMs = Math.round(space.quietMs() - (oldestPendingMs ?? 0));
    const isOpen = oldestPendingMs !== undefined;
    this.#checkAtMs = isOpen ? space.clock.nowMs() + (leftMs > 0 ? leftMs : checkEveryMs) : 0;
    space.setWaiting(id, isOpen && leftMs <= 0);
  }

  /** Schedules `#reportWait` to run after `quietMs`, unless it is already scheduled. */
  #scheduleWaitCheck(): void {
    if (this.#checkAtMs > 0) return;
    const context = this.#context;
    this.#checkAtMs = context.space.clock.nowMs() + Math.max(1, context.space.quietMs());
    context.wake();
  }

  /** Handles a notice from a client. Returns false if it must wait. */
  #handleNotice(connection: ClientConnection, frame: FrameReader): boolean {
    const bytes = frame.end - frame.start;
    if (bytes > noticeBytesMax)
      throw protocolError(`a message of ${bytes} bytes (the limit is ${noticeBytesMax})`);
    const notice = readNotice<ClientNotice>(frame);
    const { owner } = connection;
    if (owner === undefined) this.#welcome(connection, notice);
    else if (notice.kind === 'call') return this.#reception.call(connection, notice);
    else if (notice.kind === 'cancel') connection.calls.get(notice.id)?.abort();
    else if (notice.kind === 'ready') this.#holds.recordContact(owner);
    else if (notice.kind === 'bye') {
      this.#clients.delete(owner);
      this.#owners.left(owner);
      connection.close();
    } else throw protocolError('a control message of an unknown type');
    return true;
  }

  #welcome(connection: ClientConnection, hello: ClientNotice): void {
    const reception: GatewayReception = this.#reception;
    // Authenticate first, because any other error would reveal details of the store to an
    // unauthorized process.
    const secret = this.#guard?.admit(hello.kind === 'hello' ? hello.secret : undefined);
    reception.admit(hello, this.#clients.size);
    const { clusterId, settings, pid, machineVersions } = this.#context.data;
    const { owner } = hello;
    this.#clients.get(owner)?.close();
    this.#broadcastNodeChanges();
    this.#clients.set(owner, connection);
    connection.owner = owner;
    reception.register(connection, hello);
    const batchBytesMax = readHeaderBytes + settings.entryBytesMax;
    connection.reader.bodyBytesMax = noticeBytesMax + batchBytesMax;
    const wasGivenUp = this.#owners.connected(owner);
    const state = this.#state;
    connection.sendNotice({
      kind: 'welcome',
      protocol: protocolFor(hello),
      clusterId,
      settings,
      state,
      wasGivenUp,
      pid,
      hosts: reception.hosts,
      machineVersions,
      secret,
    });
    this.#relay.sendHints(connection);
  }

  /**
   * Closes the connections with the largest buffers until the total is within `bufferedBytesMax`.
   * Such a client reconnects, retries its calls and keeps its leases.
   */
  #limitMemory(): void {
    this.#sinceSum += 1;
    if (this.#sinceSum < sumEvery) return;
    this.#sinceSum = 0;
    const { bufferedBytesMax } = this.bounds;
    let sum = 0;
    for (const { bufferedBytes } of this.#connections.values()) sum += bufferedBytes;
    if (sum <= bufferedBytesMax) return;
    const bySize = [...this.#connections.values()].sort(
      (a, b) => b.bufferedBytes - a.bufferedBytes,
    );
    for (const connection of bySize) {
      if (sum <= bufferedBytesMax) return;
      sum -= connection.bufferedBytes;
      connection.close();
    }
  }

  // ── from the nodes ──

  readonly #receive = (frame: Frame): void => {
    const { kind, bytes, start, end } = frame;
    if (this.#context.messenger.accept(frame)) return;
    if (kind === clientFrame.watch) this.#relay.routeWatchFrame(frame, this.#connections);
    else if (kind === clientFrame.hold) this.#holds.handleHoldRequest(frame.source);
    else if (kind === clientFrame.leaderHint) this.#handleLeaderHint(frame);
    else if (kind === gatewayFrame.owner)
      this.#owners.handleQuery(bytes.toString('latin1', start, end));
    else if (kind === gatewayFrame.ownerUpdates) {
      const at = start + peerOwnerBytes;
      const head = { ...headOf(frame, 0), kind: clientFrame.lockNews };
      const client = this.#clients.get(bytes.toString('latin1', start, at));
      client?.send(head, bytesIn({ bytes, start: at, end }));
    } else this.#relay.routeResponse(frame);
  };

  #handleLeaderHint(frame: Frame): void {
    this.#broadcastNodeChanges();
    this.#relay.recordHint(frame);
    for (const client of this.#clients.values()) client.send(headOf(frame, 0), bytesIn(frame));
  }

  /**
   * Notifies all clients if a node has started, died or failed, or if the membership has changed.
   */
  #broadcastNodeChanges(): void {
    const { space } = this.#context;
    const { nodes, failures } = this.#state;
    const isSame =
      this.#members.version === this.#membersVersion &&
      nodes.every(({ actor, incarnation }) => space.incarnation(actor) === incarnation);
    if (isSame && failures.length === (this.#failures.lostMajority()?.length ?? 0)) return;
    this.#state = this.#stateOfNodes();
    for (const client of this.#clients.values()) client.sendNotice(this.#state);
  }

  #stateOfNodes(): NodesNotice {
    const { space } = this.#context;
    // If the table changes during this read, the next check sees a different version and reads it
    // again.
    const { version, all, configuration } = this.#members;
    this.#membersVersion = version;
    const nodes = all.map(({ id, actor, slot }) => {
      this.#announcedActors.add(actor);
      return { id, actor, slot, incarnation: space.incarnation(actor) };
    });
    return { kind: 'nodes', nodes, configuration, failures: this.#failures.lostMajority() ?? [] };
  }
}
