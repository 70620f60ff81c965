/**
 * Measures a cache, and decides which of its records to delete. A _record_ is one store key of the
 * cache (`format/keys.ts` lists the kinds). The scan itself only reads.
 *
 * `EvictionPass` creates a scan with the store revision at which the pass began, its _epoch_, and
 * iterates over `run`. Whenever `run` yields, and after it has finished, the pass may delete the
 * records in `garbage`, and the victims of `candidates`.
 *
 * The scan puts each record from before the epoch in one of three classes:
 *
 * | Class     | Records                                                    | Deleted             |
 * | --------- | ---------------------------------------------------------- | ------------------- |
 * | garbage   | Expired or invalidated entries, chunks without an entry,   | Always              |
 * |           | and access reports beyond their share of the capacity      |                     |
 * | in use    | Tags and chunks of valid entries                           | With their entries  |
 * | candidate | All others                                                 | Oldest first, while |
 * |           |                                                            | space is needed     |
 *
 * Eviction approximates LRU with revisions as its clock. An entry's _age_ is the number of revisions
 * since it was written, or listed in an _access report_: a record in which a process has stored the
 * hashes of the keys that it read.
 *
 * The scan does not rely on any earlier count, so it recovers all free space, whether a TTL, a
 * transaction or a process exit freed it.
 */
import { accessHashDigits, readBase36 } from '../format/keys.ts';
import { expiryOf, isExpired, type Links, linksOf, payloadOf } from '../format/record.ts';
import type { CacheSpace } from '../format/space.ts';
import { Candidates } from './candidates.ts';
import { ChunkedValues, type UnlinkedValue } from './chunked-values.ts';
import type { Candidate } from './eviction-pool.ts';
import { type Aging, agingDivisors, loadLockAging, RecentReads, Slots } from './hash-tables.ts';
import type { KnownHeaders } from './known-headers.ts';
import {
  bytesOf,
  pagesOf,
  type RecordRef,
  readTagTokens,
  type ScannedRecord,
  type TagTokens,
} from './records.ts';

