/**
 * The store client's reads that send a request to a node. Range reads always take this path. Reads
 * of individual keys take it when they cannot use the leader's shared memory (`memory-reads.ts`).
 *
 * A large `getMany` or range read may need several requests. All of them read the same revision,
 * and a _hold_ asks the nodes to keep that revision in their history meanwhile.
 */

import type { CheckedRead, ReadCall } from '../../api/call-options.ts';
import { type Codec, codecs } from '../../api/codec.ts';
import { anyKey, keyBytes, spanOf, spanOfKey } from '../../api/key-range.ts';
import type { Page, PageQuery } from '../../api/operation.ts';
import { oneEntry } from '../../api/pages.ts';
import type { Consistency, Key, StoreEntry } from '../../api/store.ts';
import type { InTransaction } from '../../api/transactions/run-engine.ts';
import type { BatchWriter } from '../../protocol/batch-writer.ts';
import { commandFlag, op } from '../../protocol/command.ts';
import { outcome } from '../../protocol/outcome.ts';
import type { BatchOptions } from '../batches/batch.ts';
import { DecodedResponse, decode, entriesOf, type WholeRead } from '../batches/responses.ts';
import type { ClientCore } from '../core.ts';
import { throwIfRevisionUnavailable, valueAt } from '../revision-errors.ts';

/** The start time of a call that needs several requests. The call's timeout covers all of them. */
export type CallStart = Pick<BatchOptions, 'sinceMs'>;

/**
 * Returns the batch options for a call, optionally with another consistency level. Throws if the
 * client is closed.
 */
type OptionsOf = (call: ReadCall & CallStart, instead?: Consistency) => BatchOptions;

export class MessageReads {
  readonly #core: ClientCore;
  readonly #codec: Codec;
  readonly #optionsOf: OptionsOf;

  constructor(core: ClientCore, optionsOf: OptionsOf) {
    this.#core = core;
    this.#codec = core.engine.codec;
    this.#optionsOf = optionsOf;
  }

  /**
   * Whether a read must be sent to a node even if shared memory is readable. The leader's memory
   * stays readable while a majority of the nodes is down, and sending the read lets the caller
   * learn of the outage through its failure.
   */
  isNeededFor({ node }: ReadCall): boolean {
    return node !== undefined || !this.#core.hasMajority();
  }

  /** Reads a value at `call.revision`. Throughout this file, revision 0 means the current one. */
  get(key: Key, call: CheckedRead): Promise<unknown> {
    const { revision } = call;
    const numbers = revision === 0 ? undefined : [revision];
    const response = this.#core.reads.add(this.#optionsOf(call), op.get, key, undefined, numbers);
    return revision === 0 ? response : valueAt(response, revision);
  }

