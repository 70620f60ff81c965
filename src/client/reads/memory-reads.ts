/** Reads of one key without a message: a look into the memory of the leader. */
import type { ReadCall } from '../../api/call-options.js';
import type { Codec } from '../../api/codec.js';
import { type KeyOptions, keyBytes, keyText } from '../../api/key-range.js';
import type { Page, PageQuery } from '../../api/operation.js';
import { isOneEntry } from '../../api/pages.js';
import type { Key } from '../../api/store.js';
import { writeUtf8 } from '../../protocol/text.js';
import { isAbsent, isUnreadable, type StoreReader } from '../../store/reader.js';
import { decode, leaseName } from '../batches/answers.js';
import { encodableKey } from '../command-encoder.js';

/** What `value` returns if the memory of the leader cannot be read now. */
export const unreadable: unique symbol = Symbol('unreadable');
/** One read in this many asks the leader. The reads in between take a few ms in total. */
const looksMax = 5_000;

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
  /** Reads since the last one that asked the leader. */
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
  mustAsk(): boolean {
    this.#looks = (this.#looks + 1) % looksMax;
    return this.#looks === 0;
  }

  /** The value of a key in the memory of the leader. */
  value(key: Key): unknown {
    const reader = this.#reader;
    if (reader === undefined) return unreadable;
    const { bytes } = this.#probe;
    const own = encodableKey(key, this.#options);
    const end = typeof own === 'string' ? writeUtf8(own, bytes, 0, bytes.length) : own.length;
    if (end < 0) return keyBytes(key, this.#options); // It is too long, and this says so.
    if (typeof own !== 'string') bytes.set(own);
    const length = reader.read(this.#probe, 0, end);
    if (length === isUnreadable) return unreadable;
    if (length === isAbsent) return undefined;
    return decode(this.#options.codec, key, { bytes: reader.bytes, start: 0, end: length });
  }

  /** The entry of one key in the memory of the leader; `undefined` if that cannot be read now. */
  entry(query: PageQuery, { node, signal, consistency }: ReadCall): Page | undefined {
    const reader = this.#reader;
    const { start, revision } = query;
    const isPlain = node === undefined && consistency === 'linearizable';
    if (reader === undefined || !isPlain || !isOneEntry(query)) return undefined;
    if (this.mustAsk()) return undefined;
    signal?.throwIfAborted();
    this.#probe.bytes.set(start);
    const length = reader.read(this.#probe, 0, start.length);
    if (length === isUnreadable || (revision !== 0 && revision !== reader.revision)) {
      return undefined;
    }
    const page = { revision: reader.revision, entries: [], hasMore: false, count: 0 };
    if (length === isAbsent) return page;
    const { leaseId, ...head } = reader.head;
    const value = decode(this.#options.codec, start, {
      bytes: reader.bytes,
      start: 0,
      end: length,
    });
    const entry = { ...head, key: keyText(start), value, leaseId: leaseName(leaseId) };
    return { ...page, entries: [entry] };
  }

  close(): void {
    this.#reader?.close();
  }
}
