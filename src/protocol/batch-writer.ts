/**
 * Writes a batch of commands straight into the memory that it is sent from.
 *
 * A command is written whole or not at all. If it does not fit, its method returns false; if it is
 * refused, the method throws. The batch stays as it was in both cases.
 */
import { isUint8Array } from 'node:util/types';
import { RaftError } from '../base/errors.js';
import { checkOption, invalidOption, invalidValue, whole } from '../base/options/options.js';
import { viewOf } from './bytes.js';
import {
  type BatchStamp,
  batchField,
  batchHeaderBytes,
  commandFlag,
  op,
  roundUp,
  stampBatch,
} from './command.js';
import { type ExpectedValue, hashOf } from './expected-value.js';
import { isWellFormed, leastByteLength, writeUtf8 } from './text.js';
import { EncodedValue, encodeValue, type Value, valueByteLength, valueToBytes } from './value.js';

/** No key may be longer than the layout can hold. */
const keyBytes = whole({ min: 1, max: 0xffff, default: 1024 });
const valueBytes = whole({ min: 1, max: 0x7fff_ffff, default: 2 ** 20 });

/** Bytes before the key of a command, without arguments and with them. */
const headBytes = 8;
const longHeadBytes = 12;

export interface BatchLimits {
  /** Bytes of a key in UTF-8, 1 to 65,535. Default 1,024. */
  readonly keyBytesMax?: number;
  /** Bytes of an encoded value, whole number > 0. Default 1 MiB. */
  readonly valueBytesMax?: number;
  /** Bytes of the largest batch that the writer is given. Default: no limit. */
  readonly batchBytesMax?: number;
}

/** Bytes, or a text that stands for them. */
export type KeyText = string | Uint8Array;

/** Keys from `start` up to and without `end`; without an `end`, up to the last key. */
export interface KeySpan {
  readonly start: Uint8Array;
  readonly end: Uint8Array | undefined;
}

/** `undefined` stands for a key that is not there. */
export interface CasOptions {
  /** The value to find there. docs/guide/values.md says what is equal. */
  readonly expected: Value;
  /** The new value; `undefined` deletes the key. */
  readonly value: Value;
  /** Whether `expected` has the codec `balsa`. Default: unless it is an `EncodedValue`. */
  readonly isOfBalsa?: boolean;
}

/** An encoded value that a key must have. */
type Expected = Omit<ExpectedValue, 'isHash'>;

const noBytes = new Uint8Array(0);
const hashBytes = 32;
/** Up to this length a loop is faster than a call into the runtime. */
const loopBytesMax = 24;

export class BatchWriter {
  readonly keyBytesMax: number;
  readonly valueBytesMax: number;
  readonly #batchBytesMax: number;

  #bytes: Buffer = Buffer.alloc(0);
  #view: DataView = viewOf(this.#bytes);
  #start = 0;
  /** Where the next command begins. Invariant: start + header <= at <= end. */
  #at = 0;
  /** A multiple of 8 after the start, so that padding always fits. */
  #end = 0;
  #count = 0;

  constructor({ keyBytesMax, valueBytesMax, batchBytesMax = Infinity }: BatchLimits = {}) {
    this.#batchBytesMax = batchBytesMax;
    this.keyBytesMax = checkOption(keyBytes, 'keyBytesMax', keyBytesMax);
    this.valueBytesMax = checkOption(valueBytes, 'valueBytesMax', valueBytesMax);
  }

  /** Commands written since `reset`. */
  get count(): number {
    return this.#count;
  }

