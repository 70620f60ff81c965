/**
 * The cache's eviction pass, which frees space when a cache is nearly full.
 *
 * Writers reserve space in blocks (_grants_) by incrementing the shared counter `taken`, and may
 * write while `taken - freed` is within the capacity. Only an eviction pass raises `freed`:
 *
 * 1. It begins a new _epoch_, which cancels all unused grants.
 * 2. It scans the records written before the epoch (`Census`), and deletes expired and invalidated
 *    ones. Whatever the scan did not find counts as freed.
 * 3. If the cache is still too full, it evicts the least recently used records, raising `freed` as
 *    it goes.
 *
 * A pass evicts only after it has measured all records. The counters cannot justify eviction,
 * because they also include overwritten and deleted records, and unused grants.
 *
 * No record from before the epoch can appear later, so the measured size remains a valid upper
 * bound forever. A pass can therefore crash at any step, or run concurrently with another. Its
 * heartbeat only avoids duplicate work.
 *
 * Processes that use format version 1 account for space in a directory of pages instead
 * (`version-1.ts`). If `hasOldPages` is set, the pass also replaces that directory.
 */
import { afterInBackground, nowMs } from '../../shared/ambient.js';
import type { CacheSpace } from '../format/space.js';
import { type SweepState, UsageCounters } from '../format/usage-counters.js';
import { replaceDirectory, unusedPageBytes } from '../format/version-1.js';
import { Census } from './census.js';
import { bytesOf, deleteUnchanged, type Item, pageBytes } from './records.js';

/**
 * Thresholds, as fractions of the capacity. A pass begins at `high`, so that writers still have
 * space while it runs, and evicts down to `low`. Auxiliary records are not written above `urgent`.
 */
export const watermarks = { urgent: 0.97, high: 0.94, low: 0.82 } as const;
/** Above this capacity, a scan takes long enough that writers need extra headroom. */
const longScanBytes = 8 * pageBytes;
/**
 * A writer that is waiting for space takes over after polling this long without seeing a heartbeat.
 */
export const silenceMs = 400;
/**
 * Everyone else considers a pass dead when its heartbeat is this old by the wall clock. The value
 * has to allow for a slow store and for clock skew.
 */
const deadMs = 5_000;

/** Whether some process is running an eviction pass, judging by its heartbeat. */
export function isSweeping({ sweep }: UsageCounters): boolean {
  return sweep.aliveAt > 0 && Math.abs(nowMs() - sweep.aliveAt) < deadMs;
}

/**
 * Returns the number of reserved bytes above which a pass is due. A large cache starts earlier, so
 * that the scan finishes before space runs out.
 */
export function dueBytesOf({ sweep }: UsageCounters, capacity: number): number {
  const headroom = capacity > longScanBytes ? (capacity - sweep.keptBytes) / 3 : 0;
  return Math.min(watermarks.high * capacity, capacity - headroom);
}

export interface SweepPlan {
  /** Returns the capacity of the cache, given the total size of its records. */
  readonly capacityOf: (bytes: number) => number;
  /** The size of the write that triggered the pass. Default: 0. */
  readonly writeBytes?: number;
  /** The store keys that this handle has read but not yet reported. */
  readonly hits?: Iterable<string>;
}

/** One eviction pass. Call `begin`, and then `run` if that succeeds. */
export class Sweep {
  /** The store revision at which the pass began, or 0 before `begin` succeeds. */
  epoch = 0;
  readonly #space: CacheSpace;
  readonly #usageCounters: UsageCounters;
  readonly #hasOldPages: boolean;
  /** An upper bound on the size of the remaining records from before the epoch. */
  #keptBytes: number;
  #isCounted = false;
  /** The number of evictions not yet added to the stored statistics. */
  #evictions = 0;

