/**
 * One gRPC stream of an etcd watch. It decodes responses and buffers them for an async iterator.
 * When the buffer exceeds its limit, the stream closes, and the watch later resumes on a new one.
 *
 * A silent stream may simply have no events, or its member may be hung. `WatchPool` tells the two
 * apart by calling `ping`. The ping goes through the stream itself, because a proxy may route other
 * requests to a different member.
 *
 * A response has no size limit. It can hold one revision with every key that it deletes, or 1,000
 * revisions while the watch catches up. Rejecting a large response would not help, because etcd
 * would send it again. The stream does not ask etcd for fragments either: the time that etcd needs
 * to build them grows with the square of the number of changes, so a delete of 100,000 keys would
 * stall the watch.
 */
import type { EtcdLimits } from '../limits.ts';
import type { Outgoing, Received } from '../protobuf/messages.ts';
import { decode, encode } from '../protobuf/wire.ts';
import type { GrpcStream } from '../transport/channel.ts';

/** The approximate memory overhead of a buffered response, in addition to its encoded size. */
const responseBytes = 512;

type Response = Received<'WatchResponse'>;

/** How many consecutive streams of a watch stalled, that is, left a request without a response. */
export interface Stalls {
  readonly all: number;
  /** Those that etcd had confirmed, so that the request was a ping. */
  readonly pings: number;
}

export const noStalls: Stalls = { all: 0, pings: 0 };

/** The most that etcd has confirmed on a stream. It only advances, in this order. */
type Confirmed = 'nothing' | 'watch' | 'ping';

/**
 * The state of the last request, which creates the watch or is a ping. Any response counts as its
 * response. `stalled` is final, because the pool then ends the stream.
 */
type RequestState = 'pending' | 'responded' | 'stalled';

export class WatchStream implements Disposable {
  /** The stalls of the earlier streams of the same watch. */
  readonly stalls: Stalls;
  readonly #stream: GrpcStream;
  readonly #ping: Buffer;
  readonly #readAheadBytesMax: number;
  #confirmed: Confirmed = 'nothing';
  #request: RequestState = 'pending';
  #silentTicks = 0;
  /** The responses that the iterator has not taken yet. `#queuedBytes` estimates their memory. */
  #queue: Response[] = [];
  #queuedBytes = 0;
  /** Set once the stream has ended. Nothing is received or queued afterwards. */
  #end: { readonly failure: unknown } | undefined;
  /** Resumes the iterator, if it is waiting for a response. */
  #wake: (() => void) | undefined;

  constructor(
    stream: GrpcStream,
    create: Outgoing<'WatchCreateRequest'>,
    stalls: Stalls,
    limits: EtcdLimits,
  ) {
    this.#readAheadBytesMax = limits.readAheadBytesMax;
    this.#stream = stream;
    this.stalls = stalls;
    this.#ping = encodePing(create);
    stream.on('data', (bytes: Buffer) => this.#receive(bytes));
    stream.on('error', (failure) => this.end(failure));
    stream.on('end', () => this.end());
    stream.write(encode('WatchRequest', { create }));
  }

  get isOver(): boolean {
    return this.#end !== undefined;
  }

  /** Whether the stream stalled before etcd confirmed the watch. */
  get wasIgnored(): boolean {
    return this.#request === 'stalled' && this.#confirmed === 'nothing';
  }

  /** The `stalls` for the watch's next stream. A response to a ping ends a series of stalls. */
  get nextStalls(): Stalls {
    const earlier = this.#confirmed === 'ping' ? noStalls : this.stalls;
    if (this.#request !== 'stalled') return earlier;
    return { all: earlier.all + 1, pings: earlier.pings + (this.wasIgnored ? 0 : 1) };
  }

  /** Whether the stream is still waiting for etcd to confirm the watch. */
  get isOpening(): boolean {
    return this.#confirmed === 'nothing' && !this.isOver;
  }

  /** Whether the create request or a ping is awaiting a response. */
  get isAwaitingResponse(): boolean {
    return this.#request === 'pending';
  }

  /** Ticks since the last request or response. */
  get silentTicks(): number {
    return this.#silentTicks;
  }

  tick(): void {
    this.#silentTicks += 1;
  }

  ping(): void {
    this.#request = 'pending';
    this.#silentTicks = 0;
    this.#stream.write(this.#ping);
  }

  /** Gives up on the pending request. The caller must end the stream next. */
  markStalled(): void {
    this.#request = 'stalled';
  }

  /**
   * Closes the stream. The iterator yields the buffered responses, and then throws `failure`, if
   * any.
   */
  end(failure?: unknown): void {
    if (this.#end) return;
    this.#end = { failure };
    this.#stream.cancel();
    this.#wake?.();
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<Response> {
    while (this.#queue.length > 0 || !this.#end) {
      if (this.#queue.length === 0) {
        await new Promise<void>((resolve) => {
          this.#wake = resolve;
        });
      }
      const responses = this.#queue;
      this.#queue = [];
      this.#queuedBytes = 0;
      yield* responses;
    }
    if (this.#end.failure) throw this.#end.failure;
  }

  [Symbol.dispose](): void {
    this.end();
  }

  #receive(bytes: Buffer): void {
    if (this.#end) return;
    this.#request = 'responded';
    this.#silentTicks = 0;
    let response: Response;
    try {
      response = decode('WatchResponse', bytes);
    } catch (failure) {
      this.end(failure);
      return;
    }
    if (response.created) {
      // A ping is a create request too, so every such response but the first belongs to a ping.
      this.#confirmed = this.#confirmed === 'nothing' ? 'watch' : 'ping';
      if (this.#confirmed === 'ping') return;
    }
    this.#queue.push(response);
    this.#queuedBytes += bytes.length + responseBytes;
    if (this.#queuedBytes > this.#readAheadBytesMax) this.end();
    this.#wake?.();
  }
}

/**
 * Encodes the ping: a request to watch an empty range, which etcd rejects immediately. A progress
 * request would be simpler, but `etcd grpc-proxy` does not support it.
 */
function encodePing({ key: start = Buffer.of(0) }: Outgoing<'WatchCreateRequest'>): Buffer {
  // A range end of a single zero byte would mean all keys.
  const key = start.length === 1 && start[0] === 0 ? Buffer.of(0, 0) : start;
  // Old etcd versions drop the watch whose id appears in a rejection, so the ping uses a different
  // id.
  return encode('WatchRequest', { create: { key, rangeEnd: key, watchId: 1 } });
}
