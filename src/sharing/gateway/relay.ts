/**
 * Forwards frames from clients in other processes to the Raft nodes, and routes the responses back.
 * This code runs in the gateway, the socket server to which those clients connect.
 *
 * To a node, the gateway is a single client, so the relay multiplexes like a NAT. Each request gets
 * a new correlation id, and each _topic_ (the number that identifies a client's stream of watch
 * messages) is mapped into a range that belongs to its connection. Session ids are in the frame
 * bodies, and pass through unchanged.
 */
import type { ActorContext } from '../../actor/behavior.ts';
import type { Frame } from '../../actor/mailbox/mailbox.ts';
import type { ActorId } from '../../actor/space.ts';
import type { Clock } from '../../base/time/clock.ts';
import { bytesIn } from '../../protocol/bytes.ts';
import {
  clientFrame,
  noActor,
  partHeaderBytes,
  rejectionBytes,
  rejectionCode,
  topicsOfClient,
} from '../../protocol/frames.ts';
import { setTopic, topicOf } from '../../protocol/ordered-channel.ts';
import type { FrameReader } from '../socket/frames.ts';
import { protocolError } from '../socket/notices.ts';
import type { GatewayLimits } from './bounds.ts';
import type { ClientConnection } from './connection.ts';

interface Pending {
  readonly connection: ClientConnection;
  /** The correlation id that the client chose. */
  readonly requestId: number;
  readonly isRead: boolean;
  sinceMs: number;
}

/**
 * A request without a response is forgotten after this time. Its client has resent it long before.
 */
const pendingMsMax = 5_000;
/**
 * After a connection has been blocked for this long, its requests are rejected instead of waiting,
 * so that those for other nodes can get through.
 */
const blockedMsMax = 250;
const requestIdMax = 0x7fffffff;

export class Relay {
  readonly #context: Pick<ActorContext, 'link' | 'space'>;
  readonly #clock: Clock;
  readonly #limits: GatewayLimits;
  /** The in-flight requests by relayed id, oldest first. */
  readonly #pending = new Map<number, Pending>();
  /**
   * The last `leader-hint` of each node, a frame that names the leader and its term. `incarnation`
   * identifies the run of the node that sent it.
   */
  readonly #hints = new Map<ActorId, { readonly incarnation: number; readonly body: Buffer }>();
  #lastId = 0;

  constructor(context: Pick<ActorContext, 'link' | 'space'>, clock: Clock, limits: GatewayLimits) {
    this.#limits = limits;
    this.#context = context;
    this.#clock = clock;
  }

  /** How long the oldest in-flight request has been waiting, or `undefined` if there is none. */
  get oldestPendingMs(): number | undefined {
    const [oldest] = this.#pending.values();
    return oldest && this.#clock.nowMs() - oldest.sinceMs;
  }

