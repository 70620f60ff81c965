/**
 * The messages between the etcd-backed store (`thread-channel.ts`) and the worker thread that holds
 * its gRPC connections while fake timers are installed (`channel-server.ts`). The store sends
 * `ChannelCommand` commands, and the worker responds with `ChannelEvent` messages.
 */
import type { ResolvedEtcdOptions } from '../options.ts';

/** The identity serializer for grpc-js. Messages are encoded and decoded in `wire.ts` instead. */
export const asIs = (bytes: Buffer): Buffer => bytes;

/** The address and settings of a connection. */
export interface Target extends Pick<ResolvedEtcdOptions, 'credentials' | 'httpProxy'> {
  readonly address: string;
  /** A larger response fails before its body is received. Default: no limit. */
  readonly responseBytesMax?: number | undefined;
}

/** A command for the worker thread. Channels and requests take their ids from the same sequence. */
export type ChannelCommand =
  | { readonly kind: 'dial'; readonly id: number; readonly target: Target }
  | {
      readonly kind: 'request';
      readonly id: number;
      readonly channel: number;
      readonly path: string;
      readonly headers: Readonly<Record<string, string>>;
      readonly timeoutMs: number | undefined;
      /** The message of a unary call, or `undefined` to open a stream. */
      readonly bytes: Uint8Array | undefined;
    }
  | { readonly kind: 'write'; readonly id: number; readonly bytes: Uint8Array }
  | { readonly kind: 'end' | 'cancel' | 'close'; readonly id: number };

/** A message from the worker thread: a channel's state, a response, or the end of a request. */
export type ChannelEvent =
  | { readonly kind: 'state'; readonly id: number; readonly isConnected: boolean }
  | { readonly kind: 'data'; readonly id: number; readonly bytes: Uint8Array }
  | { readonly kind: 'over'; readonly id: number; readonly failure: ChannelFailure | undefined };

/** The fields of a grpc-js error that the store reads. */
export interface ChannelFailure {
  readonly message: string;
  readonly code: number;
  readonly details: string;
}

/** Wraps bytes in a `Buffer` without copying. A posted `Buffer` arrives as a plain `Uint8Array`. */
export function bufferOf({ buffer, byteOffset, byteLength }: Uint8Array): Buffer {
  return Buffer.from(buffer, byteOffset, byteLength);
}