  /** Length of the batch if it ended here. */
  get byteLength(): number {
    return roundUp(this.#at - this.#start, 8);
  }

  /** Begins an empty batch at `start`. It ends before `end`, and a header must fit. */
  reset(bytes: Buffer, start = 0, end: number = bytes.length): void {
    if (start < 0 || end > bytes.length || end - start < batchHeaderBytes) {
      throw new RaftError('RAFT_BROKEN_INVARIANT', `no batch fits from ${start} to ${end}`);
    }
    if (bytes !== this.#bytes) {
      this.#bytes = bytes;
      this.#view = viewOf(bytes);
    }
    this.#start = start;
    this.#at = start + batchHeaderBytes;
    this.#end = end - ((end - start) % 8);
    this.#count = 0;
  }

  /**
   * Adds a `set`; false if it does not fit. `args` are those of `op.set`.
   *
   * Throws `RAFT_KEY_TOO_LONG`, `RAFT_INVALID_OPTION` (a key that is not well-formed, or
   * neither a string nor bytes), `RAFT_VALUE_TOO_LARGE` or `RAFT_VALUE_NOT_CLONEABLE`.
   */
  set(key: KeyText, value: Value, args?: readonly number[]): boolean {
    if (value === undefined) {
      throw invalidValue('value', value, 'a value; `delete` removes a key');
    }
    return this.add(op.set, key, value, args);
  }

  /** Adds a compare-and-set; false if it does not fit. Throws as `set` does. */
  cas(key: KeyText, { expected, value, isOfBalsa }: CasOptions): boolean {
    const keyEnd = this.#writeKey(key, this.#at + longHeadBytes);
    const valueEnd = this.#writeValue(value, keyEnd);
    let argumentsEnd = this.#writeValue(expected, valueEnd);
    let flags = value === undefined ? commandFlag.deletes : 0;
    if (expected === undefined) flags |= commandFlag.expectsAbsent;
    else if (isOfBalsa ?? EncodedValue.bytesOf(expected) === undefined)
      flags |= commandFlag.isOfBalsa;
    if (argumentsEnd < 0 && valueEnd >= 0) {
      const bytes = valueToBytes(expected, this.valueBytesMax);
      const aloneBytes = batchHeaderBytes + valueEnd - this.#at + bytes.length;
      if (roundUp(aloneBytes, 8) > this.#batchBytesMax) {
        argumentsEnd = this.#writeBytes(hashOf(bytes), valueEnd);
        flags |= commandFlag.expectsHash;
      }
    }
    return this.#complete(
      op.cas,
      flags | commandFlag.hasArguments,
      key,
      keyEnd,
      valueEnd,
      argumentsEnd,
    );
  }

  /**
   * Adds the guard of a commit that a key has a value. If the commit would not fit into a batch
   * with its `commitBytes`, the hash of the value stands for it.
   */
  checkValue(key: KeyText, expected: Expected | undefined, commitBytes: number): boolean {
    const keyEnd = this.#writeKey(key, this.#at + longHeadBytes);
    const { bytes = noBytes, isOfBalsa } = expected ?? {};
    const isHash = bytes.length > hashBytes && commitBytes > this.#batchBytesMax;
    const flags =
      commandFlag.hasArguments |
      (expected ? 0 : commandFlag.expectsAbsent) |
      (isOfBalsa ? commandFlag.isOfBalsa : 0) |
      (isHash ? commandFlag.expectsHash : 0);
    const end = this.#writeBytes(isHash ? hashOf(bytes) : bytes, keyEnd);
    return this.#complete(op.checkValue, flags, key, keyEnd, keyEnd, end);
  }

  /** Adds all commands that `write` adds, or none of them. */
  together(write: (writer: BatchWriter) => boolean): boolean {
    const at = this.#at;
    const count = this.#count;
    let isWhole = false;
    try {
      isWhole = write(this);
      return isWhole;
    } finally {
      if (!isWhole) {
        this.#at = at;
        this.#count = count;
      }
    }
  }

  /** Adds a command with a key. `undefined` stands for no value. */
  add(code: number, key: KeyText, value?: Value, args?: readonly number[]): boolean {
    const keyStart = this.#at + (args === undefined ? headBytes : longHeadBytes);
    const keyEnd = this.#writeKey(key, keyStart);
    const valueEnd = this.#writeValue(value, keyEnd);
    if (args === undefined) return this.#complete(code, 0, key, keyEnd, valueEnd, valueEnd);
    const argumentsEnd = this.#writeNumbers(args, valueEnd);
    return this.#complete(code, commandFlag.hasArguments, key, keyEnd, valueEnd, argumentsEnd);
  }

  /** The same for a key and a value that are encoded, and within their limits. */
  addBytes(code: number, key: Uint8Array, value: Uint8Array, args?: readonly number[]): boolean {
    const keyEnd = this.#writeBytes(key, this.#at + (args ? longHeadBytes : headBytes));
    const valueEnd = this.#writeBytes(value, keyEnd);
    const end = args ? this.#writeNumbers(args, valueEnd) : valueEnd;
    return this.#complete(code, args ? commandFlag.hasArguments : 0, key, keyEnd, valueEnd, end);
  }

