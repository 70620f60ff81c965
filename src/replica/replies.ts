/**
 * Answers on their way to whoever asked. An answer that finds no room waits here, in order. As long
 * as a client does not read its answers, the node does not read its requests.
 */
import type { Lane } from '../actor/mailbox/link.js';
import type { Frame } from '../actor/mailbox/mailbox.js';
import type { ActorId } from '../actor/space.js';
import type { ByteRange } from '../protocol/bytes.js';
import type { RefusalReason } from '../protocol/frames.js';
import {
  clientFrame,
  noActor,
  partHeaderBytes,
  refusalBytes,
  refusalCode,
} from '../protocol/frames.js';
import { type NodeBounds, nodeBounds } from './bounds.js';
import type { Exchange } from './channel.js';

/** Who is to be answered, and under which id. */
export interface Origin {
  readonly actor: ActorId;
  /**
   * The incarnation of the actor that asked; 0 for any. Each incarnation numbers its requests from
   * 1, so an answer to an earlier incarnation could be taken for the answer to another request.
   */
  readonly incarnation: number;
  readonly requestId: number;
}

interface Waiting {
  readonly lane: Lane;
  readonly kind: number;
  readonly origin: Origin;
  readonly body: Uint8Array;
}

/** Nobody waits for the answer: the leader has asked itself. */
export const nobody: Origin = { actor: -1, incarnation: 0, requestId: 0 };

/** The sender of this frame, who waits for the answer. */
export function originOf({ source, sourceIncarnation, correlationId }: Frame): Origin {
  return { actor: source, incarnation: sourceIncarnation, requestId: correlationId };
}

const emptyBody = new Uint8Array(0);
const refusalBody = Buffer.alloc(refusalBytes);

export class Replies {
  readonly #exchange: Exchange;
  /** Whether a source may be left unread: a client may, a node must always be heard. */
  readonly #mayHold: (actor: ActorId) => boolean;
  readonly #leader: () => ActorId | undefined;
  readonly #bounds: NodeBounds;
  readonly #waiting = new Map<ActorId, Waiting[]>();

  /** `leader` is named in every refusal. */
  constructor(
    exchange: Exchange,
    mayHold: (actor: ActorId) => boolean,
    leader: () => ActorId | undefined = () => undefined,
    bounds: NodeBounds = nodeBounds,
  ) {
    this.#bounds = bounds;
    this.#exchange = exchange;
    this.#mayHold = mayHold;
    this.#leader = leader;
  }

  /** Answers still waiting for room. */
  get size(): number {
    if (this.#waiting.size === 0) return 0;
    let size = 0;
    for (const queue of this.#waiting.values()) size += queue.length;
    return size;
  }

  /** The lane for the answer to a write. The results of a custom state machine may make it long. */
  laneOf(byteLength: number): Lane {
    return byteLength <= this.#bounds.controlAnswerBytesMax ? 'control' : 'bulk';
  }

  send(origin: Origin, lane: Lane, kind: number, body: Uint8Array): void {
    const { actor } = origin;
    if (origin === nobody) return;
    const queue = this.#waiting.get(actor);
    if (queue === undefined && this.#trySend({ lane, kind, origin, body })) return;
    // The caller may use the memory of the body again, so a copy waits. The slice of a Buffer would
    // be a view of the same memory.
    const waiting = { lane, kind, origin, body: new Uint8Array(body) };
    if (queue) queue.push(waiting);
    else this.#waiting.set(actor, [waiting]);
    if (this.#mayHold(actor)) this.#exchange.hold(actor);
  }

  /** Sends an empty frame, or drops it if the link has no room. */
  notify(origin: Origin, kind: number): void {
    if (origin !== nobody) this.#trySend({ lane: 'control', kind, origin, body: emptyBody });
  }

  refuse(origin: Origin, reason: RefusalReason): void {
    this.send(origin, 'control', clientFrame.refusal, this.#refusal(reason));
  }

  refuseAll(origins: readonly Origin[], reason: RefusalReason): void {
    for (const origin of origins) this.refuse(origin, reason);
  }

  /**
   * Sends the answers to the batches of an entry, in the order of their origins. Every ring has
   * room for an answer of `entryBytesMax` bytes.
   */
  forBatches(origins: readonly Origin[], entryBytesMax: number): (answer: Uint8Array) => void {
    let next = 0;
    return (answer) => {
      const origin = origins[next];
      next += 1;
      if (origin === undefined || origin === nobody) return;
      if (answer.length <= entryBytesMax) {
        this.send(origin, this.laneOf(answer.length), clientFrame.writeReply, answer);
        return;
      }
      // Many conditions have failed, and the answer has what is there instead.
      const bytes = Buffer.concat([Buffer.alloc(partHeaderBytes), answer]);
      this.sendParts(origin, { bytes, start: partHeaderBytes, end: bytes.length }, entryBytesMax);
    };
  }

  /** Sends an answer in as many frames as it needs. It has room for a header before it. */
  sendParts(origin: Origin, { bytes, start, end }: ByteRange, entryBytesMax: number): void {
    const total = end - start;
    const partBytesMax = Math.min(this.#bounds.answerPartBytesMax, entryBytesMax);
    for (let offset = 0; offset < total; offset += partBytesMax) {
      // The header goes before its part: over bytes that have been sent already.
      const at = start + offset - partHeaderBytes;
      bytes.writeUInt32LE(offset, at);
      bytes.writeUInt32LE(total, at + 4);
      const body = bytes.subarray(at, Math.min(end, start + offset + partBytesMax));
      this.send(origin, 'bulk', clientFrame.partOfReply, body);
    }
  }

  /** Sends what has room by now. */
  flush(): void {
    for (const [actor, queue] of this.#waiting) {
      let sent = 0;
      for (const waiting of queue) {
        if (!this.#trySend(waiting)) break;
        sent += 1;
      }
      queue.splice(0, sent);
      if (queue.length > 0) continue;
      this.#waiting.delete(actor);
      this.#exchange.unhold(actor);
    }
  }

  /** The client is gone. The next one with its number must be heard. */
  forget(actor: ActorId): void {
    if (this.#waiting.delete(actor)) this.#exchange.unhold(actor);
  }

  /** True when it was sent, or when nobody is there to receive it any more. */
  #trySend({ lane, kind, origin, body }: Waiting): boolean {
    const { actor, incarnation, requestId } = origin;
    const channel = this.#exchange.channel(actor);
    if (channel === undefined) return true;
    if (channel.begin(lane, kind, body.length, requestId, incarnation)) {
      channel.bytes.set(body, channel.offset);
      channel.end(body.length);
      return true;
    }
    if (channel.refusal !== 'too-large') return channel.refusal !== 'full';
    // Whoever asked still waits, so it is told why this answer does not come.
    const reason = kind === clientFrame.partOfReply ? 'answer-too-large' : 'in-doubt';
    const refusal = { lane: 'control', kind: clientFrame.refusal, origin } as const;
    return this.#trySend({ ...refusal, body: this.#refusal(reason) });
  }

  /** The body of a refusal, good until the next one. */
  #refusal(reason: RefusalReason): Buffer {
    refusalBody.writeUInt32LE(refusalCode[reason], 0);
    refusalBody.writeUInt32LE(this.#leader() ?? noActor, 4);
    return refusalBody;
  }
}
