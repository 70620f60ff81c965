/**
 * Builds the store keys of a cache, which all lie below `balsa-cache/v1/NAME/`. The layout is a
 * stored format (docs/internals/formats.md).
 *
 *     a/TOKEN           an access report: hashes of recently read keys, which guide eviction
 *     c/TOKEN-          a pin, which protects a large value's chunks while they are written
 *     c/TOKEN-N         chunk N of a value that is too large for one key
 *     e/KEY, e#HASH     an entry, or the lock that is held while its value is being loaded
 *     lease             a probe, written to test whether the lease of a load lock still exists
 *     state, state-…    the usage counters, which enforce the size limit and hold statistics
 *     t/TAG, t#HASH     a tag's current token; deleting it invalidates the tagged entries
 *
 * A TOKEN is a random id. A key or tag that is too long, or is not well-formed Unicode, is replaced
 * by its HASH. A _path_ is a key without the cache's prefix.
 */

import { createHash } from 'node:crypto';
import { isWellFormed, reservedPrefixes } from '../../../for-features.ts';
import { escapedName } from '../../shared/arguments.ts';

/** The prefix of every key of every cache, in any format version. */
export const featurePrefix: string = reservedPrefixes.cache;

export const rootPrefix: string = `${featurePrefix}v1/`;

/** The number of base-36 digits for each key hash in an access report. */
export const accessHashDigits = 5;

/**
 * The longest key or tag that is stored verbatim. In UTF-8 that is at most 600 bytes, which fits in
 * a store key even after the longest prefix.
 */
const plainLengthMax = 200;

export class CacheKeys {
  readonly prefix: string;
  readonly state: string;
  readonly epoch: string;
  readonly eviction: string;
  readonly taken: string;
  readonly #entries: string;
  readonly #prefixHash: number;

  constructor(name: string) {
    this.prefix = `${rootPrefix}${escapedName(name)}/`;
    this.state = `${this.prefix}state`;
    this.epoch = `${this.state}-epoch`;
    this.eviction = `${this.state}-sweep`;
    this.taken = `${this.state}-taken`;
    this.#entries = `${this.prefix}e/`;
    this.#prefixHash = shortHashOf(this.prefix);
  }

  entry(key: string): string {
    return isPlain(key) ? this.#entries + key : `${this.prefix}e#${hashOf(key)}`;
  }

  tag(tag: string): string {
    return this.prefix + tagPath(tag);
  }

  /** Returns the key of a chunk. With `''` as the index, returns the key of the value's pin. */
  chunk(token: string, at: number | ''): string {
    return `${this.prefix}c/${token}-${at}`;
  }

  /**
   * Returns the hash that identifies one of the cache's store keys in an access report. A collision
   * only keeps an entry in the cache longer.
   */
  accessHash(key: string): number {
    // This is `36 ** accessHashDigits`. V8 uses integer division only for a literal.
    return (shortHashOf(key, this.prefix.length, this.#prefixHash) >>> 0) % 60_466_176;
  }

  /** Returns the first letter of a key's path, which tells its kind: `e` for an entry, and so on. */
  letterOf(key: string): string | undefined {
    return key[this.prefix.length];
  }

  /** Strips the cache's prefix from a key. Records refer to tags in this form. */
  pathOf(key: string): string {
    return key.slice(this.prefix.length);
  }
}

export function tagPath(tag: string): string {
  return isPlain(tag) ? `t/${tag}` : `t#${hashOf(tag)}`;
}

/**
 * Returns the FNV-1a hash of a text. To skip a prefix whose hash is known, pass its length as
 * `start` and its hash as `hashOfStart`.
 */
export function shortHashOf(text: string, start = 0, hashOfStart: number = 0x811c9dc5 | 0): number {
  let hash = hashOfStart;
  for (let at = start; at < text.length; at += 1)
    hash = Math.imul(hash ^ text.charCodeAt(at), 0x1000193);
  return hash;
}

/** Whether a cache key or tag appears verbatim in its store key, rather than as a hash. */
export function isPlain(text: string): boolean {
  return text.length <= plainLengthMax && isWellFormed(text);
}

/** Formats a number in base 36 with a fixed width, so that the strings sort in numeric order. */
export function toBase36(number: number, length: number): string {
  return number.toString(36).padStart(length, '0');
}

/**
 * Parses a number written by `toBase36`. This runs on every hit, so it avoids the substring that
 * `parseInt` would need.
 */
export function readBase36(text: string, start: number, length: number): number {
  let number = 0;
  for (let at = start; at < start + length; at += 1) {
    const code = text.charCodeAt(at);
    number = 36 * number + code - (code > 0x39 ? 0x57 : 0x30);
  }
  return number;
}

/** Hashes the text as UTF-16, because UTF-8 would make all lone surrogates equal. */
function hashOf(text: string): string {
  return createHash('sha256').update(text, 'utf16le').digest('base64url');
}
