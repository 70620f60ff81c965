/**
 * The store client's fast path for reading individual keys (`get`, `getMany`, `peek` and so on). It
 * reads directly from the leader's shared memory, without sending a request. `StoreReader` does the
 * lookup and verifies that it is linearizable. If it cannot, the methods here return `unreadable`,
 * and the read falls back to a request to a node.
 *
 * These reads are synchronous, so a loop of them could starve the event loop. They therefore draw
 * on a `ReadBudget`, and once that is spent, further reads are postponed to a later event-loop
 * iteration.
 *
 * In this file, `past` is the revision to read, and 0 means the current one. A key is _due_ if its
 * TTL has passed but its deletion has not been applied yet.
 */

import type { CheckedRead } from '../../api/call-options.ts';
import type { Codec } from '../../api/codec.ts';
import { type KeyOptions, keyBytes, keyText } from '../../api/key-range.ts';
import type { ReadBudget } from '../../api/read-budget.ts';
import type { Key, StoreEntry } from '../../api/store.ts';
import { type Observation, observationOf } from '../../api/transactions/key-locks.ts';
import { isThenable } from '../../base/runtime/promises.ts';
import { bufferCopyOf } from '../../protocol/bytes.ts';
import { leaseName } from '../../protocol/entry.ts';
import { writeUtf8 } from '../../protocol/text.ts';
import {
  isAbsent,
  isOutdated,
  isUnreadable,
  type StoreReader,
} from '../../state-machine/reader.ts';
import { decode } from '../batches/responses.ts';
import type { ClientBounds } from '../bounds.ts';
import { encodableKey } from '../command-encoder.ts';

/** Returned by a read if the leader's memory cannot be read right now. */
export const unreadable: unique symbol = Symbol('unreadable');
/** The minimum overhead of each key in a request, in bytes. */
const keyHeadBytes = 8;

interface MemoryOptions extends KeyOptions {
  readonly codec: Codec;
  readonly keyBytesMax: number;
  readonly writeBytesMax: number;
  readonly readBudget: ReadBudget;
  readonly bounds: ClientBounds;
}

/** Reads from shared memory at revision `past`, or at the current revision if that is 0. */
type MemoryRead<T> = (past: number) => T | Promise<T> | typeof unreadable;

/** A `getMany` call. `ask` is the fallback that sends it as a request. */
interface ListRead {
  readonly keys: readonly Key[];
  readonly call: CheckedRead;
  readonly ask: () => Promise<unknown[]>;
}

export class MemoryReads {
  /** Absent if this client has no access to the nodes' memory. */
  readonly #reader: StoreReader | undefined;
  readonly #options: MemoryOptions;
  /** A reusable buffer for the bytes of the key that is being looked up. */
  readonly #keyBuffer: { readonly bytes: Buffer; readonly view: DataView };
  readonly #budget: ReadBudget;
  #isClosed = false;

  constructor(reader: StoreReader | undefined, options: MemoryOptions) {
    this.#reader = reader;
    this.#options = options;
    this.#budget = options.readBudget;
    const bytes = Buffer.allocUnsafeSlow(options.keyBytesMax);
    this.#keyBuffer = { bytes, view: new DataView(bytes.buffer, bytes.byteOffset, bytes.length) };
  }

  /** Whether a new read must wait for its turn in the read budget. */
  mustWait(): boolean {
    return this.#budget.mustWait() && this.#canPostpone();
  }

