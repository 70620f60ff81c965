/**
 * The changes of one sweep to the pages, before they are committed. It keeps `state.bytes` in step
 * with them, and the commit within its budget.
 */
import type { Atomic } from '../../api/store.js';
import { isChunkPath, isEntryPath } from '../format/keys.js';
import { emptyPageBytes, type Item, Page, writesOfPage } from '../format/page.js';
import { pageOf } from '../format/record.js';
import type { CacheSpace } from '../format/space.js';
import type { CacheState } from '../format/state.js';
import type { Notes } from '../notes.js';
import { CommitBudget, requestBytesOf } from './budget.js';
import { afterHit } from './policy.js';

export interface EditParts {
  readonly space: CacheSpace;
  readonly notes: Notes;
  /** The edit changes it. */
  readonly state: CacheState;
  /** What the cache may take now. */
  readonly bound: number;
  /** Whether to leave a page alone. */
  readonly isSpared: (page: Page) => boolean;
}

/** An item that leaves its page. `garbage` stays if its record turns out to be there. */
interface Removal {
  readonly page: Page;
  readonly path: string;
  readonly key: string;
  readonly item: Item;
  readonly reason: 'garbage' | 'expired' | 'evicted';
}

/** The page of the writer, one with notes, and one to evict from. */
const essentialPages = 3;

export class DirectoryEdit {
  readonly write: Atomic;
  readonly changed: Set<Page> = new Set();
  /** How many pages take half of the budget. The other half is for deletes and evictions. */
  readonly notedPagesMax: number;
  readonly parts: EditParts;
  readonly #state: CacheState;
  readonly #pageBytes: number;
  /** The pages that it has read. `undefined` for one that is gone. */
  readonly #pages = new Map<number, Page | undefined>();
  /** Those whose notes it has applied. */
  readonly #visited = new Set<number>();
  readonly #removals: Removal[] = [];
  readonly #budget: CommitBudget;
  /** The most that a page takes of it. */
  readonly #pageCost: { readonly writes: number; readonly bytes: number };

  constructor(parts: EditParts) {
    const { space } = parts;
    this.parts = parts;
    this.#state = parts.state;
    this.#pageBytes = emptyPageBytes(space);
    this.write = space.store.atomic();
    this.#budget = new CommitBudget(space);
    // The state, and a new page with its key in the index.
    this.#budget.writes -= 3;
    this.#pageCost = { writes: writesOfPage, bytes: space.pageBytesMax + 3 * this.#pageBytes };
    const { writes, bytes } = this.#budget;
    const pagesMax = Math.min(writes / writesOfPage, bytes / this.#pageCost.bytes);
    this.notedPagesMax = Math.max(1, Math.floor(pagesMax / 2));
  }

  get hasRemovals(): boolean {
    return this.#removals.length > 0;
  }

  /** The pages whose notes the commit settles. */
  get settled(): number[] {
    return [...this.#pages].flatMap(([id, page]) => (!page || this.#visited.has(id) ? id : []));
  }

  /** Whether a further sweep like this one would apply the notes of a page. */
  isLeft(id: number): boolean {
    if (!this.#pages.has(id)) return true;
    const page = this.#pages.get(id);
    return page !== undefined && !this.#visited.has(id) && !this.parts.isSpared(page);
  }

  /** Resolves to those that exist, and are not spared. */
  async read(ids: readonly number[]): Promise<Page[]> {
    const { space, isSpared } = this.parts;
    const unread = [...new Set(ids)].filter((id) => !this.#pages.has(id));
    // A later page is that of another sweep. This one will fail its check, and may grant that id.
    const read = (id: number): Promise<Page | undefined> | undefined =>
      id < this.#state.nextPage ? Page.read(space, id) : undefined;
    const pages = await Promise.all(unread.map(read));
    for (const [at, id] of unread.entries()) this.#pages.set(id, pages[at]);
    return ids.flatMap((id) => this.#pages.get(id) ?? []).filter((page) => !isSpared(page));
  }

  /** Applies the notes of a page. False if the commit has no room for the page. */
  visit(page: Page): boolean {
    if (this.#visited.has(page.id)) return true;
    const { space, notes } = this.parts;
    if (!this.#budget.take(this.#pageCost, this.#visited.size < essentialPages)) return false;
    this.#visited.add(page.id);
    for (const key of notes.hits.of(page.id)) {
      const path = space.keys.pathOf(key);
      const item = page.items.get(path);
      const hit = item && afterHit(path, item, this.#state, this.parts.bound);
      if (hit === undefined || hit === item) continue;
      this.#change(page);
      page.items.set(path, hit);
    }
    for (const key of notes.garbage.of(page.id)) {
      const path = space.keys.pathOf(key);
      const item = page.items.get(path);
      if (item) this.remove({ page, path, item, reason: 'garbage' });
    }
    return true;
  }

  /** Takes the room of a page back. */
  close(page: Page): void {
    if (page.room === 0) return;
    this.#change(page);
    // The clock has counted these bytes, and will count them again.
    this.#state.clock = Math.max(0, this.#state.clock - page.room);
    this.#state.bytes -= page.room;
    page.room = 0;
    if (page.isEmpty) this.#state.bytes -= this.#pageBytes;
  }

  /** False if the commit has no room for the delete of the record. */
  remove(removal: Omit<Removal, 'key'>): boolean {
    const { page, path, item, reason } = removal;
    const key = this.parts.space.keys.prefix + path;
    const writes = reason === 'garbage' && !isChunkPath(path) ? 0 : 1;
    if (!this.#budget.take({ writes, bytes: requestBytesOf(key) }, !this.hasRemovals)) return false;
    this.#change(page);
    this.#removals.push({ page, path, item, reason, key });
    page.items.delete(path);
    this.#state.bytes -= item.bytes + (page.isEmpty ? this.#pageBytes : 0);
    return true;
  }

  /** A key may have a newer record by now, which another page pays for. That one stays. */
  async deleteRecords(): Promise<void> {
    const { space } = this.parts;
    const shared: Removal[] = [];
    for (const removal of this.#removals) {
      // The key of a chunk is written only once.
      if (isChunkPath(removal.path)) this.write.delete(removal.key);
      else shared.push(removal);
    }
    const records = await space.records(shared.map(({ key }) => key));
    for (const [at, removal] of shared.entries()) {
      const { page, path, key, item, reason } = removal;
      const record = records[at];
      if (record === undefined || pageOf(record) !== page.id) continue;
      if (reason === 'garbage') {
        this.#state.bytes += item.bytes + (page.isEmpty ? this.#pageBytes : 0);
        page.items.set(path, item);
        continue;
      }
      this.write.delete(key);
      if (reason === 'evicted' && isEntryPath(path)) this.#state.evictions += 1;
    }
  }

  /** The writer of an open page may change it meanwhile. `state` guards all other pages. */
  #change(page: Page): void {
    if (this.changed.has(page)) return;
    this.changed.add(page);
    const key = this.parts.space.keys.page(page.id);
    if (page.room > 0) this.write.check({ key, revision: page.revision });
  }
}
