/**
 * Where the calls of one tick become a batch.
 *
 * A call is encoded at once, into the open batch of its route. The batch goes when the tick ends:
 * `process.nextTick` runs after the whole cascade of promise continuations, so all calls that
 * follow from the answers of one turn travel together. The batch goes earlier when it is full, or
 * when a call has other options. So batches leave in the order of their calls.
 */

import { tracingChannel } from 'node:diagnostics_channel';
import { overloaded } from '../../api/client-limits.js';
import { keyText } from '../../api/key-range.js';
import { stopped } from '../../api/refusal.js';
import type { Key } from '../../api/store.js';
import { tooLarge } from '../../api/write-limits.js';
import { failureOf } from '../../api/write-outcome.js';
import type { RaftError } from '../../base/errors.js';
import { invalidOption } from '../../base/options/options.js';
import { BatchWriter } from '../../protocol/batch-writer.js';
import { batchHeaderBytes, op, opName } from '../../protocol/command.js';
import { commandsMaxOf } from '../../protocol/custom-machine.js';
import { consistencyCode, readHeaderBytes } from '../../protocol/frames.js';
import { moveBytesMax } from '../../protocol/prefix.js';
import type { Value } from '../../protocol/value.js';
import {
  Batch,
  type BatchOptions,
  type CommitCallState,
  type Reject,
  type Resolve,
  unstamped,
} from './batch.js';
import type { Requests } from './requests.js';

/** With `retry`. It is the largest `outstandingMax`. */
const waitingMax = 2 ** 20;

/** A call that changes keys. */
export interface CommitToSend {
  /** That of its first command. */
  readonly code: number;
  /** For traces. Absent if it has several commands. */
  readonly key?: Key;
  /** Writes its commands, and returns false if there is no room. */
  readonly encode: (writer: BatchWriter) => boolean;
  readonly sent: CommitCallState;
  /** A batch of only this call is no longer. 0 if that is not known. */
  readonly byteLength: number;
  /** How many stored values it may copy, or get in its answer. */
  readonly values: number;
  /** Otherwise it joins a batch whose answer may have no room for them. */
  readonly needsValues: boolean;
  /** It shares its batch with no other call. */
  readonly isAlone: boolean;
}

export interface BatcherParts {
  readonly requests: Requests;
  readonly whenTickEnds: (callback: () => void) => void;
  /** See `writes/same-key-writes.ts`. */
  readonly sameKeys: { readonly uncounted: number };
}

// The executor runs within `new Promise`. One executor for all saves a closure for each call.
let filling: Batch | undefined;
const keepSettlers = (resolve: Resolve, reject: Reject): void => {
  filling?.resolves.push(resolve);
  filling?.rejects.push(reject);
};

/** Subscribers are told of each call that is sent, and how it ends. */
const calls = tracingChannel<unknown, { readonly operation: string; readonly key?: string }>(
  'balsa:call',
);

/** The writes of a client, or its reads. A call that is refused leaves no trace. */
export class Batcher {
  /** The options of calls without options. */
  readonly options: BatchOptions;
  readonly #writer: BatchWriter;
  readonly #requests: Requests;
  readonly #sameKeys: BatcherParts['sameKeys'];
  readonly #whenTickEnds: (callback: () => void) => void;
  readonly #batchMax: number;
  /** With `retry`, calls above `outstandingMax` wait for room in the window of their session. */
  readonly #pendingMax: number;
  /** The results of this many commands for a custom machine surely fit into one answer. */
  readonly #commandsMax: number;
  readonly #valuesMax: number;
  readonly #moveBytesMax: number;
  /** Where the batch begins in the body: reads have a header of their own before it. */
  readonly #start: number;
  readonly #bodyBytesMax: number;
  #batch: Batch | undefined;
  #isEncoding = false;
  #overload: RaftError | undefined;

  constructor({ requests, whenTickEnds, sameKeys }: BatcherParts, options: BatchOptions) {
    const { batchMax, batchBytesMax, outstandingMax, retry } = requests.limits;
    this.#pendingMax = retry ? waitingMax : outstandingMax;
    this.options = options;
    this.#requests = requests;
    this.#sameKeys = sameKeys;
    this.#whenTickEnds = whenTickEnds;
    this.#batchMax = batchMax;
    this.#commandsMax = Math.min(batchMax, commandsMaxOf(batchBytesMax));
    this.#valuesMax = requests.bounds.storedBytesMax / requests.limits.valueBytesMax;
    this.#moveBytesMax = Math.max(moveBytesMax, requests.limits.valueBytesMax);
    this.#start = options.isRead ? readHeaderBytes : 0;
    this.#bodyBytesMax = this.#start + batchBytesMax;
    this.#writer = new BatchWriter(requests.limits);
  }

