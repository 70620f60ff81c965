/**
 * One commit that changes the totals of a cache. It reports the notes of a handle, evicts if room is
 * short, and grants room to the writer.
 *
 * It deletes records together with their items, and checks `state` and each open page. So the
 * bound holds after each commit, whoever writes meanwhile, and whenever a process is killed.
 */
import type { Atomic } from '../api/store.js';
import { nowMs } from '../feature/ambient.js';
import { CommitBudget, requestBytesOf } from './budget.js';
import { isChunkPath, isEntryPath, pageIn } from './keys.js';
import type { Notes } from './notes.js';
import { emptyPageBytes, type Item, Page, writesOfPage } from './page.js';
import { afterHit, noteEviction, slackOf } from './policy.js';
import { pageOf } from './record.js';
import type { CacheSpace } from './space.js';
import {
  type Bound,
  type CacheState,
  emptyState,
  parseState,
  shareOf,
  stateBytes,
  stateText,
  storeFreeBytesOf,
} from './state.js';

/** The parts of a handle that write. */
export interface Directory {
  readonly space: CacheSpace;
  readonly bound: Bound;
  readonly notes: Notes;
}

export interface SweepRequest {
  /** An open page of the writer. A grant closes it, and takes its room along. */
  readonly page: number | undefined;
  /** The room without which the writer cannot go on. 0 asks for no grant. */
  readonly neededBytes: number;
  /** The room that it would like. */
  readonly wantedBytes: number;
  /** It leaves all other open pages alone. A busy writer would make each attempt fail. */
  readonly sparesOpenPages: boolean;
}

export interface SweepResult {
  readonly state: CacheState;
  /** What the cache may take now. A store that is nearly full lowers it. */
  readonly bound: number;
  /** The granted page, or else that of the request if it is open. It may lack the needed room. */
  readonly page: Page | undefined;
  /** Whether a further sweep would find more notes of garbage to apply. */
  readonly hasGarbageLeft: boolean;
}

/** An item that leaves its page. `garbage` stays if its record turns out to be there. */
interface Removal {
  readonly page: Page;
  readonly path: string;
  readonly key: string;
  readonly item: Item;
  readonly reason: 'garbage' | 'expired' | 'evicted';
}

const firstPages = 4;

/** Resolves to `undefined` if another commit came first. */
export async function sweep(
  directory: Directory,
  request: SweepRequest,
): Promise<SweepResult | undefined> {
  const { space, bound, notes } = directory;
  const [{ value, revision }, storeFreeBytes] = await Promise.all([
    space.versioned<string>(space.keys.state),
    storeFreeBytesOf(space),
  ]);
  const state = value === undefined ? emptyState(space) : parseState(value);
  const bytesMax = Math.min(bound.in(state), shareOf(state, storeFreeBytes));
  if (value === undefined) {
    notes.forgetPages();
    // Counts alone do not create a cache.
    if (request.neededBytes === 0)
      return { state, bound: bytesMax, page: undefined, hasGarbageLeft: false };
  }
  bound.stamp(state);
  notes.collect();
  return await new Sweep(directory, request, state, bytesMax).run(revision);
}

/** Whether a cache with this bound grants so much room. One commit must not empty it. */
export function canGrant(space: CacheSpace, bound: number, bytes: number): boolean {
  const pageBytes = emptyPageBytes(space);
  return stateBytes(space) + pageBytes + bytes <= bound && bytes <= bound / 2 + 2 * pageBytes;
}

class Sweep {
  readonly #directory: Directory;
  readonly #request: SweepRequest;
  readonly #state: CacheState;
  readonly #bound: number;
  readonly #pageBytes: number;
  readonly #write: Atomic;
  /** The pages that it has read. `undefined` for one that is gone. */
  readonly #pages = new Map<number, Page | undefined>();
  /** Those whose notes it has applied. */
  readonly #visited = new Set<number>();
  readonly #changed = new Set<Page>();
  readonly #removals: Removal[] = [];
  readonly #budget: CommitBudget;
  /** The most that a page takes of it. */
  readonly #pageCost: { readonly writes: number; readonly bytes: number };
  /** The bytes that the cache should have at the end, before the grant. */
  #targetBytes: number;

  constructor(directory: Directory, request: SweepRequest, state: CacheState, bound: number) {
    const { space } = directory;
    this.#directory = directory;
    this.#request = request;
    this.#state = state;
    this.#bound = bound;
    this.#pageBytes = emptyPageBytes(space);
    this.#write = space.store.atomic();
    this.#budget = new CommitBudget(space);
    // The state, and a new page with its key in the index.
    this.#budget.writes -= 3;
    this.#pageCost = { writes: writesOfPage, bytes: space.pageBytesMax + 3 * this.#pageBytes };
    this.#targetBytes = bound;
  }

