/**
 * Encodes and decodes the response to a batch of commands. A node writes one response for each
 * client batch (`ResponseWriter`), and the client reads it (`ResponseReader`). A response has a
 * header, followed by one outcome (a result code and an optional value) per command. Numbers are
 * little endian.
 *
 *     header     0       4       8       16
 *                | bytes | count | index | revision |
 *                | u32   | u32   | f64   | f64      |
 *
 *     outcome    0         4             8
 *                | outcome | value bytes | value, padded to 8 bytes |
 *                | u32     | u32, ~0 none|
 *
 * If every outcome is `ok` without a value, the outcomes are omitted and only the header is sent.
 * If there are outcomes for only the first calls of a batch, the remaining calls were not applied
 * and the client resends them.
 *
 * If the batch has an identity (`command.ts`), a copy of it follows the outcomes, which are then never
 * omitted.
 *
 * For writes, `index` is the batch's log index and `revision` is the store's revision before the
 * batch. Each write that changes the store takes the next revision (`outcome.ts`). For reads, both
 * fields describe the state that was read.
 *
 * Two trailers may follow a response: a UTF-8 hint that explains `outcome.full`
 * (`state-machine/usage/full-store-hint.ts`), and then the errors thrown by custom state machines
 * (`causes.ts`). `bytes` does not include them, so clients of earlier releases skip them, and they
 * are not stored with the responses that sessions cache for retries.
 */
import { bugError, RaftError } from '../base/errors.ts';
import { type ByteRange, copyBytes, viewOf } from './bytes.ts';
import { causeIn, causeMark, encodeCause } from './causes.ts';
import { identityBytes, roundUp } from './command.ts';
import { type Outcome, outcome } from './outcome.ts';

const headerBytes = 24;
const outcomeBytes = 8;
/** The size to which a writer's buffer shrinks again after a large response. */
const keptBytesMax = 2 ** 21;
const noValue = 0xffff_ffff;

/**
 * The number of bytes reserved before each response, which the sender may use for its own header.
 */
export const responseStart = 8;

/** Encodes a list of numbers as the value of an outcome. `ResponseReader.number` decodes them. */
export function numbersAsBytes(...numbers: readonly number[]): Buffer {
  const bytes = Buffer.allocUnsafe(8 * numbers.length);
  let at = 0;
  for (const number of numbers) at = bytes.writeDoubleLE(number, at);
  return bytes;
}

/** Returns the log index from the header of a response. */
export function indexOfResponse(response: Uint8Array): number {
  return new DataView(response.buffer, response.byteOffset).getFloat64(8, true);
}

/** Whether a response says that its batch was deferred, meaning not applied and to be resent. */
export function isDeferral(response: Uint8Array): boolean {
  return response[headerBytes] === outcome.deferred;
}

/**
 * Builds responses one at a time, reusing the same buffer. Call `begin`, add the outcomes, and call
 * `finish`.
 */
export class ResponseWriter {
  /**
   * The encoded errors that custom state machines have thrown since `begin`. Usually `undefined`.
   */
  causes: Buffer[] | undefined;
  readonly #bytesMax: number;
  #bytes: Buffer = Buffer.alloc(2 ** 12);
  #view: DataView = viewOf(this.#bytes);
  #at = 0;
  #count = 0;
  /**
   * Whether every outcome so far is `ok` without a value. While that holds, outcomes are only
   * counted.
   */
  #isPlain = true;

  /**
   * If the buffer has to grow for a response longer than `bytesMax`, adding the outcome throws
   * `RAFT_VALUE_TOO_LARGE`.
   */
  constructor(bytesMax: number = Number.POSITIVE_INFINITY) {
    this.#bytesMax = bytesMax;
  }

  /** The number of outcomes added since `begin`. */
  get count(): number {
    return this.#count;
  }

  /** The length of the response so far. */
  get byteLength(): number {
    return this.#at - responseStart;
  }

  /** The total length of the values so far, including padding. */
  get valueBytes(): number {
    return this.#isPlain ? 0 : this.byteLength - headerBytes - this.#count * outcomeBytes;
  }

  /**
   * Rolls the response back to an earlier `count` and `valueBytes`. At least one of the removed
   * outcomes must have a value.
   */
  returnTo({ count, valueBytes }: Pick<ResponseWriter, 'count' | 'valueBytes'>): void {
    this.#count = count;
    this.#at = responseStart + headerBytes + count * outcomeBytes + valueBytes;
  }

