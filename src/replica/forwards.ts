/**
 * Client batches that a follower passes on to the leader (the course project's `redirectSet`).
 *
 * The follower that received a request answers it: with the leader's answer when that comes, and
 * with "in doubt" when it can no longer come.
 */
import type { Frame } from '../actor/mailbox/mailbox.js';
import type { ActorId } from '../actor/space.js';
import { clientFrame, partHeaderBytes } from '../protocol/frames.js';
import type { Exchange } from './channel.js';
import type { Origin, Replies } from './replies.js';

interface Forward extends Origin {
  readonly leader: ActorId;
  /** When the batch was forwarded, or the leader last reported it as pending. */
  sinceTick: number;
}

export interface ForwardsOptions {
  readonly exchange: Exchange;
  readonly replies: Replies;
  /** Batches that may be on their way. */
  readonly forwardsMax: number;
}

export class Forwards {
  readonly #options: ForwardsOptions;
  readonly #pending = new Map<number, Forward>();
  #nextId = 1;
  /** Batches that were passed on. */
  count = 0;

  constructor(options: ForwardsOptions) {
    this.#options = options;
  }

  get size(): number {
    return this.#pending.size;
  }

  /** Passes a batch on. */
  send({ bytes, start, end }: Frame, forward: Forward): void {
    const { exchange, replies, forwardsMax } = this.#options;
    const id = this.#nextId;
    const channel = this.size < forwardsMax ? exchange.channel(forward.leader) : undefined;
    if (!channel?.begin('bulk', clientFrame.redirectWrite, end - start, id)) {
      replies.refuse(forward, 'overloaded');
      return;
    }
    channel.bytes.set(bytes.subarray(start, end), channel.offset);
    channel.end(end - start);
    this.#nextId = id >= 0x7fffffff ? 1 : id + 1;
    this.#pending.set(id, forward);
    this.count += 1;
  }

  /** The leader has answered: so do we. What was given up before is passed over. */
  answer({ correlationId, source, kind, bytes, start, end }: Frame): void {
    const forward = this.#pending.get(correlationId);
    if (forward?.leader !== source) return;
    if (kind !== clientFrame.partOfReply || isLastPart(bytes, start, end)) {
      this.#pending.delete(correlationId);
    }
    const { replies } = this.#options;
    replies.send(forward, replies.laneOf(end - start), kind, bytes.subarray(start, end));
  }

  /** Relays the leader's notice that a batch is still being replicated, and keeps waiting for it. */
  relayPending({ correlationId, source, kind }: Frame, tick: number): void {
    const forward = this.#pending.get(correlationId);
    if (forward?.leader !== source) return;
    forward.sinceTick = tick;
    this.#options.replies.notify(forward, kind);
  }

  /** Gives up what went to somebody else than the leader of now. */
  giveUpOthers(leader: ActorId | undefined): void {
    this.#giveUp((forward) => forward.leader !== leader);
  }

  /** Gives up what has waited since before `tick`: the question or its answer was lost. */
  giveUpOlderThan(tick: number): void {
    this.#giveUp((forward) => forward.sinceTick < tick);
  }

  #giveUp(isLost: (forward: Forward) => boolean): void {
    for (const [id, forward] of this.#pending) {
      if (!isLost(forward)) continue;
      this.#pending.delete(id);
      this.#options.replies.refuse(forward, 'in-doubt');
    }
  }
}

function isLastPart(bytes: Buffer, start: number, end: number): boolean {
  const partEnd = bytes.readUInt32LE(start) + end - start - partHeaderBytes;
  return partEnd >= bytes.readUInt32LE(start + 4);
}
