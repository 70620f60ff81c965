/**
 * A seeded pseudorandom number generator. balsa uses it for its random choices (such as election
 * timeouts, retry jitter and injected faults), so that a seed reproduces them. It is not suitable
 * for cryptography.
 *
 * The algorithm is xoshiro128** 1.1 (Blackman and Vigna, https://prng.di.unimi.it). It has 128 bits
 * of state and uses only 32-bit arithmetic, which is fast in JavaScript. A seed is hashed to 64
 * bits, which are expanded into the state by running a counter through the MurmurHash3 finalizer
 * (splitmix32).
 *
 * `fork` gives each component an independent stream. A child generator depends only on its parent's
 * seed and its own label, never on how many numbers have been generated. Adding a component, or
 * generating an extra number in one, therefore does not affect the others.
 */

/** A seeded pseudorandom number generator. */
export class Prng {
  #a = 0;
  #b = 0;
  #c = 0;
  #d = 0;
  // The hashed seed, from which `fork` derives child generators. It never changes.
  readonly #key: Key;

  /**
   * Creates a generator from a safe integer or any string. The number 1 and the string '1' are
   * different seeds.
   */
  constructor(seed: number | string) {
    const key = seedHashOf(seed);
    this.#key = key;
    this.#setState(
      stateWordOf(key.high, key.low, 1),
      stateWordOf(key.high, key.low, 2),
      stateWordOf(key.high, key.low, 3),
      stateWordOf(key.high, key.low, 4),
    );
  }

  /**
   * Creates a generator with exactly this xoshiro128** state, for comparison with other
   * implementations.
   */
  static fromState(state: readonly [number, number, number, number]): Prng {
    const prng = new Prng(state.join(' '));
    prng.#setState(...state);
    return prng;
  }

  /** Returns an integer from 0 to 2^32 - 1. */
  uint32(): number {
    const result = Math.imul(rotateLeft(Math.imul(this.#b, 5), 7), 9) >>> 0;
    const shifted = this.#b << 9;
    this.#c ^= this.#a;
    this.#d ^= this.#b;
    this.#b ^= this.#c;
    this.#a ^= this.#d;
    this.#c ^= shifted;
    this.#d = rotateLeft(this.#d, 11);
    return result;
  }

  /**
   * Returns a number from 0 (inclusive) to 1 (exclusive) with 53 random bits. Consumes two 32-bit
   * outputs.
   */
  next(): number {
    const high = this.uint32() >>> 5;
    const low = this.uint32() >>> 6;
    return (high * 2 ** 26 + low) / 2 ** 53;
  }

  /**
   * Returns a uniformly distributed integer from `min` to `max`, both inclusive. Throws a
   * `RangeError` unless both are safe integers, `min <= max`, and they are at most 2^53 - 2 apart.
   */
  int(min: number, max: number): number {
    const span = max - min + 1;
    const isValid = Number.isSafeInteger(min) && Number.isSafeInteger(max) && span >= 1;
    if (!isValid || !Number.isSafeInteger(span)) {
      throw new RangeError(
        `int(${min}, ${max}) has an invalid range. Pass two safe integers, the smaller one ` +
          'first.',
      );
    }
    if (span > 2 ** 32) return min + Math.floor(this.next() * span);
    // Rejection sampling avoids modulo bias: values beyond the last full multiple of `span` are
    // discarded.
    const limit = 2 ** 32 - (2 ** 32 % span);
    let drawn = this.uint32();
    while (drawn >= limit) drawn = this.uint32();
    return min + (drawn % span);
  }

  /**
   * Returns true with the given `probability` (0 to 1). A random number is consumed even for 0 and
   * 1, so the rest of the stream does not depend on the probability.
   */
  chance(probability: number): boolean {
    if (!(probability >= 0 && probability <= 1)) {
      throw new RangeError(`chance() needs a probability from 0 to 1, but got ${probability}.`);
    }
    return this.next() < probability;
  }

  /** Returns a uniformly chosen element of `list`. Throws a `RangeError` if the list is empty. */
  pick<T>(list: readonly T[]): T {
    if (list.length === 0) throw new RangeError('Cannot pick an element from an empty list.');
    return list[this.int(0, list.length - 1)] as T;
  }

  /** Returns a uniformly shuffled copy of `list` (Fisher-Yates). */
  shuffle<T>(list: readonly T[]): T[] {
    const shuffled = [...list];
    for (let index = shuffled.length - 1; index > 0; index--) {
      const other = this.int(0, index);
      const element = shuffled[index] as T;
      shuffled[index] = shuffled[other] as T;
      shuffled[other] = element;
    }
    return shuffled;
  }

  /**
   * Returns an independent child generator for `label` (a safe integer or any string). The same
   * label always yields the same stream, no matter how many numbers this generator has produced.
   */
  fork(label: number | string): Prng {
    return new Prng(forkSeed(this.#key, label));
  }

  #setState(a: number, b: number, c: number, d: number): void {
    // xoshiro never leaves the all-zero state, so that state must be avoided.
    this.#a = (a | b | c | d) === 0 ? 1 : a;
    this.#b = b;
    this.#c = c;
    this.#d = d;
  }
}

/**
 * A 64-bit hash of a seed, as plain data. Child seeds can be derived from it without a generator.
 */
export interface Key {
  readonly high: number;
  readonly low: number;
}

export function seedHashOf(seed: number | string): Key {
  return hash(seed, 0, 0);
}

/** Returns the seed of the generator that `fork(label)` would create. */
export function forkSeed(parent: Key, label: number | string): number {
  const key = hash(label, parent.high, parent.low);
  // Keep 53 bits, so that the seed is a safe integer.
  return (key.high >>> 11) * 2 ** 32 + key.low;
}

/** The splitmix increment: an odd number close to 2^32 divided by the golden ratio. */
const step = 0x9e3779b9;

/** Hashes a label into the existing 64-bit hash given by `high` and `low`. */
function hash(label: number | string, high: number, low: number): Key {
  if (typeof label === 'string') {
    let key = absorb(high, low, label.length);
    for (let at = 0; at < label.length; at++) key = absorb(key.high, key.low, label.charCodeAt(at));
    return key;
  }
  if (!Number.isSafeInteger(label)) {
    throw new RangeError(
      `A random seed or label must be a safe integer or a string, but got ${label}.`,
    );
  }
  // Numbers start from a different state than strings, so that 1 and '1' hash differently.
  const key = absorb(mix(high ^ step), mix(low), Math.floor(label / 2 ** 32) | 0);
  return absorb(key.high, key.low, label | 0);
}

function absorb(high: number, low: number, word: number): Key {
  const nextHigh = mix(high ^ word);
  return { high: nextHigh, low: mix((low + word + step) ^ nextHigh) };
}

/**
 * Expands a hashed seed into one word of generator state. `place` is the word's position, from 1.
 */
function stateWordOf(high: number, low: number, place: number): number {
  return mix(mix(low + Math.imul(2 * place, step)) ^ (high + Math.imul(2 * place + 1, step)));
}

/** The MurmurHash3 finalizer (fmix32), in which every input bit affects every output bit. */
function mix(word: number): number {
  let mixed = word ^ (word >>> 16);
  mixed = Math.imul(mixed, 0x85ebca6b);
  mixed ^= mixed >>> 13;
  mixed = Math.imul(mixed, 0xc2b2ae35);
  return (mixed ^ (mixed >>> 16)) >>> 0;
}

function rotateLeft(word: number, bits: number): number {
  return (word << bits) | (word >>> (32 - bits));
}
