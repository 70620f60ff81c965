/**
 * Defines `GrpcChannel`, the minimal gRPC connection interface that the etcd-backed store uses to
 * send encoded messages. `LocalChannel` implements it with a grpc-js client in the current thread.
 * Other implementations use a worker thread (`thread-channel.ts`) or a simulated etcd.
 */
import type { Client as GrpcClient, Metadata } from '@grpc/grpc-js';
import { wallClockMs } from '../../base/time/clock.ts';
import { asIs } from './protocol.ts';

/** The callback for a finished call. It receives either a failure or the encoded response. */
export type CallCallback = (failure: unknown, response?: Buffer) => void;

export interface GrpcStream {
  on(event: 'data', listener: (bytes: Buffer) => void): unknown;
  on(event: 'end' | 'error' | 'status', listener: (failure?: unknown) => void): unknown;
  emit(event: 'error', failure: unknown): unknown;
  write(bytes: Buffer): unknown;
  end(): unknown;
  cancel(): void;
}

export interface GrpcRequest {
  readonly path: string;
  readonly metadata: Metadata;
  /**
   * The timeout, which is also sent to etcd so that it does not start work that nobody is waiting
   * for. Default: no limit.
   */
  readonly timeoutMs?: number;
}

/** The part of a grpc-js client that the store needs. */
export interface GrpcChannel {
  /** Whether the connection is established, so that a request would be sent immediately. */
  readonly isConnected: boolean;
  call(request: GrpcRequest, bytes: Buffer, ended: CallCallback): { cancel(): void };
  stream(request: GrpcRequest): GrpcStream;
  close(): void;
}

/** Opens connections to one address. */
export interface ChannelSource {
  /** A hint about HTTP proxies, for connection errors. */
  readonly proxyNote?: string | undefined;
  /** Creates a channel, which connects when it gets its first request. */
  dial(): GrpcChannel;
  /** Reads etcd's wall clock, in whole seconds (`DateReader`). */
  readDate(signal: AbortSignal): Promise<number>;
}

/** The value of gRPC's `connectivityState.READY`. */
const ready = 2;

/** A gRPC connection in the current thread. */
export class LocalChannel implements GrpcChannel {
  readonly client: GrpcClient;

  constructor(client: GrpcClient) {
    this.client = client;
  }

  get isConnected(): boolean {
    return this.client.getChannel().getConnectivityState(false) === ready;
  }

  call(request: GrpcRequest, bytes: Buffer, ended: CallCallback): { cancel(): void } {
    const { path, metadata } = request;
    return this.client.makeUnaryRequest(path, asIs, asIs, bytes, metadata, limitOf(request), ended);
  }

  stream(request: GrpcRequest): GrpcStream {
    const { path, metadata } = request;
    return this.client.makeBidiStreamRequest(path, asIs, asIs, metadata, limitOf(request));
  }

  close(): void {
    this.client.close();
  }
}

function limitOf({ timeoutMs }: GrpcRequest): { deadline?: number } {
  return timeoutMs === undefined ? {} : { deadline: wallClockMs() + timeoutMs };
}
