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

export class WatchStream implements Disposable {
  /** The stalls of the earlier streams of the same watch. */
  readonly stalls: Stalls;
  /** Whether the stream was closed because a request got no response. */
  hasStalled = false;
  /** Whether etcd has responded to a ping on this stream. */
  hasPingResponse = false;
  readonly #stream: GrpcStream;
  readonly #ping: Buffer;
  readonly #readAheadBytesMax: number;
  #queue: Response[] = [];
  #queuedBytes = 0;
  #isCreated = false;
  #isAwaitingResponse = true;
  #silentTicks = 0;
  #end: { readonly failure: unknown } | undefined;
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

  get isCreated(): boolean {
    return this.#isCreated;
  }

  /** Whether the stream is still waiting for etcd to confirm the watch. */
  get isOpening(): boolean {
    return !this.#isCreated && !this.isOver;
  }

  /** Whether the create request or a ping is awaiting a response. */
  get isAwaitingResponse(): boolean {
    return this.#isAwaitingResponse;
  }

  /** Ticks since the last request or response. */
  get silentTicks(): number {
    return this.#silentTicks;
  }

  tick(): void {
    this.#silentTicks += 1;
  }

  ping(): void {
    this.#isAwaitingResponse = true;
    this.#silentTicks = 0;
    this.#stream.write(this.#ping);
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
    this.#isAwaitingResponse = false;
    this.#silentTicks = 0;
    let response: Response;
    try {
      response = decode('WatchResponse', bytes);
    } catch (failure) {
      this.end(failure);
      return;
    }
    if (response.created && this.#isCreated) {
      this.hasPingResponse = true;
      return;
    }
    this.#isCreated ||= response.created;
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
