/**
 * The slab allocator for the keys, values and hash table in a store's shared memory.
 *
 * The allocator takes _blocks_ of pages from `Pages`, and divides each block into equal slots of
 * one size class. A _record_ (one allocation) above 256 KiB gets its own block. The free slots of a
 * block form a linked list through the slots themselves. When a block becomes empty, its pages are
 * released and can be reused for any size class. Sizes are measured in _units_ of 8 bytes.
 *
 * A slot is at most one sixteenth larger than its record. Blocks with many gaps can be _drained_:
 * they accept no new records while `keys/defragmenter.ts` moves the existing ones out, so that
 * their pages become free.
 */
import { type Address, type Pages, pageBits, pageUnits, unitBytes } from './memory.ts';

interface Block {
  /** The block's first page. */
  readonly page: number;
  readonly pages: number;
  /** The address after the block's last page. */
  readonly end: Address;
  /** The index into `classUnits`, or 0 if the block holds one large record. */
  readonly sizeClass: number;
  /** The size of a slot in units. For a large record, this is the size of the whole block. */
  readonly slotUnits: number;
  /** The number of slots in use. */
  live: number;
  /** The first free slot, or 0. */
  free: Address;
  /** The first slot that has never been used. */
  unused: Address;
  /**
   * The block's index in its size class's list of blocks with free space, `unlisted` or `draining`.
   */
  listedAt: number;
}

const unlisted = -1;
/** Marks a block that accepts no new records. */
const draining = -2;

/** A record larger than this many units gets its own block. */
const slotUnitsMax = 4 * pageUnits;
/** Slots up to this size use blocks of a single page, which fit into any free gap. */
const shortUnitsMax = pageUnits / 8;
const blockPagesMax = 8;

/** The slot size of each class: steps of one unit up to 256 bytes, then 16 steps per doubling. */
const classUnits: readonly number[] = [
  0,
  ...Array.from({ length: 32 }, (_, at) => at + 1),
  ...Array.from({ length: 160 }, (_, at) => (17 + (at & 15)) << (1 + (at >> 4))),
];

export class Slab {
  readonly #pages: Pages;
  /** The block that each page belongs to. */
  readonly #blockByPage: (Block | undefined)[] = [];
  readonly #withSpace: readonly Block[][] = classUnits.map(() => []);
  #draining: Block[] = [];

  constructor(pages: Pages) {
    this.#pages = pages;
  }

  /** Allocates `byteLength` bytes. The memory is not zeroed. */
  allocate(byteLength: number): Address {
    const units = (byteLength + unitBytes - 1) >>> 3;
    if (units > slotUnitsMax) return this.#allocateLarge(units);
    const sizeClass = classOf(units);
    const row = this.#withSpace[sizeClass] as Block[];
    const block = row.length > 0 ? (row[row.length - 1] as Block) : this.#addBlock(sizeClass);
    block.live += 1;
    const address = block.free;
    if (address === 0) {
      block.unused += block.slotUnits;
      if (block.unused + block.slotUnits > block.end) this.#unlist(block);
      return block.unused - block.slotUnits;
    }
    block.free = this.#pages.words[2 * address] ?? 0;
    if (block.free === 0 && block.unused + block.slotUnits > block.end) this.#unlist(block);
    return address;
  }

  free(address: Address): void {
    const block = this.#blockByPage[address >>> pageBits] as Block;
    block.live -= 1;
    if (block.live === 0 && this.#mayRelease(block)) {
      this.#removeBlock(block);
      return;
    }
    this.#pages.words[2 * address] = block.free;
    block.free = address;
    if (block.listedAt === unlisted) this.#list(block);
  }

  /**
   * Marks as draining the blocks whose records would fit into the gaps of blocks at lower
   * addresses, provided that this can free at least `pagesMin` pages. Returns whether it did.
   */
  beginDraining(pagesMin: number): boolean {
    const blocks = this.#withSpace.flatMap(surplusOf);
    if (blocks.reduce((sum, { pages }) => sum + pages, 0) < pagesMin) return false;
    for (const block of blocks) {
      this.#unlist(block);
      block.listedAt = draining;
    }
    this.#draining = blocks;
    return true;
  }

  isDraining(address: Address): boolean {
    return this.#blockByPage[address >>> pageBits]?.listedAt === draining;
  }

