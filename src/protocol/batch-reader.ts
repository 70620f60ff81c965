/**
 * Parses batches of commands in place, without copying or allocating. A batch is a header followed
 * by the commands that a client sent together, and the payload of a Raft log entry is a sequence of
 * batches. `command.ts` shows the byte layout and lists the opcodes, and `batch-writer.ts` is the
 * encoder.
 *
 *     reader.reset(payload);
 *     while (reader.nextBatch()) {
 *       while (reader.nextCommand()) console.log(reader.op, reader.key());
 *     }
 */
import { bugError, type RaftError } from '../base/errors.ts';
import { asInteger } from '../base/memory/integer.ts';
import { problemOfSerials } from './batch-check.ts';
import { type ByteRange, viewOf } from './bytes.ts';
import {
  batchAlignment,
  batchField,
  batchHeaderBytes,
  commandFlag,
  firstFlagsOffset,
  identityBytes,
  lastOpOf,
  op,
  roundUp,
} from './command.ts';
import { readAscii, readUtf8 } from './text.ts';

/**
 * The opcode that a `BatchReader` reports for a command that does not exist in its `format`. Nodes
 * reject it.
 */
export const unknownOp = 0;

/**
 * A cursor over the batches in a log entry's payload, and over the commands in each batch.
 *
 * A reader is meant to be reused, and allocates nothing. After `reset`, call `nextBatch` and
 * `nextCommand`. The public fields then describe the current batch and command, with offsets into
 * `bytes`. A length that points outside the payload or the batch throws `RAFT_BROKEN_INVARIANT`,
 * because no `BatchWriter` produces such bytes.
 */
export class BatchReader {
  bytes: Buffer = Buffer.alloc(0);
  /** A view of the same memory as `bytes`. */
  view: DataView = viewOf(this.bytes);

  clientId = 0;
  firstSerial = 0;
  lowestSerial = 0;
  timeMs = 0;
  /** The number of commands in the current batch. */
  count = 0;
  batchStart = 0;
  batchEnd = 0;

  /** The zero-based position of the current command within the whole payload. */
  position = -1;
  op = 0;
  flags = 0;
  keyStart = 0;
  keyEnd = 0;
  /** The value begins where the key ends. */
  valueEnd = 0;
  /** The arguments begin where the value ends. */
  argumentsEnd = 0;

  #end = 0;
  /** The offset of the next command. */
  #at = 0;
  #commandsLeft = 0;
  #format = 0xff;
  #lastOp = 0xff;

  /**
   * The data format (the version of the log's format) by which commands are read. Opcodes that were
   * added later appear as `unknownOp`. Default: all opcodes of this release are known.
   */
  get format(): number {
    return this.#format;
  }

