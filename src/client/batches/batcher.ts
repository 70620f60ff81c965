/**
 * Groups the store client's calls into batches, each of which is sent to a node as one request.
 *
 * Each call is encoded immediately into the open batch. The batch is _sealed_ and handed to
 * `Requests` when the current tick ends. `process.nextTick` runs after the whole cascade of promise
 * continuations, so all calls triggered by one round of responses travel together. A batch is
 * sealed earlier if it is full, or if a call has different options. Batches therefore leave in the
 * order of their calls.
 */

import { tracingChannel } from 'node:diagnostics_channel';
import { overloaded } from '../../api/client-limits.ts';
import { keyText } from '../../api/key-range.ts';
import type { Key } from '../../api/store.ts';
import { stopped } from '../../api/store-errors.ts';
import { tooLarge } from '../../api/write-limits.ts';
import { failureOf } from '../../api/write-outcome.ts';
import type { RaftError } from '../../base/errors.ts';
import { optionError } from '../../base/options/options.ts';
import { BatchWriter } from '../../protocol/batch-writer.ts';
import { batchHeaderBytes, op, opName } from '../../protocol/command.ts';
import { commandsMaxOf } from '../../protocol/custom-machine.ts';
import { consistencyCode, readHeaderBytes } from '../../protocol/frames.ts';
import { moveBytesMax } from '../../protocol/prefix.ts';
import type { Value } from '../../protocol/value.ts';
import {
  Batch,
  type BatchOptions,
  type CommitCallState,
  type Reject,
  type Resolve,
  unstamped,
} from './batch.ts';
import { checkForFormat8Host, isBeforeFormat9 } from './host-values.ts';
import type { Requests } from './requests.ts';

/**
 * The limit on pending calls with the `retry` option, which makes calls wait out overload instead
 * of failing. It equals the largest `outstandingMax` that a cluster accepts.
 */
const waitingMax = 2 ** 20;

/**
 * Describes a _commit_ for `Batcher.addCommit`: a write call that consists of one or more commands,
 * which are applied atomically.
 */
export interface CommitToSend {
  /** The `op` code of the commit's first command. */
  readonly code: number;
  /** The key to report to tracing subscribers. Absent if the commit has several commands. */
  readonly key?: Key;
  /** Writes the commit's commands. Returns false if they do not fit. */
  readonly encode: (writer: BatchWriter) => boolean;
  /** Interprets the response to the commit. */
  readonly sent: CommitCallState;
  /**
   * An upper limit on the size of a batch that contains only this call, or 0 if that is not known.
   */
  readonly byteLength: number;
  /** How many stored values the commit may copy, or receive in its response. */
  readonly values: number;
  /**
   * Whether the response must have space for those values. If false, the commit may join a batch
   * whose response leaves them out.
   */
  readonly needsValues: boolean;
  /** Whether the commit must be the only call in its batch. */
  readonly isAlone: boolean;
}

export interface BatcherParts {
  readonly requests: Requests;
  readonly whenTickEnds: (callback: () => void) => void;
}

// The batch to which `captureResolvers` adds a new promise's resolve and reject functions. A
// promise executor runs synchronously, so all calls can share one, which saves a closure per call.
let filling: Batch | undefined;
const captureResolvers = (resolve: Resolve, reject: Reject): void => {
  filling?.resolves.push(resolve);
  filling?.rejects.push(reject);
};

/** The diagnostics channel that reports each call that is sent, and its result. */
const calls = tracingChannel<object, { readonly operation: string; readonly key?: string }>(
  'balsa:call',
);

/**
 * Batches either the writes or the reads of one client. A call that throws while it is being added
 * leaves nothing behind in the batch.
 */
export class Batcher {
  /** The batch options for calls that are made without options. */
  readonly options: BatchOptions;
  readonly #writer: BatchWriter;
  readonly #requests: Requests;
  readonly #whenTickEnds: (callback: () => void) => void;
  readonly #batchMax: number;
  /**
   * The limit on pending calls. With `retry`, calls beyond `outstandingMax` are accepted, and wait
   * for space in their session's serial number window.
   */
  readonly #pendingMax: number;
  /**
   * The limit on custom state machine commands per batch, chosen so that their results always fit
   * into one response.
   */
  readonly #commandsMax: number;
  readonly #valuesMax: number;
  readonly #moveBytesMax: number;
  /**
   * The offset of the batch within the request body. Read requests have an extra header in front of
   * it.
   */
  readonly #start: number;
  readonly #bodyBytesMax: number;
  #batch: Batch | undefined;
  #isEncoding = false;
  #overload: RaftError | undefined;

