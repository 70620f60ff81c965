/**
 * Encodes and decodes idempotency records. A write with the `once` option stores a record under its
 * idempotency key, so that a retry can return the original result instead of being applied again.
 * With the embedded cluster the state machine writes the record, and with etcd the client does.
 * Clients of earlier releases also read this format (docs/internals/formats.md).
 *
 * The `op.once` command has the record's key as its key, and the pre-encoded record for a
 * successful write as its value. If the record needs a result that is known only when the write is
 * applied (`total`, `deleted`, or a custom command's `result`), that field comes last and is 0
 * until the state machine fills it in (`spliceResult`). The command's arguments are `ttlMs`, the
 * codec's index in `codecNames`, `valueBytesMax`, and a bit mask of `onceFlags`.
 */
import { isRaftError } from '../base/errors.ts';
import { bufferOf, bytesIn, copyBytes, plainBytesOf } from './bytes.ts';
import { type Codec, codecs } from './codecs.ts';
import { type EncodingRules, format7Rules, userRules } from './encoding/rules.ts';
import { hashTextOf } from './expected-value.ts';
import type { Outcome } from './outcome.ts';
import { writeUtf8 } from './text.ts';
import { type Value, valueToBytes } from './value.ts';

export interface OnceRecord<Result = Value> {
  /** The name of the store method that used the idempotency key. */
  readonly method: string;
  /**
   * A hash of the method's arguments, which detects reuse of the key for a different write. Absent
   * for a transaction.
   */
  readonly print?: Uint8Array;
  /** Replaces `print` for an atomic write since data format 8 (`api/writes/write-hashes.ts`). */
  readonly parts?: Uint8Array;
  /** A hash of the `fingerprint` that the caller supplied. */
  readonly fingerprint?: Uint8Array;
  readonly result: Result;
}

/** The recorded result of a write other than a transaction. */
export interface RecordedResult {
  readonly succeeded: boolean;
  /** The entries that were found, if a condition failed. */
  readonly entries?: readonly ({ readonly value: Value } | undefined)[];
  readonly deleted?: number;
  /** The new number after an increment. */
  readonly total?: number;
  /**
   * The revision that decided the write. Present only if the record was written at a later
   * revision.
   */
  readonly revision?: number;
}

/**
 * The recorded result of a custom state machine command. `bytes` is the encoded result or an error
 * message.
 */
export type RecordedCommand = readonly [index: number, code: Outcome, bytes: Uint8Array];

/** The codecs by index. The indexes are persisted, so only append to this list. */
export const codecNames = ['balsa', 'json', 'bytes'] as const;

/**
 * Flags that say what the state machine adds to the record. Without `failure`, a failed guard
 * stores no record.
 */
export const onceFlags = { total: 1, deleted: 2, failure: 4 } as const;

const printBytes = 16;
const [colon, comma] = [0x3a, 0x2c];
/** An upper bound for the length of a number as text. */
const numberCharsMax = 32;

/** A reusable buffer for the input of `argumentsHashOf`. Longer inputs get their own buffer. */
const shortParts = Buffer.allocUnsafeSlow(2 ** 12);

/**
 * Hashes the arguments of a write, for the `print` field. Returns the first 16 bytes of a SHA-256
 * hash.
 */
export function argumentsHashOf(parts: readonly (Uint8Array | number | undefined)[]): Uint8Array {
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
  const print = new Uint8Array(printBytes);
  for (let byte = 0; byte < printBytes; byte += 1) print[byte] = hash.charCodeAt(byte);
  return print;
}

/**
 * Converts a record to a value that the store's codec accepts. The record itself is always in the
 * `balsa` encoding (as base64 under `json`), so its result is preserved exactly under every codec.
 */
export function valueOfRecord(
  record: OnceRecord,
  codec: Codec,
  bytesMax: number,
  rules: EncodingRules = userRules,
): Value {
  return asValue(valueToBytes(record, bytesMax, rules), codec);
}

function asValue(bytes: Uint8Array, codec: Codec): Value {
  return codec === codecs.json ? bufferOf(bytes).toString('base64') : plainBytesOf(bytes);
}

/** Decodes a record. The inverse of `valueOfRecord`. */
export function recordIn<Result = Value>(value: Value): OnceRecord<Result> {
  const bytes = typeof value === 'string' ? Buffer.from(value, 'base64') : (value as Uint8Array);
  return codecs.balsa.decode(bytes) as OnceRecord<Result>;
}

/**
 * Encodes a record for storage. If it exceeds `bytesMax`, the values of its `entries` are dropped.
 */
export function storedRecord(
  record: OnceRecord<RecordedResult>,
  codec: Codec,
  bytesMax: number,
  rules: EncodingRules = userRules,
): Uint8Array {
  try {
    return codec.encode(valueOfRecord(record, codec, bytesMax, rules), bytesMax);
  } catch (error) {
    const { entries = [] } = record.result;
    const hasValues = entries.some((entry) => entry?.value !== undefined);
    if (!isRaftError(error) || !hasValues) throw error;
    const bare = entries.map((entry) => entry && { ...entry, value: undefined });
    return storedRecord(
      { ...record, result: { ...record.result, entries: bare } },
      codec,
      bytesMax,
      rules,
    );
  }
}

/**
 * For each method, the encoded success record without a fingerprint, and the offset of its hash.
 */
const successes = new Map<string, { readonly bytes: Buffer; readonly printAt: number }>();

/**
 * A faster `storedRecord` for a result that is the same for every call of a method. Such records
 * differ only in `print` or `parts`, so a cached encoding is patched instead of encoding each one.
 */
export function storedSuccess(
  record: OnceRecord<RecordedResult>,
  codec: Codec,
  bytesMax: number,
): Uint8Array {
  const { method, parts, print = parts, fingerprint } = record;
  if (print === undefined || fingerprint) return storedRecord(record, codec, bytesMax);
  let success = successes.get(method);
  if (success === undefined) {
    const marker = Buffer.alloc(printBytes, 0xff);
    const name = parts ? 'parts' : 'print';
    const bytes = Buffer.from(valueToBytes({ ...record, [name]: plainBytesOf(marker) }));
    success = { bytes, printAt: bytes.indexOf(marker) };
    successes.set(method, success);
  }
  success.bytes.set(print, success.printAt);
  return codec.encode(asValue(success.bytes, codec), bytesMax);
}

/**
 * Replaces the placeholder 0 at the end of an encoded record with the actual result. In
 * MessagePack, that 0 is the last byte and no length field includes it, so the result can simply be
 * spliced in. Decoding and re-encoding would take longer than the rest of the write.
 */
export function spliceResult(
  stored: Uint8Array,
  codec: Codec,
  end: number | RecordedCommand,
): Uint8Array {
  const isText = codec === codecs.json;
  const sent = isText ? Buffer.from(codec.decode(stored) as string, 'base64') : stored;
  // The encoded result begins with a tag byte, which is not copied.
  const encoded = valueToBytes(end, Infinity, format7Rules);
  const bytes = Buffer.allocUnsafe(sent.length + encoded.length - 2);
  bytes.set(sent);
  copyBytes({ bytes: encoded, start: 1, end: encoded.length }, bytes, sent.length - 1);
  return isText ? codec.encode(bytes.toString('base64')) : bytes;
}

/**
 * Whether a record leaves its idempotency key unused. Release 0.3.0 stores a record when the check
 * of an atomic write fails, and such a record does not count.
 */
export function leavesKeyFree({ method, result }: OnceRecord): boolean {
  return method === 'atomic' && !(result as RecordedResult).succeeded;
}
