/**
 * The payloads of the newest entries of a log on disk, in a few blocks that are used in turn. A
 * block is used again only when the file system has all its entries. Until then there are more.
 */
import { footprint } from '../memory/layout.js';

/** A copy of a payload. It is gone once the block has no bytes. */
export interface CachedPayload {
  readonly block: Block;
  readonly start: number;
}

interface Block {
  bytes: Buffer;
  end: number;
  /** The number of its newest payload. */
  newest: number;
}

const blocksKept = 4;
const noBytes = Buffer.alloc(0);

export class PayloadCache {
  /** How many payloads were added. */
  added = 0;
  /** The file system has the first so many. */
  written = 0;
  readonly #blockBytes: number;
  /** Oldest first. */
  readonly #blocks: Block[] = [];

  /** It keeps about `byteLength` bytes, or a few payloads if these are longer. */
  constructor(byteLength: number) {
    this.#blockBytes = footprint(byteLength / blocksKept);
  }

  add(payload: Uint8Array): CachedPayload {
    const size = footprint(payload.length);
    const last = this.#blocks.at(-1);
    const block = last && last.end + size <= last.bytes.length ? last : this.#emptyBlock(size);
    const start = block.end;
    block.bytes.set(payload, start);
    block.end += size;
    this.added += 1;
    block.newest = this.added;
    return { block, start };
  }

  #emptyBlock(bytesMin: number): Block {
    const blocks = this.#blocks;
    let bytes: Buffer = noBytes;
    while (blocks.length >= blocksKept && (blocks[0] as Block).newest <= this.written) {
      const oldest = blocks.shift() as Block;
      ({ bytes } = oldest);
      oldest.bytes = noBytes;
    }
    if (bytes.length < bytesMin)
      bytes = Buffer.allocUnsafeSlow(Math.max(bytesMin, this.#blockBytes));
    const block = { bytes, end: 0, newest: 0 };
    blocks.push(block);
    return block;
  }
}
