/**
 * One pass over the records of a cache, a page at a time. It relies on no earlier count, so it finds
 * all room again, whatever has freed it: a TTL, a transaction, or the end of a process.
 *
 * It remembers hits and the users of tags in tables of a fixed size. A collision there only keeps a
 * record longer, and each epoch has other collisions.
 */
import { accessDigits, accessOf, numberAt } from '../format/keys.js';
import { headerBytes, isExpired, type Links, linksOf, payloadOf } from '../format/record.js';
import type { CacheSpace } from '../format/space.js';
import { type Candidate, Pool } from './pool.js';
import { bytesOf, chunkTokensOf, type Item, pagesOf, requestsOf, type Scanned } from './records.js';

/** An entry that so many reports name ages so many times more slowly. So it outlasts a crawler. */
const slowdowns = [1, 2.5, 3] as const;
const reportsShare = 1 / 20;
const tableBits = { min: 12, max: 22 } as const;
const none: readonly never[] = [];

export class Census {
  /** Of the records from before the epoch. Grants of the epoch pay for the others. */
  bytes = 0;
  /** The part of `bytes` that the directory of version 1 takes. */
  directoryBytes = 0;
  readonly pool: Pool;
  /** The sweep empties this list. */
  readonly garbage: Item[] = [];
  readonly #space: CacheSpace;
  readonly #epoch: number;
  readonly #capacity: number;
  readonly #bits: number;
  /** For each key, four times the age of its last report, plus the count of its reports up to 2. */
  readonly #accesses: Uint32Array;
  readonly #tagUsers: Uint32Array;
  #isComplete = false;

  /** `hits`: the keys that this handle has read, and not reported yet. */
  constructor(
    space: CacheSpace,
    { epoch, capacity, hits }: { epoch: number; capacity: number; hits: Iterable<string> },
  ) {
    this.#space = space;
    this.#epoch = epoch;
    this.#capacity = capacity;
    this.pool = new Pool(space.limits.poolRecords);
    const bits = Math.ceil(Math.log2(capacity / 16));
    this.#bits = Math.max(tableBits.min, Math.min(tableBits.max, bits));
    this.#accesses = new Uint32Array(2 ** this.#bits);
    this.#tagUsers = new Uint32Array(2 ** this.#bits);
    for (const key of hits) this.#access(accessOf(key), epoch);
  }