/** The fraction of the capacity that access reports may take. Older reports become garbage. */
const reportsShare = 1 / 20;
/** Ranges of paths, which are keys without the cache's prefix. Entries sort before tags. */
const reportPaths = ['a', 'b'] as const;
const entryAndTagPaths = ['e', '~'] as const;
const none: readonly never[] = [];
const noLinks: Links = {};
const noEntry = { tags: undefined, expiresAt: 0 };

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
   * The total size of the records found so far that were written before the epoch. Later records
   * are accounted for by the space that their writers reserved in this epoch, and are not deleted.
   */
  bytes = 0;
  readonly candidates: Candidates;
  /** The records to delete even if there is enough space. The eviction pass drains this list. */
  readonly garbage: RecordRef[] = [];
  /** Whether `bytes` includes chunks of a value that was still being written at the epoch. */
  hasPartialValue = false;
  readonly #space: CacheSpace;
  readonly #setup: ScanSetup;
  /** Complete before the first entry is classified. */
  readonly #reads: RecentReads;

  constructor(space: CacheSpace, setup: ScanSetup) {
    const slots = new Slots({ capacity: setup.capacity, seed: setup.epoch });
    this.#space = space;
    this.#setup = setup;
    this.candidates = new Candidates(space, setup.epoch, slots);
    this.#reads = new RecentReads(slots);
    for (const key of setup.hits) this.#reads.add(space.keys.accessHash(key), 0);
  }

  /**
   * Scans the cache and fills `bytes`, `garbage` and `candidates`. Yields after each page, and after each
   * large value whose entry does not record the size of its chunks.
   */
  async *run(): AsyncGenerator<void> {
    const { epoch, headers } = this.#setup;
    const chunked = new ChunkedValues(this.#space, epoch);
    await Promise.all([chunked.list(), this.#scanReports()]);
    const pages = headers?.pages(entryAndTagPaths) ?? pagesOf(this.#space, entryAndTagPaths);
    for await (const page of pages) yield* this.#scanPage(page, chunked);
    for await (const value of chunked.takeUnlinked()) {
      this.#addUnlinkedValue(value);
      yield;
    }
    this.candidates.isComplete = true;
  }

  /** Fills `#reads` from the access reports, and classifies the reports themselves. */
  async #scanReports(): Promise<void> {
    const reports: RecordRef[] = [];
    for await (const page of pagesOf(this.#space, reportPaths)) {
      for (const { record, ...report } of page) {
        const hashes = payloadOf(record) as string;
        const age = Math.max(0, this.#ageOf(report));
        for (let at = 0; at < hashes.length; at += accessHashDigits) {
          this.#reads.add(readBase36(hashes, at, accessHashDigits), age);
        }
        if (this.#isBeforeEpoch(report)) reports.push(report);
      }
    }
    this.bytes += bytesOf(reports);
    let shareLeft = reportsShare * this.#setup.capacity;
    for (const report of reports.sort((one, other) => other.revision - one.revision)) {
      // A report ages as slowly as any entry that it lists, so that it is not evicted before them.
      if (shareLeft > 0)
        this.#addCandidate(report, { age: this.#ageOf(report), divisor: agingDivisors.often });
      else this.garbage.push(report);
      shareLeft -= report.bytes;
    }
  }

  async *#scanPage(page: readonly ScannedRecord[], chunked: ChunkedValues): AsyncGenerator<void> {
    const pageLinks = page.map((one) => (this.#is('e', one) ? linksOf(one.record) : noLinks));
    const tagPaths = new Set<string>();
    for (const { tags = none } of pageLinks) for (const [path] of tags) tagPaths.add(path);
    const tagTokens = await readTagTokens(this.#space, [...tagPaths]);
    for (let at = 0; at < page.length; at += 1) {
      const one = page[at] as ScannedRecord;
      const links = pageLinks[at] as Links;
      const chunks = links.chunks ? await chunked.takeLinked(one, links) : none;
      this.bytes += (this.#isBeforeEpoch(one) ? one.bytes : 0) + bytesOf(chunks);
      this.hasPartialValue ||= chunks.length > 0 && !this.#isBeforeEpoch(one);
      if (this.#is('t', one)) this.#addTag(one);
      else if (isValid(one, links, tagTokens)) this.#addValidEntry(one, links, chunks);
      else this.#addInvalidEntry(one, chunks);
      if (links.chunks && !links.bytes) yield;
    }
    yield;
  }

  /** Adds an entry or a load lock, which occupies an entry's key while its value is being loaded. */
  #addValidEntry(entry: ScannedRecord, { tags, claim }: Links, chunks: readonly RecordRef[]): void {
    this.candidates.addReferences(tags);
    if (!this.#isBeforeEpoch(entry)) return;
    const aging = claim
      ? loadLockAging
      : this.#reads.agingOf(this.#space.keys.accessHash(entry.key), this.#ageOf(entry));
    this.#addCandidate(entry, aging, chunks, { tags, expiresAt: expiryOf(entry.record) });
  }

  #addInvalidEntry(entry: RecordRef, chunks: readonly RecordRef[]): void {
    const { key, revision, bytes } = entry;
    if (this.#isBeforeEpoch(entry)) this.garbage.push({ key, revision, bytes }, ...chunks);
  }

  #addTag(tag: RecordRef): void {
    if (this.#isBeforeEpoch(tag)) this.candidates.addIfUnused(tag);
  }

  #addUnlinkedValue({ isPinned, records }: UnlinkedValue): void {
    this.bytes += bytesOf(records);
    const [first, ...others] = records;
    if (first && isPinned) {
      this.hasPartialValue = true;
      this.#addCandidate(first, { age: this.#ageOf(first), divisor: 1 }, others);
    } else this.garbage.push(...records);
  }

  #addCandidate(
    { key, revision, bytes }: RecordRef,
    { age, divisor }: Aging,
    chunks: readonly RecordRef[] = none,
    { tags, expiresAt }: Pick<Candidate, 'tags' | 'expiresAt'> = noEntry,
  ): void {
    this.candidates.pool.add({ key, revision, bytes, chunks, tags, expiresAt, age, divisor });
  }

  #isBeforeEpoch({ revision }: RecordRef): boolean {
    return revision < this.#setup.epoch;
  }

  #ageOf({ revision }: RecordRef): number {
    return this.#setup.epoch - revision;
  }

  /** Tests the first letter of a record's path: `e` for an entry or load lock, `t` for a tag. */
  #is(letter: 'e' | 't', { key }: RecordRef): boolean {
    return this.#space.keys.letterOf(key) === letter;
  }
}

/** Tokens are never reused, so an entry that names another token than its tag stays invalid. */
function isValid({ record }: ScannedRecord, { tags = none }: Links, tokens: TagTokens): boolean {
  return !isExpired(record) && tags.every(([path, token]) => tokens.get(path) === token);
}
