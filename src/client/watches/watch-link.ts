/**
 * Tells one incarnation of a node which watches a table has, and finds out whether it answers.
 * `watch-table.ts` decides at which node they resume.
 */

import type { Frame } from '../../actor/mailbox/mailbox.js';
import type { Clock } from '../../base/time/clock.js';
import { clientFrame } from '../../protocol/frames.js';
import { OrderedChannel } from '../../protocol/ordered-channel.js';
import { encodeRequest, rowBytes, type WatchRow } from '../../protocol/watch-message.js';
import type { NodeId } from '../../raft/index.js';
import type { ClientActor } from '../client-actor.js';
import type { Routing } from '../routing/routing.js';
import type { ClientWatch } from './watch.js';

export interface LinkParts {
  readonly actor: ClientActor;
  readonly routing: Routing;
  readonly clock: Clock;
  /** Every ring has room for a part of this length. */
  readonly partBytesMax: number;
  /** See `ClientBounds.watchRequestBytesMax`. */
  readonly requestBytesMax: number;
}

/** What a link asks its table. */
export interface LinkOwner {
  readonly topic: number;
  /** All watches have got their changes up to this revision. */
  readonly floor: number;
  seenBy(watch: ClientWatch): number;
}

/** A node that has not answered is asked again after this time, and is silent after twice that. */
export const repeatMs = 250;
/** A node that serves is asked after so much silence, because a report may have been lost. */
export const calmMs = 5_000;

export class WatchLink {
  readonly id: number;
  readonly nodeId: NodeId;
  /** The node sends the changes. The other nodes only know the watches. */
  isServing = false;
  /** The last watch that the node was told of before it began to serve. */
  lastStandbyId: number = Number.POSITIVE_INFINITY;
  /** Since when an answer of the node is awaited. */
  askedAtMs: number | undefined;
  readonly #parts: LinkParts;
  readonly #owner: LinkOwner;
  readonly #actor: number;
  readonly #incarnation: number;
  readonly #channel: OrderedChannel;
  /** What the node has not been told yet. */
  readonly #opened = new Set<ClientWatch>();
  #closed: number[] = [];
  #isFloorDue = false;
  #wantsReport = false;
  #lastId = 0;
  #isDetoured = false;
  /** When the node was last asked or heard. */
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

  /** Whether the incarnation of the node that it was made for goes on. */
  get isAlive(): boolean {
    const { routing } = this.#parts;
    // The name of a node that never voted may be given to another one.
    if (routing.actorOf(this.nodeId) !== this.#actor) return false;
    return routing.isAlive(this.nodeId) && routing.incarnation(this.nodeId) === this.#incarnation;
  }

  get isSilent(): boolean {
    if (this.askedAtMs === undefined) return false;
    return this.#parts.clock.nowMs() - this.askedAtMs >= 2 * repeatMs;
  }

  /** Whether `flush` would send something. */
  get hasWork(): boolean {
    return this.#channel.hasUnsent || this.#hasRequest;
  }

  /** Whether a frame may have been lost. */
  get isInDoubt(): boolean {
    const isAwaited = this.askedAtMs !== undefined || this.#channel.unconfirmedBytes > 0;
    return isAwaited || (this.#isDetoured && this.#expectsReports);
  }

  open(watch: ClientWatch): void {
    this.#opened.add(watch);
  }

  close(watch: ClientWatch): void {
    if (!this.#opened.delete(watch)) this.#closed.push(watch.id);
  }

  /** The node should hear how far the watches have come. */
  tellFloor(): void {
    this.#isFloorDue = true;
  }

  askForReport(): void {
    if (this.askedAtMs === undefined) this.#wantsReport = true;
  }

  /** Returns the report that ends with this frame, if any. */
  receive(frame: Frame): Buffer | undefined {
    this.askedAtMs = undefined;
    this.#activeAtMs = this.#parts.clock.nowMs();
    return this.#channel.receive(frame);
  }

  /** Asks the node for an answer, if it has been quiet for too long. */
  check(): void {
    // The client asks every node if it knows no leader. A follower then tells it who leads.
    const seeksLeader = this.#parts.routing.leaderId === undefined && this.#owner.floor < Infinity;
    if (!this.isInDoubt && !this.#expectsReports && !seeksLeader) return;
    const quietMs = this.#parts.clock.nowMs() - this.#activeAtMs;
    if (quietMs < (this.isInDoubt ? repeatMs : calmMs)) return;
    this.#channel.probe();
    this.#asked();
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
    const mustBegin = this.isServing && this.lastStandbyId === Number.POSITIVE_INFINITY;
    const edits = this.#opened.size + this.#closed.length;
    return edits > 0 || mustBegin || this.#isFloorDue || this.#wantsReport;
  }

  #post(): void {
    const { requestBytesMax } = this.#parts;
    const closed = this.#closed.splice(-requestBytesMax / 32);
    if (this.#closed.length === 0) this.#closed = [];
    const opened: WatchRow[] = [];
    let byteLength = 32 * closed.length;
    for (const watch of this.#opened) {
      if (byteLength >= requestBytesMax) break;
      this.#opened.delete(watch);
      const { id, start, end } = watch;
      opened.push({ id, since: this.#owner.seenBy(watch), start, end });
      byteLength += rowBytes(watch);
      this.#lastId = id;
    }
    // A node that served before it knew all watches would read its history again for each request.
    const isServing = this.isServing && this.#opened.size === 0;
    if (isServing) this.lastStandbyId = Math.min(this.lastStandbyId, this.#lastId);
    const request = { isServing, wantsReport: this.#wantsReport, covered: this.#owner.floor };
    this.#channel.post(encodeRequest({ ...request, closed, opened }), { wantsAnswer: true });
    this.#isFloorDue = false;
    this.#wantsReport = false;
    this.#asked();
  }

  #asked(): void {
    this.#activeAtMs = this.#parts.clock.nowMs();
    this.askedAtMs ??= this.#activeAtMs;
  }

  readonly #send = (frame: Buffer): boolean => {
    const link = this.isAlive ? this.#parts.actor.link(this.#actor) : undefined;
    if (!link?.send('bulk', clientFrame.watch, frame, this.id)) return false;
    this.#isDetoured = link.isDetoured;
    return true;
  };
}
