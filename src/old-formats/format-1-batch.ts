/**
 * Parses log entries in data format 1, balsa's oldest on-disk format, so that they can be upgraded
 * (`format-1-log.ts`). An entry's payload is a sequence of batches, each holding the commands of
 * one client. Numbers are little endian.
 *
 *     batch     | bytes u32 | count u32 | clientId f64 | firstSerial f64 | lowestSerial f64 |
 *               | actor u32 | requestId u32 | command, padded to 4 … |
 *
 *     command   | op u8 | flags u8 | key bytes u16 | value bytes u32 | expected bytes u32 |
 *               | key | value | expected |                             ^ only a cas has these
 *
 * Later formats have the same batch header, except that its last 8 bytes hold the leader's
 * timestamp.
 */

export const format1Op = {
  set: 1,
  delete: 2,
  cas: 3,
  register: 4,
  /** A command for the custom state machine. The key is empty. */
  command: 6,
  /** The next chunk of a snapshot import. The key is `importId:offset`. */
  stage: 8,
  /** Replaces the state with the staged import. The key is `importId:length`. */
  adopt: 9,
} as const;

export const format1Flag = { asciiKey: 1, expectsAbsent: 2 } as const;

export interface Format1Command {
  readonly op: number;
  readonly flags: number;
  readonly key: Buffer;
  readonly value: Buffer;
  readonly expected: Buffer;
}

export interface Format1Batch {
  /** The entire batch, including its header. */
  readonly bytes: Buffer;
  readonly clientId: number;
  readonly firstSerial: number;
  readonly lowestSerial: number;
  /**
   * Whether the batch is in a later format, which has a timestamp. Format 1's `actor` and
   * `requestId`, read as a timestamp, are always less than 1 ms.
   */
  readonly hasTime: boolean;
  /** The parsed commands, or `undefined` if they overrun the batch. */
  readonly commands: readonly Format1Command[] | undefined;
}

const headerBytes = 40;

/**
 * Splits a payload into batches, without copying. Returns `undefined` if the payload is malformed.
 */
export function batchesOf(payload: Buffer): Format1Batch[] | undefined {
  const batches: Format1Batch[] = [];
  for (let at = 0; at < payload.length;) {
    const bytesLeft = payload.length - at;
    const byteLength = bytesLeft < headerBytes ? 0 : payload.readUInt32LE(at);
    if (byteLength < headerBytes || byteLength > bytesLeft) return undefined;
    const bytes = payload.subarray(at, at + byteLength);
    batches.push({
      bytes,
      clientId: bytes.readDoubleLE(8),
      firstSerial: bytes.readDoubleLE(16),
      lowestSerial: bytes.readDoubleLE(24),
      hasTime: bytes.readDoubleLE(32) >= 1,
      commands: commandsOf(bytes),
    });
    at += byteLength;
  }
  return batches;
}

const nothing = Buffer.alloc(0);

function commandsOf(bytes: Buffer): Format1Command[] | undefined {
  const commands: Format1Command[] = [];
  let at = headerBytes;
  for (let left = bytes.readUInt32LE(4); left > 0; left -= 1) {
    const isCas = bytes[at] === format1Op.cas;
    const keyStart = at + (isCas ? 12 : 8);
    if (keyStart > bytes.length) return undefined;
    const keyEnd = keyStart + bytes.readUInt16LE(at + 2);
    const valueEnd = keyEnd + bytes.readUInt32LE(at + 4);
    const end = valueEnd + (isCas ? bytes.readUInt32LE(at + 8) : 0);
    if (end > bytes.length) return undefined;
    commands.push({
      op: bytes.readUInt8(at),
      flags: bytes.readUInt8(at + 1),
      key: bytes.subarray(keyStart, keyEnd),
      value: bytes.subarray(keyEnd, valueEnd),
      expected: isCas ? bytes.subarray(valueEnd, end) : nothing,
    });
    at = 4 * Math.ceil(end / 4);
  }
  return commands;
}
