/**
 * Answers reads of single keys from the memory of the leader, as a client in this process reads
 * them (`state-machine/reader.ts`). So a `get` from another process wakes no node.
 */
import { AnswerWriter } from '../../protocol/answer.js';
import { isOneBatch } from '../../protocol/batch-check.js';
import { type ByteRange, bytesIn, viewOf } from '../../protocol/bytes.js';
import { BatchReader, commandFlag, op } from '../../protocol/command.js';
import { entryBytes, writeEntry } from '../../protocol/entry.js';
import { partHeaderBytes, readHeaderBytes } from '../../protocol/frames.js';
import { outcome } from '../../protocol/outcome.js';
import { PieceBuffer } from '../../protocol/snapshot-format.js';
import { isAbsent, type StoreReader } from '../../state-machine/reader.js';
import type { GatewayBounds } from './bounds.js';

export class MemoryAnswers {
  readonly #reader: StoreReader;
  readonly #bounds: GatewayBounds;
  readonly #queries = new BatchReader();
  readonly #answer = new AnswerWriter();
  readonly #page = new PieceBuffer(2 ** 12);

  constructor(reader: StoreReader, bounds: GatewayBounds) {
    this.#bounds = bounds;
    this.#reader = reader;
  }

  /**
   * The body of the `part-of-reply` to a `read`, good until the next call. `undefined` if a node
   * has to answer.
   */
  answer({ bytes, start, end }: ByteRange): Uint8Array | undefined {
    const queries = this.#queries;
    const batch = { bytes, start: start + readHeaderBytes, end };
    const view = bytes === queries.bytes ? queries.view : viewOf(bytes);
    if (!isOneBatch(view, batch.start, end) || bytes.readUInt32LE(start + 4) !== 0)
      return undefined;
    queries.reset(batch);
    queries.nextBatch();
    // An empty batch asks for the index of the log, which only a node knows.
    if (queries.count === 0 || queries.count > this.#bounds.memoryKeysMax) return undefined;
    if (!this.#readAll()) return undefined;
    const answer = this.#answer.finish(0, this.#reader.present);
    const at = answer.start - partHeaderBytes;
    answer.bytes.writeUInt32LE(0, at);
    answer.bytes.writeUInt32LE(answer.end - answer.start, at + 4);
    return bytesIn({ bytes: answer.bytes, start: at, end: answer.end });
  }

  /** All reads must be of one revision. */
  #readAll(): boolean {
    const queries = this.#queries;
    let first: number | undefined;
    this.#answer.begin();
    while (this.#answer.byteLength < this.#bounds.memoryBytesWanted && queries.nextCommand()) {
      const isPage = queries.op === op.page;
      if (isPage ? !this.#isOfOneKey() : queries.op !== op.get) return false;
      const past = queries.argument(isPage ? 1 : 0);
      if (first === undefined && !(past >= 0 && this.#reader.begin(past))) return false;
      first ??= past;
      if (past !== first) return false;
      this.#reader.isForPresent = isPage && queries.argument(2) !== 0;
      const length = this.#reader.copy(queries, queries.keyStart, queries.keyEnd);
      if (length < isAbsent) return false;
      if (isPage) this.#addPage(length);
      else if (length === isAbsent) this.#answer.push(outcome.absent);
      else this.#answer.push(outcome.ok, this.#reader.bytes, 0, length);
    }
    return true;
  }

  /**
   * Whether a page is that of `entry`: its span ends before its first key with a zero behind it.
   */
  #isOfOneKey(): boolean {
    const { bytes, flags, keyStart, keyEnd, valueEnd } = this.#queries;
    const isPlain = (flags & ~(commandFlag.asciiKey | commandFlag.hasArguments)) === 0;
    if (!isPlain || !(this.#queries.argument(0) >= 1)) return false;
    if (valueEnd - keyEnd !== keyEnd - keyStart + 1 || bytes[valueEnd - 1] !== 0) return false;
    return bytes.compare(bytes, keyEnd, valueEnd - 1, keyStart, keyEnd) === 0;
  }

  #addPage(valueBytes: number): void {
    const { bytes, keyStart: start, keyEnd: end } = this.#queries;
    const page = this.#page;
    page.at = 0;
    if (valueBytes !== isAbsent) {
      page.reserve(entryBytes(end - start, valueBytes));
      const head = { ...this.#reader.head, valueBytes };
      writeEntry(page, { bytes, start, end }, head, { bytes: this.#reader.bytes, start: 0 });
    }
    this.#answer.push(outcome.ok, page.bytes, 0, page.at);
  }
}
