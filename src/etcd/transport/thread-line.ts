/** A connection that lives in another thread (`line-server.ts`). All of them share one thread. */
import { EventEmitter } from 'node:events';
import { existsSync } from 'node:fs';
import { Worker } from 'node:worker_threads';
import { Preloads } from '../../actor/supervisor/preloads.js';
import { entryFor } from '../../actor/supervisor/thread-entry.js';
import { builtFile } from '../../built-file.js';
import type { Ended, GrpcLine, GrpcRequest, GrpcStream } from './line.js';
import { bufferOf, type LineNews, type LineOrder, type Target } from './protocol.js';

const threadFile = 'workers/etcd-lines.js';

/** It runs while a line is open, and keeps the process alive while a request is. */
class LineThread {
  readonly lines = new Map<number, ThreadLine>();
  readonly requests = new Map<number, EventEmitter>();
  readonly #worker: Worker;

  constructor() {
    const preloads = Preloads.ofThisThread();
    const inheritance = preloads.only(preloads.essential);
    this.#worker = new Worker(entryFor(builtFile(threadFile), inheritance), inheritance);
    this.#worker.on('message', (news: LineNews) => this.#hear(news));
    this.#worker.on('error', (error) => this.#fail(error));
    this.#worker.unref();
  }

  send(order: LineOrder): void {
    this.#worker.postMessage(order);
    this.#adjust();
  }

  #hear(news: LineNews): void {
    const request = this.requests.get(news.id);
    if (news.kind === 'data') request?.emit('data', bufferOf(news.bytes));
    else if (news.kind === 'state') {
      const line = this.lines.get(news.id);
      if (line !== undefined) line.isConnected = news.isConnected;
    } else {
      const { failure } = news;
      this.#end(news.id, failure && Object.assign(new Error(failure.message), failure));
    }
  }

  #end(id: number, failure: Error | undefined): void {
    const request = this.requests.get(id);
    this.requests.delete(id);
    this.#adjust();
    request?.emit(failure === undefined ? 'end' : 'error', failure);
    request?.emit('status');
  }

  #fail(error: Error): void {
    if (shared === this) shared = undefined;
    for (const line of this.lines.values()) line.isConnected = false;
    this.lines.clear();
    for (const id of [...this.requests.keys()]) this.#end(id, error);
  }

  #adjust(): void {
    if (this.requests.size > 0) this.#worker.ref();
    else if (this.lines.size > 0) this.#worker.unref();
    else {
      if (shared === this) shared = undefined;
      void this.#worker.terminate();
    }
  }
}

let shared: LineThread | undefined;
let lastId = 0;

export class ThreadLine implements GrpcLine {
  isConnected = false;
  readonly #target: Target;
  readonly #id = ++lastId;
  #isClosed = false;

  /** A bundled program may lack the file of the thread. */
  static isAvailable(): boolean {
    return existsSync(builtFile(threadFile));
  }

  constructor(target: Target) {
    this.#target = target;
  }

  call(request: GrpcRequest, bytes: Buffer, ended: Ended): { cancel(): void } {
    const stream = this.#begin(request, bytes);
    stream.on('data', (answer) => ended(undefined, answer));
    stream.on('error', ended);
    return stream;
  }

  stream(request: GrpcRequest): GrpcStream {
    return this.#begin(request, undefined);
  }

  close(): void {
    this.#isClosed = true;
    this.isConnected = false;
    if (shared?.lines.delete(this.#id)) shared.send({ kind: 'close', id: this.#id });
  }

  #begin({ path, metadata, timeoutMs }: GrpcRequest, bytes: Buffer | undefined): GrpcStream {
    shared ??= new LineThread();
    const [thread, line, id] = [shared, this.#id, ++lastId];
    if (!thread.lines.has(line)) {
      thread.lines.set(line, this);
      thread.send({ kind: 'dial', id: line, target: this.#target });
    }
    const stream = Object.assign(new EventEmitter(), {
      write: (bytes: Buffer) => thread.send({ kind: 'write', id, bytes }),
      end: () => thread.send({ kind: 'end', id }),
      cancel: () => thread.send({ kind: 'cancel', id }),
    });
    thread.requests.set(id, stream);
    const headers = metadata.getMap() as Record<string, string>;
    thread.send({ kind: 'request', id, line, path, headers, timeoutMs, bytes });
    // A request after the close must not leave a line open.
    if (this.#isClosed) this.close();
    return stream;
  }
}
