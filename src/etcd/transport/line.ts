/**
 * A connection of gRPC that also works under fake timers.
 *
 * grpc-js and the sockets of Node.js use the global timers, so fakes stop them. From the moment
 * that fakes are seen, requests go through a thread of their own, where the timers are real.
 */
import type { Client as GrpcClient, Metadata } from '@grpc/grpc-js';
import { areTimersFake } from '../../clock/fake-time.js';
import { calendarMs, systemClock } from '../../clock.js';
import { asIs, type Target } from './protocol.js';
import { ThreadLine } from './thread-line.js';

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
export interface GrpcLine {
  /** Whether a request would be sent at once. */
  readonly isConnected: boolean;
  call(request: GrpcRequest, bytes: Buffer, ended: Ended): { cancel(): void };
  stream(request: GrpcRequest): GrpcStream;
  close(): void;
}

/** `connectivityState.READY` of gRPC. */
const ready = 2;

/** A connection in this thread. */
export class LocalLine implements GrpcLine {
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
  return timeoutMs === undefined ? {} : { deadline: calendarMs() + timeoutMs };
}

/** Sockets that have met fake timers may keep them, so there is no way back. */
let isThreadChosen = false;

/** Whether requests need the thread. Call it, too, when grpc-js is loaded. */
export function needsThread(): boolean {
  if (!isThreadChosen && areTimersFake()) chooseThread();
  return isThreadChosen;
}

/** All later requests go through the thread, if there can be one. */
export function chooseThread(): void {
  isThreadChosen = ThreadLine.isAvailable();
}

/** Fakes may come while a request is under way. Then it ends this long after its time limit. */
const graceMs = 250;

export class SwitchingLine implements GrpcLine {
  readonly #local: GrpcLine;
  readonly #target: Target;
  #remote: GrpcLine | undefined;

  constructor(local: GrpcLine, target: Target) {
    this.#local = local;
    this.#target = target;
  }

  get isConnected(): boolean {
    return needsThread() ? (this.#remote?.isConnected ?? false) : this.#local.isConnected;
  }

  call(request: GrpcRequest, bytes: Buffer, ended: Ended): { cancel(): void } {
    if (needsThread()) return this.#inThread().call(request, bytes, ended);
    let isOver = false;
    const end: Ended = (failure, answer) => {
      if (isOver) return;
      isOver = true;
      guard?.[Symbol.dispose]();
      ended(failure, answer);
    };
    const call = this.#local.call(request, bytes, end);
    const guard = guardOf(request, end);
    return call;
  }

  stream(request: GrpcRequest): GrpcStream {
    if (needsThread()) return this.#inThread().stream(request);
    const stream = this.#local.stream(request);
    const guard = guardOf(request, (failure) => stream.emit('error', failure));
    stream.on('status', () => guard?.[Symbol.dispose]());
    return stream;
  }

  close(): void {
    this.#local.close();
    this.#remote?.close();
  }

  #inThread(): GrpcLine {
    this.#remote ??= new ThreadLine(this.#target);
    return this.#remote;
  }
}

function guardOf({ timeoutMs }: GrpcRequest, end: Ended): Disposable | undefined {
  if (timeoutMs === undefined) return undefined;
  const details = 'Deadline exceeded';
  const late = (): void => end(Object.assign(new Error(details), { code: 4, details }));
  return systemClock.setTimer(timeoutMs + graceMs, late);
}