  begin(): void {
    // Shrink the buffer, so that one large response does not tie up its memory forever.
    if (this.#bytes.length > keptBytesMax && this.#at < keptBytesMax / 4) {
      this.#bytes = Buffer.alloc(keptBytesMax);
      this.#view = viewOf(this.#bytes);
    }
    this.#at = responseStart + headerBytes;
    this.#count = 0;
    this.#isPlain = true;
    this.causes = undefined;
  }

  /** Records the error that a custom state machine threw, for the next outcome to be added. */
  addCause(thrown: unknown): void {
    this.causes ??= [];
    this.causes.push(encodeCause(this.#count, thrown));
  }

  /** Adds the outcome of the next command, optionally with the bytes `value[start…end)`. */
  push(code: Outcome, value?: Buffer, start = 0, end: number = value?.length ?? 0): void {
    if (this.#isPlain) {
      if (code === outcome.ok && value === undefined) {
        this.#count += 1;
        return;
      }
      this.#writeCountedOutcomes();
    }
    this.#write(code, value, start, end);
  }

  /** Adds the same outcome for `count` commands. The outcome must not be `ok`. */
  repeat(code: Outcome, count: number): void {
    if (this.#isPlain) this.#writeCountedOutcomes();
    const end = this.#at + count * outcomeBytes;
    if (end > this.#bytes.length) this.#grow(end);
    const view = this.#view;
    for (let at = this.#at; at < end; at += outcomeBytes) {
      view.setUint32(at, code, true);
      view.setUint32(at + 4, noValue, true);
    }
    this.#at = end;
    this.#count += count;
  }

  /**
   * Adds a placeholder for a valueless outcome that is not known yet. Returns its offset, to be
   * passed to `fill`.
   */
  reserve(): number {
    this.push(outcome.done);
    return this.#at - outcomeBytes;
  }

  fill(place: number, code: Outcome): void {
    this.#view.setUint32(place, code, true);
  }

  /** Adds the identity of the batch, after its last outcome. */
  addIdentity(identity: Uint8Array): void {
    if (this.#isPlain) this.#writeCountedOutcomes();
    const end = this.#at + identityBytes;
    if (end > this.#bytes.length) this.#grow(end);
    this.#bytes.set(identity, this.#at);
    this.#at = end;
  }

  /** Completes the response and returns its bytes, which are valid until the next `begin`. */
  finish(index: number, revision: number): ByteRange {
    const view = this.#view;
    view.setUint32(responseStart, this.#at - responseStart, true);
    view.setUint32(responseStart + 4, this.#count, true);
    view.setFloat64(responseStart + 8, index, true);
    view.setFloat64(responseStart + 16, revision, true);
    return { bytes: this.#bytes, start: responseStart, end: this.#at };
  }

  /**
   * Writes out the `ok` outcomes that were only counted so far, because the next outcome is
   * different.
   */
  #writeCountedOutcomes(): void {
    const before = this.#count;
    this.#isPlain = false;
    this.#count = 0;
    while (this.#count < before) this.#write(outcome.ok, undefined, 0, 0);
  }

  #write(code: Outcome, value: Buffer | undefined, start: number, end: number): void {
    const byteLength = end - start;
    const at = this.#at;
    const next = at + outcomeBytes + roundUp(byteLength, 8);
    if (next > this.#bytes.length) this.#grow(next);
    this.#view.setUint32(at, code, true);
    this.#view.setUint32(at + 4, value === undefined ? noValue : byteLength, true);
    if (value !== undefined && byteLength > 0) {
      // Zero the last 8 bytes first. The value then overwrites all of them except the padding.
      this.#view.setFloat64(next - 8, 0);
      copyBytes({ bytes: value, start, end }, this.#bytes, at + outcomeBytes);
    }
    this.#at = next;
    this.#count += 1;
  }

  #grow(end: number): void {
    if (end - responseStart > this.#bytesMax) {
      const message = `The response exceeds the size limit of ${this.#bytesMax} bytes. Read fewer keys at a time.`;
      throw new RaftError('RAFT_VALUE_TOO_LARGE', message);
    }
    // Only growing checks the limit, so the buffer must not have space beyond it.
    const length = Math.min(2 ** Math.ceil(Math.log2(end)), responseStart + this.#bytesMax);
    const bytes = Buffer.alloc(length);
    this.#bytes.copy(bytes, 0, 0, this.#at);
    this.#bytes = bytes;
    this.#view = viewOf(bytes);
  }
}

/**
 * A reusable cursor over the outcomes of a response.
 *
 * Call `reset` with the response and then `next` for each command, after which `outcome` holds that
 * command's result code. If there is a value, it is in `bytes` from `valueStart` to `valueEnd`.
 * Malformed input throws `RAFT_BROKEN_INVARIANT`.
 */
export class ResponseReader {
  bytes: Buffer = Buffer.alloc(0);
  count = 0;
  /** The log index of the batch, or of the state that was read. */
  index = 0;
  /**
   * The store's revision before the batch, or the revision that was read. A client that has settled
   * the batch's writes advances it to the revision of the last one.
   */
  revision = 0;
  /**
   * Whether every outcome is `ok` without a value, in which case there is no need to call `next`.
   */
  isPlain = true;

  outcome: Outcome = outcome.ok;
  hasValue = false;
  valueStart = 0;
  valueEnd = 0;

  #view: DataView = viewOf(this.bytes);
  #at = 0;
  #end = 0;
  #left = 0;
  #trailerEnd = 0;

  reset({ bytes, start, end }: ByteRange): void {
    if (bytes !== this.bytes) {
      this.bytes = bytes;
      this.#view = viewOf(bytes);
    }
    const view = this.#view;
    if (end - start < headerBytes)
      throw malformed(`the data is too short for a header (length ${end - start})`);
    const byteLength = view.getUint32(start, true);
    if (byteLength < headerBytes || byteLength > end - start) {
      throw malformed(
        `the header states an invalid length of ${byteLength} bytes, with ${end - start} bytes remaining`,
      );
    }
    this.count = view.getUint32(start + 4, true);
    this.index = view.getFloat64(start + 8, true);
    this.revision = view.getFloat64(start + 16, true);
    this.isPlain = byteLength === headerBytes;
    this.outcome = outcome.ok;
    this.hasValue = false;
    this.#at = start + headerBytes;
    this.#end = start + byteLength;
    this.#trailerEnd = end;
    this.#left = this.count;
  }

  /** Advances to the outcome of the next command. Returns false after the last one. */
  next(): boolean {
    if (this.#left === 0) return false;
    this.#left -= 1;
    if (this.isPlain) return true;
    const at = this.#at;
    if (at + outcomeBytes > this.#end)
      throw malformed(`the response is too short for its result count of ${this.count}`);
    const byteLength = this.#view.getUint32(at + 4, true);
    this.outcome = this.#view.getUint32(at, true) as Outcome;
    this.hasValue = byteLength !== noValue;
    this.valueStart = at + outcomeBytes;
    this.valueEnd = this.valueStart + (this.hasValue ? byteLength : 0);
    if (this.valueEnd > this.#end) throw malformed('a value extends past the end of the response');
    this.#at = at + roundUp(this.valueEnd - at, 8);
    return true;
  }

  /** The length of the whole response. Valid only before the first call to `next`. */
  get byteLength(): number {
    return this.#end - this.#at + headerBytes;
  }

  /**
   * The identity of the write that got this response, if it had one. Valid only before the first
   * call to `next`.
   */
  get identity(): Buffer | undefined {
    let at = this.#at;
    for (let left = this.count; left > 0 && at < this.#end; left -= 1) {
      const byteLength = this.#view.getUint32(at + 4, true);
      at += outcomeBytes + (byteLength === noValue ? 0 : roundUp(byteLength, 8));
    }
    return at + identityBytes === this.#end ? this.bytes.subarray(at, this.#end) : undefined;
  }

  /** The hint text that follows the response. Usually empty. */
  get hint(): string {
    return this.bytes.toString('utf8', this.#end, this.#causesStart());
  }

  /**
   * The error that a custom state machine threw for the current outcome, if the node included it.
   */
  get cause(): Error | undefined {
    const causes = this.bytes.subarray(this.#causesStart(), this.#trailerEnd);
    return causeIn(causes, this.count - this.#left - 1);
  }

  #causesStart(): number {
    const at = this.bytes.subarray(this.#end, this.#trailerEnd).indexOf(causeMark);
    return at < 0 ? this.#trailerEnd : this.#end + at;
  }

  /** Whether the batch was deferred. Valid only before the first call to `next`. */
  get isDeferral(): boolean {
    return !this.isPlain && this.bytes[this.#at] === outcome.deferred;
  }

  /** Returns the number at `position` in the current value, which must be a list of numbers. */
  number(position = 0): number {
    return this.#view.getFloat64(this.valueStart + 8 * position, true);
  }
}

function malformed(found: string): RaftError {
  return bugError(`A response from a node is malformed: ${found}.`);
}
