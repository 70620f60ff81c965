/** Memory that grows while a value is written into it. Numbers are big endian. */
import { RaftError } from '../../errors.js';

const firstBytes = 8_192;
/** Far more than a store accepts. A small array that repeats a long string could need gigabytes. */
const bytesMax = 2 ** 28;

export class ByteWriter {
  bytes: Buffer = Buffer.allocUnsafeSlow(firstBytes);
  view: DataView = new DataView(this.bytes.buffer);
  /** Where the next byte goes. */
  at = 0;

  /** Makes room for `count` more bytes. It may replace `bytes` and `view`. */
  reserve(count: number): void {
    if (this.at + count > this.bytes.length) this.#grow(this.at + count);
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
    if (wanted > bytesMax) {
      throw new RaftError('RAFT_VALUE_TOO_LARGE', `a value of more than ${bytesMax} bytes`, {
        details: { outcome: 'rejected' },
      });
    }
    const bytes = Buffer.allocUnsafeSlow(Math.min(2 * wanted, bytesMax));
    this.bytes.copy(bytes, 0, 0, this.at);
    this.bytes = bytes;
    this.view = new DataView(bytes.buffer);
  }
}
