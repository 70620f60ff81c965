/**
 * The client's end of the watch protocol with one node. A `WatchLink` tells the node which watches
 * were opened and closed, receives its _reports_ (messages with the matching changes), and detects
 * when it stops responding. Messages travel over an `OrderedChannel`, which retransmits lost
 * frames.
 *
 * A link belongs to one incarnation (run) of its node, and is replaced if the node restarts. A
 * `WatchTable` (`watch-table.ts`) keeps links to all nodes, and chooses one of them to _serve_ the
 * watches. The others are on standby. The table calls `open`, `close` and the other methods that
 * record an update, and then `flush`, which sends the updates in as few requests as possible.
 */

import type { Frame } from '../../actor/mailbox/mailbox.ts';
import type { Clock } from '../../base/time/clock.ts';
import { clientFrame } from '../../protocol/frames.ts';
import { OrderedChannel } from '../../protocol/ordered-channel.ts';
import { encodeRequest, rowBytes, type WatchRow } from '../../protocol/watch-message.ts';
import type { NodeId } from '../../raft/index.ts';
import type { ClientActor } from '../client-actor.ts';
import type { Routing } from '../routing/routing.ts';
import type { ClientWatch } from './watch.ts';

export interface LinkParts {
  readonly actor: ClientActor;
  readonly routing: Routing;
  readonly clock: Clock;
  /**
   * A frame size that fits into every ring buffer. Longer messages are split into parts of this
   * size.
   */
  readonly partBytesMax: number;
  /** See `ClientBounds.watchRequestBytesMax`. */
  readonly requestBytesMax: number;
}

/** The information that a link needs from its `WatchTable`. */
export interface LinkOwner {
  /**
   * Distinguishes the client's two channels to a node: 0 for watches that follow the leader, and 1
   * for those pinned to that node.
   */
  readonly topic: number;
  /**
   * The revision up to which all watches have received their changes. Infinite if there are no
   * watches.
   */
  readonly floor: number;
  /** Returns the revision up to which this watch has received its changes. */
  seenBy(watch: ClientWatch): number;
}

/**
 * A node that has not responded is probed again after this time, and counts as unresponsive after
 * twice this time.
 */
export const probeMs = 250;
/**
 * The serving node is probed after being quiet for this long, because a report may have been lost.
 */
export const idleProbeMs = 5_000;

/** The node's part in the watches. A link goes through these roles in order, and never back. */
type Role =
  /** The node only knows which watches exist. */
  | { readonly kind: 'standby' }
  /** The table has chosen the node, but the request that tells it so has not been sent. */
  | { readonly kind: 'chosen' }
  /** The node was asked to send changes. It knew the watches up to `lastStandbyId` by then. */
  | { readonly kind: 'serving'; readonly lastStandbyId: number };

/** The space that `requestBytesMax` allows for the id of each closed watch. */
const closedWatchBytes = 32;

export class WatchLink {
  readonly id: number;
  readonly nodeId: NodeId;
  /**
   * When the client started waiting for a response from the node, or `undefined` if it is not
   * waiting.
   */
  requestedAtMs: number | undefined;
  readonly #parts: LinkParts;
  readonly #owner: LinkOwner;
  readonly #actor: number;
  readonly #incarnation: number;
  readonly #channel: OrderedChannel;
  #role: Role = { kind: 'standby' };
  /** The watches that the node has not been told about, in the order of their ids. */
  readonly #opened = new Set<ClientWatch>();
  /** The ids of watches that the node knows, and that have been closed since the last request. */
  #closed: number[] = [];
  /**
   * Why a request is due even if no watch was opened or closed. Every request carries the floor, so
   * one that asks for a report updates the floor too.
   */
  #due: 'nothing' | 'floor' | 'report' = 'nothing';
  /** The id of the last watch that the node was told about. */
  #lastId = 0;
  /** Whether the last frame went through the fault-injecting network, which may drop frames. */
  #isDetoured = false;
  /** When a request was last sent to the node, or a frame received from it. */
  #activeAtMs: number;

  constructor(parts: LinkParts, owner: LinkOwner, { id, nodeId }: { id: number; nodeId: NodeId }) {
    this.id = id;
    this.nodeId = nodeId;
    this.#parts = parts;
    this.#owner = owner;
    this.#actor = parts.routing.actorOf(nodeId);
    this.#incarnation = parts.routing.incarnation(nodeId);
    this.#activeAtMs = parts.clock.nowMs();
    const { partBytesMax } = parts;
    this.#channel = new OrderedChannel({ send: this.#send, partBytesMax, topic: owner.topic });
  }

