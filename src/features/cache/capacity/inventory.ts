/**
 * Lets the only writer of a full cache evict entries without scanning the cache again.
 *
 * An eviction pass leaves its handle with the remaining entries, ordered by age. The handle's
 * _inventory_ adds everything that the handle has written since the pass began. When space runs out,
 * the inventory measures the cache in place of a scan, by checking what else can have changed:
 *
 * | Change                | Detected by            | Consequence                              |
 * | --------------------- | ---------------------- | ---------------------------------------- |
 * | Another handle wrote  | The usage counters     | The inventory ends                       |
 * | A tag was invalidated | The tokens of the tags | The inventory ends                       |
 * | Entries have expired  | Their expiry times     | Their sizes are subtracted               |
 * | Entries were deleted  | The number of entries  | The inventory ends                       |
 *
 * The result is a lower bound on the live bytes. If a pass would evict at that size, the inventory
 * plans the same `Eviction`. Otherwise it ends, and the next pass measures the cache exactly.
 *
 * Once the candidates of the pass are used up, the inventory ranks all its entries again. It knows
 * all reported reads, because another handle's report reserves space, which ends the inventory.
 *
 * The size limit does not depend on this measurement. An eviction raises `freed` only by records
 * that the counters still include and that are gone once it commits.
 */
import type { Atomic } from '../../../for-features.ts';
import { nowMs } from '../../shared/ambient.ts';
import {
  expiryOf,
  kindOf,
  linksOf,
  payloadOf,
  type StoredRecord,
  type TagLink,
} from '../format/record.ts';
import type { CacheSpace } from '../format/space.ts';
import type { UsageCounters } from '../format/usage-counters.ts';
import { Candidates, tagBytesOf } from './candidates.ts';
import { chunksOf } from './chunked-values.ts';
import {
  evictionTargetOf,
  evictionThresholdOf,
  fullBytesOf,
  type PassResult,
  watermarks,
} from './eviction-pass.ts';
import type { Candidate } from './eviction-pool.ts';
import { type Aging, agingDivisors, loadLockAging, Slots } from './hash-tables.ts';
import { bytesOf, type RecordRef, readTagTokens, splitIntoRequests } from './records.ts';

/** A record that a commit has stored. `bytes` is the space that was reserved for it. */
export interface WrittenRecord {
  readonly key: string;
  readonly record: StoredRecord;
  readonly bytes: number;
}

/**
 * The deletes and the counter updates with which a handle frees space and reserves it again. They
 * fail if another handle has reserved space. Nobody can rewrite a victim or link to a tag without
 * doing so, which is why the victims need no revision checks of their own.
 */
export interface Eviction {
  readonly victims: readonly RecordRef[];
  /** The space that the handle may use once the eviction has committed. */
  readonly grantBytes: number;
  /** Adds the whole eviction to a write. */
  readonly addTo: (write: Atomic) => Atomic;
  /** Commits the eviction on its own, in several requests. Resolves to whether all succeeded. */
  readonly commit: () => Promise<boolean>;
  readonly onCommitted: () => void;
}

/** What the handle found when it ran out of space. */
export interface Shortage {
  readonly usageCounters: UsageCounters;
  readonly capacity: number;
  /** The size of the commit that needs space. */
  readonly writeBytes: number;
  /** The part of the handle's grant that it has not used. */
  readonly unusedBytes: number;
  /** The result of `Inventory.measure`. */
  readonly liveBytes: number;
  /** Whether the commit uses the key, or the handle has an unreported hit on it. */
  readonly isInUse: (key: string) => boolean;
}

/** A pass is due when this share of the capacity is taken by neither entries nor tags. */
const otherShareMax = 1 / 64;

