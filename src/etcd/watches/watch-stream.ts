/**
 * The responses to one watch, read ahead up to a limit.
 *
 * A stream that is silent may have no news, or lead to a member that hangs. A ping tells them
 * apart. It goes through the stream itself, because a proxy may send other requests elsewhere.
 */
import type { EtcdLimits } from '../limits.js';
import type { Given, Received } from '../protobuf/messages.js';
import { decode, encode } from '../protobuf/wire.js';
import type { GrpcStream } from '../transport/channel.js';

/** About the memory that a response takes beside its bytes. */
const responseBytes = 512;

type Response = Received<'WatchResponse'>;

export class WatchStream implements Disposable {
  /** How many streams of its watch have stalled in a row. */
  readonly stalls: number;
  /** Whether it was ended because a request had no answer. */
  hasStalled = false;
  /** Whether a ping was answered. */
  isProven = false;
  readonly #stream: GrpcStream;
  readonly #ping: Buffer;
  readonly #readAheadBytesMax: number;
  #queue: Response[] = [];
  #queuedBytes = 0;
  #isCreated = false;
  #isAsking = true;
  #silentTicks = 0;
  #end: { readonly failure: unknown } | undefined;
  #wake: (() => void) | undefined;

  constructor(
    stream: GrpcStream,
    create: Given<'WatchCreateRequest'>,
    stalls: number,
    limits: EtcdLimits,
  ) {
    this.#readAheadBytesMax = limits.readAheadBytesMax;
    this.#stream = stream;
    this.stalls = stalls;
    this.#ping = pingBeside(create);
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

  /** Whether etcd has not accepted it yet. */
  get isOpening(): boolean {
    return !this.#isCreated && !this.isOver;
  }

  /** Whether a request waits for its answer. */
  get isAsking(): boolean {
    return this.#isAsking;
  }

  /** Ticks since the last request or response. */
  get silentTicks(): number {
    return this.#silentTicks;
  }

  tick(): void {
    this.#silentTicks += 1;
  }

  ping(): void {
    this.#isAsking = true;
    this.#silentTicks = 0;
    this.#stream.write(this.#ping);
  }

  /** The reader gets what has come, and then the failure, if there is one. */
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
    this.#isAsking = false;
    this.#silentTicks = 0;
    let response: Response;
    try {
      response = decode('WatchResponse', bytes);
    } catch (failure) {
      this.end(failure);
      return;
    }
    if (response.created && this.#isCreated) {
      this.isProven = true;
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
 * A watch of an empty range, which etcd refuses at once. The request for progress would be simpler,
 * but `etcd grpc-proxy` does not know it.
 */
function pingBeside({ key: start = Buffer.of(0) }: Given<'WatchCreateRequest'>): Buffer {
  // An end of one zero byte stands for all keys.
  const key = start.length === 1 && start[0] === 0 ? Buffer.of(0, 0) : start;
  // Old versions drop the watch whose id a refusal names, so the ping has another one.
  return encode('WatchRequest', { create: { key, rangeEnd: key, watchId: 1 } });
}