  constructor(
    space: CacheSpace,
    usageCounters: UsageCounters,
    { hasOldPages }: { hasOldPages: boolean },
  ) {
    this.#space = space;
    this.#usageCounters = usageCounters;
    this.#hasOldPages = hasOldPages;
    this.#keptBytes = usageCounters.paidBytes;
  }

  /**
   * Begins a new epoch, which cancels all grants. Resolves to false if another pass began first.
   */
  async begin(): Promise<boolean> {
    const [space, usageCounters] = [this.#space, this.#usageCounters];
    // Until one pass has deleted them, version 1 pages may be left over from a process that exited
    // long ago. After that, they show that such a process is still writing.
    const isInherited = usageCounters.sweep.keptBytes === 0;
    if (this.#hasOldPages && !isInherited) usageCounters.sweep.sharedAt = nowMs();
    const write = usageCounters
      .withSweep({ aliveAt: nowMs() })
      .set(space.keys.epoch, space.toValue(''));
    const { succeeded, revision } = await write.commit({ reserveBytes: 0 });
    if (succeeded) this.epoch = revision;
    return succeeded;
  }

  async run({ capacityOf, writeBytes = 0, hits = [] }: SweepPlan): Promise<void> {
    const [space, { paidBytes }] = [this.#space, this.#usageCounters];
    const stopHeartbeat = this.#startHeartbeat();
    let leavesOldPages = this.#hasOldPages;
    try {
      const setup = { epoch: this.epoch, capacity: capacityOf(paidBytes), hits: [...hits] };
      const census = new Census(space, setup);
      for await (const _ of this.#scan(census));
      this.#keptBytes += census.bytes - paidBytes;
      this.#isCounted = true;
      const leavingBytes = this.#hasOldPages ? census.directoryBytes - unusedPageBytes(space) : 0;
      const capacity = capacityOf(census.bytes);
      await this.#evict(census, () => new Census(space, setup), {
        capacity,
        leavingBytes,
        writeBytes,
      });
      if (!this.#hasOldPages) return;
      // Replacing the directory gives version 1 processes new space, so do it last: a short-lived
      // process may exit before it gets to evict.
      await replaceDirectory(space);
      leavesOldPages = false;
      this.#keptBytes -= leavingBytes;
    } finally {
      await stopHeartbeat();
      const keptBytes = Math.max(0, this.#keptBytes);
      await this.#store(leavesOldPages ? { aliveAt: 0 } : { aliveAt: 0, keptBytes });
    }
  }

  /**
   * Evicts records if the scan shows that the cache is full. `leavingBytes` is the size of the
   * version 1 page directory, which the pass deletes afterwards in any case.
   */
  async #evict(
    census: Census,
    newCensus: () => Census,
    sizes: { capacity: number; leavingBytes: number; writeBytes: number },
  ): Promise<void> {
    const [{ capacity, leavingBytes, writeBytes }, { low, high }] = [sizes, watermarks];
    // Stay below the high watermark even after the triggering write. Otherwise another pass would
    // begin and cancel the grant for that write.
    const fullBytes = Math.min(low * capacity, high * capacity - writeBytes);
    const liveBytes = this.#keptBytes - bytesOf(census.garbage) - leavingBytes;
    if (liveBytes <= fullBytes) return void (await this.#shrink(census, Infinity, 0));
    // Also make space for the other waiting writers, plus a margin that delays the next pass.
    const wantedBytes = await this.#wantedBytes();
    const spareBytes = Math.min(wantedBytes, (high - low) * capacity);
    const targetBytes =
      leavingBytes + Math.min(fullBytes, high * capacity - wantedBytes - spareBytes);
    await this.#shrink(census, targetBytes, census.pool.droppedRank);
    if (this.#keptBytes <= targetBytes || census.pool.droppedRank === 0) return;
    // During a flood of writes, a second scan would read many new records that only the next pass
    // may evict. Skip it if the waiting writers already have enough space.
    const isCovered = this.#keptBytes - leavingBytes + wantedBytes <= capacity;
    if (wantedBytes > (1 - high) * capacity && isCovered) return;
    // The pool did not hold enough candidates, but its histogram gives the age above which records
    // must be evicted. Scan again and evict those.
    const rank = census.pool.rankFor(this.#keptBytes - targetBytes);
    const second = newCensus();
    for await (const _ of this.#scan(second)) {
      if (await this.#shrink(second, targetBytes, rank + 1)) await this.#store();
      if (this.#keptBytes <= targetBytes) return;
    }
    await this.#shrink(second, targetBytes, 0);
  }

  /** Runs the scan, deleting expired and invalidated entries as it goes. Yields after each page. */
  async *#scan(census: Census): AsyncGenerator<void> {
    for await (const _ of census.scan()) {
      yield;
      if (census.garbage.length < this.#space.limits.pageRecords) continue;
      if (await this.#shrink(census, Infinity, 0)) await this.#store();
    }
  }

  /**
   * Returns the bytes that writers have reserved in this epoch. Returns 0 if another pass has taken
   * over, because that pass makes space for them.
   */
  async #wantedBytes(): Promise<number> {
    const { epoch, taken } = await UsageCounters.read(this.#space);
    return epoch === this.epoch ? taken - this.#usageCounters.taken : 0;
  }

  /**
   * Deletes the garbage, then evicts candidates of at least `rankMin` until `targetBytes` remain.
   * Resolves to false if there was nothing to delete.
   */
  async #shrink(census: Census, targetBytes: number, rankMin: number): Promise<boolean> {
    const space = this.#space;
    const isEntry = ({ key }: Item): boolean => key[space.keys.prefix.length] === 'e';
    for (let hasDeleted = false; ; hasDeleted = true) {
      const garbage = census.garbage.splice(0);
      const victims = await census.victims(
        this.#keptBytes - bytesOf(garbage) - targetBytes,
        rankMin,
      );
      const items = garbage.concat(victims);
      if (items.length === 0) return hasDeleted;
      if (hasDeleted) await this.#store();
      await deleteUnchanged(space, items);
      this.#keptBytes -= bytesOf(items);
      this.#evictions += victims.filter(isEntry).length;
    }
  }

  /**
   * Stores the new `freed`, which makes the space available to writers. `freed` can fall only
   * because of records from version 1 processes, which do not reserve space through `taken`.
   */
  async #store(change?: Partial<SweepState>): Promise<void> {
    const [freed, evictions] = [
      this.#usageCounters.taken - Math.max(0, this.#keptBytes),
      this.#evictions,
    ];
    this.#evictions = 0;
    await this.#update((sweep) => ({
      freed: this.#hasOldPages && this.#isCounted ? freed : Math.max(sweep.freed, freed),
      evictions: sweep.evictions + evictions,
      ...change,
    }));
  }

  /** Starts refreshing `aliveAt` periodically. Returns a function that stops the heartbeat. */
  #startHeartbeat(): () => Promise<void> | undefined {
    let beating: Promise<void> | undefined;
    const onEnd = (): void => {
      beating = undefined;
    };
    const beat = (): void => {
      beating ??= this.#update(() => ({ aliveAt: nowMs() })).then(onEnd, onEnd);
      cancel = afterInBackground(silenceMs / 3, beat);
    };
    let cancel = afterInBackground(silenceMs / 3, beat);
    return () => {
      cancel();
      return beating;
    };
  }

  /** Updates the stored state of the pass by compare-and-set, unless the cache was cleared. */
  async #update(change: (sweep: SweepState) => Partial<SweepState>): Promise<void> {
    for (;;) {
      const usageCounters = await UsageCounters.read(this.#space);
      if (usageCounters.createdAt !== this.#usageCounters.createdAt) return;
      const write = usageCounters.withSweep(change(usageCounters.sweep));
      if ((await write.commit({ reserveBytes: 0 })).succeeded) return;
    }
  }
}
