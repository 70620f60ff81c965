/**
 * Reads a range from etcd in descending key order, one page at a time, for the etcd-backed store.
 *
 * To serve a descending page, etcd loads and sorts every entry in the requested range. It can,
 * however, count keys from its index without loading them. The reader therefore splits the range
 * into pieces, splits the last piece again until it is small, and requests only that piece:
 *
 *     | 40,000           | 30,000       | 30,000                  |
 *                                       | 14,000 | 13,000 | 3,000 |   the next pages are here
 */
import type { CheckedCall } from '../../api/call-options.ts';
import type { Connection } from '../connection/connection.ts';
import type { EtcdSpan } from '../key-space.ts';
import type { Outgoing, Received } from '../protobuf/messages.ts';

const sortDescending = 2;

type Request = Outgoing<'RangeRequest'> & EtcdSpan;
type Response = Received<'RangeResponse'>;

interface Piece {
  /** The lowest key in the piece. */
  readonly first: Uint8Array;
  readonly end: Uint8Array;
  /** An upper bound on the number of keys in the piece. */
  readonly count: number;
}

export class ReverseReader {
  readonly #connection: Connection;
  /** The pieces that have not been read yet, in ascending key order. */
  #pieces: Piece[] = [];
  /** The revision at which the pieces were counted, or 0 before the first page. */
  #revision = 0;
  /** The start of the range. It changes when a read moves on to the next visible part. */
  #start: Uint8Array = new Uint8Array(0);

  constructor(connection: Connection) {
    this.#connection = connection;
  }

  /**
   * Reads the next page. The range of `request` must end where the previous page stopped. `fitting`
   * is the number of entries that make up a page of the target size. The response header has the
   * revision that was read.
   */
  async read(request: Request, call: CheckedCall, fitting: number): Promise<Response> {
    const remaining = this.#connection.remainderOf(call);
    const { pagesLoadedMax, pageKeys, cutsMax } = this.#connection.limits;
    const countMax = pagesLoadedMax * Math.min(fitting, pageKeys);
    const { serializable, rangeEnd } = request;
    const probe = (span: EtcdSpan, revision = this.#revision): Promise<Response> => {
      const first = { ...span, revision, serializable, limit: 1, keysOnly: true };
      return this.#connection.call('range', first, remaining());
    };
    if (Buffer.compare(request.key, this.#start) !== 0) this.#revision = 0;
    this.#start = request.key;
    if (this.#revision === 0) {
      const whole = await probe({ key: request.key, rangeEnd }, request.revision);
      if (whole.kvs.length === 0) return whole;
      this.#revision = request.revision || (whole.header?.revision ?? 0);
      this.#pieces = pieceOf(whole, rangeEnd);
    }
    this.#endAt(rangeEnd);
    for (let last = this.#pieces.at(-1); last && last.count > countMax;) {
      const spans = spansOf(last, cutsMax);
      const parts = await Promise.all(
        spans.map(async (span) => pieceOf(await probe(span), span.rangeEnd)),
      );
      this.#pieces.splice(-1, 1, ...parts.flat());
      last = this.#pieces.at(-1);
    }
    const key = this.#joinLast(countMax)?.first ?? request.key;
    const revision = this.#revision;
    const descending = { ...request, key, revision, sortOrder: sortDescending };
    const page = await this.#connection.call('range', descending, remaining());
    const header = page.header && { ...page.header, revision };
    return { ...page, header, more: page.more || this.#pieces.length > 1 };
  }

  /** Discards everything from `end` upwards, which has already been read. */
  #endAt(end: Uint8Array): void {
    const at = this.#pieces.findLastIndex(({ first }) => Buffer.compare(first, end) < 0);
    const [last] = this.#pieces.splice(Math.max(0, at));
    if (last && at >= 0) this.#pieces.push({ ...last, end });
  }

  /**
   * Merges the last pieces for as long as the result has at most `countMax` keys, and returns it.
   */
  #joinLast(countMax: number): Piece | undefined {
    for (;;) {
      const [lower, upper] = this.#pieces.slice(-2);
      if (!lower || !upper || lower.count + upper.count > countMax) return this.#pieces.at(-1);
      this.#pieces.splice(-2, 2, {
        ...upper,
        first: lower.first,
        count: lower.count + upper.count,
      });
    }
  }
}

function pieceOf({ kvs: [lowest], count }: Response, end: Uint8Array): Piece[] {
  return lowest ? [{ first: lowest.key, end, count }] : [];
}

function spansOf(piece: Piece, cutsMax: number): EtcdSpan[] {
  const starts = [piece.first, ...cutsOf(piece, cutsMax)];
  return starts.map((key, at) => ({ key, rangeEnd: starts[at + 1] ?? piece.end }));
}

/**
 * Returns sorted cut points inside a piece. Only the piece's first key is known, so there are two
 * kinds of guesses. Some cuts are spread over the values of the first byte in which other keys can
 * differ from that key. One more is made at each of the following bytes, in case all keys share a
 * longer prefix.
 */
function cutsOf({ first, end }: Piece, cutsMax: number): Uint8Array[] {
  const withByte = (at: number, byte: number): Buffer => {
    return Buffer.concat([first.subarray(0, at), Buffer.of(byte)]);
  };
  const isInside = (key: Uint8Array): boolean => Buffer.compare(key, end) < 0;
  const cuts: Uint8Array[] = [];
  let depths = 0;
  for (let at = 0; at <= first.length && depths < cutsMax; at += 1) {
    // Past the end of the first key, start at byte 0 to cover the keys that extend it.
    const low = (first[at] ?? -1) + 1;
    if (low > 0xff || !isInside(withByte(at, low))) continue;
    let high = low;
    while (depths === 0 && high < 0xff && isInside(withByte(at, high + 1))) high += 1;
    const step = Math.ceil((high - low + 1) / cutsMax);
    for (let byte = low; byte <= high; byte += step) cuts.push(withByte(at, byte));
    depths += 1;
  }
  return cuts.sort(Buffer.compare);
}
