/**
 * The binary form of a receipt, which records what a batch of commands did to one custom state
 * machine. When the log is replayed, receipts reveal whether changed code gives different results.
 * `state-machine/receipts.ts` creates receipts, and `replica/node/receipt-file.ts` stores them.
 *
 *     index f64 | term f64 | commands u32 | machine u32 | code u32 | results u32 | state u32 |
 *     configuration u32 | crc u32
 *
 * A leader's note of its pending entries has the same size, and the complement of the CRC's seed:
 *
 *     firstIndex f64 | term f64 | lastIndex f64 | boot u32 | settledIndex f64 | 4 zero bytes | crc u32
 */
import { crc32 } from '../base/runtime/builtins.ts';

export interface LogPosition {
  readonly index: number;
  readonly term: number;
}

export interface Receipt extends LogPosition {
  /** Identifies the batch: the number of commands in the entry up to the end of the batch. */
  readonly commands: number;
  /** The checksum of the key under which the state machine is registered. */
  readonly machine: number;
  /** The checksum of the state machine's code. */
  readonly code: number;
  /** The checksum of the environment variables and other values that the code has read. */
  readonly configuration: number;
  readonly results: number;
  /** The checksum of the state after the batch, or 0 if none was taken. */
  readonly state: number;
}

/**
 * The entries that a leader has proposed without responding to any state machine command in them.
 * The range is empty if `firstIndex` is above `lastIndex`.
 */
export interface PendingEntries {
  readonly term: number;
  readonly firstIndex: number;
  readonly lastIndex: number;
  /** The leader has applied the entries up to here, and the log has all their deferral markers. */
  readonly settledIndex: number;
}

/** `boot` identifies the boot of the operating system during which the note was written. */
export type PendingNote = PendingEntries & { readonly boot: number };

export function isPending(
  pending: PendingEntries | undefined,
  { index, term }: LogPosition,
): boolean {
  return pending?.term === term && pending.firstIndex <= index && index <= pending.lastIndex;
}

export const receiptBytes = 44;
const crcAt = receiptBytes - 4;

/** Encodes a receipt into the start of `bytes`. `seed` ties it to one cluster. */
export function writeReceipt(receipt: Receipt, bytes: Buffer, seed: number): void {
  bytes.writeDoubleLE(receipt.index, 0);
  bytes.writeDoubleLE(receipt.term, 8);
  bytes.writeUInt32LE(receipt.commands, 16);
  bytes.writeUInt32LE(receipt.machine, 20);
  bytes.writeUInt32LE(receipt.code, 24);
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
    if (bytes.readDoubleLE(at) <= index || !isIntact(bytes, at, seed)) continue;
    yield {
      index: bytes.readDoubleLE(at),
      term: bytes.readDoubleLE(at + 8),
      commands: bytes.readUInt32LE(at + 16),
      machine: bytes.readUInt32LE(at + 20),
      code: bytes.readUInt32LE(at + 24),
      results: bytes.readUInt32LE(at + 28),
      state: bytes.readUInt32LE(at + 32),
      configuration: bytes.readUInt32LE(at + 36),
    };
  }
}

/** Encodes a note into the start of `bytes`. */
export function writePendingNote(note: PendingNote, bytes: Buffer, seed: number): void {
  bytes.writeDoubleLE(note.firstIndex, 0);
  bytes.writeDoubleLE(note.term, 8);
  bytes.writeDoubleLE(note.lastIndex, 16);
  bytes.writeUInt32LE(note.boot, 24);
  bytes.writeDoubleLE(note.settledIndex, 28);
  bytes.fill(0, 36, crcAt);
  bytes.writeUInt32LE(crc32(bytes.subarray(0, crcAt), ~seed >>> 0), crcAt);
}

/** Decodes the note at the end of `bytes`, if there is an intact one. */
export function readPendingNote(bytes: Buffer, seed: number): PendingNote | undefined {
  const at = bytes.length - receiptBytes;
  if (at < 0 || !isIntact(bytes, at, ~seed >>> 0)) return undefined;
  return {
    firstIndex: bytes.readDoubleLE(at),
    term: bytes.readDoubleLE(at + 8),
    lastIndex: bytes.readDoubleLE(at + 16),
    boot: bytes.readUInt32LE(at + 24),
    settledIndex: bytes.readDoubleLE(at + 28),
  };
}

function isIntact(bytes: Buffer, at: number, seed: number): boolean {
  return crc32(bytes.subarray(at, at + crcAt), seed) === bytes.readUInt32LE(at + crcAt);
}
