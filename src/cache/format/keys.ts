/**
 * The keys of a cache, below `balsa-cache/v1/NAME/`. They are stored data (docs/formats.md).
 *
 *     e/KEY, e#HASH     an entry, or the claim of its load     ┐ records; each is paid for
 *     t/TAG, t#HASH     the token of a tag                     │ by an item of a page
 *     c/TOKEN-N         a chunk of a large value               ┘
 *     p/PAGE            a page of the directory
 *     o/PRIORITY-PAGE   the pages in the order of eviction
 *     x/TIME-PAGE       the pages in the order of expiry
 *     state             the bytes of all pages, the bound and the counters
 */
import { createHash } from 'node:crypto';
import { escapedName } from '../../feature/arguments.js';
import { isWellFormed } from '../../protocol/text.js';

/** Of all keys of all caches. */
export const featurePrefix = 'balsa-cache/';

export const rootPrefix = 'balsa-cache/v1/';

export const pageDigits = 9;
export const timeDigits = 9;
export const priorityDigits = 11;

/** In UTF-8 it has at most 600 bytes, which fit into a key beside the longest prefix. */
const plainLengthMax = 200;

const digits = [...'0123456789abcdefghijklmnopqrstuvwxyz'];
const digitPairs = digits.flatMap((high) => digits.map((low) => high + low));

export class CacheKeys {
  readonly prefix: string;
  readonly state: string;
  readonly #entries: string;

  constructor(name: string) {
    this.prefix = `${rootPrefix}${escapedName(name)}/`;
    this.state = `${this.prefix}state`;
    this.#entries = `${this.prefix}e/`;
  }

  entry(key: string): string {
    return isPlain(key) ? this.#entries + key : `${this.prefix}e#${hashOf(key)}`;
  }

  tag(tag: string): string {
    return isPlain(tag) ? `${this.prefix}t/${tag}` : `${this.prefix}t#${hashOf(tag)}`;
  }

  chunk(token: string, at: number): string {
    return `${this.prefix}c/${token}-${at}`;
  }

  page(id: number): string {
    return `${this.prefix}p/${digitsOf(id, pageDigits)}`;
  }

  byPriority(priority: number, page: number): string {
    return `${this.prefix}o/${digitsOf(priority, priorityDigits)}-${digitsOf(page, pageDigits)}`;
  }

  byExpiry(expiresAt: number, page: number): string {
    return `${this.prefix}x/${digitsOf(expiresAt, timeDigits)}-${digitsOf(page, pageDigits)}`;
  }

  /** The key without the prefix, as pages and links have it. */
  pathOf(key: string): string {
    return key.slice(this.prefix.length);
  }
}

/** Of the key of a page, or of an index. */
export function pageIn(key: string): number {
  return numberAt(key, key.length - pageDigits, pageDigits);
}

export function isEntryPath(path: string): boolean {
  return path.startsWith('e');
}

export function isChunkPath(path: string): boolean {
  return path.startsWith('c');
}

/** Whether the key of the store has this key or tag as it is, and not its hash. */
export function isPlain(text: string): boolean {
  return text.length <= plainLengthMax && isWellFormed(text);
}

/** In base 36, so that the texts sort as the numbers do. */
export function digitsOf(number: number, length: number): string {
  let text = '';
  let rest = number;
  // Each write needs five numbers, and `toString` takes twice as long.
  for (let left = length; left > 1; left -= 2) {
    const low = rest % digitPairs.length;
    text = digitPairs[low] + text;
    rest = (rest - low) / digitPairs.length;
  }
  return length % 2 === 0 ? text : digits[rest] + text;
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
