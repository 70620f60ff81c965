/**
 * The bytes of answers. A replica writes one for each batch of a client, and the client reads it.
 *
 *     header     0       4       8       16
 *                | bytes | count | index | revision |
 *                | u32   | u32   | f64   | f64      |
 *
 *     outcome    0         4             8
 *                | outcome | value bytes | value, padded to 8 bytes |
 *                | u32     | u32, ~0 none|
 *
 * There is an outcome for each command. If all of them ended `ok` without a value, nothing follows
 * the header. `index` is the log index of the batch; for reads, that of the state that they saw.
 * `revision` is the store's revision before the batch, or the revision that was read. Every write that
 * changes it takes the next one (`outcome.ts`). If a batch has outcomes for its first calls only, the
 * others were not done, and the client sends them again.
 *
 * A note in UTF-8 may follow an answer with `outcome.full` (`state-machine/usage/full-store-hint.ts`). `bytes` does
 * not count it, so clients of earlier releases pass it over, and no session keeps it. The same holds
 * for the errors of custom machines, which come last (`causes.ts`).
 */
import { RaftError } from '../base/errors.js';
import { type ByteRange, copyBytes, viewOf } from './bytes.js';
import { causeIn, causeMark, encodeCause } from './causes.js';
import { roundUp } from './command.js';
import { type Outcome, outcome } from './outcome.js';

const headerBytes = 24;
const outcomeBytes = 8;
const keptBytesMax = 2 ** 21;
const noValue = 0xffff_ffff;

/** Bytes before each answer that its sender may use for a header of its own. */
export const answerStart = 8;

/** A row of numbers as the value of an outcome. `AnswerReader.number` reads them. */
export function numbersAsBytes(...numbers: readonly number[]): Buffer {
  const bytes = Buffer.allocUnsafe(8 * numbers.length);
  let at = 0;
  for (const number of numbers) at = bytes.writeDoubleLE(number, at);
  return bytes;
}

/** The log index in the header of an answer. */
export function indexOfAnswer(answer: Uint8Array): number {
  return new DataView(answer.buffer, answer.byteOffset).getFloat64(8, true);
}

/** Whether an answer says that its batch is deferred. */
export function isDeferral(answer: Uint8Array): boolean {
  return answer[headerBytes] === outcome.deferred;
}

/** Writes one answer after the other, always into the same memory. */
export class AnswerWriter {
  /** Of the outcomes since `begin`. Mostly there are none. */
  causes: Buffer[] | undefined;
  readonly #bytesMax: number;
  #bytes: Buffer = Buffer.alloc(2 ** 12);
  #view: DataView = viewOf(this.#bytes);
  #at = 0;
  #count = 0;
  /** Whether every command ended `ok` without a value so far. Then no outcome is written. */
  #isPlain = true;

  /** An answer has at most `bytesMax` bytes. */
  constructor(bytesMax: number = Number.POSITIVE_INFINITY) {
    this.#bytesMax = bytesMax;
  }

  /** Outcomes that were added since `begin`. */
  get count(): number {
    return this.#count;
  }

  /** Length of the answer so far. */
  get byteLength(): number {
    return this.#at - answerStart;
  }

  /** Of the values so far, with their padding. */
  get valueBytes(): number {
    return this.#isPlain ? 0 : this.byteLength - headerBytes - this.#count * outcomeBytes;
  }

  /** Removes the outcomes that were added since the answer had these figures. One has a value. */
  returnTo({ count, valueBytes }: Pick<AnswerWriter, 'count' | 'valueBytes'>): void {
    this.#count = count;
    this.#at = answerStart + headerBytes + count * outcomeBytes + valueBytes;
  }

  begin(): void {
    // One long answer should not hold its memory for ever.
    if (this.#bytes.length > keptBytesMax && this.#at < keptBytesMax / 4) {
      this.#bytes = Buffer.alloc(keptBytesMax);
      this.#view = viewOf(this.#bytes);
    }
    this.#at = answerStart + headerBytes;
    this.#count = 0;
    this.#isPlain = true;
    this.causes = undefined;
  }

