/**
 * Remembers named client sessions that were evicted to make space for others. A session caches the
 * responses to a client's writes by serial number, so that a retry is not applied twice, and a
 * named one can be resumed after the client restarts. Eviction drops the responses, but the highest
 * serial number is kept here, which is enough to reject a retry.
 *
 *     shard 0     | hash | serial | usedAtMs | hash | serial | usedAtMs | …    sorted by hash
 *     shard 1     | …
 *
 * A name takes 24 bytes. It is identified by a 63-bit hash, of which 10 bits select the shard and
 * 53 are stored in the row. If two names collide, a new write may be rejected, but no write is
 * applied twice.
 *
 * Each operation touches only one shard, which keeps it fast as the table grows.
 */
import { Digest } from '../digest/digest.ts';

/** What the table keeps for an evicted session. */
export interface EvictedName {
  /** No write of the session had a higher serial number. */
  readonly serial: number;
  readonly usedAtMs: number;
}

/** A shard in a snapshot: its number, and the bytes of its rows. */
export type ShardSnapshot = readonly [shard: number, rows: Uint8Array];

interface Shard {
  numbers: Float64Array;
  /** The number of elements of `numbers` in use, three per name. */
  length: number;
  /** A lower bound on the `usedAtMs` of all names in the shard. */
  oldestMs: number;
  /** True if a snapshot refers to `numbers`, which must then be copied before it is modified. */
  isShared: boolean;
}

const shardCount = 1_024;
const rowNumbers = 3;
const column = { hash: 0, serial: 1, usedAtMs: 2 } as const;

export class EvictedNames {
  size = 0;
  readonly #shards = new Map<number, Shard>();

  /** Adds a name. If it is already present, the higher value of each field is kept. */
  add(name: string, { serial, usedAtMs }: EvictedName): void {
    const known = this.take(name);
    const { shard: number, hash } = shardAndHashOf(name);
    const shard = this.#shards.get(number) ?? shardOf(new Float64Array(0));
    this.#shards.set(number, shard);
    const at = seek(shard, hash);
    const numbers = writable(shard, shard.length + rowNumbers);
    numbers.copyWithin(at + rowNumbers, at, shard.length);
    numbers[at + column.hash] = hash;
    numbers[at + column.serial] = Math.max(serial, known?.serial ?? 0);
    numbers[at + column.usedAtMs] = Math.max(usedAtMs, known?.usedAtMs ?? 0);
    shard.length += rowNumbers;
    shard.oldestMs = Math.min(shard.oldestMs, usedAtMs);
    this.size += 1;
  }

  /** Returns the record of a name, or `undefined` if there is none. */
  find(name: string): EvictedName | undefined {
    const { shard: number, hash } = shardAndHashOf(name);
    const shard = this.#shards.get(number);
    return shard && rowAt(shard, seek(shard, hash), hash);
  }

  /** Removes a name, and returns its record. */
  take(name: string): EvictedName | undefined {
    const { shard: number, hash } = shardAndHashOf(name);
    const shard = this.#shards.get(number);
    if (shard === undefined) return undefined;
    const at = seek(shard, hash);
    const row = rowAt(shard, at, hash);
    if (row === undefined) return undefined;
    const numbers = writable(shard, shard.length);
    numbers.copyWithin(at, at + rowNumbers, shard.length);
    shard.length -= rowNumbers;
    this.size -= 1;
    if (shard.length === 0) this.#shards.delete(number);
    return row;
  }

  /**
   * Removes the names last used before `sinceMs` from one shard, which `turn` selects round-robin.
   */
  sweep(turn: number, sinceMs: number): void {
    const number = turn % shardCount;
    const shard = this.#shards.get(number);
    if (shard === undefined || shard.oldestMs >= sinceMs) return;
    const { numbers, length } = shard;
    const kept = new Float64Array(length);
    let end = 0;
    for (let at = 0; at < length; at += rowNumbers) {
      if ((numbers[at + column.usedAtMs] ?? 0) < sinceMs) continue;
      for (let field = 0; field < rowNumbers; field += 1) kept[end++] = numbers[at + field] ?? 0;
    }
    this.size -= (length - end) / rowNumbers;
    if (end === 0) this.#shards.delete(number);
    else this.#shards.set(number, shardOf(kept.slice(0, end)));
  }

  /** A snapshot of the shards, in order. Later changes do not affect it (copy-on-write). */
  get snapshot(): ShardSnapshot[] {
    const shards = Array.from(this.#shards, ([number, shard]): ShardSnapshot => {
      shard.isShared = true;
      return [number, new Uint8Array(shard.numbers.buffer, 0, 8 * shard.length)];
    });
    return shards.sort(([a], [b]) => a - b);
  }

  /** Restores one shard from a snapshot. */
  restore([number, rows]: ShardSnapshot): void {
    const shard = shardOf(new Float64Array(new Uint8Array(rows).buffer));
    this.#shards.set(number, shard);
    this.size += shard.length / rowNumbers;
  }
}

function rowAt({ numbers, length }: Shard, at: number, hash: number): EvictedName | undefined {
  if (at === length || numbers[at] !== hash) return undefined;
  return { serial: numbers[at + column.serial] ?? 0, usedAtMs: numbers[at + column.usedAtMs] ?? 0 };
}

function shardOf(numbers: Float64Array): Shard {
  let oldestMs = Number.POSITIVE_INFINITY;
  for (let at = column.usedAtMs; at < numbers.length; at += rowNumbers) {
    oldestMs = Math.min(oldestMs, numbers[at] ?? 0);
  }
  return { numbers, length: numbers.length, oldestMs, isShared: false };
}

/** Hashes a name. Snapshots store the hash, so this function must never change. */
function shardAndHashOf(name: string): { readonly shard: number; readonly hash: number } {
  const digest = new Digest();
  digest.text(name);
  const { a, b } = digest;
  return { shard: a & (shardCount - 1), hash: (a >>> 11) * 2 ** 32 + (b >>> 0) };
}

/** Returns the offset of the first row whose hash is not less than `hash`. */
function seek({ numbers, length }: Shard, hash: number): number {
  let low = 0;
  let high = length / rowNumbers;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((numbers[middle * rowNumbers] ?? 0) < hash) low = middle + 1;
    else high = middle;
  }
  return low * rowNumbers;
}

/**
 * Returns a shard's array ready for writing: with space for `length` numbers, and not shared with a
 * snapshot.
 */
function writable(shard: Shard, length: number): Float64Array {
  if (!shard.isShared && length <= shard.numbers.length) return shard.numbers;
  const numbers = new Float64Array(length + (length >>> 2));
  numbers.set(shard.numbers.subarray(0, shard.length));
  shard.numbers = numbers;
  shard.isShared = false;
  return numbers;
}
