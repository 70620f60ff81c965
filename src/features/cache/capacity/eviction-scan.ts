/**
 * The scanning phase of the cache's eviction pass (`EvictionPass`). It reads all records of a cache
 * a page at a time, adds up their size, collects garbage, and ranks the rest for eviction.
 *
 * A _record_ is one key in the store: an entry or load lock, a tag, a chunk of a large value, or an
 * _access report_ (the hashes of keys that a user of the cache recently read). The _epoch_ is the
 * store revision at which the pass began, and only records written before it are deleted. Garbage
 * is anything that can no longer be read, such as an expired or invalidated entry, or chunks
 * without an entry. Eviction approximates LRU: an entry's age is the number of revisions since it
 * was written or last reported.
 *
 * The scan does not rely on any earlier count, so it recovers all free space, whether a TTL, a
 * transaction or a process exit freed it.
 *
 * Accesses and tag reference counts are kept in fixed-size hash tables that do not resolve
 * collisions. A collision only keeps a record longer, and the hash function differs in each epoch.
 */
import { accessHashDigits, readBase36, shortHashOf } from '../format/keys.ts';
import { headerBytes, isExpired, type Links, linksOf, payloadOf } from '../format/record.ts';
import type { CacheSpace } from '../format/space.ts';
import { type Candidate, EvictionPool } from './eviction-pool.ts';
import type { KnownHeaders } from './known-headers.ts';
import {
  bytesOf,
  chunkTokensOf,
  pagesOf,
  type RecordRef,
  type ScannedRecord,
  splitIntoRequests,
} from './records.ts';

/**
 * How many times more slowly an entry ages if 0, 1, or at least 2 access reports list it. This lets
 * frequently read entries outlast a crawler that touches each key once.
 */
const agingDivisors = [1, 2.5, 3] as const;
/** The fraction of the capacity that access reports may take. Older reports become garbage. */
const reportsShare = 1 / 20;
const tableBits = { min: 12, max: 22 } as const;
const none: readonly never[] = [];
const noLinks: Links = {};

export interface ScanSetup {
  readonly epoch: number;
  readonly capacity: number;
  /** The store keys that this handle has read but not yet reported. */
  readonly hits: Iterable<string>;
  /** What the handle remembers from its last scan. Without this, the scan reads all records. */
  readonly headers?: KnownHeaders | undefined;
}

export class EvictionScan {
  /**
   * The total size of the records written before the epoch. Later records are accounted for by the
   * space that their writers reserved in this epoch.
   */
  bytes = 0;
  readonly pool: EvictionPool;
  /** The records to delete even if there is enough space. The eviction pass drains this list. */
  readonly garbage: RecordRef[] = [];
  readonly #space: CacheSpace;
  readonly #epoch: number;
  readonly #capacity: number;
  readonly #headers: KnownHeaders | undefined;
  readonly #bits: number;
  /**
   * By key hash: the age of the key's latest access report times four, plus the number of its
   * reports (at most 2). 0 if the key was never reported.
   */
  readonly #accesses: Uint32Array;
  /** By tag hash: the number of valid entries and load locks that have the tag. */
  readonly #tagRefCounts: Uint32Array;
  #isComplete = false;

  constructor(space: CacheSpace, { epoch, capacity, hits, headers }: ScanSetup) {
    this.#space = space;
    this.#epoch = epoch;
    this.#capacity = capacity;
    this.#headers = headers;
    this.pool = new EvictionPool(space.limits.poolRecords);
    const bits = Math.ceil(Math.log2(capacity / 16));
    this.#bits = Math.max(tableBits.min, Math.min(tableBits.max, bits));
    this.#accesses = new Uint32Array(2 ** this.#bits);
    this.#tagRefCounts = new Uint32Array(2 ** this.#bits);
    for (const key of hits) this.#access(space.keys.accessHash(key), epoch);
  }