  /** Notes what a custom machine has thrown, for the next outcome. */
  addCause(thrown: unknown): void {
    this.causes ??= [];
    this.causes.push(encodeCause(this.#count, thrown));
  }

  /** Adds the outcome of the next command. It may have a value: `value[start…end)`. */
  push(code: Outcome, value?: Buffer, start = 0, end: number = value?.length ?? 0): void {
    if (this.#isPlain) {
      if (code === outcome.ok && value === undefined) {
        this.#count += 1;
        return;
      }
      this.#writeOut();
    }
    this.#write(code, value, start, end);
  }

  /** Adds the same outcome, which is not `ok`, for many commands. */
  repeat(code: Outcome, count: number): void {
    if (this.#isPlain) this.#writeOut();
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

  /** Adds an outcome without a value that is not known yet. Returns its place, for `fill`. */
  reserve(): number {
    this.push(outcome.done);
    return this.#at - outcomeBytes;
  }

  fill(place: number, code: Outcome): void {
    this.#view.setUint32(place, code, true);
  }

  /**
   * Ends the answer. The bytes are good until the next `begin`. Throws `RAFT_VALUE_TOO_LARGE` if
   * the answer is longer than it may be.
   */
  finish(index: number, revision: number): ByteRange {
    const view = this.#view;
    view.setUint32(answerStart, this.#at - answerStart, true);
    view.setUint32(answerStart + 4, this.#count, true);
    view.setFloat64(answerStart + 8, index, true);
    view.setFloat64(answerStart + 16, revision, true);
    return { bytes: this.#bytes, start: answerStart, end: this.#at };
  }

  /** Writes the outcomes so far, because the next one is different. */
  #writeOut(): void {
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
      // The value leaves of these zeros what its padding needs.
      this.#view.setFloat64(next - 8, 0);
      copyBytes({ bytes: value, start, end }, this.#bytes, at + outcomeBytes);
    }
    this.#at = next;
    this.#count += 1;
  }

  #grow(end: number): void {
    if (end - answerStart > this.#bytesMax) {
      const message = `an answer of more than ${this.#bytesMax} bytes`;
      throw new RaftError('RAFT_VALUE_TOO_LARGE', message);
    }
    const bytes = Buffer.alloc(2 ** Math.ceil(Math.log2(end)));
    this.#bytes.copy(bytes, 0, 0, this.#at);
    this.#bytes = bytes;
    this.#view = viewOf(bytes);
  }
}

/**
 * Reads one answer after the other.
 *
 * After `next`, `outcome` says how a command ended. If there is a value, it stands in `bytes` from
 * `valueStart` to `valueEnd`. Bytes that are no answer throw `RAFT_BROKEN_INVARIANT`.
 */
export class AnswerReader {
  bytes: Buffer = Buffer.alloc(0);
  count = 0;
  /** The log index of the batch, or of the state that was read. */
  index = 0;
  /** Before the batch, or of the state that was read. */
  revision = 0;
  /** Whether every command ended `ok` without a value. Then `next` need not be called. */
  isPlain = true;

  outcome: Outcome = outcome.ok;
  hasValue = false;
  valueStart = 0;
  valueEnd = 0;

  #view: DataView = viewOf(this.bytes);
  #at = 0;
  #end = 0;
  #left = 0;
  #noteEnd = 0;

  reset({ bytes, start, end }: ByteRange): void {
    if (bytes !== this.bytes) {
      this.bytes = bytes;
      this.#view = viewOf(bytes);
    }
    const view = this.#view;
    if (end - start < headerBytes) throw malformed(`an answer of ${end - start} bytes`);
    const byteLength = view.getUint32(start, true);
    if (byteLength < headerBytes || byteLength > end - start) {
      throw malformed(`an answer of ${byteLength} bytes where ${end - start} are left`);
    }
    this.count = view.getUint32(start + 4, true);
    this.index = view.getFloat64(start + 8, true);
    this.revision = view.getFloat64(start + 16, true);
    this.isPlain = byteLength === headerBytes;
    this.outcome = outcome.ok;
    this.hasValue = false;
    this.#at = start + headerBytes;
    this.#end = start + byteLength;
    this.#noteEnd = end;
    this.#left = this.count;
  }

  /** Goes to the outcome of the next command. False after the last. */
  next(): boolean {
    if (this.#left === 0) return false;
    this.#left -= 1;
    if (this.isPlain) return true;
    const at = this.#at;
    if (at + outcomeBytes > this.#end) throw malformed(`${this.count} outcomes in too few bytes`);
    const byteLength = this.#view.getUint32(at + 4, true);
    this.outcome = this.#view.getUint32(at, true) as Outcome;
    this.hasValue = byteLength !== noValue;
    this.valueStart = at + outcomeBytes;
    this.valueEnd = this.valueStart + (this.hasValue ? byteLength : 0);
    if (this.valueEnd > this.#end) throw malformed('a value that ends after its answer');
    this.#at = at + roundUp(this.valueEnd - at, 8);
    return true;
  }

  /** Of the whole answer, before the first `next`. */
  get byteLength(): number {
    return this.#end - this.#at + headerBytes;
  }

  /** The text behind the answer. Mostly it is empty. */
  get note(): string {
    return this.bytes.toString('utf8', this.#end, this.#causesStart());
  }

  /** What a custom machine has thrown for this outcome, if the node knows that. */
  get cause(): Error | undefined {
    const causes = this.bytes.subarray(this.#causesStart(), this.#noteEnd);
    return causeIn(causes, this.count - this.#left - 1);
  }

  #causesStart(): number {
    const at = this.bytes.subarray(this.#end, this.#noteEnd).indexOf(causeMark);
    return at < 0 ? this.#noteEnd : this.#end + at;
  }

  /** Before the first `next`. */
  get isDeferral(): boolean {
    return !this.isPlain && this.bytes[this.#at] === outcome.deferred;
  }

  /** A number of the value, which is a row of them. */
  number(position = 0): number {
    return this.#view.getFloat64(this.valueStart + 8 * position, true);
  }
}

function malformed(found: string): RaftError {
  return new RaftError('RAFT_BROKEN_INVARIANT', `malformed answer: ${found}`);
}
