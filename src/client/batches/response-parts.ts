/**
 * Reassembles a response that a node has split over several frames. The parts may arrive in any
 * order, and the network may lose or duplicate them.
 */

import type { ByteRange } from '../../protocol/bytes.ts';
import { partHeaderBytes } from '../../protocol/frames.ts';

/** The bytes of a response from `offset` on. */
export interface ResponsePart extends ByteRange {
  readonly offset: number;
  /** The size of the whole response. */
  readonly totalBytes: number;
}

/** Decodes the body of a `part-of-reply` frame. Returns `undefined` if it is too short. */
export function readPart({ bytes, start, end }: ByteRange): ResponsePart | undefined {
  if (end - start < partHeaderBytes) return undefined;
  const offset = bytes.readUInt32LE(start);
  const totalBytes = bytes.readUInt32LE(start + 4);
  return { bytes, start: start + partHeaderBytes, end, offset, totalBytes };
}

export function isWholeResponse({ start, end, offset, totalBytes }: ResponsePart): boolean {
  return offset === 0 && end - start >= totalBytes;
}

/** The parts of one response that have arrived so far. */
export class ResponseParts {
  /** The attempt that the parts respond to. Parts of two responses must never be mixed. */
  readonly requestId: number;
  readonly #bytes: Buffer;
  /** The offsets of the parts that were copied into `#bytes`. */
  readonly #offsets = new Set<number>();
  #missingBytes: number;

  constructor(requestId: number, totalBytes: number) {
    this.requestId = requestId;
    this.#bytes = Buffer.alloc(totalBytes);
    this.#missingBytes = totalBytes;
  }

  /** Copies a part, unless it is a duplicate. Returns the response if the part completes it. */
  add({ bytes, start, end, offset }: ResponsePart): ByteRange | undefined {
    const partBytes = end - start;
    if (this.#offsets.has(offset) || offset + partBytes > this.#bytes.length) return undefined;
    this.#offsets.add(offset);
    this.#bytes.set(bytes.subarray(start, end), offset);
    this.#missingBytes -= partBytes;
    if (this.#missingBytes !== 0) return undefined;
    return { bytes: this.#bytes, start: 0, end: this.#bytes.length };
  }
}
