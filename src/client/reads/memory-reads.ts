/** Reads of single keys without a message: a look into the memory of the leader. */

import type { CheckedRead } from '../../api/call-options.js';
import type { Codec } from '../../api/codec.js';
import { type Observation, observationOf } from '../../api/key-locks.js';
import { type KeyOptions, keyBytes, keyText } from '../../api/key-range.js';
import type { ReadBudget } from '../../api/read-budget.js';
import type { Key, StoreEntry } from '../../api/store.js';
import { isThenable } from '../../base/runtime/promises.js';
import { bufferCopyOf } from '../../protocol/bytes.js';
import { leaseName, overdueMs } from '../../protocol/entry.js';
import { writeUtf8 } from '../../protocol/text.js';
import {
  isAbsent,
  isOutdated,
  isUnreadable,
  type StoreReader,
} from '../../state-machine/reader.js';
import { decode } from '../batches/answers.js';
import type { ClientBounds } from '../bounds.js';
import { encodableKey } from '../command-encoder.js';

/** What a read returns if the memory of the leader cannot be read now. */
export const unreadable: unique symbol = Symbol('unreadable');
/** In a request, each key has at least so many bytes before it. */
const keyHeadBytes = 8;

interface MemoryOptions extends KeyOptions {
  readonly codec: Codec;
  readonly keyBytesMax: number;
  readonly writeBytesMax: number;
  readonly readBudget: ReadBudget;
  readonly bounds: ClientBounds;
}

/** Reads after the revision `past`, or at present if that is 0. */
type Look<T> = (past: number) => T | Promise<T> | typeof unreadable;

/** A `getMany`. `ask` sends it as a message. */
interface ListRead {
  readonly keys: readonly Key[];
  readonly call: CheckedRead;
  readonly ask: () => Promise<unknown[]>;
}

export class MemoryReads {
  /** Absent where the memory of the nodes is out of reach. */
  readonly #reader: StoreReader | undefined;
  readonly #options: MemoryOptions;
  /** The bytes of the key that is looked at. */
  readonly #probe: { readonly bytes: Buffer; readonly view: DataView };
  readonly #budget: ReadBudget;
  #isClosed = false;

  constructor(reader: StoreReader | undefined, options: MemoryOptions) {
    this.#reader = reader;
    this.#options = options;
    this.#budget = options.readBudget;
    const bytes = Buffer.allocUnsafeSlow(options.keyBytesMax);
    this.#probe = { bytes, view: new DataView(bytes.buffer, bytes.byteOffset, bytes.length) };
  }

  /** Whether the event loop has to run before the next read. */
  mustWait(): boolean {
    return this.#budget.isSpent() && !this.#isClosed && this.#reader?.isOpen === true;
  }

  /**
   * Looks as soon as the budget allows, and asks if that fails. A read that waits still sees the
   * revision of its call, and so no write that the program has made after it.
   */
  read<T>(call: CheckedRead, look: Look<T>, ask: () => Promise<T>): Promise<T> {
    const { revision, signal } = call;
    const mustWait = this.mustWait();
    if (!mustWait || this.#budget.waiting >= this.#options.bounds.waitingReadsMax) {
      const found = look(revision);
      if (found === unreadable) return ask();
      // A list that is not complete waits already.
      const isEarly = mustWait && !isThenable(found);
      return unlessAborted(isEarly ? this.#budget.wait(found) : found, signal);
    }
    const past = revision || (this.#reader?.begin() ? this.#reader.present : 0);
    return this.#later(signal, () => {
      let found = revision === 0 ? this.#forPresent(look, past) : look(past);
      if (found === unreadable && past !== revision) found = look(revision);
      return found === unreadable ? ask() : found;
    });
  }

