/**
 * A fast path in the gateway, the socket server through which clients in other processes reach the
 * nodes. It serves single-key reads directly from the leader's shared memory, as an in-process
 * client does (`state-machine/reader.ts`), so that a `get` wakes no node. The response is encoded
 * as if a node had sent it. Any read that cannot be served this way is relayed to a node.
 */

import { isOneBatch } from '../../protocol/batch-check.ts';
import { BatchReader } from '../../protocol/batch-reader.ts';
import { type ByteRange, bytesIn, viewOf } from '../../protocol/bytes.ts';
import { commandFlag, op } from '../../protocol/command.ts';
import { entryBytes, writeEntry } from '../../protocol/entry.ts';
import { partHeaderBytes, readHeaderBytes } from '../../protocol/frames.ts';
import { outcome } from '../../protocol/outcome.ts';
import { ResponseWriter } from '../../protocol/response.ts';
import { PieceBuffer } from '../../protocol/snapshot-format.ts';
import { isAbsent, type StoreReader } from '../../state-machine/reader.ts';
import type { GatewayLimits } from './bounds.ts';

export class MemoryResponder {
  readonly #reader: StoreReader;
  readonly #limits: GatewayLimits;
  readonly #queries = new BatchReader();
  readonly #response = new ResponseWriter();
  readonly #page = new PieceBuffer(2 ** 12);

  constructor(reader: StoreReader, limits: GatewayLimits) {
    this.#limits = limits;
    this.#reader = reader;
  }

  /**
   * Returns the body of the `part-of-reply` frame for a `read` frame, or `undefined` if a node must
   * handle the read. The bytes are valid until the next call.
   */
  response({ bytes, start, end }: ByteRange): Uint8Array | undefined {
    const queries = this.#queries;
    const batch = { bytes, start: start + readHeaderBytes, end };
    const view = bytes === queries.bytes ? queries.view : viewOf(bytes);
    // The second word of the read header is nonzero if the read is pinned to one node.
    if (!isOneBatch(view, batch.start, end) || bytes.readUInt32LE(start + 4) !== 0)
      return undefined;
    queries.reset(batch);
    queries.nextBatch();
    // An empty batch requests the log index, which only a node knows.
    if (queries.count === 0 || queries.count > this.#limits.memoryKeysMax) return undefined;
    if (!this.#readAll()) return undefined;
    const response = this.#response.finish(0, this.#reader.present);
    const at = response.start - partHeaderBytes;
    response.bytes.writeUInt32LE(0, at);
    response.bytes.writeUInt32LE(response.end - response.start, at + 4);
    return bytesIn({ bytes: response.bytes, start: at, end: response.end });
  }

  /**
   * Executes the batch's queries, which must all be for the same revision. Returns false if any of
   * them cannot be served from memory.
   */
  #readAll(): boolean {
    const queries = this.#queries;
    let first: number | undefined;
    this.#response.begin();
    while (this.#response.byteLength < this.#limits.memoryBytesWanted && queries.nextCommand()) {
      const isPage = queries.op === op.page;
      if (isPage ? !this.#isOfOneKey() : queries.op !== op.get) return false;
      // `past` is the revision to read, or 0 for the current one. The arguments of a page query are
      // its limit, that revision, and a flag that is set for a transaction.
      const past = queries.argument(isPage ? 1 : 0);
      if (first === undefined && !(past >= 0 && this.#reader.begin(past))) return false;
      first ??= past;
      if (past !== first) return false;
      this.#reader.isForPresent = isPage && queries.argument(2) !== 0;
      const length = this.#reader.copy(queries, queries.keyStart, queries.keyEnd);
      // Lengths below `isAbsent` are codes for a key that cannot be read from memory.
      if (length < isAbsent) return false;
      if (isPage) this.#addPage(length);
      else if (length === isAbsent) this.#response.push(outcome.absent);
      else this.#response.push(outcome.ok, this.#reader.bytes, 0, length);
    }
    return true;
  }

  /**
   * Whether the current page query is for a single key, as sent by `store.entry`: its span ends at
   * its start key followed by a zero byte.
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
    this.#response.push(outcome.ok, page.bytes, 0, page.at);
  }
}