  async run(revision: number): Promise<SweepResult | undefined> {
    const { space, notes } = this.#directory;
    const request = this.#request;
    const isGranting = request.neededBytes > 0 && canGrant(space, this.#bound, request.neededBytes);
    const neededBytes = isGranting ? this.#pageBytes + request.neededBytes : 0;
    const wantedBytes = isGranting ? this.#pageBytes + request.wantedBytes : 0;
    const counts = { ...notes.counts };
    const { writes, bytes } = this.#budget;
    // The other half is for deletes and evictions.
    const pagesMax = Math.floor(Math.min(writes / writesOfPage, bytes / this.#pageCost.bytes) / 2);
    const own = request.page === undefined ? [] : [request.page];
    const noted = new Set([
      ...own,
      ...notes.garbage.pages(pagesMax),
      ...notes.hits.pages(pagesMax),
    ]);
    for (const page of await this.#read([...noted].slice(0, Math.max(1, pagesMax)))) {
      if (this.#isSpared(page) || !this.#visit(page)) continue;
      if (isGranting && page.id === request.page) this.#close(page);
    }
    const hasGarbageLeft = notes.garbage
      .pages(pagesMax + 1)
      .some((id) => !this.#isDone(id) && !this.#isSpared(this.#pages.get(id)));
    if (this.#state.bytes + neededBytes > this.#bound && !hasGarbageLeft) {
      this.#targetBytes = this.#bound - wantedBytes;
      await this.#makeRoom();
    }
    await this.#deleteRecords();
    const granted = isGranting ? this.#grant(wantedBytes) : undefined;
    for (const page of this.#changed) page.writeTo(this.#write, space);
    for (const name of ['hits', 'misses', 'loads'] as const) this.#state[name] += counts[name];
    const key = space.keys.state;
    this.#write.check({ key, revision }).set(key, space.toValue(stateText(this.#state)));
    // A full store accepts it if it frees more than it takes.
    const result = await this.#write.commit({ reserveBytes: 0 });
    if (!result.succeeded) return undefined;
    for (const name of ['hits', 'misses', 'loads'] as const) notes.counts[name] -= counts[name];
    const done = [...this.#pages.keys()].filter((id) => this.#isDone(id));
    notes.hits.forget(done);
    notes.garbage.forget(done);
    this.#directory.bound.hasSwept = true;
    for (const page of this.#changed) page.revision = result.revision;
    const page = granted ?? this.#pages.get(request.page ?? -1);
    return {
      state: this.#state,
      bound: this.#bound,
      page: page?.room ? page : undefined,
      hasGarbageLeft,
    };
  }

  /** Whether the commit settles the notes of a page. */
  #isDone(id: number): boolean {
    return this.#visited.has(id) || (this.#pages.has(id) && this.#pages.get(id) === undefined);
  }

  #isSpared(page: Page | undefined): boolean {
    const { sparesOpenPages, page: own } = this.#request;
    return sparesOpenPages && page !== undefined && page.room > 0 && page.id !== own;
  }

  /** Resolves to those that exist. */
  async #read(ids: readonly number[]): Promise<Page[]> {
    const unread = [...new Set(ids)].filter((id) => !this.#pages.has(id));
    const pages = await Promise.all(unread.map((id) => Page.read(this.#directory.space, id)));
    for (const [at, id] of unread.entries()) this.#pages.set(id, pages[at]);
    return ids.flatMap((id) => this.#pages.get(id) ?? []);
  }

  /** Applies the notes of a page. False if the commit has no room for the page. */
  #visit(page: Page): boolean {
    if (this.#visited.has(page.id)) return true;
    const { space, notes } = this.#directory;
    if (!this.#budget.take(this.#pageCost, this.#visited.size < 2)) return false;
    this.#visited.add(page.id);
    for (const key of notes.hits.of(page.id)) {
      const path = space.keys.pathOf(key);
      const item = page.items.get(path);
      const hit = item && afterHit(path, item, this.#state, this.#bound);
      if (hit === undefined || hit === item) continue;
      this.#change(page);
      page.items.set(path, hit);
    }
    for (const key of notes.garbage.of(page.id)) {
      const path = space.keys.pathOf(key);
      const item = page.items.get(path);
      if (item) this.#remove({ page, path, item, reason: 'garbage' });
    }
    return true;
  }

  /** The writer of an open page may change it meanwhile. `state` guards all other pages. */
  #change(page: Page): void {
    if (this.#changed.has(page)) return;
    this.#changed.add(page);
    const key = this.#directory.space.keys.page(page.id);
    if (page.room > 0) this.#write.check({ key, revision: page.revision });
  }

  #close(page: Page): void {
    if (page.room === 0) return;
    this.#change(page);
    // The clock has counted these bytes, and will count them again.
    this.#state.clock = Math.max(0, this.#state.clock - page.room);
    this.#state.bytes -= page.room;
    page.room = 0;
    if (page.isEmpty) this.#state.bytes -= this.#pageBytes;
  }

  /** False if the commit has no room for the delete of the record. */
  #remove(removal: Omit<Removal, 'key'>): boolean {
    const { page, path, item, reason } = removal;
    const key = this.#directory.space.keys.prefix + path;
    const writes = reason === 'garbage' && !isChunkPath(path) ? 0 : 1;
    if (!this.#budget.take({ writes, bytes: requestBytesOf(key) }, this.#removals.length === 0))
      return false;
    this.#change(page);
    this.#removals.push({ page, path, item, reason, key });
    page.items.delete(path);
    this.#state.bytes -= item.bytes + (page.isEmpty ? this.#pageBytes : 0);
    return true;
  }

  get #isShort(): boolean {
    return this.#state.bytes > this.#targetBytes;
  }

  /** No live entry is evicted while expired ones take room. */
  async #makeRoom(): Promise<void> {
    const { space } = this.#directory;
    const now = Math.floor(nowMs());
    const [expired, lowest] = await Promise.all([
      this.#index('x/', space.keys.byExpiry(now + 1, 0)),
      this.#index('o/', undefined),
    ]);
    // Somebody has deleted the pages by hand.
    if (lowest.length === 0 && this.#changed.size === 0) this.#state.bytes = stateBytes(space);
    const isExpiryDone = await this.#walk(expired, (page) =>
      [...page.items].every(([path, item]) => {
        const isExpired = item.expiresAt > 0 && item.expiresAt <= now;
        return !isExpired || this.#remove({ page, path, item, reason: 'expired' });
      }),
    );
    if (isExpiryDone && expired.length < space.limits.sweptPagesMax) {
      await this.#walk(lowest, (page) => this.#evictFrom(page));
    }
  }

  async #index(path: string, lt: string | undefined): Promise<string[]> {
    const { store, keys, limits } = this.#directory.space;
    const found: string[] = [];
    const range = { prefix: keys.prefix + path, lt, limit: limits.sweptPagesMax };
    for await (const key of store.keys(range)) {
      // A later page is that of another sweep. This one will fail its check, and may grant that id.
      if (pageIn(key) < this.#state.nextPage) found.push(key);
    }
    return found;
  }

  /** Clears the pages of an index while room is short. False if the commit has become full. */
  async #walk(index: readonly string[], clear: (page: Page) => boolean): Promise<boolean> {
    const bytesBefore = this.#state.bytes;
    for (let start = 0; start < index.length && this.#isShort; ) {
      // What the first pages have freed tells how many more to read.
      const freed = bytesBefore - this.#state.bytes;
      const lacking = this.#state.bytes - this.#targetBytes;
      const count = start === 0 ? firstPages : Math.ceil((start * lacking) / Math.max(1, freed));
      const keys = index.slice(start, start + count);
      start += count;
      await this.#read(keys.map(pageIn));
      for (const key of keys) {
        if (!this.#isShort) break;
        const page = this.#pages.get(pageIn(key));
        if (this.#isSpared(page)) continue;
        if (page === undefined ? !this.#dropIndex(key) : !(this.#visit(page) && clear(page))) {
          return false;
        }
      }
    }
    return true;
  }

  /** For a key whose page is gone. Unless somebody has deleted that by hand, the commit fails. */
  #dropIndex(key: string): boolean {
    if (!this.#budget.take({ writes: 1, bytes: requestBytesOf(key) }, false)) return false;
    this.#write.delete(key);
    return true;
  }

  #evictFrom(page: Page): boolean {
    const limit = page.priority + slackOf(this.#bound);
    if (page.roomPriority <= limit) this.#close(page);
    const victims = [...page.items].filter(([, { priority }]) => priority <= limit);
    victims.sort(([, one], [, other]) => one.priority - other.priority);
    for (const [path, item] of victims) {
      if (!this.#isShort) break;
      if (!this.#remove({ page, path, item, reason: 'evicted' })) return false;
      noteEviction(this.#state, page.priority, this.#bound);
    }
    return true;
  }

  /** A key may have a newer record by now, which another page pays for. That one stays. */
  async #deleteRecords(): Promise<void> {
    const { space } = this.#directory;
    const shared: Removal[] = [];
    for (const removal of this.#removals) {
      // The key of a chunk is written only once.
      if (isChunkPath(removal.path)) this.#write.delete(removal.key);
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
      this.#write.delete(key);
      if (reason === 'evicted' && isEntryPath(path)) this.#state.evictions += 1;
    }
  }

  /** It also grants a part of what is needed, or other writers would take that part. */
  #grant(wantedBytes: number): Page | undefined {
    const state = this.#state;
    const room = Math.min(wantedBytes, this.#bound - state.bytes) - this.#pageBytes;
    if (room <= 0) return undefined;
    const page = new Page(state.nextPage, { room, roomPriority: state.clock });
    this.#changed.add(page);
    state.bytes += this.#pageBytes + room;
    state.clock += room;
    // The writer takes the following ids for its further pages, and pays for each from this room.
    state.nextPage += 1 + Math.floor(room / this.#pageBytes);
    return page;
  }
}
