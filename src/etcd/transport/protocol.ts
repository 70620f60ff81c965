/** What a store and the thread of its connections tell each other. */
import type { ResolvedEtcdOptions } from '../options.js';

/** Messages are encoded and decoded in `wire.ts`, not in grpc-js. */
export const asIs = (bytes: Buffer): Buffer => bytes;

/** Where a connection leads. */
export interface Target extends Pick<ResolvedEtcdOptions, 'credentials' | 'httpProxy'> {
  readonly address: string;
  /** A longer answer fails before it is received. Default: no limit. */
  readonly answerBytesMax?: number | undefined;
}

/** Channels and requests have numbers from one series. */
export type ChannelOrder =
  | { readonly kind: 'dial'; readonly id: number; readonly target: Target }
  | {
      readonly kind: 'request';
      readonly id: number;
      readonly channel: number;
      readonly path: string;
      readonly headers: Readonly<Record<string, string>>;
      readonly timeoutMs: number | undefined;
      /** Absent: it is a stream. */
      readonly bytes: Uint8Array | undefined;
    }
  | { readonly kind: 'write'; readonly id: number; readonly bytes: Uint8Array }
  | { readonly kind: 'end' | 'cancel' | 'close'; readonly id: number };

export type ChannelEvent =
  | { readonly kind: 'state'; readonly id: number; readonly isConnected: boolean }
  | { readonly kind: 'data'; readonly id: number; readonly bytes: Uint8Array }
  | { readonly kind: 'over'; readonly id: number; readonly failure: ChannelFailure | undefined };

/** The parts of an error of grpc-js that the store reads. */
export interface ChannelFailure {
  readonly message: string;
  readonly code: number;
  readonly details: string;
}

/** A `Buffer` arrives in another thread as plain bytes. */
export function bufferOf({ buffer, byteOffset, byteLength }: Uint8Array): Buffer {
  return Buffer.from(buffer, byteOffset, byteLength);
}
