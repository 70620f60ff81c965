/** Reads of single keys without a message: a look into the memory of the leader. */
import type { Codec } from '../../api/codec.js';
import { type Observation, observationOf } from '../../api/key-locks.js';
import { type KeyOptions, keyBytes, keyText } from '../../api/key-range.js';
import type { Key, StoreEntry } from '../../api/store.js';
import { writeUtf8 } from '../../protocol/text.js';
import { isAbsent, isOutdated, isUnreadable, type StoreReader } from '../../store/reader.js';
import { decode, leaseName } from '../batches/answers.js';
import { encodableKey } from '../command-encoder.js';

/** What a read returns if the memory of the leader cannot be read now. */
export const unreadable: unique symbol = Symbol('unreadable');
/** One read in this many asks the leader. The reads in between take a few ms in total. */
const looksMax = 5_000;
/** Copying a KiB counts as a look. */
const lookBits = 10;
/** So often a list is begun again if the history has moved past its revision. */
const triesMax = 3;

interface MemoryOptions extends KeyOptions {
  readonly codec: Codec;
  readonly keyBytesMax: number;
}

export class MemoryReads {
  /** Absent where the memory of the nodes is out of reach. */
  readonly #reader: StoreReader | undefined;
  readonly #options: MemoryOptions;
  /** The bytes of the key that is looked at. */
  readonly #probe: { readonly bytes: Buffer; readonly view: DataView };
  /** Looks since the last read that asked the leader. */
  #looks = 0;

  constructor(reader: StoreReader | undefined, options: MemoryOptions) {
    this.#reader = reader;
    this.#options = options;
    const bytes = Buffer.allocUnsafeSlow(options.keyBytesMax);
    this.#probe = { bytes, view: new DataView(bytes.buffer, bytes.byteOffset, bytes.length) };
  }

  /**
   * A program may read in a loop until a value changes. If no read ever waited, nothing else on
   * this thread would run, not even what changes the value. So now and then one asks the leader.
   */
  mustAsk(looks = 1): boolean {
    this.#looks += looks;
    if (this.#looks < looksMax) return false;
    this.#looks = 0;
    return true;
  }

  /** Why a read has returned `unreadable`. */
  get obstacle(): string {
    if (this.#reader?.isOpen === false) return 'the keys are in the memory of another process';
    if (this.#reader?.isCutOff) return 'a fault has cut this client off from the nodes';
    return 'no leader can be read now: there is an election, or a node has just started';
  }

  /** The value of a key after the revision `past`, or at present if that is 0. */
  value(key: Key, past = 0): unknown {
    const reader = this.#reader;
    if (reader === undefined) return unreadable;
    const length = reader.read(this.#probe, 0, this.#write(key), past);
    return length === isUnreadable ? unreadable : this.#decode(reader, key, length);
  }

  /** The same with its revisions. */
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
    const length = reader?.read(this.#probe, 0, this.#write(key), past) ?? isUnreadable;
    if (reader === undefined || length === isUnreadable) return undefined;
    if (length === isAbsent) return observationOf(undefined, 0, reader.revision);
    const value = Buffer.allocUnsafe(length);
    reader.bytes.copy(value, 0, 0, length);
    return observationOf(value, reader.head.revision, reader.revision);
  }

  /** The values of keys at one revision. Gives up if it would hold up its thread for long. */
  values(keys: readonly Key[], past: number): unknown[] | typeof unreadable {
    const reader = this.#reader;
    if (reader === undefined || this.mustAsk(keys.length)) return unreadable;
    for (let tries = 0; tries < triesMax && reader.begin(past); tries += 1) {
      const values: unknown[] = [];
      for (const key of keys) {
        const length = reader.copy(this.#probe, 0, this.#write(key));
        if (length === isOutdated) break;
        if (length === isUnreadable || this.mustAsk(0)) return unreadable;
        values.push(this.#decode(reader, key, length));
      }
      if (values.length === keys.length) return values;
    }
    return unreadable;
  }

  /**
   * The present revision, if shared memory proves it, and if a node that has reached it may answer
   * a read of `past` (0: the present) without asking anybody.
   */
  provenRevision(past: number): number | undefined {
    const reader = this.#reader;
    return reader?.begin(past) && !reader.hasOverdueKey ? reader.present : undefined;
  }

  close(): void {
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
    this.#looks += length >> lookBits;
    return decode(this.#options.codec, key, { bytes, start: 0, end: length });
  }
}

/** A signal that is aborted right after the call ends it, as it ends a read that is sent. */
export function unlessAborted<T>(result: T, signal: AbortSignal | undefined): Promise<T> {
  if (signal === undefined) return Promise.resolve(result);
  return settled.then(() => {
    if (signal.aborted) throw signal.reason;
    return result;
  });
}

const settled = Promise.resolve();
