/**
 * The record that a key of `once` has in the store (docs/formats.md). The state machine writes it
 * for the embedded engine, and the client for etcd. Clients of earlier releases read it, too.
 *
 * `op.once` has the key of the record, and as its value the record of a success. If that is to have a
 * `total`, a count of `deleted` keys or the `result` of a command, it ends with that member, which is 0. The arguments are
 * `ttlMs`, the position of the codec in `codecNames`, `valueBytesMax`, and the sum of `onceNotes`.
 */
import { isRaftError } from '../base/errors.js';
import { bufferOf, bytesIn, copyBytes } from './bytes.js';
import { type Codec, codecs } from './codecs.js';
import { hashTextOf } from './expected-value.js';
import type { Outcome } from './outcome.js';
import { writeUtf8 } from './text.js';
import { type Value, valueToBytes } from './value.js';

export interface OnceRecord<Result = Value> {
  /** The method that has used the key. */
  readonly method: string;
  /** A hash of its arguments. A transaction has none. */
  readonly print?: Uint8Array;
  /** A hash of the `fingerprint` of the caller. */
  readonly fingerprint?: Uint8Array;
  readonly result: Result;
}

/** What a write other than a transaction has come to. */
export interface RecordedResult {
  readonly succeeded: boolean;
  /** What was there, if a condition did not hold. */
  readonly entries?: readonly ({ readonly value: Value } | undefined)[];
  readonly deleted?: number;
  /** The number after an increment. */
  readonly total?: number;
  /** Only if the record was written after the revision that has decided the write. */
  readonly revision?: number;
}

/** What a command of a custom machine has come to: its encoded result, or a message. */
export type RecordedCommand = readonly [index: number, code: Outcome, bytes: Uint8Array];

/** The numbers are stored: append only. */
export const codecNames = ['balsa', 'json', 'bytes'] as const;

/** What the state machine adds to the record. Without `failure`, a failed guard leaves none. */
export const onceNotes = { total: 1, deleted: 2, failure: 4 } as const;

const printBytes = 16;
const [colon, comma] = [0x3a, 0x2c];
/** No number has a longer text. */
const numberCharsMax = 32;

/** Where the parts of a print are put together, unless they are longer. */
const shortParts = Buffer.allocUnsafeSlow(2 ** 12);

/** Tells one write from another. */
export function printOf(parts: readonly (Uint8Array | number | undefined)[]): Uint8Array {
  let lengthMax = 0;
  for (const part of parts)
    lengthMax += numberCharsMax + (typeof part === 'object' ? part.length : 0);
  const bytes = lengthMax <= shortParts.length ? shortParts : Buffer.allocUnsafe(lengthMax);
  let at = 0;
  for (const part of parts) {
    const isBytes = typeof part === 'object';
    at = writeUtf8(`${isBytes ? part.length : part}`, bytes, at, lengthMax);
    bytes[at++] = isBytes ? colon : comma;
    if (!isBytes) continue;
    bytes.set(part, at);
    at += part.length;
  }
  const hash = hashTextOf(bytesIn({ bytes, start: 0, end: at }));
  const print = Buffer.allocUnsafe(printBytes);
  for (let byte = 0; byte < printBytes; byte += 1) print[byte] = hash.charCodeAt(byte);
  return print;
}

/** A record as a value that the codec accepts. So its result is kept whole under every codec. */
export function valueOfRecord(record: OnceRecord, codec: Codec, bytesMax: number): Value {
  return asValue(codecs.balsa.encode(record, bytesMax), codec);
}

function asValue(bytes: Uint8Array, codec: Codec): Value {
  return codec === codecs.json ? bufferOf(bytes).toString('base64') : bytes;
}

export function recordIn<Result = Value>(value: Value): OnceRecord<Result> {
  const bytes = typeof value === 'string' ? Buffer.from(value, 'base64') : (value as Uint8Array);
  return codecs.balsa.decode(bytes) as OnceRecord<Result>;
}

/** The bytes that are stored. Entries lose their values if these do not fit. */
export function storedRecord(
  record: OnceRecord<RecordedResult>,
  codec: Codec,
  bytesMax: number,
): Uint8Array {
  try {
    return codec.encode(valueOfRecord(record, codec, bytesMax), bytesMax);
  } catch (error) {
    const { entries = [] } = record.result;
    const hasValues = entries.some((entry) => entry?.value !== undefined);
    if (!isRaftError(error) || !hasValues) throw error;
    const bare = entries.map((entry) => entry && { ...entry, value: undefined });
    return storedRecord(
      { ...record, result: { ...record.result, entries: bare } },
      codec,
      bytesMax,
    );
  }
}

/** By method: the encoded record of its last success without a fingerprint. */
const successes = new Map<string, { readonly bytes: Buffer; readonly printAt: number }>();

/**
 * As `storedRecord`, for a result that is the same for all writes of a method. Their records differ
 * only in the print, so one encoding serves them all.
 */
export function storedSuccess(
  record: OnceRecord<RecordedResult>,
  codec: Codec,
  bytesMax: number,
): Uint8Array {
  const { method, print, fingerprint } = record;
  if (print === undefined || fingerprint) return storedRecord(record, codec, bytesMax);
  let success = successes.get(method);
  if (success === undefined) {
    const marker = Buffer.alloc(printBytes, 0xff);
    const bytes = Buffer.from(valueToBytes({ ...record, print: marker }));
    success = { bytes, printAt: bytes.indexOf(marker) };
    successes.set(method, success);
  }
  success.bytes.set(print, success.printAt);
  return codec.encode(asValue(success.bytes, codec), bytesMax);
}

/**
 * Puts a result in the place of the 0 that a stored record ends with. In MessagePack that is the last
 * byte, and no length counts it. Decoding and encoding would take longer than the rest of the write.
 */
export function endingWith(
  stored: Uint8Array,
  codec: Codec,
  end: number | RecordedCommand,
): Uint8Array {
  const isText = codec === codecs.json;
  const sent = isText ? Buffer.from(codec.decode(stored) as string, 'base64') : stored;
  // It begins with a tag.
  const encoded = valueToBytes(end);
  const bytes = Buffer.allocUnsafe(sent.length + encoded.length - 2);
  bytes.set(sent);
  copyBytes({ bytes: encoded, start: 1, end: encoded.length }, bytes, sent.length - 1);
  return isText ? codec.encode(bytes.toString('base64')) : bytes;
}

/** Release 0.3.0 records the failed check of an atomic write. That does not use up the key. */
export function leavesKeyFree({ method, result }: OnceRecord): boolean {
  return method === 'atomic' && !(result as RecordedResult).succeeded;
}
