/**
 * Reads all records of a cache, and chooses which to delete. It relies on no earlier count, so it
 * finds all room again, whatever has freed it: a TTL, a transaction, or the end of a process.
 */
import type { BalsaStore } from '../../api/balsa-store.js';
import { isRaftError } from '../../errors.js';
import { accessDigits, accessOf, numberAt } from '../format/keys.js';
import { isExpired, type Links, linksOf, payloadOf, type StoredRecord } from '../format/record.js';
import type { CacheSpace } from '../format/space.js';

export interface Item {
  readonly key: string;
  readonly revision: number;
  readonly bytes: number;
  /** The first letter of its path. */
  readonly letter: string;
  readonly links: Links;
  readonly isExpired: boolean;
}

/** A tag or a chunk. It goes with the last record that needs it. */
interface Part {
  readonly item: Item;
  readonly token: unknown;
  users: number;
}

/** An entry that so many reports name ages so many times more slowly. So it outlasts a crawler. */
const slowdowns = [1, 2.5, 3] as const;
/** Ages that differ by less than a hundredth are equal, which saves a sort. */
const ranksPerDoubling = 64;
const reportsShare = 1 / 16;

/** In the order of their keys. A long scan may go on at a later revision. */
export async function scanRecords(
  space: CacheSpace,
  store: BalsaStore,
  visit: (item: Item, record: StoredRecord) => void,
): Promise<void> {
  const { prefix } = space.keys;
  for (let gt = prefix; ; ) {
    try {
      for await (const { key, value, revision } of store.entries({ prefix, gt })) {
        gt = key;
        const letter = key.charAt(prefix.length);
        if (letter === 's') continue;
        const record = space.fromValue(value) as StoredRecord;
        const links = 'ce'.includes(letter) ? linksOf(record) : {};
        const bytes = space.costOfRecord(key, record);
        const hasEnded = letter === 'e' && isExpired(record);
        visit({ key, revision, bytes, letter, links, isExpired: hasEnded }, record);
      }
      return;
    } catch (error) {
      if (!isRaftError(error, 'RAFT_COMPACTED')) throw error;
    }
  }
}

export class Census {
  /** Of the records from before the epoch. Grants of the epoch pay for the others. */
  bytes = 0;
  readonly #space: CacheSpace;
  readonly #epoch: number;
  readonly #accesses = new Map<number, { revision: number; count: number }>();
  readonly #reports: Item[] = [];
  readonly #parts = new Map<string, Part>();
  /** The highest rank is evicted first. */
  readonly #ranks: Item[][] = [];

  /** `hits`: the keys that this handle has read, and not reported yet. */
  constructor(space: CacheSpace, epoch: number, hits: Iterable<string>) {
    this.#space = space;
    this.#epoch = epoch;
    for (const key of hits) this.#access(accessOf(key), epoch);
  }

  /** The keys of reports come before those of entries. */
  add(item: Item, record: StoredRecord): void {
    const { key, letter, links, revision } = item;
    const isDirectory = 'opx'.includes(letter);
    if (revision < this.#epoch || isDirectory) this.bytes += item.bytes;
    if (letter === 'a') {
      const text = payloadOf(record) as string;
      for (let at = 0; at < text.length; at += accessDigits) {
        this.#access(numberAt(text, at, accessDigits), revision);
      }
      this.#reports.push(item);
      this.#rank(item, (this.#epoch - revision) / slowdowns[2]);
    } else if (letter === 't' || (letter === 'c' && !links.chunks)) {
      this.#parts.set(key, { item, token: letter === 't' && payloadOf(record), users: 0 });
    } else if (!isDirectory) {
      const read = this.#accesses.get(accessOf(key));
      const age = this.#epoch - Math.max(revision, read?.revision ?? 0);
      this.#rank(item, links.claim ? 0 : age / (slowdowns[read?.count ?? 0] ?? slowdowns[2]));
    }
  }

  /** What to delete, so that at most so many bytes stay. Garbage goes before all that is valid. */
  choose(targetBytes: number): { readonly garbage: Item[]; readonly victims: Item[] } {
    const [garbage, victims, valid]: [Item[], Item[], Item[]] = [[], [], []];
    let excess = this.bytes - targetBytes;
    const drop = (item: Item, list: Item[]): void => {
      if (item.revision > this.#epoch) return;
      list.push(item);
      excess -= item.bytes;
    };
    const surplus = this.#reportsBeyond(reportsShare * targetBytes);
    for (const item of this.#ranks.reverse().flat()) {
      if (surplus.has(item) || !this.#isValid(item)) drop(item, garbage);
      else {
        for (const part of this.#partsOf(item)) if (part) part.users += 1;
        if (item.revision < this.#epoch) valid.push(item);
      }
    }
    for (const { item, users } of this.#parts.values()) {
      // A writer may be about to use a tag again, so it stays while there is room.
      if (users === 0 && (excess > 0 || item.letter === 'c')) drop(item, garbage);
    }
    for (const item of valid) {
      if (excess <= 0) break;
      drop(item, victims);
      for (const part of this.#partsOf(item))
        if (part && --part.users === 0) drop(part.item, victims);
    }
    return { garbage, victims };
  }

  #access(hash: number, revision: number): void {
    const { count = 0, revision: last = 0 } = this.#accesses.get(hash) ?? {};
    this.#accesses.set(hash, { revision: Math.max(last, revision), count: count + 1 });
  }

  #rank(item: Item, age: number): void {
    const rank = Math.round(ranksPerDoubling * Math.log2(1 + Math.max(0, age)));
    this.#ranks[rank] ??= [];
    this.#ranks[rank].push(item);
  }

  #reportsBeyond(bytesMax: number): Set<Item> {
    const reports = this.#reports.sort((one, other) => one.revision - other.revision);
    for (let left = bytesMax; left > 0; ) left -= reports.pop()?.bytes ?? left;
    return new Set(reports);
  }

  #isValid(item: Item): boolean {
    const parts = this.#partsOf(item);
    return !item.isExpired && !item.links.tags?.some(([, token], at) => parts[at]?.token !== token);
  }

  #partsOf({ links }: Item): (Part | undefined)[] {
    return this.#space.linkedKeys(links).map((key) => this.#parts.get(key));
  }
}
