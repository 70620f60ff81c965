/**
 * Represents one socket.io server in the group of servers that communicate through a store.
 *
 * A `Member` sends the server's messages through a `Writer`, which stores them in batches called
 * frames. It receives every server's messages, including its own, through a `Reader`, and routes
 * them to the adapter of the right socket.io namespace or to a pending `Request`. It also starts
 * the background tasks, and manages joining and graceful shutdown.
 *
 * All namespaces of the server share one watch, one lease and one sequence of frames, so messages
 * keep their order across namespaces.
 */

import { RaftError } from '../../../base/errors.ts';
import { unscoped } from '../../../base/runtime/scope.ts';
import { nextTurn, sleep, systemClock, type Timer, throwLater } from '../../../base/time/clock.ts';
import type { OpenedStore } from '../namespace.ts';
import { MessageType } from './base.ts';
import { FrameQuota } from './frame-quota.ts';
import { joinParts, partsOf } from './frames.ts';
import type { ParserOwner } from './messages.ts';
import { decodeFields, encodeMessage, type MessageFields, type MessageHeader } from './messages.ts';
import type { CheckedOptions } from './options.ts';
import { OrphanCleaner } from './orphan-cleaner.ts';
import { Presence } from './presence.ts';
import { Reader } from './reader.ts';
import { Request, type RequestHandler } from './request.ts';
import { Scope } from './scope.ts';
import { Watchdog } from './watchdog.ts';
import { Writer } from './writer.ts';

/** The adapter of one socket.io namespace, which handles that namespace's incoming messages. */
export interface Receiver {
  receive(from: string, head: MessageHeader, fields: MessageFields): void;
}

/** How long after startup new clients may be held back while the server joins the group. */
const joinWaitMs = 2_000;

/** How long a closing server waits for its frames to be read, and then for its lease to close. */
const cleanUpMs = 1_000;

/**
 * The lifecycle of a server:
 *
 *     joining    the server could still miss messages, so new clients wait
 *     serving    normal operation
 *     closing    it sends its last messages and waits for its requests; new clients wait
 *     leaving    it also stops responding, so that others' requests cannot prolong the close
 *     closed     socket.io has had an event-loop iteration to disconnect the waiting clients
 */
type Phase = 'joining' | 'serving' | 'closing' | 'leaving' | 'closed';

/** The message type of the response to each type of request. */
const responseTypes: Partial<Record<MessageType, MessageType>> = {
  [MessageType.BROADCAST]: MessageType.BROADCAST_CLIENT_COUNT,
  [MessageType.FETCH_SOCKETS]: MessageType.FETCH_SOCKETS_RESPONSE,
  [MessageType.SERVER_SIDE_EMIT]: MessageType.SERVER_SIDE_EMIT_RESPONSE,
};

export class Member {
  readonly scope: Scope;
  readonly #server: ParserOwner;
  readonly #reader: Reader;
  readonly #writer: Writer;
  readonly #receivers = new Map<string, Receiver>();
  readonly #requests = new Map<string, { request: Request; timer: Timer }>();
  readonly #running: Promise<void>;
  #requestCount = 0;
  #phase: Phase = 'joining';
  /** Resolves when the current phase no longer holds back new clients. */
  #gate: Promise<void>;
  #closing: Promise<void> | undefined;