/** A handle's list of the cache's entries. It is valid until the next eviction pass begins. */
export class Inventory {
  readonly epoch: number;
  readonly #space: CacheSpace;
  /** Set while the inventory can plan an eviction: after the pass, and unless one is outstanding. */
  #pass: PassResult | undefined;
  #hasEnded = false;
  /** The next victims. Unset until they are first needed. */
  #candidates: Candidates | undefined;
  /** The revision at which all ages are counted, and the revision of the handle's latest write. */
  #rankedAt: number;
  #writtenAt: number;
  /** The values that the shared counters have unless another handle has changed them. */
  #taken: number;
  #freed = 0;
  /** By key, the entries that the pass left, and those written since it began. */
  readonly #entries = new Map<string, Candidate>();
  /** By path, the tokens of their tags, and of the tags written since the pass began. */
  readonly #tagTokens = new Map<string, string>();
  /** The entries that were read, and the tags that were used, since `#rankedAt`. */
  readonly #uses = new Map<string, Aging>();
  /** The size of the cache if nothing was removed without the inventory's knowledge. */
  #liveBytes = 0;
  /** The reserved space that no record takes, such as that of overwritten ones, until it is freed. */
  #replacedBytes = 0;

  /** `taken` is the value of the counter before the epoch began. */
  constructor(space: CacheSpace, { epoch, taken }: { epoch: number; taken: number }) {
    this.#space = space;
    this.epoch = epoch;
    this.#rankedAt = epoch;
    this.#writtenAt = epoch;
    this.#taken = taken;
  }

  /** Whether the inventory is still worth keeping, given the current counters. */
  matches({ epoch, taken }: UsageCounters): boolean {
    return !this.#hasEnded && epoch === this.epoch && taken === this.#taken;
  }

  /** Whether reserving `bytes` would require an eviction that the inventory may be able to plan. */
  isDue(bytes: number, capacity: number): boolean {
    const allocatedBytes = this.#taken - this.#freed + bytes;
    return this.#pass !== undefined && allocatedBytes > evictionThresholdOf(this.#pass, capacity);
  }

  onPassFinished(pass: PassResult): void {
    this.#pass = pass;
    this.#freed = pass.freed;
    this.#liveBytes += pass.keptBytes;
  }

  onReserved(bytes: number): void {
    this.#taken += bytes;
  }

