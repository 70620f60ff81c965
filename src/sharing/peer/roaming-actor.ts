/**
 * The transport under the client of a shared store, whose cluster can move from one process to
 * another. It implements the same `ClientActor` interface as an in-process actor, so the ordinary
 * client works unchanged. Frames go over the socket to the host process, or through the nodes' ring
 * buffers if the cluster runs in this process.
 *
 * To the client, a host failover looks like a restart of all nodes: they go down, and come back
 * with higher incarnation numbers, which distinguish a node's runs. The client therefore resends
 * its writes within their sessions and resumes its watches, as after any crash.
 *
 * The client keeps one member table (the list of nodes) across all hosts. The table is a copy of
 * the list that the host's socket server, the gateway, last sent, or of the real table if the
 * cluster is in this process.
 */
import type { Lane, Refusal } from '../../actor/mailbox/link.ts';
import type { Frame } from '../../actor/mailbox/mailbox.ts';
import type { ActorId } from '../../actor/space.ts';
import {
  createMemberTable,
  type Member,
  type Membership,
  type MemberTable,
  publishMembership,
} from '../../base/memory/member-table.ts';
import { type ClientBounds, clientBounds } from '../../client/bounds.ts';
import type { ClientActor, ClientLink } from '../../client/client-actor.ts';
import { clientFrame } from '../../protocol/frames.ts';
import type { FrameReader } from '../socket/frames.ts';
import type { GatewayNotice, NodesNotice } from '../socket/notices.ts';
import type { HostConnection } from './host-connection.ts';

/**
 * The amount added to `#epoch` at each change of connection, so that incarnation numbers always
 * increase from one connection to the next.
 */
const incarnationsOfEpoch = 2 ** 24;
/** Spare space in the member table, enough for the longest node names that later hosts may have. */
const spareBytes = 2 ** 15;
const empty = Buffer.alloc(0);

type Mutable<T> = { -readonly [K in keyof T]: T[K] };

