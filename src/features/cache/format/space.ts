/** The keys of one cache in one store: how they are read under its codec, and what they cost. */
import type { BalsaStore } from '../../../api/balsa-store.js';
import type { Value } from '../../../api/store.js';
import { orNothing } from '../../../base/errors.js';
import { type FeatureObserver, simulatedObserver } from '../../../base/runtime/simulated.js';
import { bufferOf } from '../../../protocol/bytes.js';
import type { StoreTraits } from '../../shared/traits.js';
import type { CacheLimits } from '../limits.js';
import { CacheKeys, featurePrefix } from './keys.js';
import type { Payload } from './payload.js';
import type { Links, StoredRecord } from './record.js';

/** A record with the revision that a commit can check. That of a missing key is 0. */
export interface Versioned {
  readonly record: StoredRecord | undefined;
  readonly revision: number;
}

/** What the store counts for a key with a TTL, beside its name and its value. */
const keyBytes = 40;
/** The most that a codec puts around a text, and around a pair. */
const frameBytes = { text: 2, pair: 12 } as const;
/** etcd refuses a request of 1.5 MiB. */
const commitBytesMax = 2 ** 20;

const feature = { name: 'the cache', prefix: featurePrefix };

export class CacheSpace {
  readonly store: BalsaStore;
  readonly traits: StoreTraits;
  readonly limits: CacheLimits;
  readonly keys: CacheKeys;
  /** What the records of one commit may cost. */
  readonly batchBytesMax: number;
  /** What one record may cost. */
  readonly recordBytesMax: number;
  /** Other codecs store only texts, so bytes become Base64. */
  readonly hasBytes: boolean;
  readonly isRaw: boolean;

  constructor(store: BalsaStore, name: string, traits: StoreTraits, limits: CacheLimits) {
    const { codec, valueBytesMax, writeBytesMax } = traits;
    this.store = store;
    this.traits = traits;
    this.limits = limits;
    this.keys = new CacheKeys(name);
    this.batchBytesMax = Math.floor(0.75 * Math.min(writeBytesMax, commitBytesMax));
    this.recordBytesMax = Math.min(valueBytesMax, this.batchBytesMax);
    this.hasBytes = orNothing(() => codec.encode(0n)) !== undefined;
    this.isRaw = orNothing(() => codec.encode(0)) === undefined;
  }

  /** What tells `simulate` of the calls of the cache. `undefined` outside a simulation. */
  get observer(): FeatureObserver | undefined {
    return simulatedObserver(feature);
  }

  toValue(stored: StoredRecord): Value {
    const text =
      typeof stored === 'string' || this.hasBytes
        ? stored
        : stored[0] + bufferOf(stored[1]).toString('base64');
    return this.isRaw ? Buffer.from(text as string) : text;
  }

  fromValue<T extends StoredRecord = StoredRecord>(value: Value): T | undefined {
    const isText = this.isRaw && value !== undefined;
    return (isText ? bufferOf(value as Uint8Array).toString() : value) as T | undefined;
  }

  /** What a key with this payload adds to `storeBytes`, or a few bytes more. */
  costOf(key: string, payload: Payload): number {
    const own = keyBytes + Buffer.byteLength(key);
    if (typeof payload === 'string') return own + frameBytes.text + this.bytesOf(payload);
    const { length } = payload;
    return own + frameBytes.pair + (this.hasBytes ? length : 4 * Math.ceil(length / 3));
  }

  costOfRecord(key: string, record: StoredRecord): number {
    if (typeof record === 'string') return this.costOf(key, record);
    return this.costOf(key, record[1]) + this.bytesOf(record[0]);
  }

  /** The keys of the tags, and then those of the chunks. */
  linkedKeys({ tags = [], chunks }: Links): string[] {
    const tagKeys = tags.map(([path]) => this.keys.prefix + path);
    if (chunks === undefined) return tagKeys;
    return [...tagKeys, ...chunks.pages.map((_, at) => this.keys.chunk(chunks.token, at))];
  }

  /** What a text adds to a value. JSON escapes some characters. */
  bytesOf(text: string): number {
    if (this.hasBytes || this.isRaw) return Buffer.byteLength(text);
    return Buffer.byteLength(JSON.stringify(text)) - frameBytes.text;
  }

  /** At one revision. `store`: the view of a call. */
  async records(
    keys: readonly string[],
    store: BalsaStore = this.store,
  ): Promise<(StoredRecord | undefined)[]> {
    if (keys.length === 0) return [];
    return (await store.getMany(keys)).map((value) => this.fromValue(value));
  }

  async versioned(key: string): Promise<Versioned> {
    const entry = await this.store.entry(key);
    return { record: this.fromValue(entry?.value), revision: entry?.revision ?? 0 };
  }
}

/** What the delete or the check of a key may add to a request. A delete is sent as a range. */
export function requestBytesOf(key: string): number {
  return 2 * Buffer.byteLength(key) + 16;
}
