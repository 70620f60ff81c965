/**
 * Caches the payloads of the newest entries of an on-disk Raft log, so that replicating and
 * applying them needs no disk reads.
 *
 * Payloads are appended to a few blocks that are reused round-robin, which evicts the oldest. A
 * block is reused only once all of its entries have been written to the file system, and until then
 * extra blocks are allocated. `add` returns a *place*, a number that encodes the block and the
 * offset, with which the payload can be looked up later.
 */
import { footprint } from '../memory/layout.ts';

/** The place of a payload that was never cached. */
export const notCached = -1;
/** A place is the block number times this, plus the offset within the block. */
const placesOfBlock = 2 ** 22;

interface Block {
  readonly bytes: Buffer;
  end: number;
  /** The value of `added` after the block's newest payload was added. */
  newest: number;
}

const blocksKept = 4;
const noBytes = Buffer.alloc(0);

export class PayloadCache {
  /** The number of payloads added so far. */
  added = 0;
  /** How many of the added payloads have been written to the file system. Set by the storage. */
  written = 0;
  readonly #blockBytes: number;
  /** Oldest first. */
  readonly #blocks: Block[] = [];
  /** The block number of `#blocks[0]`. */
  #firstBlock = 0;

  /**
   * Creates a cache of about `byteLength` bytes. It holds a few payloads even if they are larger.
   */
  constructor(byteLength: number) {
    this.#blockBytes = footprint(byteLength / blocksKept);
  }

  /** Copies a payload into the cache and returns its place. */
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

  /** The block that contains the payload at this place, or `undefined` if it was evicted. */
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