  /** Looks at a revision that was the present during the call. It shows no key that is due. */
  #forPresent<T>(look: (past: number) => T, past: number): T {
    const reader = this.#reader;
    if (reader === undefined) return look(past);
    reader.isForPresent = true;
    try {
      return look(past);
    } finally {
      reader.isForPresent = false;
    }
  }

  /** Why a read has returned `unreadable`. */
  get obstacle(): string {
    if (this.#reader === undefined) return 'this client does not read shared memory';
    if (!this.#reader.isOpen) return 'the keys are in the memory of another process';
    if (this.#reader.isCutOff) return 'a fault has cut this client off from the nodes';
    return 'no leader can be read now: there is an election, or a node has just started';
  }

  /** The value of a key after the revision `past`, or at present if that is 0. */
  value(key: Key, past = 0): unknown {
    const reader = this.#reader;
    if (reader === undefined) return unreadable;
    const length = reader.read(this.#probe, 0, this.#write(key), past);
    return length === isUnreadable ? unreadable : this.#decode(reader, key, length);
  }

  /** The same for a caller that cannot wait for the delete of a key: it gets a grace. */
  peek(key: Key): unknown {
    const reader = this.#reader;
    if (reader === undefined) return unreadable;
    const keyEnd = this.#write(key);
    reader.graceMs = overdueMs;
    const length = reader.read(this.#probe, 0, keyEnd);
    reader.graceMs = 0;
    return length === isUnreadable ? unreadable : this.#decode(reader, key, length);
  }

  /** Whether it has one. */
  has(key: Key, past: number): boolean | typeof unreadable {
    const length = this.#reader?.read(this.#probe, 0, this.#write(key), past) ?? isUnreadable;
    return length === isUnreadable ? unreadable : length !== isAbsent;
  }

  /** Its value with its revisions. */
  entry(key: Key, past: number): StoreEntry | undefined | typeof unreadable {
    const value = this.value(key, past);
    if (value === unreadable || this.#reader === undefined) return unreadable;
    if (value === undefined) return undefined;
    const { revision, createRevision, version, leaseId } = this.#reader.head;
    const text = typeof key === 'string' ? key : keyText(key);
    return { key: text, value, version, createRevision, revision, leaseId: leaseName(leaseId) };
  }

  /** The same for a transaction, which keeps the bytes; `undefined` if it cannot be read now. */
  observe(key: Key, past: number): Observation | undefined {
    const reader = this.#reader;
    if (reader === undefined) return undefined;
    const keyEnd = this.#write(key);
    reader.isForPresent = true;
    const length = reader.read(this.#probe, 0, keyEnd, past);
    reader.isForPresent = false;
    if (length === isUnreadable) return undefined;
    if (length === isAbsent) return observationOf(undefined, 0, reader.revision);
    const value = bufferCopyOf({ bytes: reader.bytes, start: 0, end: length });
    return observationOf(value, reader.head.revision, reader.revision);
  }

  /** The values of keys at one revision. */
  values(list: ListRead): Promise<unknown[]> {
    const reader = this.#reader;
    if (reader === undefined || this.#isTooLong(list.keys)) return list.ask();
    const { listTriesMax } = this.#options.bounds;
    const look: Look<unknown[]> = (past) => {
      for (let tries = 0; tries < listTriesMax && reader.begin(past); tries += 1) {
        const values = this.#fill(reader, list, []);
        if (values !== undefined) return values;
      }
      return unreadable;
    };
    return this.read(list.call, look, list.ask);
  }

  /** The values of no keys. */
  noValues(): Promise<never[]> {
    return this.#budget.isSpent() ? this.#budget.wait([]) : Promise.resolve([]);
  }

  #isTooLong(keys: readonly Key[]): boolean {
    if (keys.length <= this.#options.bounds.shortListMax) return false;
    const bytes = keys.reduce((sum, key) => sum + keyHeadBytes + key.length, 0);
    return bytes > this.#options.writeBytesMax;
  }

  /** Adds the missing values, in several turns if need be. `undefined` if the revision is gone. */
  #fill(
    reader: StoreReader,
    list: ListRead,
    values: unknown[],
  ): ReturnType<Look<unknown[]>> | undefined {
    const { keys, call, ask } = list;
    const { revision } = reader;
    do {
      const key = keys[values.length] as Key;
      const length = reader.copy(this.#probe, 0, this.#write(key));
      if (length === isOutdated) return undefined;
      if (length === isUnreadable) return unreadable;
      values.push(this.#decode(reader, key, length));
      if (values.length === keys.length) return values;
      // Revision 0 cannot be named later.
    } while (revision === 0 || !this.mustWait());
    return this.#later(call.signal, () => {
      const rest = (past: number): ReturnType<Look<unknown[]>> | undefined =>
        reader.begin(past) ? this.#fill(reader, list, values) : undefined;
      const all = call.revision === 0 ? this.#forPresent(rest, revision) : rest(revision);
      return all === undefined || all === unreadable ? ask() : all;
    });
  }

  #later<T>(signal: AbortSignal | undefined, read: () => T | Promise<T>): Promise<T> {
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
   * The present revision, if shared memory proves it, and if a node that has reached it may answer
   * a read of `past` (0: the present) without asking anybody. Not while a key is due: only a read
   * that is not `stale` waits for its delete.
   */
  provenRevision(past: number): number | undefined {
    const reader = this.#reader;
    if (reader === undefined) return undefined;
    // The second look finds a revision that is no older than the deadline that was read.
    const isProven = reader.begin(past) && !reader.hasDueKey && reader.begin(past);
    return isProven ? reader.present : undefined;
  }

  /** The reads that wait are answered first. */
  close(): void {
    this.#isClosed = true;
    this.#budget.flush(this);
    this.#reader?.close();
  }

  /** Puts a key into the probe, and returns its length. */
  #write(key: Key): number {
    const { bytes } = this.#probe;
    const own = encodableKey(key, this.#options);
    if (typeof own !== 'string') {
      bytes.set(own);
      return own.length;
    }
    const end = writeUtf8(own, bytes, 0, bytes.length);
    // If it is too long, `keyBytes` says so.
    return end < 0 ? keyBytes(key, this.#options).length : end;
  }

  #decode({ bytes }: StoreReader, key: Key, length: number): unknown {
    if (length === isAbsent) return undefined;
    this.#budget.countBytes(length);
    return decode(this.#options.codec, key, { bytes, start: 0, end: length });
  }
}

/** A signal that is aborted right after the call ends it, as it ends a read that is sent. */
function unlessAborted<T>(result: T | Promise<T>, signal: AbortSignal | undefined): Promise<T> {
  if (signal === undefined) return Promise.resolve(result);
  return Promise.resolve(result).then((found) => {
    if (signal.aborted) throw signal.reason;
    return found;
  });
}
