/**
 * Records in blocks of pages. A block has slots of one length; a record above 256 KiB has a block
 * of its own. The free slots of a block form a list through the slots themselves. The pages of a
 * block without records are free for records of any length.
 *
 * A slot is at most a sixteenth longer than its record. Blocks with many gaps can be drained, so
 * that their pages become free (`keys/defragmenter.ts`).
 */
import { type Address, type Pages, pageBits, pageUnits, unitBytes } from './memory.js';

interface Block {
  /** Its first page, and how many it has. */
  readonly page: number;
  readonly pages: number;
  /** 0: it is one large record. */
  readonly sizeClass: number;
  /** Units of a slot, or of all pages of a large record. */
  readonly slotUnits: number;
  live: number;
  /** The first free slot, or 0. */
  free: Address;
  /** The first slot that was never used. */
  unused: Address;
  /** Its place in the list of blocks with room, `unlisted` or `draining`. */
  listedAt: number;
}

const unlisted = -1;
/** The block gets no new records. */
const draining = -2;

/** Records of more units have a block of their own. */
const slotUnitsMax = 4 * pageUnits;
/** Slots up to this length get blocks of one page, which fit into any free place. */
const shortUnitsMax = pageUnits / 8;
const blockPagesMax = 8;

/** Slot lengths by class: steps of a unit up to 256 bytes, then 16 steps for each doubling. */
const classUnits: readonly number[] = [
  0,
  ...Array.from({ length: 32 }, (_, at) => at + 1),
  ...Array.from({ length: 160 }, (_, at) => (17 + (at & 15)) << (1 + (at >> 4))),
];

export class Slab {
  readonly #pages: Pages;
  /** The block of each page. */
  readonly #own: (Block | undefined)[] = [];
  readonly #withSpace: readonly Block[][] = classUnits.map(() => []);
  #draining: Block[] = [];

  constructor(pages: Pages) {
    this.#pages = pages;
  }

  /** Room for `byteLength` bytes. What stood there before is still there. */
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
      if (block.unused + block.slotUnits > endOf(block)) this.#unlist(block);
      return block.unused - block.slotUnits;
    }
    block.free = this.#pages.words[2 * address] ?? 0;
    if (block.free === 0 && block.unused + block.slotUnits > endOf(block)) this.#unlist(block);
    return address;
  }

  free(address: Address): void {
    const block = this.#own[address >>> pageBits] as Block;
    block.live -= 1;
    if (block.live === 0 && this.#isSpare(block)) {
      this.#removeBlock(block);
      return;
    }
    this.#pages.words[2 * address] = block.free;
    block.free = address;
    if (block.listedAt === unlisted) this.#list(block);
  }

  /**
   * Closes the blocks whose records would fit into the gaps of blocks before them, if that can free
   * at least `pagesMin` pages. Returns whether it did.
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
    return this.#own[address >>> pageBits]?.listedAt === draining;
  }

  /** Opens the blocks again that still have records. */
  endDraining(): void {
    for (const block of this.#draining) if (block.live > 0) this.#list(block);
    this.#draining = [];
  }

  /** Frees all records. Pages that lie together are given back in one call. */
  clear(): void {
    const own = this.#own;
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

  /** Whether an empty block may go. The last one for short records stays: they come and go. */
  #isSpare({ sizeClass, slotUnits, listedAt }: Block): boolean {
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
      sizeClass,
      slotUnits,
      live: 0,
      free: 0,
      unused,
      listedAt: unlisted,
    };
    for (let at = page; at < page + pages; at += 1) this.#own[at] = block;
    return block;
  }

  #removeBlock(block: Block): void {
    const { page, pages } = block;
    if (block.listedAt >= 0) this.#unlist(block);
    this.#own.fill(undefined, page, page + pages);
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

function endOf({ page, pages }: Block): Address {
  return (page + pages) * pageUnits;
}

/** The last blocks of one class that the others can replace. Free pages then lie together. */
function surplusOf(row: readonly Block[]): Block[] {
  const [first] = row;
  if (first === undefined) return [];
  const slots = Math.floor((first.pages * pageUnits) / first.slotUnits);
  const records = row.reduce((sum, { live }) => sum + live, 0);
  const kept = row.toSorted((a, b) => a.page - b.page);
  return kept.slice(Math.ceil(records / slots)).filter(({ live }) => live > 0);
}

/** Long slots get the fewest pages that they fill up to a 16th, or else those that they fill best. */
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
