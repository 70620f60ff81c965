/**
 * The payloads of the newest entries of a log on disk, in a few blocks that are used in turn. A
 * block is used again only when the file system has all its entries. Until then there are more.
 */
import { footprint } from '../memory/layout.js';

/** The place of a payload that was never in the cache. */
export const notCached = -1;
/** A place is the number of its block times this, and the offset in it. */
const placesOfBlock = 2 ** 22;

interface Block {
  readonly bytes: Buffer;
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
  /** The number of the oldest block. */
  #firstBlock = 0;

  /** It keeps about `byteLength` bytes, or a few payloads if these are longer. */
  constructor(byteLength: number) {
    this.#blockBytes = footprint(byteLength / blocksKept);
  }

  /** Returns the place of the copy. */
  add(payload: Uint8Array): number {
    const size = footprint(payload.length);
    const last = this.#blocks.at(-1);
    const fits = last && last.end < placesOfBlock && last.end + size <= last.bytes.length;
    const block = fits ? last : this.#emptyBlock(size);
    const start = block.end;
    block.bytes.set(payload, start);
    block.end += size;
    this.added += 1;
    block.newest = this.added;
    return (this.#firstBlock + this.#blocks.length - 1) * placesOfBlock + start;
  }

  /** The memory with the payload at this place; `undefined` if it is gone. */
  bytesAt(place: number): Buffer | undefined {
    const at = Math.floor(place / placesOfBlock) - this.#firstBlock;
    return at < 0 ? undefined : this.#blocks[at]?.bytes;
  }

  startOf(place: number): number {
    return place & (placesOfBlock - 1);
  }

  #emptyBlock(bytesMin: number): Block {
    const blocks = this.#blocks;
    let bytes: Buffer = noBytes;
    while (blocks.length >= blocksKept && (blocks[0] as Block).newest <= this.written) {
      ({ bytes } = blocks.shift() as Block);
      this.#firstBlock += 1;
    }
    if (bytes.length < bytesMin)
      bytes = Buffer.allocUnsafeSlow(Math.max(bytesMin, this.#blockBytes));
    const block = { bytes, end: 0, newest: 0 };
    blocks.push(block);
    return block;
  }
}
