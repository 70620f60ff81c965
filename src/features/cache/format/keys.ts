/**
 * The keys of a cache, below `balsa-cache/v1/NAME/`. They are stored data (docs/formats.md).
 *
 *     a/TOKEN           a report of accesses
 *     c/TOKEN-          the pin of a large value, which keeps its chunks while they are written
 *     c/TOKEN-N         a chunk of a large value
 *     e/KEY, e#HASH     an entry, or the claim of its load
 *     lease             a probe of the lease of a claim
 *     state, state-…    the ledger
 *     t/TAG, t#HASH     the token of a tag
 */
import { createHash } from 'node:crypto';
import { isWellFormed } from '../../../protocol/text.js';
import { escapedName } from '../../shared/arguments.js';

/** Of all keys of all caches. */
export const featurePrefix = 'balsa-cache/';

export const rootPrefix = 'balsa-cache/v1/';

export const accessDigits = 5;

/** In UTF-8 it has at most 600 bytes, which fit into a key beside the longest prefix. */
const plainLengthMax = 200;

export class CacheKeys {
  readonly prefix: string;
  readonly state: string;
  readonly epoch: string;
  readonly sweep: string;
  readonly taken: string;
  readonly #entries: string;

  constructor(name: string) {
    this.prefix = `${rootPrefix}${escapedName(name)}/`;
    this.state = `${this.prefix}state`;
    this.epoch = `${this.state}-epoch`;
    this.sweep = `${this.state}-sweep`;
    this.taken = `${this.state}-taken`;
    this.#entries = `${this.prefix}e/`;
  }

  entry(key: string): string {
    return isPlain(key) ? this.#entries + key : `${this.prefix}e#${hashOf(key)}`;
  }

  tag(tag: string): string {
    return this.prefix + tagPath(tag);
  }

  chunk(token: string, at: number | ''): string {
    return `${this.prefix}c/${token}-${at}`;
  }

  /** The key without the prefix, as links have it. */
  pathOf(key: string): string {
    return key.slice(this.prefix.length);
  }
}

export function tagPath(tag: string): string {
  return isPlain(tag) ? `t/${tag}` : `t#${hashOf(tag)}`;
}

/** How a report names a key: by FNV-1a. A collision only keeps an entry longer. */
export function accessOf(key: string): number {
  let hash = 0x811c9dc5;
  for (let at = 0; at < key.length; at += 1) hash = Math.imul(hash ^ key.charCodeAt(at), 0x1000193);
  return (hash >>> 0) % 36 ** accessDigits;
}

/** Whether the key of the store has this key or tag as it is, and not its hash. */
export function isPlain(text: string): boolean {
  return text.length <= plainLengthMax && isWellFormed(text);
}

/** In base 36, so that the texts sort as the numbers do. */
export function digitsOf(number: number, length: number): string {
  return number.toString(36).padStart(length, '0');
}

/** The reverse of `digitsOf`. Each hit calls it, and `parseInt` would need a substring. */
export function numberAt(text: string, start: number, length: number): number {
  let number = 0;
  for (let at = start; at < start + length; at += 1) {
    const code = text.charCodeAt(at);
    number = 36 * number + code - (code > 0x39 ? 0x57 : 0x30);
  }
  return number;
}

/** UTF-8 would make all lone surrogates equal. */
function hashOf(text: string): string {
  return createHash('sha256').update(text, 'utf16le').digest('base64url');
}
