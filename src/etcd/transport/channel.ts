/** A connection of gRPC, as the store sees it, and the plain one of this thread. */
import type { Client as GrpcClient, Metadata } from '@grpc/grpc-js';
import { wallClockMs } from '../../base/time/clock.js';
import { asIs } from './protocol.js';

export type Ended = (failure: unknown, answer?: Buffer) => void;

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
  /** etcd learns it, too, and does not begin what nobody waits for any more. Default: no limit. */
  readonly timeoutMs?: number;
}

/** What the store needs of a client of grpc-js. */
export interface GrpcChannel {
  /** Whether a request would be sent at once. */
  readonly isConnected: boolean;
  call(request: GrpcRequest, bytes: Buffer, ended: Ended): { cancel(): void };
  stream(request: GrpcRequest): GrpcStream;
  close(): void;
}

/** Opens connections to one address. */
export interface ChannelSource {
  /** What an error says about HTTP proxies. */
  readonly proxyNote?: string | undefined;
  /** It connects with its first request. */
  dial(): GrpcChannel;
}

/** `connectivityState.READY` of gRPC. */
const ready = 2;

/** A connection in this thread. */
export class LocalChannel implements GrpcChannel {
  readonly client: GrpcClient;

  constructor(client: GrpcClient) {
    this.client = client;
  }

  get isConnected(): boolean {
    return this.client.getChannel().getConnectivityState(false) === ready;
  }

  call(request: GrpcRequest, bytes: Buffer, ended: Ended): { cancel(): void } {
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
