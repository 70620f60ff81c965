/**
 * A gRPC connection to etcd that is proxied through a worker thread (`channel-server.ts`). The
 * etcd-backed store uses it when fake timers would stall grpc-js in the application's thread. All
 * `ThreadChannel` instances share one worker, which starts with the first request.
 */
import { EventEmitter } from 'node:events';
import { existsSync } from 'node:fs';
import type { Worker } from 'node:worker_threads';
import { withoutPreloads } from '../../actor/supervisor/preloads.ts';
import { entryFor } from '../../actor/supervisor/thread-entry.ts';
import { newThread } from '../../base/runtime/new-thread.ts';
import { moduleFile } from '../../built-file.ts';
import type { CallCallback, GrpcChannel, GrpcRequest, GrpcStream } from './channel.ts';
import { bufferOf, type ChannelCommand, type ChannelEvent, type Target } from './protocol.ts';

const threadFile = 'workers/etcd-channels';

/**
 * The shared worker thread. It runs while any channel is open, and keeps the process alive only
 * while a request is in flight.
 */
class ChannelThread {
  readonly channels = new Map<number, ThreadChannel>();
  readonly requests = new Map<number, EventEmitter>();
  readonly #worker: Worker;

  constructor() {
    const inheritance = withoutPreloads();
    this.#worker = newThread(entryFor(moduleFile(threadFile), inheritance), inheritance);
    this.#worker.on('message', (event: ChannelEvent) => this.#handleEvent(event));
    this.#worker.on('error', (error) => this.#fail(error as Error));
    this.#worker.unref();
  }

  send(command: ChannelCommand): void {
    this.#worker.postMessage(command);
    this.#updateWorkerLifetime();
  }

  #handleEvent(event: ChannelEvent): void {
    const request = this.requests.get(event.id);
    if (event.kind === 'data') request?.emit('data', bufferOf(event.bytes));
    else if (event.kind === 'state') {
      const channel = this.channels.get(event.id);
      if (channel !== undefined) channel.isConnected = event.isConnected;
    } else {
      const { failure } = event;
      this.#end(event.id, failure && Object.assign(new Error(failure.message), failure));
    }
  }

  #end(id: number, failure: Error | undefined): void {
    const request = this.requests.get(id);
    this.requests.delete(id);
    this.#updateWorkerLifetime();
    request?.emit(failure === undefined ? 'end' : 'error', failure);
    request?.emit('status');
  }

  #fail(error: Error): void {
    if (shared === this) shared = undefined;
    for (const channel of this.channels.values()) channel.isConnected = false;
    this.channels.clear();
    for (const id of [...this.requests.keys()]) this.#end(id, error);
  }

  #updateWorkerLifetime(): void {
    if (this.requests.size > 0) this.#worker.ref();
    else if (this.channels.size > 0) this.#worker.unref();
    else {
      if (shared === this) shared = undefined;
      void this.#worker.terminate();
    }
  }
}

let shared: ChannelThread | undefined;
let lastId = 0;

export class ThreadChannel implements GrpcChannel {
  isConnected = false;
  readonly #target: Target;
  readonly #id = ++lastId;
  #isClosed = false;

  /** Whether the worker's script exists. A bundled application may not include it. */
  static isAvailable(): boolean {
    return existsSync(moduleFile(threadFile));
  }

  constructor(target: Target) {
    this.#target = target;
  }

  call(request: GrpcRequest, bytes: Buffer, ended: CallCallback): { cancel(): void } {
    const stream = this.#begin(request, bytes);
    stream.on('data', (response) => ended(undefined, response));
    stream.on('error', ended);
    return stream;
  }

  stream(request: GrpcRequest): GrpcStream {
    return this.#begin(request, undefined);
  }

  close(): void {
    this.#isClosed = true;
    this.isConnected = false;
    if (shared?.channels.delete(this.#id)) shared.send({ kind: 'close', id: this.#id });
  }

  #begin({ path, metadata, timeoutMs }: GrpcRequest, bytes: Buffer | undefined): GrpcStream {
    shared ??= new ChannelThread();
    const [thread, channel, id] = [shared, this.#id, ++lastId];
    if (!thread.channels.has(channel)) {
      thread.channels.set(channel, this);
      thread.send({ kind: 'dial', id: channel, target: this.#target });
    }
    const stream = Object.assign(new EventEmitter(), {
      write: (bytes: Buffer) => thread.send({ kind: 'write', id, bytes }),
      end: () => thread.send({ kind: 'end', id }),
      cancel: () => thread.send({ kind: 'cancel', id }),
    });
    thread.requests.set(id, stream);
    const headers = metadata.getMap() as Record<string, string>;
    thread.send({ kind: 'request', id, channel, path, headers, timeoutMs, bytes });
    // A request made after `close` must not leave the channel open.
    if (this.#isClosed) this.close();
    return stream;
  }
}
