/**
 * Closes the gaps between values, so that values of another length can use their memory.
 *
 * Pages that were used once stay resident. So it begins only when the free ones among them run out,
 * although blocks have many gaps. It then walks the hash table once, and moves the values out of
 * those blocks.
 *
 * Only a version that the history has passed can move: then its key is all that leads to it. A
 * reader in another thread notices the move as it notices one of a key, by the sequence of the part.
 */
import { advanceSequence, fence } from '../../base/memory/fences.js';
import type { Address, Pages } from '../memory/memory.js';
import { publishVersion } from '../memory/published.js';
import type { Slab } from '../memory/slab.js';
import type { History } from './history.js';
import { parts, wordsOfPart } from './key-table.js';
import { leaseOf, revisionOf, valueBytesOf, versionBytes } from './version.js';

/** What it needs of the records. */
interface Keys {
  readonly memory: Pages;
  readonly history: History;
  readonly table: Address;
}

/** It looks for gaps whenever the pages in use have grown by this share, or by 512 KiB. */
const growth = { share: 1 / 32, pagesMin: 8 } as const;
/** A walk begins with fewer free pages than this, if it can free so many. */
const gain = { share: 1 / 16, pagesMin: 16 } as const;
/** A step is a look at a key, or a copy of so many bytes. */
const copiedPerStep = 512;
/** So many bytes of changes add a step. Then a walk ends before the memory has grown much more. */
const writtenPerStep = 16;

export class Defragmenter {
  readonly #keys: Keys;
  readonly #slab: Slab;
  /** It looks for gaps when so many pages are in use. */
  #lookAtPages = 0;
  /** Pages that had been touched at the last look. */
  #touchedCount = 0;
  /** The next slot of a walk, and what the history had been given at its last step. */
  #walk: { part: number; slot: number; bytesWritten: number } | undefined;

  constructor(keys: Keys, slab: Slab) {
    this.#keys = keys;
    this.#slab = slab;
  }

  /** Does about so many steps, and what the writes have added. True if there is more to do. */
  step(steps: number): boolean {
    const { memory, history } = this.#keys;
    if (this.#walk === undefined) this.#look();
    const walk = this.#walk;
    if (walk === undefined) return false;
    let stepsLeft = Math.max(1, steps, (history.bytesWritten - walk.bytesWritten) / writtenPerStep);
    walk.bytesWritten = history.bytesWritten;
    for (; walk.part < parts; walk.part += 1, walk.slot = 0) {
      // A part that is resized between two turns may hide some keys from this walk.
      const part = 2 * this.#keys.table + wordsOfPart * walk.part;
      const slots = 2 * (memory.words[part + 1] ?? 0);
      for (; walk.slot < 2 ** (memory.words[part + 2] ?? 0); walk.slot += 1) {
        if (stepsLeft <= 0) return true;
        const key = memory.words[slots + 2 * walk.slot + 1] ?? 0;
        if (key !== 0) stepsLeft -= 1 + this.#move(part, key) / copiedPerStep;
      }
    }
    this.#slab.endDraining();
    this.#walk = undefined;
    return false;
  }

  #look(): void {
    const { memory, history } = this.#keys;
    const { count, touchedCount } = memory;
    const isDue = count >= this.#lookAtPages;
    const nextPages = count + Math.max(growth.pagesMin, growth.share * count);
    if (isDue || nextPages < this.#lookAtPages) this.#lookAtPages = nextPages;
    if (!isDue) return;
    const pagesMin = Math.max(gain.pagesMin, gain.share * count);
    // The free pages may be many, and still lie too far apart for long values.
    const hasCapacity = touchedCount - count >= pagesMin && touchedCount === this.#touchedCount;
    this.#touchedCount = touchedCount;
    if (hasCapacity || !this.#slab.beginDraining(pagesMin)) return;
    this.#walk = { part: 0, slot: 0, bytesWritten: history.bytesWritten };
  }

  /** Moves the newest version of a key if it should and can. Returns the bytes that it has copied. */
  #move(part: number, key: Address): number {
    const { memory, history } = this.#keys;
    const version = memory.words[2 * key] ?? 0;
    if (!this.#slab.isDraining(version)) return 0;
    const firstKept = history.first < history.end ? history.revisionOf(history.first) : Infinity;
    if (revisionOf(memory, version) >= firstKept) return 0;
    const byteLength = versionBytes(valueBytesOf(memory, version), leaseOf(memory, version));
    const copy = this.#slab.allocate(byteLength);
    const { words } = memory;
    words.copyWithin(2 * copy, 2 * version, 2 * (version + Math.ceil(byteLength / 8)));
    fence();
    words[2 * key] = copy;
    publishVersion(memory, key, copy);
    // The sequence advances twice, so it stays even. A reader with the old address then reads again.
    advanceSequence(words, part);
    advanceSequence(words, part);
    this.#slab.free(version);
    return byteLength;
  }
}
