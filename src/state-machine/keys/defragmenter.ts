/**
 * Defragments the store's memory, so that space freed by values of one size can be reused for
 * values of another. The slab allocator gives each block of pages to a single size class, and can
 * free a block only when it is empty (`memory/slab.ts`).
 *
 * Pages stay resident once they have been used, so freeing them helps only if they are needed
 * again. Defragmentation therefore starts only when blocks have many gaps, and either few resident
 * pages are free or new pages have recently been needed. The allocator then marks the surplus
 * blocks as _draining_ (closed to new values), and the defragmenter walks the hash table once, a
 * few keys at a time, and moves the values out of those blocks.
 *
 * A version (one value of a key) can move only after its change has left the history (the list of
 * recent changes), because then only its key points to the version. A reader in another thread
 * detects the move the same way as a moved key: the sequence number of that part of the hash table
 * changes.
 */
import { advanceSequence, fence } from '../../base/memory/fences.ts';
import type { Address, Pages } from '../memory/memory.ts';
import { publishVersion } from '../memory/published.ts';
import type { Slab } from '../memory/slab.ts';
import type { History } from './history.ts';
import { parts, wordsOfPart } from './key-table.ts';
import { leaseOf, revisionOf, valueBytesOf, versionBytes } from './version.ts';

/** The parts of `Records` that the defragmenter needs. */
interface Keys {
  readonly memory: Pages;
  readonly history: History;
  readonly table: Address;
}

/**
 * Check for gaps whenever the pages in use have grown by this fraction, and by at least 512 KiB.
 */
const growth = { share: 1 / 32, pagesMin: 8 } as const;
/** A walk starts if fewer pages than this are free, and it can free at least this many. */
const gain = { share: 1 / 16, pagesMin: 16 } as const;
/** One step of work is visiting a key, or copying this many bytes. */
const copiedPerStep = 512;
/**
 * The walk gains a step for every this many bytes written, so that it finishes before the memory
 * has grown much further.
 */
const writtenPerStep = 16;

export class Defragmenter {
  readonly #keys: Keys;
  readonly #slab: Slab;
  /** The number of pages in use at which to check for gaps next. */
  #nextCheckPages = 0;
  /** The number of pages that had ever been used, as of the last check. */
  #touchedCount = 0;
  /**
   * The walk in progress: its next hash table slot, and `History.bytesWritten` at its last step.
   */
  #walk: { part: number; slot: number; bytesWritten: number } | undefined;

  constructor(keys: Keys, slab: Slab) {
    this.#keys = keys;
    this.#slab = slab;
  }

  /**
   * Performs about `steps` steps, or more if needed to keep pace with the writes. Returns true if
   * work remains.
   */
  step(steps: number): boolean {
    const { memory, history } = this.#keys;
    if (this.#walk === undefined) this.#startIfNeeded();
    const walk = this.#walk;
    if (walk === undefined) return false;
    let stepsLeft = Math.max(1, steps, (history.bytesWritten - walk.bytesWritten) / writtenPerStep);
    walk.bytesWritten = history.bytesWritten;
    for (; walk.part < parts; walk.part += 1, walk.slot = 0) {
      // If a part is resized between two calls, this walk may miss some of its keys.
      // The table is split into parts. A part's words are its sequence number, the address of its
      // slots, and log2 of their number. A slot's words are a hash and a key's address.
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

  /** Starts a walk if a check is due and defragmenting is worthwhile. */
  #startIfNeeded(): void {
    const { memory, history } = this.#keys;
    const { count } = memory;
    const isDue = count >= this.#nextCheckPages;
    const nextPages = count + Math.max(growth.pagesMin, growth.share * count);
    if (isDue || nextPages < this.#nextCheckPages) this.#nextCheckPages = nextPages;
    if (!isDue) return;
    const { touchedCount } = memory;
    const pagesMin = Math.max(gain.pagesMin, gain.share * count);
    // Even many free pages may be too scattered for long values, so also require that no new pages
    // were needed since the last check.
    const hasCapacity = touchedCount - count >= pagesMin && touchedCount === this.#touchedCount;
    this.#touchedCount = touchedCount;
    if (hasCapacity || !this.#slab.beginDraining(pagesMin)) return;
    this.#walk = { part: 0, slot: 0, bytesWritten: history.bytesWritten };
  }

  /**
   * Moves a key's newest version if it is in a draining block and has left the history. Returns the
   * number of bytes copied.
   */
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
    // Advance the sequence number twice, so that it stays even. A reader with the old address
    // retries.
    advanceSequence(words, part);
    advanceSequence(words, part);
    this.#slab.free(version);
    return byteLength;
  }
}