  constructor({ requests, whenTickEnds }: BatcherParts, options: BatchOptions) {
    const { batchMax, batchBytesMax, outstandingMax, retry } = requests.limits;
    this.#pendingMax = retry ? waitingMax : outstandingMax;
    this.options = options;
    this.#requests = requests;
    this.#whenTickEnds = whenTickEnds;
    this.#batchMax = batchMax;
    this.#commandsMax = Math.min(batchMax, commandsMaxOf(batchBytesMax));
    this.#valuesMax = requests.bounds.storedBytesMax / requests.limits.valueBytesMax;
    this.#moveBytesMax = Math.max(moveBytesMax, requests.limits.valueBytesMax);
    this.#start = options.isRead ? readHeaderBytes : 0;
    this.#bodyBytesMax = this.#start + batchBytesMax;
    this.#writer = new BatchWriter(requests.limits, (code, value) => {
      if (isBeforeFormat9(requests)) checkForFormat8Host(code, value);
    });
  }

  /**
   * The batch options for requests that the client makes on its own behalf. The application cannot
   * cancel these, so they always have a timeout, even with `retry`.
   */
  get internalOptions(): BatchOptions {
    return { ...this.options, timeoutMs: this.#requests.limits.requestTimeoutMs };
  }

  /** Whether calls of this tick are waiting in a batch that has not been sent. */
  get hasOpenBatch(): boolean {
    return this.#batch !== undefined;
  }

  /**
   * Adds a single-command call to the open batch, or to a new batch if the options differ. `code`
   * is a member of `op`, and `numbers` are the command's arguments.
   */
  add<T>(
    options: BatchOptions,
    code: number,
    key: Key,
    value?: Value,
    numbers?: readonly number[],
  ): Promise<T> {
    this.#admit(code);
    this.#open(options);
    this.#isEncoding = true;
    try {
      while (!this.#writer.add(code, key, value, numbers)) this.#grow();
    } finally {
      this.#isEncoding = false;
    }
    return this.#added(code, key);
  }

  /** Like `add`, for a command with a different layout, which `encode` writes. */
  addBy<T>(
    options: BatchOptions,
    code: number,
    encode: (writer: BatchWriter) => boolean,
  ): Promise<T> {
    this.#admit(code);
    this.#open(options);
    this.#isEncoding = true;
    try {
      while (!encode(this.#writer)) this.#grow();
    } finally {
      this.#isEncoding = false;
    }
    return this.#added(code, '');
  }

  /**
   * Adds a commit to the open batch, or to a new batch if the options differ or the commit does not
   * fit.
   */
  addCommit<T>(options: BatchOptions, commit: CommitToSend): Promise<T> {
    const { code, key, encode, sent, byteLength, values, needsValues, isAlone } = commit;
    this.#admit(code);
    const hasCapacity =
      this.#writer.count + sent.commands <= this.#batchMax &&
      (!needsValues || (this.#batch?.values ?? 0) + values <= this.#valuesMax);
    if (isAlone || !hasCapacity || byteLength > this.#requests.bounds.pooledBytes) this.seal();
    this.#open(options, Math.min(byteLength, this.#bodyBytesMax));
    this.#isEncoding = true;
    try {
      while (!this.#writer.together(encode)) this.#grow();
    } finally {
      this.#isEncoding = false;
    }
    const batch = this.#batch as Batch;
    batch.commits ??= [];
    batch.commits[batch.codes.length] = sent;
    batch.values += values;
    if (sent.hasMove) batch.movedBytesMax += this.#moveBytesMax;
    batch.hasOnlyPlainSets = false;
    const promise = this.#added<T>(code, key);
    if (isAlone) this.seal();
    return promise;
  }

  /**
   * Adds a read call that gets a batch to itself. `encode` writes its commands, and returns false
   * if they do not fit.
   */
  addWhole<T>(options: BatchOptions, encode: (writer: BatchWriter) => boolean): Promise<T> {
    this.#admit(op.atomic);
    this.seal();
    this.#begin(options, this.#requests.pool.take());
    this.#isEncoding = true;
    try {
      while (!encode(this.#writer)) this.#grow();
      const promise = this.#promise<T>(op.atomic);
      return calls.hasSubscribers ? traced(promise, 'getMany') : promise;
    } finally {
      this.#isEncoding = false;
      if (this.#batch) this.#batch.isWhole = true;
      // If encoding threw, the batch contains no call, and `seal` discards it.
      this.seal();
    }
  }

  /** Finishes the open batch and submits it for sending. An empty batch is discarded. */
  readonly seal = (): void => {
    const batch = this.#batch;
    const { pool } = this.#requests;
    this.#batch = undefined;
    // The module-level reference would keep the batch's client alive.
    filling = undefined;
    if (batch === undefined) return;
    if (batch.codes.length === 0) {
      pool.release(batch.memory);
      return;
    }
    batch.commands = this.#writer.count;
    const identity = isBeforeFormat9(this.#requests) ? undefined : batch.options.identity;
    batch.byteLength = this.#writer.finish(unstamped, identity);
    if (batch.options.isRead) writeReadHeader(batch);
    // The writer would otherwise keep the buffer of a large batch alive.
    if (batch.memory.length > this.#requests.bounds.pooledBytes) this.#writer.reset(idle);
    pool.shrinkToFit(batch);
    this.#requests.submit(batch);
  };

  /** Discards the open batch without sending it, and rejects its calls. */
  reject(reason: unknown): void {
    const batch = this.#batch;
    this.#batch = undefined;
    if (batch === undefined) return;
    this.#requests.countCalls(-batch.codes.length);
    for (const reject of batch.rejects) reject(failureOf(reason, batch.failedOutcome));
  }

  /**
   * Throws if the client is overloaded, or if user code calls it while a value is being encoded.
   */
  #admit(code: number): void {
    if (this.#isEncoding) {
      throw optionError(
        'value',
        'A store method was called while the store was encoding a value for another write, ' +
          'probably from a getter of that value. Move the call out of the getter.',
      );
    }
    if (this.#requests.pendingCalls >= this.#pendingMax) throw this.#overloaded();
    if (mayBeLong(code)) this.#requests.outstandingOf(this.options).admit();
  }

  /**
   * Returns the overload error, which all calls rejected in the same tick share. Creating an error
   * takes longer than a write, so a client that created one per call would never catch up with a
   * steady load.
   */
  #overloaded(): RaftError {
    if (this.#overload === undefined) {
      this.#overload = overloaded(this.#pendingMax);
      this.#whenTickEnds(() => {
        this.#overload = undefined;
      });
    }
    return this.#overload;
  }

  /**
   * Ensures that the open batch has these options, sealing it and starting a new one if necessary.
   */
  #open(options: BatchOptions, byteLength?: number): void {
    const batch = this.#batch;
    if (batch !== undefined && (batch.options === options || areEqual(batch.options, options)))
      return;
    this.seal();
    this.#begin(options, this.#requests.pool.take(byteLength));
  }

  #begin(options: BatchOptions, memory: Buffer): void {
    const sinceMs = options.sinceMs ?? this.#requests.clock.nowMs();
    this.#batch = new Batch(options, memory, sinceMs + options.timeoutMs);
    const end = Math.min(memory.length, this.#bodyBytesMax) - (options.identity?.length ?? 0);
    this.#writer.reset(memory, this.#start, end);
    this.#whenTickEnds(this.seal);
  }

  /**
   * Makes space for a command that did not fit, by starting a new batch. If the command did not
   * even fit into an empty batch, the new one gets the maximum size. Throws if that was already the
   * case.
   */
  #grow(): void {
    const batch = this.#batch;
    if (batch === undefined) throw stopped('rejected');
    const { pool, limits } = this.#requests;
    const isEmpty = batch.codes.length === 0;
    if (isEmpty && batch.memory.length >= this.#bodyBytesMax) {
      throw tooLarge(limits.batchBytesMax);
    }
    this.seal();
    this.#begin(batch.options, pool.take(isEmpty ? this.#bodyBytesMax : 0));
  }

  #added<T>(code: number, key: Key | undefined): Promise<T> {
    const promise = this.#promise<T>(code);
    const batchMax = code === op.command ? this.#commandsMax : this.#batchMax;
    if (this.#writer.count >= batchMax) this.seal();
    if (!calls.hasSubscribers) return promise;
    if (key === undefined) return traced(promise, 'commit');
    return traced(promise, opName(code), typeof key === 'string' ? key : keyText(key));
  }

  #promise<T>(code: number): Promise<T> {
    const batch = this.#batch;
    // Encoding the value may have run code that stopped the client.
    if (batch === undefined) throw stopped('rejected');
    if (filling !== batch) filling = batch;
    const promise = new Promise<T>(captureResolvers as (resolve: (value: T) => void) => void);
    batch.codes.push(code);
    if (code !== op.set) batch.hasOnlyPlainSets = false;
    this.#requests.countCalls(1);
    return promise;
  }
}

/**
 * Whether a command of this kind can be large, and is therefore subject to the limit on outstanding
 * bytes. Other commands contain little more than a key, and exempting them lets a lock be released
 * in the middle of a burst.
 */
function mayBeLong(code: number): boolean {
  return (
    code === op.set ||
    code === op.update ||
    code === op.cas ||
    code === op.atomic ||
    code === op.command ||
    code === op.query
  );
}

/**
 * Reports a call to tracing subscribers. This is a separate function because a closure in the
 * calling methods would cost every call an allocation.
 */
function traced<T>(promise: Promise<T>, operation: string, key?: string): Promise<T> {
  const context = key === undefined ? { operation } : { operation, key };
  return calls.tracePromise(() => promise, context);
}

/** Notifies tracing subscribers that changes for watches have arrived. */
export function traceReport(): void {
  if (calls.hasSubscribers) void traced(Promise.resolve(), 'changes', '');
}

const idle = Buffer.alloc(batchHeaderBytes);

/**
 * Writes the header of a read request: its consistency level, and 1 if it is pinned to one node.
 */
function writeReadHeader({ memory, options }: Batch): void {
  memory.writeUInt32LE(consistencyCode[options.consistency], 0);
  memory.writeUInt32LE(options.route.pin === undefined ? 0 : 1, 4);
}

function areEqual(a: BatchOptions, b: BatchOptions): boolean {
  // A write with a caller-chosen serial number never shares a batch.
  if (a.serial !== undefined || b.serial !== undefined) return false;
  const isSameRoute = a.route === b.route && a.consistency === b.consistency;
  const isSameLimit = a.timeoutMs === b.timeoutMs && a.sinceMs === b.sinceMs;
  return isSameRoute && isSameLimit && a.signal === b.signal;
}