  set format(format: number) {
    if (format === this.#format) return;
    this.#format = format;
    this.#lastOp = lastOpOf(format);
  }

  /** The number of commands in the batch after the current one. */
  get commandsLeft(): number {
    return this.#commandsLeft;
  }

  /** The raw opcode of the next command, or `unknownOp` if the current one is the last. */
  get nextOp(): number {
    return this.#commandsLeft > 0 ? this.view.getUint8(this.#at) : unknownOp;
  }

  /**
   * The offset of the next command relative to the start of its batch. It stays valid across
   * `detach`.
   */
  get place(): number {
    return this.#at - this.batchStart;
  }

  /**
   * For `op.atomic`, which begins a commit (an atomic group): the number of commands that belong to
   * the commit.
   */
  get partCount(): number {
    const count = this.argument(0);
    return Number.isInteger(count) && count > 0 && count < this.#commandsLeft
      ? count
      : this.#commandsLeft;
  }

  /**
   * For `op.atomic`: how many bytes the commit may add to a full store, or `undefined` if it does
   * not specify this.
   */
  get reserveBytes(): number | undefined {
    return this.argumentsEnd - this.valueEnd >= 16 ? this.argument(1) : undefined;
  }

  /** The identity at the end of the current write batch, if it has one. */
  get identity(): Buffer | undefined {
    const { bytes, batchStart, batchEnd } = this;
    const flags = this.count > 0 ? (bytes[batchStart + firstFlagsOffset] as number) : 0;
    if ((flags & commandFlag.hasIdentity) === 0) return undefined;
    return bytes.subarray(batchEnd - identityBytes, batchEnd);
  }

  /** Restores a position that was saved from `place` and `commandsLeft`. */
  returnTo(place: number, commandsLeft: number): void {
    this.#at = this.batchStart + place;
    this.position += this.#commandsLeft - commandsLeft;
    this.#commandsLeft = commandsLeft;
  }

  /** Positions the reader before the first batch of a payload. */
  reset(payload: ByteRange): void {
    if (payload.bytes !== this.bytes) {
      this.bytes = payload.bytes;
      this.view = viewOf(payload.bytes);
    }
    if (payload.start < 0 || payload.end < payload.start || payload.end > payload.bytes.length) {
      throw malformed(
        `the byte range ${payload.start} to ${payload.end} does not lie within its buffer`,
      );
    }
    this.batchEnd = asInteger(payload.start);
    this.#end = asInteger(payload.end);
    this.#commandsLeft = 0;
    this.position = -1;
  }

  /**
   * Advances to the next batch, skipping the rest of the current one. Returns false at the end of
   * the payload.
   */
  nextBatch(): boolean {
    const start = this.batchEnd;
    if (start === this.#end) return false;
    const view = this.view;
    const bytesLeft = this.#end - start;
    if (bytesLeft < batchHeaderBytes)
      throw malformed(
        `the data after the last batch is too short for a header (length ${bytesLeft})`,
      );
    const byteLength = view.getUint32(start + batchField.byteLength, true);
    if (
      byteLength < batchHeaderBytes ||
      byteLength > bytesLeft ||
      byteLength % batchAlignment !== 0
    ) {
      throw malformed(
        `the header states an invalid length of ${byteLength} bytes, with ${bytesLeft} bytes remaining`,
      );
    }
    this.batchEnd = start + byteLength;
    this.count = view.getUint32(start + batchField.count, true);
    this.clientId = view.getFloat64(start + batchField.clientId, true);
    this.firstSerial = view.getFloat64(start + batchField.firstSerial, true);
    this.lowestSerial = view.getFloat64(start + batchField.lowestSerial, true);
    this.timeMs = view.getFloat64(start + batchField.timeMs, true);
    const problem = problemOfSerials(this);
    if (problem !== undefined) throw malformed(problem);
    this.position += this.#commandsLeft; // The commands of the previous batch that were skipped.
    this.batchStart = start;
    this.#at = start + batchHeaderBytes;
    this.#commandsLeft = this.count;
    return true;
  }

  /** Positions the reader before the first command of the current batch. */
  rewind(): void {
    this.returnTo(batchHeaderBytes, this.count);
  }

  /**
   * Switches to a private copy of the rest of the payload, so that the original memory can be
   * reused.
   */
  detach(): void {
    const shift = this.batchStart;
    this.bytes = Buffer.from(this.bytes.subarray(shift, this.#end));
    this.view = viewOf(this.bytes);
    this.batchStart -= shift;
    this.batchEnd -= shift;
    this.keyStart -= shift;
    this.keyEnd -= shift;
    this.valueEnd -= shift;
    this.argumentsEnd -= shift;
    this.#end -= shift;
    this.#at -= shift;
  }

  /** Advances to the next command. Returns false at the end of the batch. */
  nextCommand(): boolean {
    if (this.#commandsLeft === 0) return false;
    this.#commandsLeft--;
    this.position++;
    const view = this.view;
    const at = this.#at;
    if (at + 8 > this.batchEnd)
      throw malformed(`the batch is too short for its command count of ${this.count}`);
    const head = view.getUint32(at, true);
    const valueBytes = view.getUint32(at + 4, true);
    const flags = (head >>> 8) & 0xff;
    let keyStart = at + 8;
    let argumentsBytes = 0;
    if ((flags & commandFlag.hasArguments) !== 0) {
      if (at + 12 > this.batchEnd) throw malformed('the header of a command is truncated');
      argumentsBytes = view.getUint32(at + 8, true);
      keyStart = at + 12;
    }
    const keyEnd = keyStart + (head >>> 16);
    const valueEnd = keyEnd + valueBytes;
    const argumentsEnd = valueEnd + argumentsBytes;
    if (argumentsEnd > this.batchEnd) {
      throw malformed(
        `a command extends ${argumentsEnd - this.batchEnd} bytes past the end of the batch`,
      );
    }
    const code = head & 0xff;
    // `op.skip` is valid in every format: clients never send it, and a recovery may append it to
    // any log.
    this.op = code <= this.#lastOp || code === op.skip ? code : unknownOp;
    this.flags = flags;
    this.keyStart = keyStart;
    this.keyEnd = keyEnd;
    this.valueEnd = valueEnd;
    this.argumentsEnd = argumentsEnd;
    this.#at = at + roundUp(argumentsEnd - at, 4);
    return true;
  }

  /**
   * Whether the next `count` commands all have the opcode `code` and no arguments. This does no
   * bounds checking, so the batch must already have been read to its end once.
   */
  isFollowedBy(code: number, count: number): boolean {
    const view = this.view;
    let at = this.#at;
    for (let left = count; left > 0; left--) {
      const head = view.getUint32(at, true);
      if ((head & (0xff | (commandFlag.hasArguments << 8))) !== code) return false;
      at += roundUp(8 + (head >>> 16) + view.getUint32(at + 4, true), 4);
    }
    return true;
  }

  has(flag: number): boolean {
    return (this.flags & flag) !== 0;
  }

  /**
   * Sets a flag on the current command, modifying the payload in place. The command must have
   * arguments.
   */
  addFlag(flag: number): void {
    this.flags |= flag;
    this.bytes[this.keyStart - 11] = this.flags;
  }

  /** The numeric argument at this position, or 0 if there is none. */
  argument(position: number): number {
    const at = this.valueEnd + 8 * position;
    return at + 8 <= this.argumentsEnd ? this.view.getFloat64(at, true) : 0;
  }

  /** Decodes the key of the current command as a string. */
  key(): string {
    return (this.flags & commandFlag.asciiKey) !== 0
      ? readAscii(this.bytes, this.view, this.keyStart, this.keyEnd)
      : readUtf8(this.bytes, this.keyStart, this.keyEnd);
  }
}

function malformed(found: string): RaftError {
  return bugError(`A batch of client commands is malformed: ${found}.`);
}
