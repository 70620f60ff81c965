/**
 * Encodes and decodes a cache _record_: the value stored at the key of an entry, a tag or a chunk
 * of a large value. A record is a text header followed by a payload:
 *
 *     field    PAGE  EXPIRY  KIND  LINKS  newline  payload
 *     length   9     9       1     JSON
 *
 * - PAGE is all `z`, except in records of key layout 1 (`old-layout.ts`). It is never read.
 * - EXPIRY is the expiry time in ms since 1970, in base 36. 0 means that the record never expires.
 * - KIND is a `RecordKind`.
 * - LINKS lists the tags and chunks that the record depends on. Most records have none.
 *
 * A record with a text payload is one string. With a binary payload it is the pair
 * `[header, bytes]`.
 */
import { plainBytesOf } from '../../../for-features.ts';
import { nowMs } from '../../shared/ambient.ts';
import { readBase36, toBase36 } from './keys.ts';
import type { Payload, ValueKind } from './payload.ts';

export type StoredRecord = string | readonly [header: string, payload: Uint8Array];

/**
 * What a record holds. A `ValueKind` marks a cached value, and the other kinds are:
 *
 * - `l`: a load lock, which occupies an entry's key while the value is being loaded
 * - `t`: the token of a tag
 * - `c`: a chunk of a large value, or the pin that protects chunks while they are written
 * - `a`: anything else, such as an access report
 */
export type RecordKind = ValueKind | 'l' | 't' | 'c' | 'a';

/** A reference to a tag. The record is valid only while the tag's key at `path` holds `token`. */
export type TagLink = readonly [path: string, token: string];

/** A record's references to other records. Stored as JSON in the header. */
export interface Links {
  readonly tags?: readonly TagLink[];
  /**
   * Set if the value is stored in chunks, whose keys contain `token`. `pages` has one number per
   * chunk. Only its length matters.
   */
  readonly chunks?: { readonly token: string; readonly pages: readonly number[] };
  /** The total stored size of the chunks. Absent in records of key layout 1. */
  readonly bytes?: number;
  /** The unique token of a load lock. Set only if the record is one. */
  readonly claim?: string;
}

export interface RecordContent {
  readonly kind: RecordKind;
  readonly expiresAt: number;
  readonly links?: Links | undefined;
  readonly payload: Payload;
}

const [pageDigits, timeDigits] = [9, 9];
const noPage = 'z'.repeat(pageDigits);
const noPageOrExpiry = noPage + toBase36(0, timeDigits);
const kindAt = pageDigits + timeDigits;
const linksAt = kindAt + 1;
const newline = 0x0a;

/** The header length of a record without links. */
export const headerBytes: number = linksAt + 1;

const noLinks: Links = {};

export function recordOf({ kind, expiresAt, links, payload }: RecordContent): StoredRecord {
  const fixed =
    (expiresAt === 0 ? noPageOrExpiry : noPage + toBase36(expiresAt, timeDigits)) + kind;
  const header = `${fixed}${links ? JSON.stringify(links) : ''}\n`;
  return typeof payload === 'string' ? header + payload : [header, plainBytesOf(payload)];
}

/**
 * Whether the record's expiry time has passed. The store also deletes expired records, but
 * etcd may still return them if balsa 0.7.0 or earlier wrote them.
 */
export function isExpired(record: StoredRecord): boolean {
  const expiresAt = expiryOf(record);
  return expiresAt > 0 && expiresAt <= nowMs();
}

/** Returns the record's expiry time in ms since 1970, or 0 if it never expires. */
export function expiryOf(record: StoredRecord): number {
  return readBase36(textOf(record), pageDigits, timeDigits);
}

export function kindOf(record: StoredRecord): RecordKind {
  return textOf(record)[kindAt] as RecordKind;
}

export function hasLinks(record: StoredRecord): boolean {
  return textOf(record).charCodeAt(linksAt) !== newline;
}

export function linksOf(record: StoredRecord): Links {
  return hasLinks(record) ? JSON.parse(headerOf(record).slice(linksAt)) : noLinks;
}

/** Whether the record is the load lock with this token. This is faster than `linksOf`. */
export function isLoadLock(record: StoredRecord, token: string): boolean {
  // A tag cannot imitate the field, because JSON escapes its quotes. A lock has no payload.
  return kindOf(record) === 'l' && textOf(record).includes(`"claim":"${token}"`);
}

export function headerOf(record: StoredRecord): string {
  return typeof record === 'string' ? record.slice(0, payloadStart(record)) : record[0];
}

export function payloadOf(record: StoredRecord): Payload {
  return typeof record === 'string' ? record.slice(payloadStart(record)) : record[1];
}

function payloadStart(text: string): number {
  return hasLinks(text) ? text.indexOf('\n', linksAt) + 1 : headerBytes;
}

function textOf(record: StoredRecord): string {
  return typeof record === 'string' ? record : record[0];
}