  /** Whether the incarnation of the node that this link was created for is still running. */
  get isAlive(): boolean {
    const { routing } = this.#parts;
    // Compare the actor too, because the id of a node that never voted may be reused for another
    // node.
    if (routing.actorOf(this.nodeId) !== this.#actor) return false;
    return routing.isAlive(this.nodeId) && routing.incarnation(this.nodeId) === this.#incarnation;
  }

  /** Whether the table has chosen this node to send the changes. */
  get isServing(): boolean {
    return this.#role.kind !== 'standby';
  }

  get isUnresponsive(): boolean {
    if (this.requestedAtMs === undefined) return false;
    return this.#parts.clock.nowMs() - this.requestedAtMs >= 2 * probeMs;
  }

  /** Whether `flush` would send something. */
  get hasWork(): boolean {
    return this.#channel.hasUnsent || this.#hasRequest;
  }

  /** Whether a frame may have been lost. */
  get isInDoubt(): boolean {
    const isAwaited = this.requestedAtMs !== undefined || this.#channel.unconfirmedBytes > 0;
    return isAwaited || (this.#isDetoured && this.#expectsReports);
  }

  /** Makes the node send the changes, starting with the next `flush`. */
  startServing(): void {
    if (this.#role.kind === 'standby') this.#role = { kind: 'chosen' };
  }

  /**
   * Whether a report on the watches up to `lastId` includes all those that the node took over when
   * it started serving.
   */
  coversStandbyWatches(lastId: number): boolean {
    return this.#role.kind === 'serving' && lastId >= this.#role.lastStandbyId;
  }

  open(watch: ClientWatch): void {
    this.#opened.add(watch);
  }

  close(watch: ClientWatch): void {
    if (!this.#opened.delete(watch)) this.#closed.push(watch.id);
  }

  /**
   * Schedules a request that tells the node up to which revision the watches have received their
   * changes.
   */
  scheduleFloorUpdate(): void {
    if (this.#due === 'nothing') this.#due = 'floor';
  }

  requestReport(): void {
    if (this.requestedAtMs === undefined) this.#due = 'report';
  }

  /** Handles a frame from the node, and returns the report that it completes, if any. */
  receive(frame: Frame): Buffer | undefined {
    this.requestedAtMs = undefined;
    this.#activeAtMs = this.#parts.clock.nowMs();
    return this.#channel.receive(frame);
  }

  /** Probes the node if it has been quiet for too long. */
  check(): void {
    // While no leader is known, every node is probed, because a follower then reports who the
    // leader is.
    const seeksLeader = this.#parts.routing.leaderId === undefined && this.#owner.floor < Infinity;
    if (!this.isInDoubt && !this.#expectsReports && !seeksLeader) return;
    const quietMs = this.#parts.clock.nowMs() - this.#activeAtMs;
    if (quietMs < (this.isInDoubt ? probeMs : idleProbeMs)) return;
    this.#channel.probe();
    this.#recordRequest();
  }

  flush(): void {
    while (this.#hasRequest) this.#post();
    this.#channel.flush();
  }

  get #expectsReports(): boolean {
    return this.isServing && this.#owner.floor < Number.POSITIVE_INFINITY;
  }

  get #hasRequest(): boolean {
    if (this.#channel.unconfirmedBytes >= 2 * this.#parts.requestBytesMax) return false;
    const hasEdits = this.#opened.size > 0 || this.#closed.length > 0;
    return hasEdits || this.#role.kind === 'chosen' || this.#due !== 'nothing';
  }

  /** Queues one request with as many of the pending updates as fit into `requestBytesMax`. */
  #post(): void {
    const { closed, opened } = this.#takeEdits();
    // Start serving only once the node knows all watches, or it would rescan its history for each
    // further request.
    const isServing = this.isServing && this.#opened.size === 0;
    if (isServing && this.#role.kind === 'chosen') {
      this.#role = { kind: 'serving', lastStandbyId: this.#lastId };
    }
    const request = { isServing, wantsReport: this.#due === 'report', covered: this.#owner.floor };
    this.#channel.post(encodeRequest({ ...request, closed, opened }), { wantsResponse: true });
    this.#due = 'nothing';
    this.#recordRequest();
  }

  /** Removes and returns as many closed and opened watches as fit into one request. */
  #takeEdits(): { closed: number[]; opened: WatchRow[] } {
    const { requestBytesMax } = this.#parts;
    const closed = this.#closed.splice(-requestBytesMax / closedWatchBytes);
    if (this.#closed.length === 0) this.#closed = [];
    const opened: WatchRow[] = [];
    let byteLength = closedWatchBytes * closed.length;
    for (const watch of this.#opened) {
      if (byteLength >= requestBytesMax) break;
      this.#opened.delete(watch);
      const { id, start, end } = watch;
      opened.push({ id, since: this.#owner.seenBy(watch), start, end });
      byteLength += rowBytes(watch);
      this.#lastId = id;
    }
    return { closed, opened };
  }

  #recordRequest(): void {
    this.#activeAtMs = this.#parts.clock.nowMs();
    this.requestedAtMs ??= this.#activeAtMs;
  }

  readonly #send = (frame: Buffer): boolean => {
    const link = this.isAlive ? this.#parts.actor.link(this.#actor) : undefined;
    if (!link?.send('bulk', clientFrame.watch, frame, this.id)) return false;
    this.#isDetoured = link.isDetoured;
    return true;
  };
}