  /** For what the client asks by itself. Nobody could end that, so it always has a time limit. */
  get ownOptions(): BatchOptions {
    return { ...this.options, timeoutMs: this.#requests.limits.requestTimeoutMs };
  }

  /** Whether calls of this tick are waiting in a batch that has not been sent. */
  get hasOpenBatch(): boolean {
    return this.#batch !== undefined;
  }

  /** How many more calls it accepts. */
  get freeCalls(): number {
    return this.#pendingMax - this.#requests.pendingCalls + this.#sameKeys.uncounted;
  }

  /**
   * Adds a call of one command to the open batch, if that has the same options. `code` is one of
   * `op`, and `numbers` are its arguments.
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

  /** The same, for a command that has another form. */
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

  /** Adds a call that changes keys to the open batch, if that has the same options. */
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
    batch.isOfSets = false;
    const promise = this.#added<T>(code, key);
    if (isAlone) this.seal();
    return promise;
  }

  /**
   * Adds a read that is a batch of its own. `encode` writes its commands, and returns false if
   * there is no room.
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
      // Without a promise in it, the batch is dropped.
      this.seal();
    }
  }

  /** Sends the open batch, unless it is empty. */
  readonly seal = (): void => {
    const batch = this.#batch;
    const { pool } = this.#requests;
    this.#batch = undefined;
    // It would keep its client alive.
    filling = undefined;
    if (batch === undefined) return;
    if (batch.codes.length === 0) {
      pool.give(batch.memory);
      return;
    }
    batch.commands = this.#writer.count;
    batch.byteLength = this.#writer.finish(unstamped);
    if (batch.options.isRead) writeReadHeader(batch);
    // The writer would keep the memory of a long batch alive.
    if (batch.memory.length > this.#requests.bounds.pooledBytes) this.#writer.reset(idle);
    pool.fit(batch);
    this.#requests.submit(batch);
  };

  /** Rejects the calls of the open batch, which is no longer sent. */
  reject(reason: unknown): void {
    const batch = this.#batch;
    this.#batch = undefined;
    if (batch === undefined) return;
    this.#requests.countCalls(-batch.codes.length);
    for (const reject of batch.rejects) reject(failureOf(reason, batch.failedOutcome));
  }

  #admit(code: number): void {
    if (this.#isEncoding) {
      throw invalidOption('value', 'called the client while it was read', 'one that does not');
    }
    if (this.freeCalls <= 0) throw this.#overloaded();
    if (mayBeLong(code)) this.#requests.outstandingOf(this.options).admit();
  }

  /**
   * The calls that are refused in one tick share their error. Making an error takes longer than a
   * write, so a client that makes one for each call would never catch up with a steady load.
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

  /** Opens a batch that this call may join. */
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
    this.#writer.reset(memory, this.#start, Math.min(memory.length, this.#bodyBytesMax));
    this.#whenTickEnds(this.seal);
  }

  /**
   * Makes room for a command that did not fit: in the next batch, or in one of the largest size.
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
    const promise = new Promise<T>(keepSettlers as (resolve: (value: T) => void) => void);
    batch.codes.push(code);
    if (code !== op.set) batch.isOfSets = false;
    this.#requests.countCalls(1);
    return promise;
  }
}

/** The others have little more than a key. So a lock can be released in the middle of a burst. */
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

/** This is not a closure in the calls themselves, which would cost each call an allocation. */
function traced<T>(promise: Promise<T>, operation: string, key?: string): Promise<T> {
  const context = key === undefined ? { operation } : { operation, key };
  return calls.tracePromise(() => promise, context);
}

/** Tells subscribers that changes for watches have arrived. */
export function traceReport(): void {
  if (calls.hasSubscribers) void traced(Promise.resolve(), 'changes', '');
}

const idle = Buffer.alloc(batchHeaderBytes);

function writeReadHeader({ memory, options }: Batch): void {
  memory.writeUInt32LE(consistencyCode[options.consistency], 0);
  memory.writeUInt32LE(options.route.pin === undefined ? 0 : 1, 4);
}

function areEqual(a: BatchOptions, b: BatchOptions): boolean {
  // A write with a number of its own travels alone.
  if (a.serial !== undefined || b.serial !== undefined) return false;
  const isSameWay = a.route === b.route && a.consistency === b.consistency;
  const isSameLimit = a.timeoutMs === b.timeoutMs && a.sinceMs === b.sinceMs;
  return isSameWay && isSameLimit && a.signal === b.signal;
}
