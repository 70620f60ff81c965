/**
 * What the key of an entry, a tag or a chunk holds: a header, and a payload after it.
 *
 *     PAGE  EXPIRY  KIND  LINKS  newline  payload
 *     9     9       1     JSON
 *
 * Only version 1 has pages (`version-1.ts`). An expiry of 0 means none. Most records have no
 * links. A payload of bytes is the second element of a pair, whose first one is the header.
 */
import { nowMs } from '../../shared/ambient.js';
import { digitsOf, numberAt } from './keys.js';
import type { Payload, ValueKind } from './payload.js';

export type StoredRecord = string | readonly [header: string, payload: Uint8Array];

/** Beside those of values, `l`: the claim of a load. `t`: a tag. `c`: a chunk or a pin. `a`: any other. */
export type RecordKind = ValueKind | 'l' | 't' | 'c' | 'a';

/** The record is valid while the tag at this path has this token. */
export type TagLink = readonly [path: string, token: string];

/** The other records that a record needs. */
export interface Links {
  readonly tags?: readonly TagLink[];
  /** The value is in chunks with this token. `pages` has a number for each chunk. */
  readonly chunks?: { readonly token: string; readonly pages: readonly number[] };
  /** What the chunks cost together. Version 1 does not tell. */
  readonly bytes?: number;
  /** Names a claim. */
  readonly claim?: string;
}

export interface Content {
  readonly kind: RecordKind;
  readonly expiresAt: number;
  readonly links?: Links | undefined;
  readonly payload: Payload;
}

const [pageDigits, timeDigits] = [9, 9];
const noPage = 'z'.repeat(pageDigits);
const kindAt = pageDigits + timeDigits;
const linksAt = kindAt + 1;
const newline = 0x0a;

/** Of a record without links. */
export const headerBytes: number = linksAt + 1;

const noLinks: Links = {};

export function recordOf({ kind, expiresAt, links, payload }: Content): StoredRecord {
  const fixed = noPage + digitsOf(expiresAt, timeDigits) + kind;
  const header = `${fixed}${links ? JSON.stringify(links) : ''}\n`;
  return typeof payload === 'string' ? header + payload : [header, payload];
}

/** The store deletes the record, too. But etcd does that late, and `peek` may still show it. */
export function isExpired(record: StoredRecord): boolean {
  const expiresAt = numberAt(textOf(record), pageDigits, timeDigits);
  return expiresAt > 0 && expiresAt <= nowMs();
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