  #canPostpone(): boolean {
    return !this.#isClosed && this.#reader?.isOpen === true;
  }

  /**
   * Runs `readMemory` as soon as the read budget allows, and falls back to `ask` if the memory is
   * unreadable. A postponed read still uses the revision that was current when it was called, so it
   * does not see writes that the application made afterwards.
   */
  read<T>(call: CheckedRead, readMemory: MemoryRead<T>, ask: () => Promise<T>): Promise<T> {
    const { revision, signal } = call;
    const mustWait = this.mustWait();
    if (!mustWait || this.#budget.waiting >= this.#options.bounds.waitingReadsMax) {
      const found = readMemory(revision);
      if (found === unreadable) return ask();
      // A promise comes from an unfinished `getMany`, which is already waiting for the budget.
      const isEarly = mustWait && !isThenable(found);
      return unlessAborted(isEarly ? this.#budget.wait(found) : found, signal);
    }
    const past = revision || (this.#reader?.begin() ? this.#reader.present : 0);
    return this.#postpone(signal, () => {
      let found = revision === 0 ? this.#forPresent(readMemory, past) : readMemory(past);
      if (found === unreadable && past !== revision) found = readMemory(revision);
      return found === unreadable ? ask() : found;
    });
  }

  /**
   * Runs `readMemory` at a revision that was current when the call was made. Unlike a historical
   * read, this never returns a key that is due.
   */
  #forPresent<T>(readMemory: (past: number) => T, past: number): T {
    const reader = this.#reader;
    if (reader === undefined) return readMemory(past);
    reader.isForPresent = true;
    try {
      return readMemory(past);
    } finally {
      reader.isForPresent = false;
    }
  }

  /** Explains, for an error message, why a read returned `unreadable`. */
  get unreadableReason(): string {
    if (this.#reader === undefined) return "this client has no access to the nodes' shared memory";
    if (!this.#reader.isOpen) return 'the keys are in the memory of another process';
    if (this.#reader.isCutOff)
      return 'an injected fault has disconnected this client from the nodes';
    return 'no leader is available (as during an election), or the key has just expired';
  }

  /** Returns the value of a key at revision `past`, or `unreadable`. */
  value(key: Key, past = 0): unknown {
    const reader = this.#reader;
    if (reader === undefined) return unreadable;
    const length = reader.read(this.#keyBuffer, 0, this.#writeKey(key), past);
    return length === isUnreadable ? unreadable : this.#decode(reader, key, length);
  }

  /** Returns whether a key exists at revision `past`, or `unreadable`. */
  has(key: Key, past: number): boolean | typeof unreadable {
    const length =
      this.#reader?.read(this.#keyBuffer, 0, this.#writeKey(key), past) ?? isUnreadable;
    return length === isUnreadable ? unreadable : length !== isAbsent;
  }

  /** Returns the value of a key with its version and revisions, or `unreadable`. */
  entry(key: Key, past: number): StoreEntry | undefined | typeof unreadable {
    const value = this.value(key, past);
    if (value === unreadable || this.#reader === undefined) return unreadable;
    if (value === undefined) return undefined;
    const { revision, createRevision, version, leaseId } = this.#reader.head;
    const text = typeof key === 'string' ? key : keyText(key);
    return { key: text, value, version, createRevision, revision, leaseId: leaseName(leaseId) };
  }

  /**
   * Reads a key for a transaction, which keeps the undecoded bytes. Returns `undefined` if the
   * memory is unreadable.
   */
  observe(key: Key, past: number): Observation | undefined {
    const reader = this.#reader;
    if (reader === undefined) return undefined;
    const keyEnd = this.#writeKey(key);
    reader.isForPresent = true;
    const length = reader.read(this.#keyBuffer, 0, keyEnd, past);
    reader.isForPresent = false;
    if (length === isUnreadable) return undefined;
    if (length === isAbsent) return observationOf(undefined, 0, reader.revision);
    const value = bufferCopyOf({ bytes: reader.bytes, start: 0, end: length });
    return observationOf(value, reader.head.revision, reader.revision);
  }

  /** Implements `getMany`: reads the values of several keys, all at the same revision. */
  values(list: ListRead): Promise<unknown[]> {
    const reader = this.#reader;
    if (reader === undefined || this.#isTooLong(list.keys)) return list.ask();
    const { listTriesMax } = this.#options.bounds;
    const readMemory: MemoryRead<unknown[]> = (past) => {
      for (let tries = 0; tries < listTriesMax && reader.begin(past); tries += 1) {
        const values = this.#fill(reader, list, []);
        if (values !== undefined) return values;
      }
      return unreadable;
    };
    return this.read(list.call, readMemory, list.ask);
  }

  /**
   * Returns the result of a `getMany` without keys. It still yields to the event loop if the budget
   * is spent.
   */
  noValues(): Promise<never[]> {
    return this.#budget.mustWait() ? this.#budget.wait([]) : Promise.resolve([]);
  }

  /**
   * Whether a long list of keys would not fit into the one request that a read may fall back to.
   */
  #isTooLong(keys: readonly Key[]): boolean {
    if (keys.length <= this.#options.bounds.shortListMax) return false;
    const bytes = keys.reduce((sum, key) => sum + keyHeadBytes + key.length, 0);
    return bytes > this.#options.writeBytesMax;
  }

  /**
   * Appends the remaining values to `values`, over several event-loop iterations if necessary.
   * Returns `undefined` if the revision has dropped out of the history.
   */
  #fill(
    reader: StoreReader,
    list: ListRead,
    values: unknown[],
  ): ReturnType<MemoryRead<unknown[]>> | undefined {
    const { keys, call, ask } = list;
    const { revision } = reader;
    do {
      const key = keys[values.length] as Key;
      const length = reader.copy(this.#keyBuffer, 0, this.#writeKey(key));
      if (length === isOutdated) return undefined;
      if (length === isUnreadable) return unreadable;
      values.push(this.#decode(reader, key, length));
      if (values.length === keys.length) return values;
      // A read of revision 0 cannot be resumed later, because 0 means "current".
    } while (revision === 0 || !(this.#budget.isSpent() && this.#canPostpone()));
    return this.#postpone(call.signal, () => {
      const rest = (past: number): ReturnType<MemoryRead<unknown[]>> | undefined =>
        reader.begin(past) ? this.#fill(reader, list, values) : undefined;
      const all = call.revision === 0 ? this.#forPresent(rest, revision) : rest(revision);
      return all === undefined || all === unreadable ? ask() : all;
    });
  }

  #postpone<T>(signal: AbortSignal | undefined, read: () => T | Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      this.#budget.defer(() => {
        try {
          signal?.throwIfAborted();
          resolve(read());
        } catch (error) {
          reject(error);
        }
      }, this);
    });
  }

  /**
   * Returns the current revision, if the leader's shared memory can be read linearizably. The
   * caller can then send its read of `past` as `stale`, which skips ReadIndex, because any node
   * that has reached this revision is recent enough. Returns `undefined` while any key is due,
   * because stale reads do not wait for such a key's deletion.
   */
  provenRevision(past: number): number | undefined {
    const reader = this.#reader;
    if (reader === undefined) return undefined;
    // The second `begin` yields a revision that is at least as new as the expiry time that
    // `hasExpiredKey` read.
    const isProven = reader.begin(past) && !reader.hasExpiredKey && reader.begin(past);
    return isProven ? reader.present : undefined;
  }

  /** Completes the postponed reads, and then releases the nodes' memory. */
  close(): void {
    this.#isClosed = true;
    this.#budget.flush(this);
    this.#reader?.close();
  }

  /** Writes a key into `#keyBuffer`, and returns its length in bytes. */
  #writeKey(key: Key): number {
    const { bytes } = this.#keyBuffer;
    const own = encodableKey(key, this.#options);
    if (typeof own !== 'string') {
      bytes.set(own);
      return own.length;
    }
    const end = writeUtf8(own, bytes, 0, bytes.length);
    // If the key did not fit, `keyBytes` throws the appropriate error.
    return end < 0 ? keyBytes(key, this.#options).length : end;
  }

  #decode({ bytes }: StoreReader, key: Key, length: number): unknown {
    if (length === isAbsent) return undefined;
    this.#budget.countBytes(length);
    return decode(this.#options.codec, key, { bytes, start: 0, end: length });
  }
}

/**
 * Rejects if the signal is aborted right after the call, as a read that was sent to a node would.
 */
function unlessAborted<T>(result: T | Promise<T>, signal: AbortSignal | undefined): Promise<T> {
  if (signal === undefined) return Promise.resolve(result);
  return Promise.resolve(result).then((found) => {
    if (signal.aborted) throw signal.reason;
    return found;
  });
}
