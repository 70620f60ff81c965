/**
 * Encodes a batch of commands directly into the buffer from which it will be sent. See `command.ts`
 * for the layout.
 *
 * Call `reset` with a buffer, add commands, and call `finish` to write the header. Adding a command
 * is all or nothing: the method returns false if the command does not fit, and throws if it is
 * invalid. In both cases the batch is unchanged.
 */
import { isUint8Array } from 'node:util/types';
import { bugError, RaftError } from '../base/errors.ts';
import { checkOption, integer, invalidValue, optionError } from '../base/options/options.ts';
import { viewOf } from './bytes.ts';
import {
  appendIdentity,
  type BatchStamp,
  batchField,
  batchHeaderBytes,
  commandFlag,
  op,
  roundUp,
  stampBatch,
} from './command.ts';
import { isFormat8Tag, withoutBufferMarks } from './encoding/tags.ts';
import { undefinedValue } from './encoding/value-errors.ts';
import { type ExpectedValue, hashOf } from './expected-value.ts';
import { isWellFormed, leastByteLength, writeUtf8 } from './text.ts';
import { EncodedValue, encodeValue, type Value, valueByteLength, valueToBytes } from './value.ts';

/** The key length is a u16 in the layout, which caps the configurable limit. */
const keyBytes = integer({ min: 1, max: 0xffff, default: 1024 });
const valueBytes = integer({ min: 1, max: 0x7fff_ffff, default: 2 ** 20 });

/** The size of a command's header, without and with arguments. */
const headBytes = 8;
const longHeadBytes = 12;

export interface BatchLimits {
  /** The maximum key length in UTF-8 bytes, 1 to 65,535. Default 1,024. */
  readonly keyBytesMax?: number;
  /** The maximum length of an encoded value in bytes, integer > 0. Default 1 MiB. */
  readonly valueBytesMax?: number;
  /** The size of the largest buffer that the writer will be given. Default: no limit. */
  readonly batchBytesMax?: number;
}

/** A key, as bytes or as a string that is encoded in UTF-8. */
export type KeyText = string | Uint8Array;

/**
 * The range of keys from `start` (inclusive) to `end` (exclusive). Without `end`, the range has no
 * upper bound.
 */
export interface KeySpan {
  readonly start: Uint8Array;
  readonly end: Uint8Array | undefined;
}

/** The operands of a compare-and-swap. `undefined` represents a missing key. */
export interface CasOptions {
  /** The value that the key must have. See docs/guide/keys.md for the equality rules. */
  readonly expected: Value;
  /** The new value; `undefined` deletes the key. */
  readonly value: Value;
  /** Whether `expected` uses the `balsa` codec. Default: true unless it is an `EncodedValue`. */
  readonly isOfBalsa?: boolean;
}

/** An encoded value that a key must have. */
type Expected = Omit<ExpectedValue, 'isHash'>;

const noBytes = new Uint8Array(0);
const hashBytes = 32;
/** Up to this length, copying in a loop is faster than a native call. */
const loopBytesMax = 24;

export class BatchWriter {
  readonly keyBytesMax: number;
  readonly valueBytesMax: number;
  readonly #batchBytesMax: number;
  readonly #checkFormat8: ((code: number, value: Uint8Array) => void) | undefined;

  #bytes: Buffer = Buffer.alloc(0);
  #view: DataView = viewOf(this.#bytes);
  #start = 0;
  /** The offset of the next command. Invariant: start + header <= at <= end. */
  #at = 0;
  /**
   * The end of the usable space. It is a multiple of 8 bytes from the start, so padding always
   * fits.
   */
  #end = 0;
  #count = 0;

  /**
   * `checkFormat8` is called with the opcode and value of each command whose value begins with a tag of data
   * format 8, and may reject the command by throwing.
   */
  constructor(
    { keyBytesMax, valueBytesMax, batchBytesMax = Infinity }: BatchLimits = {},
    checkFormat8?: (code: number, value: Uint8Array) => void,
  ) {
    this.#checkFormat8 = checkFormat8;
    this.#batchBytesMax = batchBytesMax;
    this.keyBytesMax = checkOption(keyBytes, 'keyBytesMax', keyBytesMax);
    this.valueBytesMax = checkOption(valueBytes, 'valueBytesMax', valueBytesMax);
  }