  /** Yields after each page, and after each large value that does not tell its size. */
  async *scan(): AsyncGenerator<void> {
    const space = this.#space;
    // Pins are read before entries, so a value that is being written shows one of the two.
    const [tokens] = await Promise.all([chunkTokensOf(space), this.#addReports()]);
    for await (const page of pagesOf(space, ['e', '~'])) {
      const links = page.map((one) => (this.#letterOf(one) === 'e' ? linksOf(one.record) : {}));
      const tags = await this.#tokensOfTags(links);
      for (const [at, one] of page.entries()) {
        const own = links[at] as Links;
        this.#add(one, own, own.chunks ? await this.#linkedChunks(one, own, tokens) : none, tags);
        if (own.chunks && !own.bytes) yield;
      }
      yield;
    }
    for (const [token, count] of tokens) {
      const [first, ...chunks] = await this.#chunksOf(token);
      if (first && count === Infinity) this.#offer(first, this.#epoch - first.revision, chunks);
      else if (first) this.garbage.push(first, ...chunks);
      yield;
    }
    this.#isComplete = true;
  }

  /** The oldest records of so many bytes, up to a page. After the scan, with their unused tags. */
  async victims(bytes: number, rankMin: number): Promise<Item[]> {
    const space = this.#space;
    const [victims, tagKeys]: [Item[], string[]] = [[], []];
    for (
      let left = bytes;
      left > 0 && victims.length + tagKeys.length < space.limits.pageRecords;
    ) {
      const victim = this.pool.take(rankMin);
      if (victim === undefined) break;
      victims.push(victim, ...victim.chunks);
      left -= victim.bytes + bytesOf(victim.chunks);
      for (const [path, token] of victim.tags ?? none) {
        if (this.#addUsers(path, -1) > 0 || !this.#isComplete) continue;
        tagKeys.push(space.keys.prefix + path);
        left -= space.costOf(space.keys.prefix + path, token) + headerBytes;
      }
    }
    const addTag = async (key: string): Promise<void> => {
      const { record, revision } = await space.versioned(key);
      if (record === undefined || revision > this.#epoch) return;
      victims.push({ key, revision, bytes: space.costOfRecord(key, record) });
    };
    await Promise.all(tagKeys.map(addTag));
    return victims;
  }

  #add(one: Scanned, links: Links, chunks: readonly Item[], tags: Map<string, unknown>): void {
    const { key, revision, bytes, record } = one;
    const [letter, isOld] = [this.#letterOf(one), this.#count(one)];
    if ('opx'.includes(letter)) {
      // No grant pays for the directory of version 1.
      if (!isOld) this.bytes += bytes;
      this.directoryBytes += bytes;
    } else if (letter === 't') {
      // A writer may be about to use a tag again, so it stays while there is room.
      const isUnused = this.#addUsers(this.#space.keys.pathOf(key), 0) === 0;
      if (isOld && isUnused) this.#offer(one, 2 * this.#epoch);
    } else if (isExpired(record) || links.tags?.some(([path, token]) => tags.get(path) !== token)) {
      if (isOld) this.garbage.push({ key, revision, bytes }, ...chunks);
    } else {
      for (const [path] of links.tags ?? none) this.#addUsers(path, 1);
      if (isOld) this.#offer(one, links.claim ? 0 : this.#ageOf(one), chunks, links.tags);
    }
  }

  async #addReports(): Promise<void> {
    const reports: Item[] = [];
    for await (const page of pagesOf(this.#space, ['a', 'b'])) {
      for (const { record, ...report } of page) {
        const text = payloadOf(record) as string;
        for (let at = 0; at < text.length; at += accessDigits) {
          this.#access(numberAt(text, at, accessDigits), report.revision);
        }
        if (this.#count(report)) reports.push(report);
      }
    }
    let left = reportsShare * this.#capacity;
    for (const report of reports.sort((one, other) => other.revision - one.revision)) {
      if (left > 0) this.#offer(report, (this.#epoch - report.revision) / slowdowns[2]);
      else this.garbage.push(report);
      left -= report.bytes;
    }
  }

  /** Chunks are older than their entry. If all are there, an old entry saves reading them. */
  async #linkedChunks(entry: Item, links: Links, tokens: Map<string, number>): Promise<Item[]> {
    const { chunks, bytes } = links;
    const isWhole = chunks && tokens.get(chunks.token) === chunks.pages.length;
    if (!chunks || !tokens.delete(chunks.token)) return [];
    if (!bytes || !isWhole || entry.revision > this.#epoch)
      return await this.#chunksOf(chunks.token);
    this.bytes += bytes;
    const keys = this.#space.linkedKeys({ chunks });
    return keys.map((key, at) => ({ key, revision: 0, bytes: at === 0 ? bytes : 0 }));
  }

  /** Counts the pin and the chunks of a value, and resolves to those from before the epoch. */
  async #chunksOf(token: string): Promise<Item[]> {
    const chunks: Item[] = [];
    for await (const page of pagesOf(this.#space, [`c/${token}`, `c/${token}.`])) {
      for (const { record: _, ...chunk } of page) if (this.#count(chunk)) chunks.push(chunk);
    }
    return chunks;
  }

  /** By path. A token never comes back, so an entry that has another one is garbage for good. */
  async #tokensOfTags(links: readonly Links[]): Promise<Map<string, unknown>> {
    const [space, tokens] = [this.#space, new Map<string, unknown>()];
    const keyOf = (path: string): string => space.keys.prefix + path;
    for (const { tags = none } of links) for (const [path] of tags) tokens.set(path, undefined);
    for (const paths of requestsOf(space, [...tokens.keys()], keyOf)) {
      const records = await space.records(paths.map(keyOf));
      for (const [at, path] of paths.entries())
        tokens.set(path, records[at] && payloadOf(records[at]));
    }
    return tokens;
  }

  /** True if the record is from before the epoch. A sweep deletes no other. */
  #count({ revision, bytes }: Item): boolean {
    if (revision < this.#epoch) this.bytes += bytes;
    return revision < this.#epoch;
  }

  #offer(item: Item, age: number, chunks: readonly Item[] = none, tags?: Candidate['tags']): void {
    this.pool.add({ key: item.key, revision: item.revision, bytes: item.bytes, chunks, tags }, age);
  }

  #ageOf({ key, revision }: Item): number {
    const [age, access] = [this.#epoch - revision, this.#accesses[this.#slotOf(accessOf(key))]];
    return access ? Math.min(age, access >>> 2) / (slowdowns[access & 3] ?? 1) : age;
  }

  #access(hash: number, revision: number): void {
    const slot = this.#slotOf(hash);
    const earlier = this.#accesses[slot];
    const age = Math.min(Math.max(0, this.#epoch - revision), (earlier || -1) >>> 2);
    this.#accesses[slot] = 4 * age + (earlier ? 2 : 1);
  }

  /** Returns how many valid entries have the tag. */
  #addUsers(path: string, count: number): number {
    const slot = this.#slotOf(accessOf(path));
    this.#tagUsers[slot] = (this.#tagUsers[slot] ?? 0) + count;
    return this.#tagUsers[slot];
  }

  /** Multiply-shift hashing. */
  #slotOf(hash: number): number {
    return Math.imul(hash, Math.imul(2 * this.#epoch + 1, 0x9e3779b1)) >>> (32 - this.#bits);
  }

  #letterOf({ key }: Item): string {
    return key.charAt(this.#space.keys.prefix.length);
  }
}