  constructor(
    id: string,
    server: ParserOwner,
    opening: Promise<OpenedStore>,
    options: CheckedOptions,
  ) {
    this.scope = new Scope(id, options);
    this.#server = server;
    this.#reader = new Reader(this.scope, {
      onMessage: (from, message, revision) => this.#handleMessage(from, message, revision),
      onLeft: (left) => {
        for (const key of this.#requests.keys())
          this.#updateRequest(key, (one) => one.handleServerLeft(left));
      },
    });
    this.#writer = new Writer(this.scope, this.#reader);
    this.scope.signal.addEventListener('abort', () => this.#abandon());
    this.#running = unscoped(() => this.#run(opening));
    this.#gate = this.scope
      .until(() => this.#reader.servers.has(id), joinWaitMs)
      .then(() => {
        if (this.#phase === 'joining') this.#phase = 'serving';
      });
  }

  /** The number of servers in the group, including this one. */
  get serverCount(): number {
    const { servers } = this.#reader;
    if (this.scope.signal.aborted) return 1;
    return servers.size + (servers.has(this.scope.id) ? 0 : 1);
  }

  get isClosing(): boolean {
    return this.#phase === 'closing' || this.#phase === 'leaving';
  }

  /**
   * Calls `next` once a new client may connect. The client is delayed rather than rejected, because
   * a rejected client would not reconnect.
   */
  admit(next: () => void): void {
    if (this.#phase === 'joining' || this.isClosing) void this.#gate.then(() => this.admit(next));
    else next();
  }

  /**
   * Returns the timeout that was set with socket.io's `timeout()`, or else the `timeoutMs` option.
   */
  timeoutOf(flags: { timeout?: number } | undefined): number {
    const given = Number(flags?.timeout);
    return given > 0 ? given : this.scope.options.timeoutMs;
  }

  attach(nsp: string, receiver: Receiver): void {
    this.#receivers.set(nsp, receiver);
  }

  /** Unregisters a namespace. Removing the last one shuts the member down. Never rejects. */
  async detach(nsp: string, receiver: Receiver): Promise<void> {
    if (this.#receivers.get(nsp) === receiver) this.#receivers.delete(nsp);
    if (this.#receivers.size === 0 && this.#closing === undefined) {
      this.#phase = 'closing';
      this.#closing = this.#close();
      this.#gate = this.#closing.then(nextTurn).then(() => {
        this.#phase = 'closed';
      });
    }
    await this.#closing;
  }

  /**
   * Queues a message for the other servers. Throws if it cannot be encoded. If the message is
   * dropped because the queue is full or the server has stopped, returns the error.
   */
  send(head: MessageHeader, fields: MessageFields): unknown {
    const responds = this.#phase !== 'leaving' && this.#phase !== 'closed';
    if (head.to !== undefined && !responds) return undefined;
    const message = joinParts(encodeMessage(this.#server, head, fields));
    const { signal, options } = this.scope;
    if (!signal.aborted && this.#writer.add(message)) return undefined;
    const limit =
      'The messages waiting to be written to the store would exceed ' +
      `'waitingBytesMax' (${options.waitingBytesMax} bytes). Send less, or raise that limit.`;
    const error = signal.aborted
      ? signal.reason
      : new RaftError('RAFT_OVERLOADED', limit, { details: { outcome: 'rejected' } });
    if (!this.#hasLeft) this.scope.reportCause('is dropping messages for the other servers', error);
    else if (this.#mayHaveOthers && head.type !== MessageType.FETCH_SOCKETS) {
      this.scope.reportCause('is dropping messages that were sent after io.close()', error);
    }
    return error;
  }

  /**
   * Sends a request to all other servers and passes their responses to `handler`, which is never
   * called synchronously. Throws if the request cannot be encoded.
   */
  sendRequest(head: MessageHeader, fields: MessageFields, handler: RequestHandler): void {
    this.#requestCount += 1;
    const requestId = String(this.#requestCount);
    const error = this.send({ ...head, requestId }, fields);
    const request = new Request(handler);
    const end = (): void => {
      this.#removeRequest(requestId);
      if (error === undefined) request.timeOut();
      // A server that has left the group has nobody to wait for, so the request completes.
      else if (this.#hasLeft) request.start([]);
      else request.fail(error);
    };
    const delayMs = error === undefined ? this.timeoutOf(fields.opts?.flags) : 0;
    const timer = unscoped(() => systemClock.setTimer(delayMs, end));
    this.#requests.set(requestId, { request, timer });
  }

  get #hasLeft(): boolean {
    return this.#closing !== undefined && this.scope.signal.aborted;
  }

  /** Whether other servers exist, or the reader has not yet found out. */
  get #mayHaveOthers(): boolean {
    return this.#reader.hasOthers || this.#reader.revision === undefined;
  }

  async #run(opening: Promise<OpenedStore>): Promise<void> {
    try {
      const opened = await opening;
      const [scope, reader, writer] = [this.scope, this.#reader, this.#writer];
      const tasks = [
        reader,
        writer,
        new Presence(scope, reader),
        new Watchdog(scope, reader, writer),
        new OrphanCleaner(scope, reader),
        new FrameQuota(scope, reader, writer),
      ];
      await Promise.all(tasks.map((task) => task.run(opened)));
    } catch (error) {
      if (!this.scope.signal.aborted)
        this.scope.reportCause('stopped because its store is unavailable', error);
      this.scope.stop(error);
    }
  }

  /**
   * Decodes and routes an incoming message. Reading our own request fixes the set of servers that
   * must respond. A request for a namespace that we don't have gets an empty response.
   */
  #handleMessage(from: string, message: Buffer, revision: number): void {
    const { id, signal } = this.scope;
    if (signal.aborted) return;
    let head: MessageHeader;
    let fields: MessageFields;
    try {
      const parts = partsOf(message);
      head = JSON.parse(parts.next().value as string);
      const isWanted = from !== id && (head.to ? head.to === id : this.#receivers.has(head.nsp));
      fields = isWanted ? decodeFields(this.#server, head, parts) : {};
    } catch (error) {
      this.scope.reportCause(
        'skipped a message that it could not decode',
        error,
        'RAFT_VALUE_UNREADABLE',
      );
      return;
    }
    const { type, nsp, to, requestId } = head;
    const receiver = this.#receivers.get(nsp);
    if (to !== undefined) {
      if (to === id)
        this.#updateRequest(requestId, (request) => request.handleResponse(from, head, fields));
    } else if (from === id) {
      this.#updateRequest(requestId, (request) => request.start(this.#othersAt(revision)));
    } else if (receiver) {
      callListener(() => receiver.receive(from, head, fields));
    } else if (requestId !== undefined) {
      this.send(
        { type: responseTypes[type] ?? type, nsp, to: from, requestId, isAbsent: true },
        {},
      );
    }
  }

  /** The ids of the other servers that had joined before this store revision. */
  *#othersAt(revision: number): Generator<string> {
    for (const [id, { joinedAt }] of this.#reader.servers) {
      if (id !== this.scope.id && joinedAt < revision) yield id;
    }
  }

  #updateRequest(requestId: string | undefined, change: (request: Request) => void): void {
    if (requestId === undefined) return;
    const request = this.#requests.get(requestId)?.request;
    if (request === undefined) return;
    callListener(() => change(request));
    if (request.isDone) this.#removeRequest(requestId);
  }

  #removeRequest(requestId: string): void {
    this.#requests.get(requestId)?.timer[Symbol.dispose]();
    this.#requests.delete(requestId);
    this.scope.changed();
  }

  /**
   * Shuts down gracefully. The `disconnect` handlers have just run, so their messages and requests
   * are given time to complete.
   */
  async #close(): Promise<void> {
    const [scope, writer] = [this.scope, this.#writer];
    if (await this.#flush()) {
      await scope.until(() => this.#requests.size === 0, scope.options.timeoutMs);
      this.#phase = 'leaving';
      const isWorking = await this.#flush();
      await scope.until(() => writer.written === writer.added && writer.keptBytes === 0, cleanUpMs);
      if (isWorking && writer.written < writer.added) await this.#flush();
    }
    const details = { outcome: 'unknown' } as const;
    const message = 'The socket.io server was closed, so its adapter cannot complete this call.';
    scope.stop(new RaftError('RAFT_STOPPED', message, { details }));
    await sleep(systemClock, cleanUpMs, { until: this.#running });
  }

  /**
   * Waits until the messages queued so far are in the store, and resolves to whether they are.
   * Gives up if no frame is written for `timeoutMs`.
   */
  async #flush(): Promise<boolean> {
    const writer = this.#writer;
    const { added } = writer;
    for (let isProgressing = true; isProgressing && writer.written < added;) {
      const { serial } = writer;
      isProgressing = await this.scope.until(
        () => writer.serial > serial,
        this.scope.options.timeoutMs,
      );
    }
    return writer.written >= added;
  }

  /** Drops the unsent messages and fails the pending requests, once the scope has stopped. */
  #abandon(): void {
    const { reason } = this.scope.signal;
    const { added, written } = this.#writer;
    this.#writer.clear();
    if (added > written)
      this.scope.reportCause('dropped messages that were waiting to be sent', reason);
    for (const [requestId, { request }] of this.#requests) {
      this.#removeRequest(requestId);
      callListener(() => request.fail(reason));
    }
  }
}

/**
 * Runs code that calls application listeners. An error becomes an uncaught exception, as with any
 * event listener, and does not stop the reader.
 */
function callListener(run: () => void): void {
  try {
    unscoped(run);
  } catch (error) {
    throwLater(error);
  }
}