  /** The number of commands written since `reset`. */
  get count(): number {
    return this.#count;
  }

  /** The length that the batch would have if it were finished now. */
  get byteLength(): number {
    return roundUp(this.#at - this.#start, 8);
  }

  /**
   * Starts an empty batch in the range from `start` to `end`, which must be large enough for a
   * header.
   */
  reset(bytes: Buffer, start = 0, end: number = bytes.length): void {
    if (start < 0 || end > bytes.length || end - start < batchHeaderBytes) {
      throw bugError(
        `The byte range ${start} to ${end} of the buffer cannot hold a batch of commands.`,
      );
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
   * Adds a `set` command, or returns false if it does not fit. `args` are the arguments of
   * `op.set`.
   *
   * Throws `RAFT_KEY_TOO_LONG`, `RAFT_INVALID_OPTION` (for a key that is not well-formed, or is
   * neither a string nor bytes), `RAFT_VALUE_TOO_LARGE` or `RAFT_VALUE_NOT_CLONEABLE`.
   */
  set(key: KeyText, value: Value, args?: readonly number[]): boolean {
    if (value === undefined) throw undefinedValue();
    return this.add(op.set, key, value, args);
  }

  /**
   * Adds a compare-and-swap command, or returns false if it does not fit. If the command would not
   * fit even in an empty batch, the expected value is replaced with its hash. Throws the same
   * errors as `set`.
   */
  cas(key: KeyText, { expected, value, isOfBalsa }: CasOptions): boolean {
    const keyEnd = this.#writeKey(key, this.#at + longHeadBytes);
    const valueEnd = this.#writeValue(value, keyEnd);
    let argumentsEnd = this.#writeValue(expected, valueEnd);
    let flags = value === undefined ? commandFlag.deletes : 0;
    if (expected === undefined) flags |= commandFlag.expectsAbsent;
    else if (isOfBalsa ?? EncodedValue.bytesOf(expected) === undefined)
      flags |= commandFlag.isOfBalsa;
    const hasTag = (flags & commandFlag.isOfBalsa) !== 0;
    if (hasTag && argumentsEnd > valueEnd && isFormat8Tag(this.#bytes[valueEnd])) {
      const written = this.#bytes.subarray(valueEnd, argumentsEnd);
      argumentsEnd = this.#writeBytes(withoutBufferMarks(written), valueEnd);
    }
    if (argumentsEnd < 0 && valueEnd >= 0) {
      const encoded = valueToBytes(expected, this.valueBytesMax);
      const bytes = hasTag ? withoutBufferMarks(encoded) : encoded;
      const aloneBytes = batchHeaderBytes + valueEnd - this.#at + encoded.length;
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
   * Adds a guard to an atomic commit, requiring that a key has the expected value. `commitBytes` is
   * the size of the whole commit. If that exceeds the batch size limit, the value's hash is sent
   * instead of the value.
   */
  checkValue(key: KeyText, expected: Expected | undefined, commitBytes: number): boolean {
    const keyEnd = this.#writeKey(key, this.#at + longHeadBytes);
    const { bytes: encoded = noBytes, isOfBalsa } = expected ?? {};
    const bytes = isOfBalsa ? withoutBufferMarks(encoded) : encoded;
    const isHash = bytes.length > hashBytes && commitBytes > this.#batchBytesMax;
    const flags =
      commandFlag.hasArguments |
      (expected ? 0 : commandFlag.expectsAbsent) |
      (isOfBalsa ? commandFlag.isOfBalsa : 0) |
      (isHash ? commandFlag.expectsHash : 0);
    const end = this.#writeBytes(isHash ? hashOf(bytes) : bytes, keyEnd);
    return this.#complete(op.checkValue, flags, key, keyEnd, keyEnd, end);
  }

  /**
   * Runs `write` to add several commands, and removes all of them again if it returns false or
   * throws.
   */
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

  /**
   * Adds a command with the opcode `code`. A `value` of `undefined` means that the command has no
   * value.
   */
  add(code: number, key: KeyText, value?: Value, args?: readonly number[]): boolean {
    const keyStart = this.#at + (args === undefined ? headBytes : longHeadBytes);
    const keyEnd = this.#writeKey(key, keyStart);
    const valueEnd = this.#writeValue(value, keyEnd);
    if (args === undefined) return this.#complete(code, 0, key, keyEnd, valueEnd, valueEnd);
    const argumentsEnd = this.#writeNumbers(args, valueEnd);
    return this.#complete(code, commandFlag.hasArguments, key, keyEnd, valueEnd, argumentsEnd);
  }

  /**
   * Like `add`, for a key and a value that are already encoded and known to be within their limits.
   */
  addBytes(code: number, key: Uint8Array, value: Uint8Array, args?: readonly number[]): boolean {
    const keyEnd = this.#writeBytes(key, this.#at + (args ? longHeadBytes : headBytes));
    const valueEnd = this.#writeBytes(value, keyEnd);
    const end = args ? this.#writeNumbers(args, valueEnd) : valueEnd;
    return this.#complete(code, args ? commandFlag.hasArguments : 0, key, keyEnd, valueEnd, end);
  }

  /** Adds a command that operates on a range of keys. */
  addSpan(code: number, { start, end }: KeySpan, args: readonly number[] = [], flags = 0): boolean {
    const keyEnd = this.#writeBytes(start, this.#at + longHeadBytes);
    const valueEnd = end === undefined ? keyEnd : this.#writeBytes(end, keyEnd);
    const argumentsEnd = this.#writeNumbers(args, valueEnd);
    const all = flags | commandFlag.hasArguments | (end === undefined ? commandFlag.isOpen : 0);
    return this.#complete(code, all, start, keyEnd, valueEnd, argumentsEnd);
  }

  /**
   * Writes the batch header and returns the offset just past the batch. The header can be rewritten
   * later with `stampBatch`.
   */
  finish(stamp: BatchStamp, identity?: Uint8Array): number {
    let end = this.#start + this.byteLength;
    if (this.#at < end) this.#view.setUint32(this.#at, 0);
    if (identity) end = appendIdentity(this.#bytes, this.#start, end, identity);
    this.#view.setUint32(this.#start + batchField.byteLength, end - this.#start, true);
    this.#view.setUint32(this.#start + batchField.count, this.#count, true);
    stampBatch(this.#view, this.#start, stamp);
    return end;
  }

  /**
   * Writes a command's header and padding. Returns false if any part did not fit, which a negative
   * end offset indicates.
   */
  #complete(
    code: number,
    flags: number,
    key: KeyText,
    keyEnd: number,
    valueEnd: number,
    argumentsEnd: number,
  ): boolean {
    if (argumentsEnd < 0) return false;
    if (valueEnd > keyEnd && isFormat8Tag(this.#bytes[keyEnd]))
      this.#checkFormat8?.(code, this.#bytes.subarray(keyEnd, valueEnd));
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

  // Each of the following methods returns the offset just past what it wrote, or -1 if that part or
  // an earlier one did not fit.

  #writeKey(key: KeyText, at: number): number {
    if (typeof key !== 'string') {
      if (!isUint8Array(key)) throw invalidValue('key', key, 'a string or a Uint8Array');
      if (key.length > this.keyBytesMax) throw this.#keyTooLong(key.length);
      return this.#writeBytes(key, at);
    }
    if (key.length > this.keyBytesMax) throw this.#keyTooLong(leastByteLength(key));
    const keyEnd = writeUtf8(key, this.#bytes, at, this.#end);
    if (keyEnd - at === key.length) return keyEnd;
    if (!isWellFormed(key)) {
      throw optionError(
        'key',
        `The key ${JSON.stringify(key)} is not well-formed Unicode: it contains a lone surrogate. Remove that character, or pass the key as a Uint8Array.`,
      );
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
    // This throws if the value exceeds `valueBytesMax`, in which case more space would not help.
    if (valueEnd < 0) valueByteLength(value, this.valueBytesMax);
    return valueEnd;
  }

  #keyTooLong(byteLength: number): RaftError {
    return new RaftError(
      'RAFT_KEY_TOO_LONG',
      `The key is too long: it has ${byteLength} bytes, and the limit is ${this.keyBytesMax}. ` +
        'Use a shorter key, such as a hash of this one.',
      { details: { outcome: 'rejected', byteLength, keyBytesMax: this.keyBytesMax } },
    );
  }
}
