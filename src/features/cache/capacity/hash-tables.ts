/**
 * The two tables in which a cache's eviction scan remembers which entries were read, and which tags
 * are in use. Their memory depends only on the cache's capacity, because they store no keys and do
 * not resolve collisions. Keys that collide share a slot, which can only keep a record longer. The
 * hash function differs in each eviction pass, so no record is favored for long.
 */
import { shortHashOf } from '../format/keys.ts';

/** A table has a slot for every 16 bytes of capacity, but between 2^12 and 2^22 slots. */
const capacityBytesPerSlot = 16;
const slotBits = { min: 12, max: 22 } as const;

/** 2^32 divided by the golden ratio, which spreads consecutive numbers evenly (Knuth). */
const goldenRatio32 = 0x9e3779b1;

/** Maps 32-bit hashes to the slots of a table. */
export class Slots {
  readonly count: number;
  readonly #bits: number;
  readonly #multiplier: number;

  /** Each `seed` gives a different mapping. */
  constructor({ capacity, seed }: { readonly capacity: number; readonly seed: number }) {
    const bits = Math.ceil(Math.log2(capacity / capacityBytesPerSlot));
    this.#bits = Math.max(slotBits.min, Math.min(slotBits.max, bits));
    this.count = 2 ** this.#bits;
    // The multiplier must be odd, or the multiplication would discard bits of the hash.
    this.#multiplier = Math.imul(2 * seed + 1, goldenRatio32);
  }

  /** Multiply-shift hashing: the slot is the top bits of a 32-bit product, which mix best. */
  of(hash: number): number {
    return Math.imul(hash, this.#multiplier) >>> (32 - this.#bits);
  }
}

/**
 * How many times more slowly an entry ages if it was reported as read once, or more often. This
 * lets frequently read entries outlast a crawler that touches each key once.
 */
export const agingDivisors = { once: 2.5, often: 3 } as const;

/** A record ranks for eviction by `age / divisor`. `age` is counted at the epoch of the scan. */
export interface Aging {
  readonly age: number;
  readonly divisor: number;
}

/** A load lock is evicted last, because its load is still running. */
export const loadLockAging: Aging = { age: 0, divisor: Infinity };

const largestUint32 = 2 ** 32 - 1;

/** When the entries were last read. An _age_ is a number of store revisions. */
export class RecentReads {
  readonly #slots: Slots;
  /** By slot, how often a read was reported: 0, 1, or 2 for two or more times. */
  readonly #counts: Uint8Array;
  /** By slot, the age of the latest read. Meaningful only if the slot's count is not 0. */
  readonly #ages: Uint32Array;

  constructor(slots: Slots) {
    this.#slots = slots;
    this.#counts = new Uint8Array(slots.count);
    this.#ages = new Uint32Array(slots.count);
  }

  add(keyHash: number, age: number): void {
    const slot = this.#slots.of(keyHash);
    const isFirst = this.#counts[slot] === 0;
    this.#ages[slot] = Math.min(age, isFirst ? largestUint32 : (this.#ages[slot] as number));
    this.#counts[slot] = isFirst ? 1 : 2;
  }

  /** Returns how to rank an entry for eviction, given the age of its last write. */
  agingOf(keyHash: number, writeAge: number): Aging {
    const slot = this.#slots.of(keyHash);
    const count = this.#counts[slot];
    if (count === 0) return { age: writeAge, divisor: 1 };
    const divisor = count === 1 ? agingDivisors.once : agingDivisors.often;
    return { age: Math.min(writeAge, this.#ages[slot] as number), divisor };
  }
}

/** Counts the records that refer to each tag. A tag is identified by its path. */
export class TagReferences {
  readonly #slots: Slots;
  /** By slot, the sum of the reference counts of its tags. A cache without tags needs no table. */
  #counts: Uint32Array | undefined;

  constructor(slots: Slots) {
    this.#slots = slots;
  }

  add(path: string): void {
    this.#change(path, 1);
  }

  /** Removes a reference that `add` has counted. */
  remove(path: string): void {
    this.#change(path, -1);
  }

  /** May return true for an unused tag, but never false for one that has a reference. */
  isUsed(path: string): boolean {
    return (this.#counts?.[this.#slots.of(shortHashOf(path))] ?? 0) !== 0;
  }

  #change(path: string, by: number): void {
    const slot = this.#slots.of(shortHashOf(path));
    this.#counts ??= new Uint32Array(this.#slots.count);
    this.#counts[slot] = (this.#counts[slot] as number) + by;
  }
}