  /** Adds a command for a span of keys. */
  addSpan(code: number, { start, end }: KeySpan, args: readonly number[] = [], flags = 0): boolean {
    const keyEnd = this.#writeBytes(start, this.#at + longHeadBytes);
    const valueEnd = end === undefined ? keyEnd : this.#writeBytes(end, keyEnd);
    const argumentsEnd = this.#writeNumbers(args, valueEnd);
    const all = flags | commandFlag.hasArguments | (end === undefined ? commandFlag.isOpen : 0);
    return this.#complete(code, all, start, keyEnd, valueEnd, argumentsEnd);
  }

  /** Writes the header and returns the offset after the batch, which may be stamped again later. */
  finish(stamp: BatchStamp): number {
    const end = this.#start + this.byteLength;
    if (this.#at < end) this.#view.setUint32(this.#at, 0);
    this.#view.setUint32(this.#start + batchField.byteLength, end - this.#start, true);
    this.#view.setUint32(this.#start + batchField.count, this.#count, true);
    stampBatch(this.#view, this.#start, stamp);
    return end;
  }

  /** Ends a command; false if a part of it did not fit. Its offset is negative then. */
  #complete(
    code: number,
    flags: number,
    key: KeyText,
    keyEnd: number,
    valueEnd: number,
    argumentsEnd: number,
  ): boolean {
    if (argumentsEnd < 0) return false;
    const hasArguments = (flags & commandFlag.hasArguments) !== 0;
    const keyBytes = keyEnd - this.#at - (hasArguments ? longHeadBytes : headBytes);
    const isAscii = typeof key === 'string' && keyBytes === key.length;
    const all = isAscii ? flags | commandFlag.asciiKey : flags;
    this.#view.setUint32(this.#at, code | (all << 8) | (keyBytes << 16), true);
    this.#view.setUint32(this.#at + 4, valueEnd - keyEnd, true);
    if (hasArguments) this.#view.setUint32(this.#at + 8, argumentsEnd - valueEnd, true);
    const next = this.#at + roundUp(argumentsEnd - this.#at, 4);
    for (let i = argumentsEnd; i < next; i++) this.#bytes[i] = 0;
    this.#at = next;
    this.#count++;
    return true;
  }

  // Each of these returns the offset after what it wrote. It returns -1 if that did not fit, or if
  // the part before did not.

  #writeKey(key: KeyText, at: number): number {
    if (typeof key !== 'string') {
      if (!isUint8Array(key)) throw invalidValue('key', key, 'a string or bytes');
      if (key.length > this.keyBytesMax) throw this.#keyTooLong(key.length);
      return this.#writeBytes(key, at);
    }
    if (key.length > this.keyBytesMax) throw this.#keyTooLong(leastByteLength(key));
    const keyEnd = writeUtf8(key, this.#bytes, at, this.#end);
    if (keyEnd - at === key.length) return keyEnd;
    if (!isWellFormed(key)) {
      const found = `is ${JSON.stringify(key)}, with half a character`;
      throw invalidOption('key', found, 'a well-formed string');
    }
    if (keyEnd - at > this.keyBytesMax) throw this.#keyTooLong(keyEnd - at);
    return keyEnd;
  }

  #writeBytes(bytes: Uint8Array, at: number): number {
    if (at < 0 || at + bytes.length > this.#end) return -1;
    const target = this.#bytes;
    if (bytes.length > loopBytesMax) target.set(bytes, at);
    else
      for (let from = 0; from < bytes.length; from += 1) target[at + from] = bytes[from] as number;
    return at + bytes.length;
  }

  #writeNumbers(numbers: readonly number[], at: number): number {
    const end = at + 8 * numbers.length;
    if (at < 0 || end > this.#end) return -1;
    for (let position = 0; position < numbers.length; position++) {
      this.#view.setFloat64(at + 8 * position, numbers[position] ?? 0, true);
    }
    return end;
  }

  #writeValue(value: Value, at: number): number {
    if (at < 0 || value === undefined) return at;
    const end = Math.min(this.#end, at + this.valueBytesMax);
    const valueEnd = encodeValue(value, this.#bytes, at, end, this.valueBytesMax);
    // This throws if more room would not help.
    if (valueEnd < 0) valueByteLength(value, this.valueBytesMax);
    return valueEnd;
  }

  #keyTooLong(byteLength: number): RaftError {
    return new RaftError(
      'RAFT_KEY_TOO_LONG',
      `a key of ${byteLength} bytes; at most ${this.keyBytesMax} are allowed`,
      { details: { outcome: 'rejected', byteLength, keyBytesMax: this.keyBytesMax } },
    );
  }
}
