/**
 * A page of the directory. Each of its items pays for one record, and says when to evict it.
 *
 *     ROOM  PRIORITY  then for each item:  PRIORITY  HITS  BYTES  EXPIRY  LENGTH  PATH
 *     8     11                             11        1     5      9       2
 *
 * A page with room is open: its writer turns that room into items, and needs nobody's consent for
 * it. Only a sweep changes the total of a page, and a closed page never gets room again.
 */
import type { Atomic } from '../../api/store.js';
import { digitsOf, numberAt, priorityDigits, timeDigits } from './keys.js';
import type { CacheSpace } from './space.js';

export interface Item {
  /** Invariant: at least the cost of its line, and of a record at its path that names its page. */
  readonly bytes: number;
  /** The lowest is evicted first. It is a time of the clock in `state`. */
  readonly priority: number;
  /** How many reports have named it. */
  readonly hits: number;
  /** In ms since 1970, or 0. */
  readonly expiresAt: number;
  /** The item as the page stores it. */
  readonly line: string;
}

const roomDigits = 8;
const headDigits = roomDigits + priorityDigits;
const bytesDigits = 5;
const lengthDigits = 2;
const bytesAt = priorityDigits + 1;
const expiryAt = bytesAt + bytesDigits;
const lengthAt = expiryAt + timeDigits;

/** What a line has beside the path. */
export const lineHeadBytes: number = lengthAt + lengthDigits;

/** The page itself, and a delete and a set in each index. */
export const writesOfPage = 5;

export function itemOf(path: string, fields: Omit<Item, 'line'>): Item {
  const { bytes, priority, hits, expiresAt } = fields;
  const rank = digitsOf(priority, priorityDigits) + hits;
  const cost = digitsOf(bytes, bytesDigits) + digitsOf(expiresAt, timeDigits);
  const line = rank + cost + digitsOf(path.length, lengthDigits) + path;
  return { bytes, priority, hits, expiresAt, line };
}

/** What a page without items costs, with its keys in the indexes. */
export function emptyPageBytes(space: CacheSpace): number {
  const { keys } = space;
  const indexes = space.costOf(keys.byPriority(0, 0), '') + space.costOf(keys.byExpiry(0, 0), '');
  return space.costOf(keys.page(0), '') + headDigits + indexes;
}

export class Page {
  readonly id: number;
  /** By path. */
  readonly items: Map<string, Item> = new Map();
  /** Bytes that are paid for, and not used yet. */
  room: number;
  /** The priority of that room. So the room of a writer that has ended is evicted, too. */
  readonly roomPriority: number;
  /** That of its key, or 0 if it is not stored yet. */
  revision = 0;
  /** What the indexes have for it. `Infinity`: no key. */
  #indexed = { priority: Infinity, expiresAt: Infinity };

  constructor(id: number, { room, roomPriority }: Pick<Page, 'room' | 'roomPriority'>) {
    this.id = id;
    this.room = room;
    this.roomPriority = roomPriority;
  }

  static async read(space: CacheSpace, id: number): Promise<Page | undefined> {
    const { value, revision } = await space.versioned<string>(space.keys.page(id));
    if (value === undefined) return undefined;
    const page = Page.parse(id, value);
    page.revision = revision;
    return page;
  }

  static parse(id: number, text: string): Page {
    const page = new Page(id, {
      room: numberAt(text, 0, roomDigits),
      roomPriority: numberAt(text, roomDigits, priorityDigits),
    });
    for (let at = headDigits; at < text.length; ) {
      const end = at + lineHeadBytes + numberAt(text, at + lengthAt, lengthDigits);
      page.items.set(text.slice(at + lineHeadBytes, end), {
        bytes: numberAt(text, at + bytesAt, bytesDigits),
        priority: numberAt(text, at, priorityDigits),
        hits: numberAt(text, at + priorityDigits, 1),
        expiresAt: numberAt(text, at + expiryAt, timeDigits),
        line: text.slice(at, end),
      });
      at = end;
    }
    page.#indexed = page.#earliest();
    return page;
  }

  get isEmpty(): boolean {
    return this.room === 0 && this.items.size === 0;
  }

  /** The lowest priority that it had when it was read or written. */
  get priority(): number {
    return this.#indexed.priority;
  }

  /** Adds the writes that store the page as it is now, or that delete it if it is empty. */
  writeTo(write: Atomic, space: CacheSpace): void {
    const { keys } = space;
    const [before, after] = [this.#indexed, this.#earliest()];
    const reindex = (from: number, to: number, keyOf: (at: number) => string): void => {
      if (from === to) return;
      if (from < Infinity) write.delete(keyOf(from));
      if (to < Infinity) write.set(keyOf(to), space.toValue(''));
    };
    reindex(before.priority, after.priority, (at) => keys.byPriority(at, this.id));
    reindex(before.expiresAt, after.expiresAt, (at) => keys.byExpiry(at, this.id));
    this.#indexed = after;
    const head = digitsOf(this.room, roomDigits) + digitsOf(this.roomPriority, priorityDigits);
    if (this.isEmpty) write.delete(keys.page(this.id));
    else write.set(keys.page(this.id), space.toValue(head + this.lines()));
  }

  lines(): string {
    let text = '';
    for (const { line } of this.items.values()) text += line;
    return text;
  }

  #earliest(): { priority: number; expiresAt: number } {
    const earliest = {
      priority: this.room > 0 ? this.roomPriority : Infinity,
      expiresAt: Infinity,
    };
    for (const { priority, expiresAt } of this.items.values()) {
      if (priority < earliest.priority) earliest.priority = priority;
      if (expiresAt > 0 && expiresAt < earliest.expiresAt) earliest.expiresAt = expiresAt;
    }
    return earliest;
  }
}
