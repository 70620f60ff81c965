/**
 * Records in pages. A page has slots of one length; a record above 32 KiB has pages of its own. The
 * free slots of a page form a list through the slots themselves. A page without records is free for
 * records of any length.
 */
import { type Address, type Pages, pageBits, pageUnits, unitBytes } from './memory.js';

interface Page {
  readonly number: number;
  /** 0: it begins a record that has pages of its own. */
  readonly sizeClass: number;
  /** Units of a slot, or of all pages of a large record. */
  readonly slotUnits: number;
  live: number;
  /** The first free slot, or 0. */
  free: Address;
  /** The first slot that was never used. */
  unused: Address;
  /** Its place in the list of pages with room, or -1. */
  listedAt: number;
}

/** Slots of more units are pages of their own. */
const slotUnitsMax = pageUnits / 2;

/** Slot lengths by class: steps of a unit up to 256 bytes, then four steps for each doubling. */
const classUnits: readonly number[] = [
  0,
  ...Array.from({ length: 32 }, (_, at) => at + 1),
  ...Array.from({ length: 28 }, (_, at) => 2 ** (5 + (at >> 2)) * (1.25 + 0.25 * (at & 3))),
];

export class Slab {
  readonly #pages: Pages;
  readonly #own: (Page | undefined)[] = [];
  readonly #withRoom: readonly Page[][] = classUnits.map(() => []);

  constructor(pages: Pages) {
    this.#pages = pages;
  }

  /** Room for `byteLength` bytes. What stood there before is still there. */
  allocate(byteLength: number): Address {
    const units = (byteLength + unitBytes - 1) >>> 3;
    if (units > slotUnitsMax) return this.#allocateLarge(units);
    const sizeClass = classOf(units);
    const row = this.#withRoom[sizeClass] as Page[];
    const page = row.at(-1) ?? this.#addPage(sizeClass);
    page.live += 1;
    const address = page.free;
    if (address === 0) {
      page.unused += page.slotUnits;
      if (page.unused + page.slotUnits > endOf(page)) this.#unlist(page);
      return page.unused - page.slotUnits;
    }
    page.free = this.#pages.words[2 * address] ?? 0;
    if (page.free === 0 && page.unused + page.slotUnits > endOf(page)) this.#unlist(page);
    return address;
  }

  free(address: Address): void {
    const page = this.#own[address >>> pageBits] as Page;
    page.live -= 1;
    if (page.live === 0 && this.#isSpare(page)) {
      this.#removePage(page);
      return;
    }
    this.#pages.words[2 * address] = page.free;
    page.free = address;
    if (page.listedAt < 0) this.#list(page);
  }

  /** Frees all records. */
  clear(): void {
    for (const page of this.#own) if (page !== undefined) this.#removePage(page);
  }

  /** Whether there is room without this page. A record that comes and goes needs one page only. */
  #isSpare({ sizeClass, listedAt }: Page): boolean {
    const row = this.#withRoom[sizeClass] as Page[];
    return sizeClass === 0 || row.length > (listedAt < 0 ? 0 : 1);
  }

  #allocateLarge(units: number): Address {
    const count = Math.ceil(units / pageUnits);
    const number = this.#pages.take(count);
    const page = this.#adopt(number, 0, count * pageUnits);
    page.live = 1;
    return number * pageUnits;
  }

  #addPage(sizeClass: number): Page {
    const page = this.#adopt(this.#pages.take(1), sizeClass, classUnits[sizeClass] ?? 0);
    this.#list(page);
    return page;
  }

  #adopt(number: number, sizeClass: number, slotUnits: number): Page {
    const unused = number * pageUnits;
    const page = { number, sizeClass, slotUnits, live: 0, free: 0, unused, listedAt: -1 };
    this.#own[number] = page;
    return page;
  }

  #removePage(page: Page): void {
    if (page.listedAt >= 0) this.#unlist(page);
    this.#own[page.number] = undefined;
    this.#pages.give(page.number, Math.ceil(page.slotUnits / pageUnits));
  }

  #list(page: Page): void {
    const row = this.#withRoom[page.sizeClass] as Page[];
    page.listedAt = row.length;
    row.push(page);
  }

  #unlist(page: Page): void {
    const row = this.#withRoom[page.sizeClass] as Page[];
    const last = row.pop();
    if (last !== undefined && last !== page) {
      row[page.listedAt] = last;
      last.listedAt = page.listedAt;
    }
    page.listedAt = -1;
  }
}

function endOf({ number }: Page): Address {
  return (number + 1) * pageUnits;
}

function classOf(units: number): number {
  if (units <= 32) return units;
  const power = 31 - Math.clz32(units - 1);
  const step = power - 2;
  return 32 + (power - 5) * 4 + ((units + (1 << step) - 1) >> step) - 4;
}