  /**
   * Scans the cache and fills `bytes`, `garbage` and `pool`. Yields after each page, and after each
   * large value whose entry does not record the size of its chunks.
   */
  async *run(): AsyncGenerator<void> {
    const space = this.#space;
    // A pin is a marker that protects the chunks of a large value until its entry is written.
    // Reading pins before entries ensures that we see at least one of the two.
    const [tokens] = await Promise.all([chunkTokensOf(space), this.#addReports()]);
    const paths = ['e', '~'] as const;
    for await (const page of this.#headers?.pages(paths) ?? pagesOf(space, paths)) {
      const links = page.map((one) =>
        this.#keyTypeOf(one) === 'e' ? linksOf(one.record) : noLinks,
      );
      const tags = await this.#tokensOfTags(links);
      for (let at = 0; at < page.length; at += 1) {
        const one = page[at] as ScannedRecord;
        const own = links[at] as Links;
        this.#add(one, own, own.chunks ? await this.#linkedChunks(one, own, tokens) : none, tags);
        if (own.chunks && !own.bytes) yield;
      }
      yield;
    }
    // No entry links to the remaining chunks. They are garbage unless they are pinned, which is
    // indicated by a count of `Infinity`.
    for (const [token, count] of tokens) {
      const [first, ...chunks] = await this.#chunksOf(token);
      if (first && count === Infinity)
        this.#addCandidate(first, this.#epoch - first.revision, chunks);
      else if (first) this.garbage.push(first, ...chunks);
      yield;
    }
    this.#isComplete = true;
  }

  /**
   * Takes the oldest records from the pool until they add up to `bytes`, up to one page and only
   * down to `rankMin` (a higher rank is older). Once the scan is complete, the result includes the
   * tags that they leave unused.
   */
  async victims(bytes: number, rankMin: number): Promise<RecordRef[]> {
    const space = this.#space;
    const [victims, tagKeys]: [RecordRef[], string[]] = [[], []];
    for (
      let left = bytes;
      left > 0 && victims.length + tagKeys.length < space.limits.pageRecords;
    ) {
      const victim = this.pool.take(rankMin);
      if (victim === undefined) break;
      victims.push(victim, ...victim.chunks);
      left -= victim.bytes + bytesOf(victim.chunks);
      for (const [path, token] of victim.tags ?? none) {
        if (this.#addTagRefs(path, -1) > 0 || !this.#isComplete) continue;
        tagKeys.push(space.keys.prefix + path);
        left -= space.costOf(space.keys.prefix + path, token) + headerBytes;
      }
    }
    const addTag = async (key: string): Promise<void> => {
      const { record, revision } = await space.readVersioned(key);
      if (record === undefined || revision > this.#epoch) return;
      victims.push({ key, revision, bytes: space.costOfRecord(key, record) });
    };
    await Promise.all(tagKeys.map(addTag));
    return victims;
  }

  /** Counts one scanned record, and classifies it as garbage, an eviction candidate, or neither. */
  #add(
    one: ScannedRecord,
    links: Links,
    chunks: readonly RecordRef[],
    tags: Map<string, unknown>,
  ): void {
    const { key, revision, bytes, record } = one;
    const isOld = this.#count(one);
    if (this.#keyTypeOf(one) === 't') {
      // A writer may be about to reuse an unused tag, so keep the tag while there is space. Its age
      // makes it the first to be evicted.
      const isUnused = this.#addTagRefs(this.#space.keys.pathOf(key), 0) === 0;
      if (isOld && isUnused) this.#addCandidate(one, 2 * this.#epoch);
    } else if (isExpired(record) || links.tags?.some(([path, token]) => tags.get(path) !== token)) {
      if (isOld) this.garbage.push({ key, revision, bytes }, ...chunks);
    } else {
      for (const [path] of links.tags ?? none) this.#addTagRefs(path, 1);
      if (isOld) this.#addCandidate(one, links.claim ? 0 : this.#ageOf(one), chunks, links.tags);
    }
  }

  async #addReports(): Promise<void> {
    const reports: RecordRef[] = [];
    for await (const page of pagesOf(this.#space, ['a', 'b'])) {
      for (const { record, ...report } of page) {
        const text = payloadOf(record) as string;
        for (let at = 0; at < text.length; at += accessHashDigits) {
          this.#access(readBase36(text, at, accessHashDigits), report.revision);
        }
        if (this.#count(report)) reports.push(report);
      }
    }
    let left = reportsShare * this.#capacity;
    for (const report of reports.sort((one, other) => other.revision - one.revision)) {
      if (left > 0) this.#addCandidate(report, (this.#epoch - report.revision) / agingDivisors[2]);
      else this.garbage.push(report);
      left -= report.bytes;
    }
  }

  /**
   * Counts the chunks that an entry links to, and returns those from before the epoch. Chunks are
   * older than their entry, so they need not be read if the entry predates the epoch, records their
   * size, and none of them is missing.
   */
  async #linkedChunks(
    entry: RecordRef,
    links: Links,
    tokens: Map<string, number>,
  ): Promise<RecordRef[]> {
    const { chunks, bytes } = links;
    const hasAllChunks = chunks && tokens.get(chunks.token) === chunks.pages.length;
    if (!chunks || !tokens.delete(chunks.token)) return [];
    if (!bytes || !hasAllChunks || entry.revision > this.#epoch)
      return await this.#chunksOf(chunks.token);
    this.bytes += bytes;
    const keys = this.#space.linkedKeys({ chunks });
    return keys.map((key, at) => ({ key, revision: 0, bytes: at === 0 ? bytes : 0 }));
  }

  /**
   * Reads and counts the pin and the chunks of a large value. Returns those from before the epoch.
   */
  async #chunksOf(token: string): Promise<RecordRef[]> {
    const chunks: RecordRef[] = [];
    for await (const page of pagesOf(this.#space, [`c/${token}`, `c/${token}.`])) {
      for (const { record: _, ...chunk } of page) if (this.#count(chunk)) chunks.push(chunk);
    }
    return chunks;
  }

  /**
   * Reads the current token of each linked tag, by path. Tokens are never reused, so an entry with
   * a different token is permanently invalid.
   */
  async #tokensOfTags(links: readonly Links[]): Promise<Map<string, unknown>> {
    const [space, tokens] = [this.#space, new Map<string, unknown>()];
    const keyOf = (path: string): string => space.keys.prefix + path;
    for (const { tags = none } of links) for (const [path] of tags) tokens.set(path, undefined);
    for (const paths of splitIntoRequests(space, [...tokens.keys()], keyOf)) {
      const records = await space.readRecords(paths.map(keyOf));
      for (const [at, path] of paths.entries())
        tokens.set(path, records[at] && payloadOf(records[at]));
    }
    return tokens;
  }

  /**
   * Adds a record to `bytes` and returns true if it was written before the epoch. An eviction pass
   * deletes only such records.
   */
  #count({ revision, bytes }: RecordRef): boolean {
    if (revision < this.#epoch) this.bytes += bytes;
    return revision < this.#epoch;
  }

  #addCandidate(
    item: RecordRef,
    age: number,
    chunks: readonly RecordRef[] = none,
    tags?: Candidate['tags'],
  ): void {
    this.pool.add({ key: item.key, revision: item.revision, bytes: item.bytes, chunks, tags }, age);
  }

  #ageOf({ key, revision }: RecordRef): number {
    const age = this.#epoch - revision;
    const access = this.#accesses[this.#slotOf(this.#space.keys.accessHash(key))];
    return access ? Math.min(age, access >>> 2) / (agingDivisors[access & 3] ?? 1) : age;
  }

  /** Records that the key with this hash was reported as read at `revision`. */
  #access(hash: number, revision: number): void {
    const slot = this.#slotOf(hash);
    const earlier = this.#accesses[slot];
    const age = Math.min(Math.max(0, this.#epoch - revision), (earlier || -1) >>> 2);
    this.#accesses[slot] = 4 * age + (earlier ? 2 : 1);
  }

  /** Adds `count` to the reference count of a tag, and returns the new count. */
  #addTagRefs(path: string, count: number): number {
    const slot = this.#slotOf(shortHashOf(path));
    this.#tagRefCounts[slot] = (this.#tagRefCounts[slot] ?? 0) + count;
    return this.#tagRefCounts[slot];
  }

  /**
   * Maps a hash to a table slot by multiply-shift hashing, with a multiplier that depends on the
   * epoch.
   */
  #slotOf(hash: number): number {
    return Math.imul(hash, Math.imul(2 * this.#epoch + 1, 0x9e3779b1)) >>> (32 - this.#bits);
  }

  /**
   * The first character after the cache's prefix, which gives the type of key: `a` for an access
   * report, `c` for a chunk, `e` for an entry or load lock, and `t` for a tag.
   */
  #keyTypeOf({ key }: RecordRef): string {
    return key.charAt(this.#space.keys.prefix.length);
  }
}
