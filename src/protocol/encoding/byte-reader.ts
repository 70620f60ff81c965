/**
 * A bounds-checked cursor over the bytes of one encoded value, which all value decoders use.
 *
 * The input may be corrupt, so the reader never reads past the end and never allocates memory for a
 * length that exceeds the remaining bytes. Numbers are big endian.
 */
import { copyOf, ownBufferOf, viewOf } from '../bytes.ts';
import { readLatin1, readUtf8 } from '../text.ts';

/**
 * The maximum nesting depth of a value. Recursing this deep uses only a fraction of the default 984
 * KiB stack.
 */
export const levelsMax = 1_000;

/** Up to this length, a loop over the bytes is faster than a native call. */
const shortBytesMax = 16;
/** Reusable arrays for the character codes of short strings, indexed by length. */
const codesOf = Array.from({ length: shortBytesMax + 1 }, (_, length) =>
  Array.from({ length }, () => 0),
);
/**
 * A cache of property names, indexed by a hash of their bytes. Reusing a string saves V8 from
 * interning it again.
 */
const recentKeys = new Array<string>(4_096).fill('');
const keyBytesMax = 32;

export class ByteReader {
  readonly bytes: Buffer;
  readonly end: number;
  /** The read offset. */
  at: number;
  /** Which byte arrays are Buffers: all, or those whose bit is set (`tags.ts`). Default: none. */
  buffers: 'all' | Uint8Array | undefined;
  #byteArrays = 0;
  #view: DataView | undefined;

  constructor(bytes: Buffer, start: number, end: number) {
    this.bytes = bytes;
    this.at = start;
    this.end = end;
  }

  /** A view of `bytes`. It is created lazily, because most small values do not need it. */
  get view(): DataView {
    this.#view ??= viewOf(this.bytes);
    return this.#view;
  }

  /** Throws unless all bytes were read. */
  finish(): void {
    if (this.at < this.end)
      throw new Error(`the value is followed by extra data of length ${this.end - this.at}`);
  }

  /** Advances by `count` bytes, and returns the offset at which they begin. */
  skip(count: number): number {
    if (count > this.end - this.at) throw new Error('the value is truncated');
    this.at += count;
    return this.at - count;
  }

  uint8(): number {
    return this.bytes[this.skip(1)] ?? 0;
  }

  uint16(): number {
    const at = this.skip(2);
    return ((this.bytes[at] ?? 0) << 8) | (this.bytes[at + 1] ?? 0);
  }

  uint32(): number {
    return this.uint16() * 0x1_0000 + this.uint16();
  }

  float64(): number {
    return this.view.getFloat64(this.skip(8));
  }

  /**
   * Reads an integer written by `ByteWriter.varint`. It is limited to 49 bits, so that the result
   * is exact.
   */
  varint(): number {
    let value = 0;
    for (let weight = 1; weight < 2 ** 49; weight *= 0x80) {
      const byte = this.uint8();
      value += (byte & 0x7f) * weight;
      if (byte < 0x80) return value;
    }
    throw new Error('a length or number in the value has too many bytes');
  }

  /** Reads a zigzag-encoded varint, in which 0, 1, 2, 3, 4 represent 0, -1, 1, -2, 2 and so on. */
  zigzag(): number {
    const value = this.varint();
    return (value >>> 1) ^ -(value & 1);
  }

  latin1(count: number): string {
    return this.#shortAscii(count) ?? readLatin1(this.bytes, this.skip(count), this.at);
  }

  /** Reads a UTF-8 string. Unlike a `TextDecoder`, this preserves a leading U+FEFF. */
  utf8(count: number): string {
    return this.#shortAscii(count) ?? readUtf8(this.bytes, this.skip(count), this.at);
  }

  /** Reads a property name through a cache, because most values use the same few names. */
  key(count: number, encoding: 'latin1' | 'utf8'): string {
    if (count > keyBytesMax) return this[encoding](count);
    const { bytes } = this;
    const start = this.skip(count);
    let hash = count;
    for (let i = 0; i < count; i++) hash = (hash * 31 + (bytes[start + i] ?? 0)) & 0xfff;
    const known = recentKeys[hash] ?? '';
    let isKnown = known.length === count;
    for (let i = 0; isKnown && i < count; i++) {
      // A cached name can be reused only if it is ASCII, which has the same bytes in both
      // encodings.
      const code = known.charCodeAt(i);
      isKnown = code < 0x80 && code === bytes[start + i];
    }
    if (isKnown) return known;
    this.at = start;
    const key = this[encoding](count);
    recentKeys[hash] = key;
    return key;
  }

  text(count: number, encoding: 'utf16le' | 'hex'): string {
    return this.bytes.toString(encoding, this.skip(count), this.at);
  }

  /** Returns a copy of the next `count` bytes, with its own `ArrayBuffer`. */
  copy(count: number): Uint8Array {
    return copyOf({ bytes: this.bytes, start: this.skip(count), end: this.at });
  }

  /** Like `copy`, for a `Uint8Array` in the value, which may have been a `Buffer`. */
  byteArray(count: number): Uint8Array {
    const { buffers } = this;
    const at = this.#byteArrays++;
    const isBuffer = buffers === 'all' || ((buffers?.[at >> 3] ?? 0) >> (at & 7)) % 2 === 1;
    if (!isBuffer) return this.copy(count);
    return ownBufferOf({ bytes: this.bytes, start: this.skip(count), end: this.at });
  }

  #shortAscii(count: number): string | undefined {
    const codes = count <= shortBytesMax ? codesOf[count] : undefined;
    if (codes === undefined) return undefined;
    const { bytes, at } = this;
    for (let i = 0; i < count; i++) {
      const byte = bytes[at + i] ?? 0;
      if (byte >= 0x80) return undefined;
      codes[i] = byte;
    }
    this.skip(count);
    return String.fromCharCode.apply(undefined, codes);
  }
}

/** Throws if an object is nested too deeply. The outermost object is at level 1. */
export function checkLevel(level: number): void {
  if (level > levelsMax) throw new Error(`the value is nested more than ${levelsMax} levels deep`);
}

export function unknownMark(mark: number): Error {
  return new Error(`the value contains the unknown type tag ${mark}`);
}
