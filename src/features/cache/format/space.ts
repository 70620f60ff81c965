/**
 * Gives the parts of a cache access to its keys in one store.
 *
 * `CacheSpace` bundles the store, the cache's key names and the size limits of a request. It
 * converts _records_ (the header and payload of an entry, tag or chunk) to and from values that the
 * store's codec accepts. It also computes a record's _cost_: the bytes that it takes in the store,
 * which count toward the cache's size limit.
 */

import { tryOrUndefined } from '../../../base/errors.ts';
import { type FeatureObserver, simulatedObserver } from '../../../base/runtime/simulated.ts';
import {
  bufferOf,
  type LateWrites,
  lateWritesOf,
  type Store,
  type Value,
} from '../../../for-features.ts';
import { TokenSource } from '../../shared/ambient.ts';
import type { StoreTraits } from '../../shared/traits.ts';
import type { CacheLimits } from '../limits.ts';
import { CacheKeys, featurePrefix, rootPrefix } from './keys.ts';
import type { Payload } from './payload.ts';
import type { Links, StoredRecord } from './record.ts';

/** A record and its revision, for a compare-and-set. A missing key has revision 0. */
export interface Versioned {
  readonly record: StoredRecord | undefined;
  readonly revision: number;
}

/** The store's overhead for a key with a TTL, in addition to the key's name and value. */
const keyOverheadBytes = 40;
/** The most bytes that a codec adds around a string, and around a `[header, bytes]` pair. */
const codecOverheadBytes = { text: 2, pair: 12 } as const;
/** The size limit of one commit. etcd rejects requests of 1.5 MiB. */
const commitBytesMax = 2 ** 20;

const feature = { name: 'the cache', prefix: featurePrefix };

export class CacheSpace {
  readonly store: Store;
  readonly traits: StoreTraits;
  readonly limits: CacheLimits;
  /** The failed writes that could still undo a later removal. */
  readonly late: LateWrites;
  readonly keys: CacheKeys;
  /** Supplies the tokens of load locks, tags and large values. */
  readonly tokens: TokenSource = new TokenSource();
  /** The maximum total cost of the records in one commit. */
  readonly batchBytesMax: number;
  /** The maximum cost of one record. A larger value is split into chunks. */
  readonly recordBytesMax: number;
  /** Whether the codec can store bytes inside a value. If not, binary payloads become Base64. */
  readonly canStoreBytes: boolean;
  /** Whether the codec stores only raw bytes, so that records must be encoded as UTF-8. */
  readonly isRaw: boolean;

  constructor(store: Store, name: string, traits: StoreTraits, limits: CacheLimits) {
    const { codec, valueBytesMax, writeBytesMax } = traits;
    this.store = store;
    // On etcd, the idempotency key of each commit takes one of the 128 checks.
    const operationsMax = Math.min(traits.operationsMax, traits.isEtcd ? 127 : Infinity);
    this.traits = { ...traits, operationsMax };
    this.late = lateWritesOf(traits.client, rootPrefix);
    this.limits = limits;
    this.keys = new CacheKeys(name);
    this.batchBytesMax = Math.floor(0.75 * Math.min(writeBytesMax, commitBytesMax));
    this.recordBytesMax = Math.min(valueBytesMax, this.batchBytesMax);
    // Identify the codec by probing: only `balsa` encodes a bigint, and only `bytes` rejects a
    // number.
    this.canStoreBytes = tryOrUndefined(() => codec.encode(0n)) !== undefined;
    this.isRaw = tryOrUndefined(() => codec.encode(0)) === undefined;
  }

  /** The hook that reports the cache's calls to `simulate`. `undefined` outside a simulation. */
  get observer(): FeatureObserver | undefined {
    return simulatedObserver(feature);
  }

  toValue(stored: StoredRecord): Value {
    const text =
      typeof stored === 'string' || this.canStoreBytes
        ? stored
        : stored[0] + bufferOf(stored[1]).toString('base64');
    return this.isRaw ? Buffer.from(text as string) : text;
  }

  fromValue<T extends StoredRecord = StoredRecord>(value: Value): T | undefined {
    const isText = this.isRaw && value !== undefined;
    return (isText ? bufferOf(value as Uint8Array).toString() : value) as T | undefined;
  }

  /**
   * Returns how much a key with this payload adds to the store's `storeBytes`. May overestimate by
   * a few bytes.
   */
  costOf(key: string, payload: Payload): number {
    const own = keyOverheadBytes + Buffer.byteLength(key);
    if (typeof payload === 'string') return own + codecOverheadBytes.text + this.bytesOf(payload);
    const { length } = payload;
    return (
      own + codecOverheadBytes.pair + (this.canStoreBytes ? length : 4 * Math.ceil(length / 3))
    );
  }

  costOfRecord(key: string, record: StoredRecord): number {
    if (typeof record === 'string') return this.costOf(key, record);
    return this.costOf(key, record[1]) + this.bytesOf(record[0]);
  }

  /** Returns the store keys that a record links to: its tags first, then its chunks. */
  linkedKeys({ tags = [], chunks }: Links): string[] {
    const tagKeys = tags.map(([path]) => this.keys.prefix + path);
    if (chunks === undefined) return tagKeys;
    return [...tagKeys, ...chunks.pages.map((_, at) => this.keys.chunk(chunks.token, at))];
  }

  /** Returns the encoded size of a string, including the escapes that the JSON codec adds. */
  bytesOf(text: string): number {
    if (this.canStoreBytes || this.isRaw) return Buffer.byteLength(text);
    return Buffer.byteLength(JSON.stringify(text)) - codecOverheadBytes.text;
  }

  /**
   * Reads several records at a single revision. Pass `store` to apply a call's timeout and signal.
   */
  async readRecords(
    keys: readonly string[],
    store: Store = this.store,
  ): Promise<(StoredRecord | undefined)[]> {
    if (keys.length === 0) return [];
    return (await store.getMany(keys)).map((value) => this.fromValue(value));
  }

  async readVersioned(key: string): Promise<Versioned> {
    const entry = await this.store.entry(key);
    return { record: this.fromValue(entry?.value), revision: entry?.revision ?? 0 };
  }
}

/**
 * Returns the most bytes that deleting or checking a key adds to a request. The key counts twice
 * because a delete is sent as a range.
 */
export function requestBytesOf(key: string): number {
  return 2 * Buffer.byteLength(key) + 16;
}