  /** Ends draining. Blocks that still have records accept new ones again. */
  endDraining(): void {
    for (const block of this.#draining) if (block.live > 0) this.#list(block);
    this.#draining = [];
  }

  /** Frees all records. Each stretch of consecutive pages is released in one call. */
  clear(): void {
    const own = this.#blockByPage;
    let first = 0;
    for (let page = 0; page <= own.length; page += 1) {
      if (own[page] !== undefined) continue;
      if (page > first) this.#pages.give(first, page - first);
      first = page + 1;
    }
    own.length = 0;
    for (const row of this.#withSpace) row.length = 0;
    this.#draining = [];
  }

  /**
   * Returns whether an empty block may be released. The last block with space in a class of small
   * records is kept, because such records are allocated and freed all the time.
   */
  #mayRelease({ sizeClass, slotUnits, listedAt }: Block): boolean {
    const row = this.#withSpace[sizeClass] as Block[];
    if (slotUnits > shortUnitsMax || listedAt === draining) return true;
    return row.length > (listedAt === unlisted ? 0 : 1);
  }

  #allocateLarge(units: number): Address {
    const pages = Math.ceil(units / pageUnits);
    const block = this.#takeBlock({ pages, sizeClass: 0, slotUnits: pages * pageUnits });
    block.live = 1;
    return block.unused;
  }

  #addBlock(sizeClass: number): Block {
    const slotUnits = classUnits[sizeClass] ?? 0;
    const block = this.#takeBlock({ pages: pagesFor(slotUnits), sizeClass, slotUnits });
    this.#list(block);
    return block;
  }

  #takeBlock(shape: Pick<Block, 'pages' | 'sizeClass' | 'slotUnits'>): Block {
    const { pages, sizeClass, slotUnits } = shape;
    const page = this.#pages.take(pages);
    const unused = page * pageUnits;
    const block = {
      page,
      pages,
      end: (page + pages) * pageUnits,
      sizeClass,
      slotUnits,
      live: 0,
      free: 0,
      unused,
      listedAt: unlisted,
    };
    for (let at = page; at < page + pages; at += 1) this.#blockByPage[at] = block;
    return block;
  }

  #removeBlock(block: Block): void {
    const { page, pages } = block;
    if (block.listedAt >= 0) this.#unlist(block);
    this.#blockByPage.fill(undefined, page, page + pages);
    this.#pages.give(page, pages);
  }

  #list(block: Block): void {
    const row = this.#withSpace[block.sizeClass] as Block[];
    block.listedAt = row.length;
    row.push(block);
  }

  #unlist(block: Block): void {
    const row = this.#withSpace[block.sizeClass] as Block[];
    const last = row.pop();
    if (last !== undefined && last !== block) {
      row[block.listedAt] = last;
      last.listedAt = block.listedAt;
    }
    block.listedAt = unlisted;
  }
}

/**
 * Returns the blocks of one size class whose records would fit into the others. The blocks at the
 * highest addresses are chosen, so that the freed pages tend to be consecutive.
 */
function surplusOf(row: readonly Block[]): Block[] {
  const [first] = row;
  if (first === undefined) return [];
  const slots = Math.floor((first.pages * pageUnits) / first.slotUnits);
  const records = row.reduce((sum, { live }) => sum + live, 0);
  const kept = row.toSorted((a, b) => a.page - b.page);
  return kept.slice(Math.ceil(records / slots)).filter(({ live }) => live > 0);
}

/**
 * Returns the number of pages in a block. Large slots get the fewest pages that waste at most one
 * sixteenth, or failing that, the number that wastes least.
 */
function pagesFor(slotUnits: number): number {
  if (slotUnits <= shortUnitsMax) return 1;
  const wasteOf = (pages: number): number => ((pages * pageUnits) % slotUnits) / pages / pageUnits;
  let best = 1;
  for (let pages = 2; pages <= blockPagesMax && wasteOf(best) > 1 / 16; pages += 1) {
    if (wasteOf(pages) < wasteOf(best)) best = pages;
  }
  return best;
}

function classOf(units: number): number {
  if (units <= 32) return units;
  const power = 31 - Math.clz32(units - 1);
  const step = power - 4;
  return 32 + (power - 5) * 16 + ((units + (1 << step) - 1) >> step) - 16;
}
