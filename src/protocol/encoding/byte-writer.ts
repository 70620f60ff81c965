/**
 * A growable output buffer with a size limit, into which the value encoders write. Numbers are big
 * endian.
 *
 * Obtain a writer with `ByteWriter.take` and return it with `release`, so that its memory is reused
 * for the next value.
 */
import { anyValueBytesMax, valueTooLarge } from './value-errors.ts';

const firstBytes = 8_192;
const spareBytesMax = 2 ** 21;

/**
 * The writer that `take` reuses. It is `undefined` while in use, because a getter on the value
 * being encoded may itself encode another value.
 */
let spare: ByteWriter | undefined;

/** An output buffer. Any method that would exceed the size limit throws `RAFT_VALUE_TOO_LARGE`. */
export class ByteWriter {
  bytes: Buffer = Buffer.allocUnsafeSlow(firstBytes);
  view: DataView = new DataView(this.bytes.buffer);
  /** The write offset. */
  at = 0;
  /** The end of the usable space: the smaller of the buffer's length and the size limit. */
  end: number = firstBytes;
  /**
   * Whether a single part of the value exceeds the limit in any encoding, so that trying another is
   * pointless.
   */
  hasHugePart = false;
  /** For each `Uint8Array` that has been written, whether it is a `Buffer`. */
  areBuffers: boolean[] = [];
  #bytesMax = anyValueBytesMax;

  /** Returns an empty writer with the given size limit. */
  static take(bytesMax: number): ByteWriter {
    const out = spare ?? new ByteWriter();
    spare = undefined;
    out.at = 0;
    out.hasHugePart = false;
    // `pop` keeps the array's capacity.
    while (out.areBuffers.length > 0) out.areBuffers.pop();
    out.limitTo(bytesMax);
    return out;
  }

  /** Makes this writer available for reuse. Its bytes stay valid until the next `take`. */
  release(): void {
    if (this.bytes.length <= spareBytesMax) spare = this;
  }

  get bytesMax(): number {
    return this.#bytesMax;
  }

  limitTo(bytesMax: number): void {
    this.#bytesMax = bytesMax;
    this.end = Math.min(this.bytes.length, bytesMax);
  }

  /**
   * Throws early if `count` more bytes would exceed the limit, before any work is spent on encoding
   * them. `count` must be a lower bound for the part's size in every encoding.
   */
  expect(count: number): void {
    if (this.at + count <= this.#bytesMax) return;
    this.hasHugePart = count > this.#bytesMax;
    throw valueTooLarge({ byteLength: this.at + count, valueBytesMax: this.#bytesMax });
  }

  /** Ensures that there is space for `count` more bytes. This may replace `bytes` and `view`. */
  reserve(count: number): void {
    if (this.at + count > this.end) this.#grow(this.at + count);
  }

  uint8(value: number): void {
    this.reserve(1);
    this.bytes[this.at++] = value;
  }

  uint16(value: number): void {
    this.reserve(2);
    this.view.setUint16(this.at, value);
    this.at += 2;
  }

  uint32(value: number): void {
    this.reserve(4);
    this.view.setUint32(this.at, value);
    this.at += 4;
  }

  uint64(value: bigint): void {
    this.reserve(8);
    this.view.setBigUint64(this.at, value);
    this.at += 8;
  }

  /**
   * Writes a double, using one canonical bit pattern for NaN. In V8, the bits of a NaN depend on
   * how it was produced and on the processor.
   */
  float64(value: number): void {
    if (Number.isNaN(value)) {
      this.uint64(0x7ff8_0000_0000_0000n);
      return;
    }
    this.reserve(8);
    this.view.setFloat64(this.at, value);
    this.at += 8;
  }

  /** Writes a non-negative integer as LEB128: seven bits per byte, least significant first. */
  varint(value: number): void {
    let rest = value;
    for (; rest >= 0x80; rest = Math.floor(rest / 0x80)) this.uint8(0x80 | (rest & 0x7f));
    this.uint8(rest);
  }

  raw(bytes: Uint8Array): void {
    this.reserve(bytes.length);
    this.bytes.set(bytes, this.at);
    this.at += bytes.length;
  }

  #grow(wanted: number): void {
    const valueBytesMax = this.#bytesMax;
    if (wanted > valueBytesMax) throw valueTooLarge({ byteLength: wanted, valueBytesMax });
    const bytes = Buffer.allocUnsafeSlow(Math.min(2 * wanted, valueBytesMax));
    this.end = bytes.length;
    this.bytes.copy(bytes, 0, 0, this.at);
    this.bytes = bytes;
    this.view = new DataView(bytes.buffer);
  }
}
