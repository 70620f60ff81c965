/**
 * The binary form of a receipt, which records what a batch of commands did to one custom state
 * machine. When the log is replayed, receipts reveal whether changed code gives different results.
 * `state-machine/receipts.ts` creates and checks receipts, and `replica/node/receipt-file.ts`
 * stores them.
 *
 *     index f64 | term f64 | commands u32 | machine u32 | source u32 | results u32 | state u32 |
 *     configuration u32 | crc u32
 */
import { crc32 } from '../base/runtime/builtins.js';

export interface Receipt {
  readonly index: number;
  readonly term: number;
  /** Identifies the batch: the number of commands in the entry up to the end of the batch. */
  readonly commands: number;
  /** The checksum of the key under which the state machine is registered. */
  readonly machine: number;
  /** The checksum of the state machine's source code. */
  readonly source: number;
  /** The checksum of the environment variables and files that the source code names. */
  readonly configuration: number;
  readonly results: number;
  /** The checksum of the state after the batch, or 0 if none was taken. */
  readonly state: number;
}

export const receiptBytes = 44;
const crcAt = receiptBytes - 4;

/** Encodes a receipt into the start of `bytes`. `seed` ties it to one cluster. */
export function writeReceipt(receipt: Receipt, bytes: Buffer, seed: number): void {
  bytes.writeDoubleLE(receipt.index, 0);
  bytes.writeDoubleLE(receipt.term, 8);
  bytes.writeUInt32LE(receipt.commands, 16);
  bytes.writeUInt32LE(receipt.machine, 20);
  bytes.writeUInt32LE(receipt.source, 24);
  bytes.writeUInt32LE(receipt.results, 28);
  bytes.writeUInt32LE(receipt.state, 32);
  bytes.writeUInt32LE(receipt.configuration, 36);
  bytes.writeUInt32LE(crc32(bytes.subarray(0, crcAt), seed), crcAt);
}

/**
 * Decodes the receipts for the entries after `index`. Skips those that are damaged or were written
 * with another seed.
 */
export function* readReceipts(bytes: Buffer, seed: number, index: number): Generator<Receipt> {
  for (let at = 0; at < bytes.length; at += receiptBytes) {
    if (bytes.readDoubleLE(at) <= index) continue;
    if (crc32(bytes.subarray(at, at + crcAt), seed) !== bytes.readUInt32LE(at + crcAt)) continue;
    yield {
      index: bytes.readDoubleLE(at),
      term: bytes.readDoubleLE(at + 8),
      commands: bytes.readUInt32LE(at + 16),
      machine: bytes.readUInt32LE(at + 20),
      source: bytes.readUInt32LE(at + 24),
      results: bytes.readUInt32LE(at + 28),
      state: bytes.readUInt32LE(at + 32),
      configuration: bytes.readUInt32LE(at + 36),
    };
  }
}