  entry(key: Key, call: CheckedRead): Promise<StoreEntry | undefined> {
    const query = oneEntry(spanOfKey(keyBytes(key, this.#core.engine)), call.revision);
    return this.readPage(query, call).then(({ entries }) => entries[0]);
  }

  async getMany(list: readonly Key[], call: CheckedRead): Promise<unknown[]> {
    const sinceMs = this.#core.requests.clock.nowMs();
    const numbers = call.revision === 0 ? undefined : [call.revision];
    const encode = (writer: BatchWriter): boolean =>
      list.every((key) => writer.add(op.get, key, undefined, numbers));
    const read = await this.#request(call, call.revision, (batchOptions) =>
      this.#core.reads.addWhole<WholeRead>(batchOptions, encode),
    );
    const isWhole = read.responses.length === list.length;
    if (isWhole) return this.#valuesOf(read.responses, list, call.revision);
    // The values did not fit into one response, so read them in parts. `compact` ignores holds and
    // may remove the revision in between. In that case start over once, and finally request a
    // single large response.
    const long = { ...call, sinceMs };
    const values = (await this.#getInParts(list, long)) ?? (await this.#getInParts(list, long));
    return values ?? (await this.#getInOneResponse(list, long));
  }

  /**
   * Sends an empty read, which resolves to lower bounds on the current log index and store
   * revision.
   */
  now(call: ReadCall): Promise<WholeRead> {
    return this.#core.reads.addWhole(this.#optionsOf(call), () => true);
  }

  /** Reads one page of a key range, or counts the keys in the whole range. */
  async readPage(query: PageQuery, call: ReadCall & InTransaction): Promise<Page> {
    // A count may need many requests, so it holds its revision. A scan of entries already has a
    // hold.
    using _hold =
      query.what === 'count' ? this.#core.watches.holds.take(query.revision) : undefined;
    const codec = query.isRaw ? codecs.bytes : this.#codec;
    const isCount = query.what === 'count';
    const flags =
      (query.isReverse ? commandFlag.isReverse : 0) |
      (query.what === 'keys' ? commandFlag.isKeysOnly : 0) |
      (isCount ? commandFlag.isCount : 0);
    let { start, end, revision } = query;
    let count = 0;
    for (;;) {
      const limit = isCount ? Number.MAX_SAFE_INTEGER : query.limit;
      const numbers = [limit, revision];
      // A transaction adds a flag and its age, so that the node can reject a page with a key that
      // had already expired when the transaction began.
      if (revision !== 0 && call.beganMs !== undefined) {
        numbers.push(1, this.#core.requests.clock.nowMs() - call.beganMs);
      }
      const encode = (writer: BatchWriter): boolean =>
        writer.addSpan(op.page, { start, end }, numbers, flags);
      const response = await this.#requestPart(call, revision, (batchOptions) =>
        this.#core.reads.addBy<DecodedResponse>(batchOptions, op.page, encode),
      );
      throwIfRevisionUnavailable(response, revision);
      revision ||= response.revision;
      const hasMore = response.outcome === outcome.done;
      // The response to a count starts with the count, as an 8-byte double.
      const entries = entriesOf(response.bytes, codec, isCount ? 8 : 0);
      if (isCount) count += response.bytes.readDoubleLE();
      // The last entry only marks where the next page begins.
      const last = hasMore ? entries.pop() : undefined;
      if (last === undefined || (!isCount && entries.length > 0)) {
        return { revision, entries, hasMore, count };
      }
      // This response had no entries, because it covered many deleted keys or was a count. Continue
      // after the marker.
      const next = spanOf(last.key, anyKey);
      if (query.isReverse) end = next.start;
      else start = next.end ?? start;
    }
  }

  /**
   * Reads large values in several requests, all at one revision. Resolves to `undefined` if
   * `compact` removed that revision in the meantime.
   */
  async #getInParts(
    list: readonly Key[],
    call: CheckedRead & CallStart,
  ): Promise<unknown[] | undefined> {
    using _hold = this.#core.watches.holds.take(call.revision);
    const { partKeysMax } = this.#core.requests.bounds;
    const values: unknown[] = [];
    for (let { revision } = call; values.length < list.length;) {
      const keys = list.slice(values.length, values.length + partKeysMax);
      const numbers = revision === 0 ? undefined : [revision];
      // Encode as many keys as fit. Encoding fails only if not even the first one does.
      const encode = (writer: BatchWriter): boolean =>
        keys.findIndex((key) => !writer.add(op.get, key, undefined, numbers)) !== 0;
      const read = await this.#requestPart(call, revision, (batchOptions) =>
        this.#core.reads.addWhole<WholeRead>(batchOptions, encode),
      );
      if (call.revision === 0 && read.responses[0]?.outcome === outcome.compacted) return undefined;
      values.push(...this.#valuesOf(read.responses, keys, revision));
      revision ||= read.revision;
    }
    return values;
  }

  /**
   * Reads all values at the current revision. The leading `op.atomic` requests a single response.
   */
  async #getInOneResponse(list: readonly Key[], call: ReadCall & CallStart): Promise<unknown[]> {
    const { responses } = await this.#core.reads.addWhole<WholeRead>(
      this.#optionsOf(call),
      (writer) => writer.add(op.atomic, '') && list.every((key) => writer.add(op.get, key)),
    );
    return this.#valuesOf(responses.slice(1), list, 0);
  }

  #valuesOf(responses: WholeRead['responses'], keys: readonly Key[], revision: number): unknown[] {
    return responses.map((response, at) => {
      throwIfRevisionUnavailable(response, revision);
      const { bytes } = response;
      if (response.outcome !== outcome.ok) return undefined;
      return decode(this.#codec, keys[at] ?? '', { bytes, start: 0, end: bytes.length });
    });
  }

  /**
   * Sends a read of `revision`. If the current revision can be read from shared memory, a
   * linearizable read is sent as `stale` to skip ReadIndex, because any state from that revision on
   * is recent enough. If the response turns out to be older, it is discarded and the read is sent
   * again as linearizable.
   */
  async #request<Read extends WholeRead | DecodedResponse>(
    call: ReadCall & CallStart,
    revision: number,
    send: (batchOptions: BatchOptions) => Promise<Read>,
  ): Promise<Read> {
    const { memory, requests } = this.#core;
    const mayProve = call.consistency === 'linearizable' && !this.isNeededFor(call);
    const present = mayProve ? memory.provenRevision(revision) : undefined;
    if (present === undefined) return await send(this.#optionsOf(call));
    const sinceMs = call.sinceMs ?? requests.clock.nowMs();
    const read = await send(this.#optionsOf(call, 'stale'));
    return read.revision >= present ? read : await send(this.#optionsOf({ ...call, sinceMs }));
  }

  /**
   * Requests one part of a multi-part read. The node may lack the revision of the earlier parts. If
   * it lags behind, the read is repeated as linearizable, which makes it catch up first. If it
   * skipped the revision by installing a snapshot, the read is sent to the leader instead.
   */
  async #requestPart<Read extends WholeRead | DecodedResponse>(
    call: ReadCall & CallStart,
    revision: number,
    send: (batchOptions: BatchOptions) => Promise<Read>,
  ): Promise<Read> {
    const { requests } = this.#core;
    const resend = (other?: Partial<ReadCall>): Promise<Read> =>
      send(this.#optionsOf({ ...call, ...other }));
    const read = await this.#request(call, revision, send);
    const code = read instanceof DecodedResponse ? read.outcome : read.responses[0]?.outcome;
    if (call.node !== undefined) return read;
    if (code === outcome.future && revision <= requests.newestRevision) {
      return await resend({ consistency: 'linearizable' });
    }
    if (code !== outcome.compacted) return read;
    return await resend({ node: requests.routing.leaderId }).catch(() => read);
  }
}