  /**
   * Forwards a `write`, `read` or `watch` frame to its node. Returns false if the frame must wait
   * for capacity.
   */
  forward(connection: ClientConnection, frame: FrameReader): boolean {
    const { actor, incarnation, kind } = frame;
    const link = this.#context.link(actor);
    // Drop the frame if the node is gone (incarnation 0 means down). The client is notified of that
    // separately.
    if (link === undefined || incarnation === 0) return true;
    const isRequest = kind !== clientFrame.watch;
    const topic = isRequest ? 0 : topicOf(frame);
    if (topic === undefined || topic >= topicsOfClient)
      throw protocolError('a message for an invalid watch id');
    const isRead = kind === clientFrame.read;
    const { relayedMax, relayedReadsMax } = this.#limits;
    const isFull =
      this.#pending.size >= relayedMax || (isRead && connection.reads >= relayedReadsMax);
    if (isRequest && isFull) return this.#block(connection, frame);
    const id = isRequest ? (this.#lastId % requestIdMax) + 1 : frame.correlationId;
    const body = bytesIn(frame);
    if (!link.begin('bulk', kind, body.length, id, incarnation)) {
      if (link.refusal === 'too-large')
        throw protocolError('a message that is too large to forward to a node');
      return link.refusal === 'dead' || this.#block(connection, frame);
    }
    link.bytes.set(body, link.offset);
    if (!isRequest) setTopic(link.bytes, link.offset, connection.number * topicsOfClient + topic);
    link.end(body.length);
    connection.blockedSinceMs = undefined;
    if (isRequest) this.#addPending(id, connection, frame);
    else connection.hasWatches = true;
    return true;
  }

  /**
   * Routes a node's `write-reply`, `write-pending`, `part-of-reply` or `refusal` frame to its
   * client.
   */
  routeResponse(frame: Frame): void {
    const { kind, bytes, start, end, correlationId } = frame;
    const pending = this.#pending.get(correlationId);
    if (pending === undefined) return;
    pending.connection.send(headOf(frame, pending.requestId), bytesIn(frame));
    const partBytes = end - start - partHeaderBytes;
    const hasMore =
      kind === clientFrame.partOfResponse &&
      bytes.readUInt32LE(start) + partBytes < bytes.readUInt32LE(start + 4);
    if (hasMore || kind === clientFrame.writePending) {
      pending.sinceMs = this.#clock.nowMs();
      // Move it to the end, to keep the requests ordered by `sinceMs`.
      this.#pending.delete(correlationId);
      this.#pending.set(correlationId, pending);
    } else this.#forget(correlationId, pending);
  }

  /** Routes a node's `watch` frame to the connection that owns its topic. */
  routeWatchFrame(frame: Frame, connections: ReadonlyMap<number, ClientConnection>): void {
    const topic = topicOf(frame) ?? 0;
    setTopic(frame.bytes, frame.start, topic % topicsOfClient);
    const connection = connections.get(Math.floor(topic / topicsOfClient));
    connection?.send(headOf(frame, frame.correlationId), bytesIn(frame));
  }

  /** Saves a `leader-hint` for clients that connect later. */
  recordHint(frame: Frame): void {
    const body = Buffer.from(bytesIn(frame));
    this.#hints.set(frame.source, { incarnation: frame.sourceIncarnation, body });
  }

  forgetHint(actor: ActorId): void {
    this.#hints.delete(actor);
  }

  /** Sends a client the latest leader hint from each running node. */
  sendHints(connection: ClientConnection): void {
    for (const [actor, { incarnation, body }] of this.#hints) {
      if (incarnation !== this.#context.space.incarnation(actor)) continue;
      connection.send({ kind: clientFrame.leaderHint, actor, incarnation, correlationId: 0 }, body);
    }
  }

  /** Forgets requests that have had no response for `pendingMsMax`. */
  expire(nowMs: number): void {
    for (const [id, pending] of this.#pending) {
      if (nowMs - pending.sinceMs < pendingMsMax) return;
      this.#forget(id, pending);
    }
  }

  #addPending(
    id: number,
    connection: ClientConnection,
    { kind, correlationId }: FrameReader,
  ): void {
    const isRead = kind === clientFrame.read;
    const sinceMs = this.#clock.nowMs();
    this.#lastId = id;
    this.#pending.set(id, { connection, requestId: correlationId, isRead, sinceMs });
    if (isRead) connection.reads += 1;
  }

  #forget(id: number, { connection, isRead }: Pending): void {
    this.#pending.delete(id);
    if (isRead) connection.reads -= 1;
  }

  /**
   * Handles a frame for which there is no capacity. Returns false while it should wait. After
   * `blockedMsMax` it returns true, having rejected a request as overloaded or dropped a watch
   * frame, which the watch channel resends.
   */
  #block(connection: ClientConnection, frame: FrameReader): boolean {
    const nowMs = this.#clock.nowMs();
    connection.blockedSinceMs ??= nowMs;
    if (nowMs - connection.blockedSinceMs < blockedMsMax) return false;
    if (frame.kind === clientFrame.watch) return true;
    const { actor, incarnation, correlationId } = frame;
    const body = Buffer.alloc(rejectionBytes);
    body.writeUInt32LE(rejectionCode.overloaded, 0);
    body.writeUInt32LE(this.#hints.get(actor)?.body.readUInt32LE(0) ?? noActor, 4);
    connection.send({ kind: clientFrame.refusal, actor, incarnation, correlationId }, body);
    return true;
  }
}

/** Returns the socket header with which a node's frame is passed on to a client. */
export function headOf(
  { kind, source, sourceIncarnation }: Frame,
  correlationId: number,
): Parameters<ClientConnection['send']>[0] {
  return { kind, actor: source, incarnation: sourceIncarnation, correlationId };
}