export class RoamingActor implements ClientActor {
  readonly id: ActorId;
  readonly members: MemberTable;
  /**
   * Called for each notice (a JSON message from the gateway) that is found while draining the
   * mailbox.
   */
  onNotice: (notice: GatewayNotice) => void = () => {};
  readonly #unsentBytesMax: number;
  #connection: HostConnection | undefined;
  #local: ClientActor | undefined;
  /** The member table of the cluster in this process, and the version that was last copied. */
  #original: { readonly table: MemberTable; version: number } | undefined;
  #epoch = 0;
  /**
   * Each node's incarnation as reported by the gateway, the actor that serves the host's socket.
   * Indexed by actor id. An incarnation grows with each restart, and is 0 while the node is down.
   */
  #incarnations: number[] = [];
  readonly #links = new Map<ActorId, ClientLink>();
  /**
   * Whether the client must resend its history holds (the old revisions that it still needs),
   * because the nodes or the gateway are new.
   */
  #areHoldsDue = false;
  #isWaiting = false;
  readonly #frame: Mutable<Frame> = {
    source: 0,
    sourceIncarnation: 0,
    destination: 0,
    kind: 0,
    lane: 'bulk',
    correlationId: 0,
    bytes: empty,
    start: 0,
    end: 0,
  };

  /** `id` is used only to make this client's backoff differ from that of other clients. */
  constructor(id: ActorId, nodes: readonly Member[], bounds: ClientBounds = clientBounds) {
    this.id = id;
    this.#unsentBytesMax = bounds.unsentBytesMax;
    this.members = createMemberTable(nodes, spareBytes);
  }

  get isLocal(): boolean {
    return this.#local !== undefined;
  }

  readonly space: ClientActor['space'] = {
    incarnation: (actor) => {
      const own = this.#local ? this.#local.space.incarnation(actor) : this.#incarnations[actor];
      return own ? this.#epoch + own : 0;
    },
    quietMs: () => this.#local?.space.quietMs?.() ?? 0,
    setWaiting: (_, isWaiting) => {
      this.#isWaiting = isWaiting;
      this.#local?.space.setWaiting(this.#local.id, isWaiting);
    },
  };

  readonly mailbox: ClientActor['mailbox'] = {
    drain: (handler) => {
      if (this.#areHoldsDue) this.#requestHolds(handler);
      const onFrame = (frame: FrameReader): void => {
        // If the nodes are local, only lock notifications are taken from the socket.
        if (!this.#local || frame.kind === clientFrame.lockNews) handler(this.#frameOf(frame));
      };
      const count = this.#connection?.drain(onFrame, this.onNotice) ?? 0;
      return count + (this.#local?.mailbox.drain(handler) ?? 0);
    },
    release: () => this.#local?.mailbox.release(),
  };

  link(peer: ActorId): ClientLink | undefined {
    if (this.#local ? !this.#local.link(peer) : !this.#connection) return undefined;
    let link = this.#links.get(peer);
    if (link === undefined) {
      link = this.#linkTo(peer);
      this.#links.set(peer, link);
    }
    return link;
  }

  /**
   * Switches to a new connection. Without a connection, all nodes in another process count as dead.
   */
  connect(connection: HostConnection | undefined, state?: NodesNotice): void {
    this.#connection = connection;
    if (this.#local === undefined) this.#begin({ hasNodes: state !== undefined });
    else if (connection !== undefined) this.#areHoldsDue = true;
    if (state !== undefined) this.updateNodes(state);
  }

  /**
   * Switches to the ring buffers of a cluster in this process or, without an argument, stops using
   * them.
   */
  setLocalCluster(cluster?: {
    readonly context: ClientActor;
    readonly members: MemberTable;
  }): void {
    this.#local = cluster?.context;
    this.#original = cluster && { table: cluster.members, version: 0 };
    this.#begin({ hasNodes: cluster !== undefined });
    this.syncMemberTable();
    if (this.#isWaiting) this.space.setWaiting(this.id, true);
  }

  /** Copies the member table of the cluster in this process if it has changed. */
  syncMemberTable(): void {
    const original = this.#original;
    if (original === undefined || original.table.version === original.version) return;
    const { version, all: members, configuration } = original.table;
    original.version = version;
    this.#copy({ members, configuration });
  }

  updateNodes({ nodes, configuration }: NodesNotice): void {
    if (this.#local !== undefined) {
      this.syncMemberTable();
      return;
    }
    this.#incarnations = [];
    for (const { actor, incarnation } of nodes) this.#incarnations[actor] = incarnation;
    this.#copy({ members: nodes, configuration });
  }

  #begin({ hasNodes }: { readonly hasNodes: boolean }): void {
    this.#epoch += incarnationsOfEpoch;
    this.#incarnations = [];
    this.#links.clear();
    if (hasNodes) this.#areHoldsDue = true;
  }

  #copy({ members, configuration }: Membership): void {
    const rows = members.map(({ id, actor, slot }) => ({ id, actor, slot }));
    publishMembership(this.members.memory, { members: rows, configuration });
  }

  /** Fakes a `hold` request from each node, which makes the client resend its history holds. */
  #requestHolds(handler: (frame: Frame) => void): void {
    this.#areHoldsDue = false;
    const request = { ...this.#frame, kind: clientFrame.hold, bytes: empty, start: 0, end: 0 };
    for (const source of this.members.actors) handler({ ...request, source });
  }

  #frameOf({ actor, kind, correlationId, bytes, start, end }: FrameReader): Frame {
    const frame = this.#frame;
    frame.source = actor;
    frame.kind = kind;
    frame.correlationId = correlationId;
    frame.bytes = bytes;
    frame.start = start;
    frame.end = end;
    return frame;
  }

  #linkTo(actor: ActorId): ClientLink {
    const link = {
      destinationIncarnation: 0,
      isDetoured: false,
      refusal: 'full' as Refusal,
      send: (lane: Lane, kind: number, body: Uint8Array, correlationId: number): boolean => {
        const ring = this.#local?.link(actor);
        if (ring !== undefined) {
          // Also send holds to the gateway, which has been keeping the history for this process and
          // receives them before `ready`. The history is then held without a gap, in whichever
          // order a node reads the two ring buffers.
          if (kind === clientFrame.hold) {
            this.#connection?.send({ kind, actor, correlationId, incarnation: 0 }, body);
          }
          const isSent = ring.send(lane, kind, body, correlationId);
          link.destinationIncarnation = this.#epoch + ring.destinationIncarnation;
          link.isDetoured = ring.isDetoured;
          link.refusal = ring.refusal;
          return isSent;
        }
        const connection = this.#connection;
        const incarnation = this.#incarnations[actor] ?? 0;
        link.destinationIncarnation = this.#epoch + incarnation;
        link.refusal = connection === undefined || incarnation === 0 ? 'dead' : 'full';
        if (connection === undefined || incarnation === 0) return false;
        if (connection.unsentBytes >= this.#unsentBytesMax) return false;
        connection.send({ kind, actor, correlationId, incarnation }, body);
        return true;
      },
    };
    return link;
  }
}