  /** Spares the entries that were read, or the tags that a commit has linked to. */
  onUsed(keys: Iterable<string>): void {
    if (this.#hasEnded) return;
    const age = this.#rankedAt - this.#writtenAt;
    for (const key of keys) {
      this.#uses.set(key, { age, divisor: agingDivisors[this.#uses.has(key) ? 'often' : 'once'] });
    }
    this.#limitMemory();
  }

  onWritten(records: Iterable<WrittenRecord>, revision: number): void {
    if (this.#hasEnded) return;
    const space = this.#space;
    const written = { age: this.#rankedAt - revision, divisor: 1 };
    this.#writtenAt = Math.max(this.#writtenAt, revision);
    for (const { key, record, bytes } of records) {
      if (kindOf(record) === 't') {
        // A tag is evicted at its exact size, which is less than its reservation.
        const exactBytes = space.costOfRecord(key, record);
        this.#liveBytes += exactBytes;
        this.#replacedBytes += bytes - exactBytes;
        this.#expect([[space.keys.pathOf(key), `${payloadOf(record)}`]]);
        continue;
      }
      const links = linksOf(record);
      const [chunks, expiresAt] = [chunksOf(space, links), expiryOf(record)];
      const { age, divisor } = links.claim ? loadLockAging : written;
      this.#liveBytes += bytes + bytesOf(chunks);
      this.#add({ key, revision, bytes, chunks, tags: links.tags, expiresAt, age, divisor });
    }
    this.#limitMemory();
  }

  /** Resolves to a lower bound on the size of the cache, provided that the inventory `matches`. */
  async measure(): Promise<number> {
    const space = this.#space;
    // This waits until it is needed, because most inventories of a cache with several writers end first.
    if (!this.#candidates) {
      this.#candidates = this.#pass?.candidates;
      for (const candidate of this.#candidates?.pool.candidates() ?? []) this.#add(candidate);
    }
    const [entryCount, tokens] = await Promise.all([
      space.store.count({ prefix: `${space.keys.prefix}e` }),
      readTagTokens(space, [...this.#tagTokens.keys()]),
    ]);
    for (const [path, token] of this.#tagTokens) if (tokens.get(path) !== token) return 0;
    const now = nowMs();
    let [liveBytes, missingCount] = [this.#liveBytes, this.#entries.size - entryCount];
    for (const entry of this.#entries.values()) {
      if (!hasExpired(entry, now)) continue;
      liveBytes -= entry.bytes + bytesOf(entry.chunks);
      missingCount -= 1;
    }
    return missingCount > 0 ? 0 : liveBytes;
  }

  /**
   * Plans an eviction, or resolves to `undefined` if a pass is needed. The inventory plans no further
   * eviction until this one has committed. The handle must not write anything else in the meantime.
   */
  async plan(shortage: Shortage): Promise<Eviction | undefined> {
    const { usageCounters, capacity, writeBytes, liveBytes } = shortage;
    const { eviction, allocatedBytes, taken } = usageCounters;
    const pass = this.#pass;
    this.#pass = undefined;
    // A stalled pass of an earlier epoch may have raised `freed` by the same victims.
    if (!pass || !this.matches(usageCounters) || eviction.freed !== this.#freed) return undefined;
    if (liveBytes <= fullBytesOf(capacity, writeBytes)) return undefined;
    const targetBytes = evictionTargetOf({ capacity, writeBytes, newGrantBytes: writeBytes });
    const { victims, entryCount } = await this.#takeVictims(liveBytes - targetBytes, shortage);
    const freedBytes = bytesOf(victims) + this.#replacedBytes;
    const { high, low } = watermarks;
    const grantBytes = Math.floor(high * capacity) - (allocatedBytes - freedBytes);
    // A pass frees more, because it also finds the space that the inventory cannot account for.
    if (grantBytes < Math.max(writeBytes, ((high - low) / 2) * capacity)) return undefined;
    const evictions = eviction.evictions + entryCount;
    const freed = eviction.freed + freedBytes;
    [this.#freed, this.#replacedBytes] = [freed, 0];
    const space = this.#space;
    const addCountersTo = (write: Atomic): Atomic =>
      usageCounters.withTaken(
        taken + grantBytes,
        usageCounters.withEviction({ freed, evictions }, write),
      );
    return {
      victims,
      grantBytes,
      addTo: (write) => addCountersTo(withDeletes(write, victims)),
      commit: async () => {
        for (const part of splitIntoRequests(space, victims, ({ key }) => key)) {
          const write = usageCounters.withoutNewGrants(withDeletes(space.store.atomic(), part));
          if (!(await write.commit()).succeeded) return false;
        }
        return (await addCountersTo(space.store.atomic()).commit()).succeeded;
      },
      onCommitted: () => {
        this.#pass = pass;
        this.onReserved(grantBytes);
      },
    };
  }

  /** `entryCount` is the number of victims that are entries and have not expired. */
  async #takeVictims(
    bytes: number,
    { capacity, usageCounters, unusedBytes, isInUse }: Shortage,
  ): Promise<{ victims: RecordRef[]; entryCount: number }> {
    const isSpared = (key: string): boolean =>
      (this.#entries.get(key)?.revision ?? 0) > this.#rankedAt ||
      this.#uses.has(key) ||
      isInUse(key);
    const victims: RecordRef[] = [];
    let entryCount = 0;
    for (let bytesLeft = bytes; bytesLeft > 0 && this.#candidates;) {
      const since = { revisions: this.#writtenAt - this.#rankedAt, isSpared };
      const page = await this.#candidates.victims(bytesLeft, 0, since);
      if (page.length === 0) {
        // The rest are reports of hits, or space that only a pass can reclaim.
        const knownBytes =
          this.#knownBytes() + bytesOf(victims) + unusedBytes + this.#replacedBytes;
        const otherBytes = usageCounters.allocatedBytes - knownBytes;
        if (since.revisions === 0 || otherBytes > otherShareMax * capacity) break;
        this.#candidates = this.#rank(capacity);
      }
      victims.push(...page);
      entryCount += this.#remove(page);
      bytesLeft -= bytesOf(page);
    }
    return { victims, entryCount };
  }

  /** Adds up the sizes of the entries and their tags. */
  #knownBytes(): number {
    const space = this.#space;
    let sum = 0;
    for (const { bytes, chunks } of this.#entries.values()) sum += bytes + bytesOf(chunks);
    for (const [path, token] of this.#tagTokens)
      sum += tagBytesOf(space, space.keys.prefix + path, token);
    return sum;
  }

  /** Makes all entries candidates, by their present age. Unused tags come first, as in a pass. */
  #rank(capacity: number): Candidates {
    const revision = this.#writtenAt;
    const elapsed = revision - this.#rankedAt;
    const slots = new Slots({ capacity, seed: revision });
    const candidates = new Candidates(this.#space, revision, slots);
    for (const entry of this.#entries.values()) {
      const { age, divisor } = agingOf(entry, this.#uses.get(entry.key));
      const ranked = { ...entry, age: age + elapsed, divisor };
      this.#entries.set(entry.key, ranked);
      candidates.pool.add(ranked);
      candidates.addReferences(entry.tags);
    }
    for (const [path, token] of this.#tagTokens) {
      const key = this.#space.keys.prefix + path;
      if (!this.#uses.has(key))
        candidates.addIfUnused({ key, revision, bytes: tagBytesOf(this.#space, key, token) });
    }
    candidates.isComplete = true;
    this.#rankedAt = revision;
    this.#uses.clear();
    return candidates;
  }

  /** Adds a record whose size `#liveBytes` includes. Of two at one key, the later one remains. */
  #add(record: Candidate): void {
    const { key, tags } = record;
    if (this.#space.keys.letterOf(key) !== 'e') return;
    const other = this.#entries.get(key);
    const replaced = other && other.revision > record.revision ? record : other;
    if (replaced) {
      this.#liveBytes -= replaced.bytes + bytesOf(replaced.chunks);
      // Its chunks are deleted separately, which may fail, so only a pass can free their space.
      this.#replacedBytes += replaced.bytes;
    }
    if (replaced === record) return;
    this.#entries.set(key, record);
    if (tags) this.#expect(tags);
  }

  #expect(tags: readonly TagLink[]): void {
    for (const [path, token] of tags) {
      this.#hasEnded ||= this.#tagTokens.getOrInsert(path, token) !== token;
    }
  }

  /** Forgets the victims, and returns how many of them are entries that have not expired. */
  #remove(victims: readonly RecordRef[]): number {
    const [{ keys }, now] = [this.#space, nowMs()];
    let evictions = 0;
    for (const { key, bytes } of victims) {
      const entry = this.#entries.get(key);
      if (entry && !hasExpired(entry, now)) evictions += 1;
      this.#liveBytes -= bytes;
      if (!this.#entries.delete(key)) this.#tagTokens.delete(keys.pathOf(key));
    }
    return evictions;
  }

  #limitMemory(): void {
    const keyCount = this.#entries.size + this.#tagTokens.size + this.#uses.size;
    this.#hasEnded ||= keyCount > 2 * this.#space.limits.poolRecords;
  }
}

/** Returns how an entry ages, given its latest read since it was ranked. */
function agingOf(entry: Aging, read: Aging | undefined): Aging {
  if (read === undefined) return entry;
  const divisor = entry.divisor > 1 ? Math.max(entry.divisor, agingDivisors.often) : read.divisor;
  return { age: Math.min(entry.age, read.age), divisor };
}

function hasExpired({ expiresAt }: Candidate, now: number): boolean {
  return expiresAt !== 0 && expiresAt <= now;
}

function withDeletes(write: Atomic, records: readonly RecordRef[]): Atomic {
  for (const { key } of records) write.delete(key);
  return write;
}
