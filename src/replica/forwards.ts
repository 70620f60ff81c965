/**
 * Forwards client write batches (groups of calls sent as one request) from a follower to the
 * leader, and relays the responses back. (The chistributed course project calls this message
 * `redirectSet`.)
 *
 * The follower that received a request is responsible for responding to it. It passes on the
 * leader's response, or responds with `in-doubt` (outcome unknown) if the leader changes or the
 * request times out.
 */
import type { Frame } from '../actor/mailbox/mailbox.ts';
import type { ActorId } from '../actor/space.ts';
import { clientFrame, partHeaderBytes } from '../protocol/frames.ts';
import type { Exchange } from './channel.ts';
import type { Origin, Responses } from './responses.ts';

interface Forward extends Origin {
  readonly leader: ActorId;
  /** When the batch was forwarded, or the leader last reported it as pending. */
  sinceTick: number;
}

export interface ForwardsOptions {
  readonly exchange: Exchange;
  readonly responses: Responses;
  /** The maximum number of forwarded batches in flight. */
  readonly forwardsMax: number;
}

/** Tracks the forwarded batches that are still waiting for the leader's response. */
export class Forwards {
  readonly #options: ForwardsOptions;
  readonly #pending = new Map<number, Forward>();
  #nextId = 1;
  /** The total number of batches forwarded. */
  count = 0;

  constructor(options: ForwardsOptions) {
    this.#options = options;
  }

  get size(): number {
    return this.#pending.size;
  }

  /**
   * Forwards a batch. Rejects it as `overloaded` if too many are in flight or the link cannot take
   * it.
   */
  send({ bytes, start, end }: Frame, forward: Forward): void {
    const { exchange, responses, forwardsMax } = this.#options;
    const id = this.#nextId;
    const channel = this.size < forwardsMax ? exchange.channel(forward.leader) : undefined;
    if (!channel?.begin('bulk', clientFrame.redirectWrite, end - start, id)) {
      responses.reject(forward, 'overloaded');
      return;
    }
    channel.bytes.set(bytes.subarray(start, end), channel.offset);
    channel.end(end - start);
    this.#nextId = id >= 0x7fffffff ? 1 : id + 1;
    this.#pending.set(id, forward);
    this.count += 1;
  }

  /**
   * Relays the leader's response, or one part of it, to the client. A response to a request that is
   * no longer pending is ignored.
   */
  relayResponse({ correlationId, source, kind, bytes, start, end }: Frame): void {
    const forward = this.#pending.get(correlationId);
    if (forward?.leader !== source) return;
    if (kind !== clientFrame.partOfResponse || isLastPart(bytes, start, end)) {
      this.#pending.delete(correlationId);
    }
    const { responses } = this.#options;
    responses.send(forward, responses.laneOf(end - start), kind, bytes.subarray(start, end));
  }

  /**
   * Relays the leader's notice that a batch is still being replicated, and restarts its timeout.
   */
  relayPending({ correlationId, source, kind }: Frame, tick: number): void {
    const forward = this.#pending.get(correlationId);
    if (forward?.leader !== source) return;
    forward.sinceTick = tick;
    this.#options.responses.notify(forward, kind);
  }

  /** Responds with `in-doubt` to all batches that were forwarded to a node other than `leader`. */
  failUnlessSentTo(leader: ActorId | undefined): void {
    this.#failInDoubt((forward) => forward.leader !== leader);
  }

  /**
   * Responds with `in-doubt` to batches waiting since before `tick`, whose request or response is
   * presumed lost.
   */
  failOlderThan(tick: number): void {
    this.#failInDoubt((forward) => forward.sinceTick < tick);
  }

  #failInDoubt(isLost: (forward: Forward) => boolean): void {
    for (const [id, forward] of this.#pending) {
      if (!isLost(forward)) continue;
      this.#pending.delete(id);
      this.#options.responses.reject(forward, 'in-doubt');
    }
  }
}

/** Whether a part completes its response. Its header holds its offset and the total length. */
function isLastPart(bytes: Buffer, start: number, end: number): boolean {
  const partEnd = bytes.readUInt32LE(start) + end - start - partHeaderBytes;
  return partEnd >= bytes.readUInt32LE(start + 4);
}
