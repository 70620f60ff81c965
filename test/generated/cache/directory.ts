/**
 * Tracks a cache's stored keys from the observer's watch, and checks their invariants at each
 * revision.
 */

import { kindOf } from '../../../src/features/cache/format/record.ts';
import { CacheSpace } from '../../../src/features/cache/format/space.ts';
import { usageCountersBytes } from '../../../src/features/cache/format/usage-counters.ts';
import { cacheLimits } from '../../../src/features/cache/limits.ts';
import { codecs } from '../../../src/protocol/codecs.ts';
import { cacheName } from './methods.ts';

export const prefix = `balsa-cache/v1/${cacheName}/`;

interface Stored {
  /** The size as the store counts it, independently of the cache's own counters. */
  readonly bytes: number;
  readonly text: string;
  readonly leaseId?: string;
}

export class Directory {
  /** The stored records, by key without the cache's prefix. */
  readonly #keys = new Map<string, Stored>();
  readonly #space: CacheSpace;

  constructor(codec: string) {
    const traits = { codec: codecs[codec], valueBytesMax: 2 ** 19, writeBytesMax: 2 ** 20 };
    this.#space = new CacheSpace(undefined, cacheName, traits, cacheLimits);
  }

  get bytes(): number {
    return [...this.#keys.values()].reduce((sum, { bytes }) => sum + bytes, 0);
  }

  get isEmpty(): boolean {
    return this.#keys.size === 0;
  }

  /** An upper bound of the size as the cache computes it, which adds up to 20 bytes for each key. */
  get chargedBytes(): number {
    return this.bytes + 20 * this.#keys.size;
  }

  get isSweeping(): boolean {
    return this.#sweepField(1) > 0;
  }

  /** The number of entries that eviction passes have evicted. */
  get evictions(): number {
    return this.#sweepField(3);
  }

  #sweepField(at: number): number {
    return Number.parseInt(this.sweep?.slice(11 * at, 11 * (at + 1)) ?? '0', 36);
  }

  /** The state of the eviction pass, which changes as the pass makes progress. */
  get sweep(): string | undefined {
    return this.#keys.get('state-sweep')?.text;
  }

  get entryCount(): number {
    return [...this.#keys.keys()].filter((path) => path.startsWith('e')).length;
  }

  /** The lease of each load lock, by key. */
  get claims(): Map<string, string> {
    const isClaim = ([path, { text }]) => path.startsWith('e') && kindOf(text) === 'l';
    const claims = [...this.#keys].filter(isClaim);
    return new Map(claims.map(([path, { leaseId }]) => [prefix + path, leaseId]));
  }

  keyOf(key: string): string {
    return this.#space.keys.entry(key);
  }

  /** Applies a change, and returns the text of the new value without its binary payload. */
  apply({ key, value, leaseId, expiresAt }): string | undefined {
    const path = key.slice(prefix.length);
    if (value === undefined) return void this.#keys.delete(path);
    const record = this.#space.fromValue(value);
    const text = Array.isArray(record) ? record[0] : String(record);
    const ends = leaseId !== undefined || expiresAt !== undefined;
    const valueBytes = this.#space.traits.codec.encode(value).length;
    const bytes = Buffer.byteLength(key) + valueBytes + (ends ? 40 : 32);
    this.#keys.set(path, { bytes, text, leaseId });
    return text;
  }

  /** Describes an inconsistency, or returns `undefined` if there is none. */
  flaw(): string | undefined {
    const records = [...this.#keys].filter(([path]) => !path.startsWith('state'));
    const bytes = records.reduce((sum, [, one]) => sum + one.bytes, 0);
    if (this.bytes - bytes > usageCountersBytes(this.#space)) return 'the ledger is too large';
    const paid = this.sweep ? Number(this.#keys.get('state-taken')?.text) - this.#sweepField(0) : 0;
    return bytes <= paid ? undefined : `the records take ${bytes} bytes, and ${paid} are paid`;
  }
}
