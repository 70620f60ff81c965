/** Memory that grows while a value is written into it, up to a limit. Numbers are big endian. */
import { valueTooLarge } from './refusal.js';

const firstBytes = 8_192;
/** The limit for a value that has no other one. */
export const anyValueBytesMax: number = 1 << 28;
const spareBytesMax = 2 ** 21;

/** Absent while it is in use, because a getter may encode another value. */
let spare: ByteWriter | undefined;

/** Each method that would pass the limit throws `RAFT_VALUE_TOO_LARGE`. */
export class ByteWriter {
  bytes: Buffer = Buffer.allocUnsafeSlow(firstBytes);
  view: DataView = new DataView(this.bytes.buffer);
  /** Where the next byte goes. */
  at = 0;
  /** Up to here there is memory, within the limit. */
  end: number = firstBytes;
  /** One part alone is above the limit, in any encoding. */
  hasHugePart = false;
  #bytesMax = anyValueBytesMax;

  /** An empty writer. */
  static take(bytesMax: number): ByteWriter {
    const out = spare ?? new ByteWriter();
    spare = undefined;
    out.at = 0;
    out.hasHugePart = false;
    out.limitTo(bytesMax);
    return out;
  }

  /** Its bytes stay valid until the next `take`. */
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

  /** Refuses a part before any work is spent on it. No encoding has fewer bytes than `count`. */
  expect(count: number): void {
    if (this.at + count <= this.#bytesMax) return;
    this.hasHugePart = count > this.#bytesMax;
    throw valueTooLarge({ byteLength: this.at + count, valueBytesMax: this.#bytesMax });
  }

  /** Makes room for `count` more bytes. It may replace `bytes` and `view`. */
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

  /** Every NaN gets the same bits. Those of V8 depend on how it was made, and on the processor. */
  float64(value: number): void {
    if (Number.isNaN(value)) {
      this.uint64(0x7ff8_0000_0000_0000n);
      return;
    }
    this.reserve(8);
    this.view.setFloat64(this.at, value);
    this.at += 8;
  }

  /** A whole number from 0 on: seven bits a byte, the lowest first (LEB128). */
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
