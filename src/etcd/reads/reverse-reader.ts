/**
 * Reads a range from its end, page by page.
 *
 * For a page in descending order etcd loads and sorts all entries of the range that it is given.
 * But it counts keys in its index, without loading them. So the range is cut into pieces, the last
 * piece is cut again until it is small, and only that one is given to etcd:
 *
 *     | 40,000           | 30,000       | 30,000                  |
 *                                       | 14,000 | 13,000 | 3,000 |   the next pages are here
 */
import type { CheckedCall } from '../../api/call-options.js';
import type { Connection } from '../connection/connection.js';
import type { EtcdSpan } from '../key-space.js';
import type { Given, Received } from '../protobuf/messages.js';

const downwards = 2;

type Request = Given<'RangeRequest'> & EtcdSpan;
type Response = Received<'RangeResponse'>;

interface Piece {
  /** Its lowest key. */
  readonly first: Uint8Array;
  readonly end: Uint8Array;
  /** It has at most so many keys. */
  readonly count: number;
}

export class ReverseReader {
  readonly #connection: Connection;
  /** What is not read yet, in the order of the keys. */
  #pieces: Piece[] = [];
  /** The revision of the pieces; 0 before the first page. */
  #revision = 0;

  constructor(connection: Connection) {
    this.#connection = connection;
  }

  /**
   * The next page: `request` ends where the page before has stopped. `fitting` entries are as many
   * bytes as a page should have. The header has the revision that was read.
   */
  async read(request: Request, call: CheckedCall, fitting: number): Promise<Response> {
    const remaining = this.#connection.remainderOf(call);
    const { pagesLoadedMax, pageKeys, cutsMax } = this.#connection.limits;
    const countMax = pagesLoadedMax * Math.min(fitting, pageKeys);
    const { serializable, rangeEnd } = request;
    const look = (span: EtcdSpan, revision = this.#revision): Promise<Response> => {
      const first = { ...span, revision, serializable, limit: 1, keysOnly: true };
      return this.#connection.call('range', first, remaining());
    };
    if (this.#revision === 0) {
      const whole = await look({ key: request.key, rangeEnd }, request.revision);
      if (whole.kvs.length === 0) return whole;
      this.#revision = request.revision || (whole.header?.revision ?? 0);
      this.#pieces = pieceOf(whole, rangeEnd);
    }
    this.#endAt(rangeEnd);
    for (let last = this.#pieces.at(-1); last && last.count > countMax; ) {
      const spans = spansOf(last, cutsMax);
      const parts = await Promise.all(
        spans.map(async (span) => pieceOf(await look(span), span.rangeEnd)),
      );
      this.#pieces.splice(-1, 1, ...parts.flat());
      last = this.#pieces.at(-1);
    }
    const key = this.#joinLast(countMax)?.first ?? request.key;
    const revision = this.#revision;
    const descending = { ...request, key, revision, sortOrder: downwards };
    const page = await this.#connection.call('range', descending, remaining());
    const header = page.header && { ...page.header, revision };
    return { ...page, header, more: page.more || this.#pieces.length > 1 };
  }

  /** Forgets what has been read. */
  #endAt(end: Uint8Array): void {
    const at = this.#pieces.findLastIndex(({ first }) => Buffer.compare(first, end) < 0);
    const [last] = this.#pieces.splice(Math.max(0, at));
    if (last && at >= 0) this.#pieces.push({ ...last, end });
  }

  /** Makes one of the last pieces, as long as it stays small. */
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
 * Keys inside a piece, in order. Nobody knows where its keys are, except for the first one. So some
 * cuts are spread over the first byte in which keys can differ from it, and others are made after
 * each of its next bytes, in case that all keys have these in common.
 */
function cutsOf({ first, end }: Piece, cutsMax: number): Uint8Array[] {
  const withByte = (at: number, byte: number): Buffer => {
    return Buffer.concat([first.subarray(0, at), Buffer.of(byte)]);
  };
  const isInside = (key: Uint8Array): boolean => Buffer.compare(key, end) < 0;
  const cuts: Uint8Array[] = [];
  let depths = 0;
  for (let at = 0; at <= first.length && depths < cutsMax; at += 1) {
    // Behind the end of the key come those that begin with it.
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
