/**
 * The cache's eviction pass, which frees space when a cache is nearly full. It works on _records_,
 * the store keys that hold the cache's entries and bookkeeping.
 *
 * Writers reserve space in blocks (_grants_) by incrementing the shared counter `taken`, and may
 * write while `taken - freed` is within the capacity. An eviction pass raises `freed`:
 *
 * 1. It begins a new _epoch_, which cancels all unused grants.
 * 2. It scans the records written before the epoch (`EvictionScan`), and deletes expired and
 *    invalidated ones. Whatever the scan did not find counts as freed.
 * 3. If the cache is still too full, it evicts the least recently used records, raising `freed` as
 *    it goes.
 *
 * A pass evicts only after it has measured all records. The counters cannot justify eviction,
 * because they also include overwritten and deleted records, and unused grants.
 *
 * Other processes keep writing during the scan, but only with grants of the new epoch. No record
 * from before the epoch can therefore appear later, and the measured size remains a valid upper
 * bound forever. As a result, a pass can crash at any step, or run concurrently with another. Its
 * heartbeat only avoids duplicate work.
 */
import { nowMs, startBackgroundTimer } from '../../shared/ambient.ts';
import type { CacheSpace } from '../format/space.ts';
import { type EvictionState, UsageCounters } from '../format/usage-counters.ts';
import type { Candidates } from './candidates.ts';
import { EvictionScan } from './eviction-scan.ts';
import type { KnownHeaders } from './known-headers.ts';
import { bytesOf, deleteUnchanged, pageBytes, type RecordRef } from './records.ts';

/**
 * Thresholds, as fractions of the capacity. A pass begins at `high`, so that writers still have
 * space while it runs, and evicts down to `low`. Auxiliary records, such as the lists of recently
 * read keys, are not written above `urgent`.
 */
export const watermarks = { urgent: 0.97, high: 0.94, low: 0.82 } as const;
/** Above this capacity, a scan takes long enough that writers need extra headroom. */
const longScanBytes = 8 * pageBytes;
/**
 * A writer that is waiting for space takes over after polling this long without seeing a heartbeat.
 */
export const heartbeatTimeoutMs = 400;
/**
 * Everyone else considers a pass dead when its heartbeat is this old by the wall clock. The value
 * has to allow for a slow store and for clock skew.
 */
const heartbeatExpiryMs = 5_000;

/** Whether some process is running an eviction pass, judging by its heartbeat. */
export function isEvictionRunning({ eviction }: UsageCounters): boolean {
  return eviction.aliveAt > 0 && Math.abs(nowMs() - eviction.aliveAt) < heartbeatExpiryMs;
}

/**
 * Returns the number of reserved bytes above which a pass is due. A large cache starts earlier, so
 * that the scan finishes before space runs out.
 */
export function evictionThresholdOf(
  { keptBytes }: Pick<EvictionState, 'keptBytes'>,
  capacity: number,
): number {
  const headroom = capacity > longScanBytes ? (capacity - keptBytes) / 3 : 0;
  return Math.min(watermarks.high * capacity, capacity - headroom);
}

/**
 * Returns the size above which a cache must evict. It has to stay below the high watermark even
 * after the triggering write. Otherwise another pass would begin and cancel the grant for that write.
 */
export function fullBytesOf(capacity: number, writeBytes: number): number {
  return Math.min(watermarks.low * capacity, watermarks.high * capacity - writeBytes);
}

/**
 * Returns the size to which a full cache shrinks. This makes space for all waiting writers, which
 * need `newGrantBytes`, plus a margin that delays the next eviction.
 */
export function evictionTargetOf(sizes: {
  readonly capacity: number;
  readonly writeBytes: number;
  readonly newGrantBytes: number;
}): number {
  const [{ capacity, writeBytes, newGrantBytes }, { low, high }] = [sizes, watermarks];
  const spareBytes = Math.min(newGrantBytes, (high - low) * capacity);
  return Math.min(fullBytesOf(capacity, writeBytes), high * capacity - newGrantBytes - spareBytes);
}

/** What a pass leaves for the handle's `Inventory`, if it had to evict and its pool held all entries. */
export interface PassResult {
  readonly candidates: Candidates;
  /** The size of the remaining records from before the epoch. */
  readonly keptBytes: number;
  /** The value that the pass has computed for the `freed` counter. */
  readonly freed: number;
}

export interface EvictionPlan {
  /** Returns the capacity of the cache, given the total size of its records. */
  readonly capacityOf: (bytes: number) => number;
  /** The size of the write that triggered the pass. Default: 0. */
  readonly writeBytes?: number;
  /**
   * The store keys that this handle (one `openCache` result) has read but not yet reported. They
   * count as recently used.
   */
  readonly hits?: Iterable<string>;
  /** What this handle remembers from its last pass. */
  readonly headers?: KnownHeaders;
}

/** One eviction pass. Call `begin`, and then `run` if that succeeds. */
export class EvictionPass {
  /** The store revision at which the pass began, or 0 before `begin` succeeds. */
  epoch = 0;
  readonly #space: CacheSpace;
  readonly #usageCounters: UsageCounters;
  /** An upper bound on the size of the remaining records from before the epoch. */
  #keptBytes: number;
  /** The number of evictions not yet added to the stored statistics. */
  #evictions = 0;

  constructor(space: CacheSpace, usageCounters: UsageCounters) {
    this.#space = space;
    this.#usageCounters = usageCounters;
    this.#keptBytes = usageCounters.allocatedBytes;
  }

  /**
   * Begins a new epoch, which cancels all grants. Resolves to false if another pass began first.
   */
  async begin(): Promise<boolean> {
    const [space, usageCounters] = [this.#space, this.#usageCounters];
    const write = usageCounters
      .withEviction({ aliveAt: nowMs() })
      .set(space.keys.epoch, space.toValue(''));
    const { succeeded, revision } = await write.commit({ reserveBytes: 0 });
    if (succeeded) this.epoch = revision;
    return succeeded;
  }

  async run({
    capacityOf,
    writeBytes = 0,
    hits = [],
    headers,
  }: EvictionPlan): Promise<PassResult | undefined> {
    const [space, { allocatedBytes }] = [this.#space, this.#usageCounters];
    const stopHeartbeat = this.#startHeartbeat();
    try {
      const setup = {
        epoch: this.epoch,
        capacity: capacityOf(allocatedBytes),
        hits: [...hits],
        headers,
      };
      const scan = new EvictionScan(space, setup);
      for await (const _ of this.#runScan(scan));
      this.#keptBytes += scan.bytes - allocatedBytes;
      const capacity = capacityOf(scan.bytes);
      const liveBytes = this.#keptBytes - bytesOf(scan.garbage);
      if (liveBytes <= fullBytesOf(capacity, writeBytes)) {
        return void (await this.#shrink(scan, Infinity, 0));
      }
      await this.#evict(scan, () => new EvictionScan(space, setup), { capacity, writeBytes });
      // An inventory would count the chunks of a partial value again when its entry is written.
      if (scan.candidates.pool.droppedRank > 0 || scan.hasPartialValue) return undefined;
      return { candidates: scan.candidates, keptBytes: this.#keptBytes, freed: this.#freed };
    } finally {
      await stopHeartbeat();
      await this.#saveProgress({ aliveAt: 0, keptBytes: Math.max(0, this.#keptBytes) });
    }
  }

  get #freed(): number {
    return this.#usageCounters.taken - Math.max(0, this.#keptBytes);
  }

  /** Evicts records, after the scan has shown that the cache is full. */
  async #evict(
    scan: EvictionScan,
    newScan: () => EvictionScan,
    sizes: { capacity: number; writeBytes: number },
  ): Promise<void> {
    const [{ capacity }, { high }] = [sizes, watermarks];
    const newGrantBytes = await this.#newGrantBytes();
    const targetBytes = evictionTargetOf({ ...sizes, newGrantBytes });
    await this.#shrink(scan, targetBytes, scan.candidates.pool.droppedRank);
    if (this.#keptBytes <= targetBytes || scan.candidates.pool.droppedRank === 0) return;
    // During a flood of writes, a second scan would read many new records that only the next pass
    // may evict. Skip it if the waiting writers already have enough space.
    const isCovered = this.#keptBytes + newGrantBytes <= capacity;
    if (newGrantBytes > (1 - high) * capacity && isCovered) return;
    // The pool did not hold enough candidates, but its histogram gives the age above which records
    // must be evicted. Scan again and evict those.
    const rank = scan.candidates.pool.rankFor(this.#keptBytes - targetBytes);
    const second = newScan();
    for await (const _ of this.#runScan(second)) {
      if (await this.#shrink(second, targetBytes, rank + 1)) await this.#saveProgress();
      if (this.#keptBytes <= targetBytes) return;
    }
    await this.#shrink(second, targetBytes, 0);
  }

  /** Runs the scan, deleting expired and invalidated entries as it goes. Yields after each page. */
  async *#runScan(scan: EvictionScan): AsyncGenerator<void> {
    for await (const _ of scan.run()) {
      yield;
      if (scan.garbage.length < this.#space.limits.pageRecords) continue;
      if (await this.#shrink(scan, Infinity, 0)) await this.#saveProgress();
    }
  }

  /**
   * Returns the bytes that writers have reserved in this epoch. Returns 0 if another pass has taken
   * over, because that pass makes space for them.
   */
  async #newGrantBytes(): Promise<number> {
    const { epoch, taken } = await UsageCounters.read(this.#space);
    return epoch === this.epoch ? taken - this.#usageCounters.taken : 0;
  }

  /**
   * Deletes the garbage, then evicts candidates of at least `rankMin` until `targetBytes` remain. A
   * candidate's _rank_ is a measure of its age, and higher is older. With a target of `Infinity`,
   * only the garbage is deleted. Resolves to false if there was nothing to delete.
   */
  async #shrink(scan: EvictionScan, targetBytes: number, rankMin: number): Promise<boolean> {
    const space = this.#space;
    const isEntry = ({ key }: RecordRef): boolean => space.keys.letterOf(key) === 'e';
    for (let hasDeleted = false; ; hasDeleted = true) {
      const garbage = scan.garbage.splice(0);
      const excessBytes = this.#keptBytes - bytesOf(garbage) - targetBytes;
      const victims = await scan.candidates.victims(excessBytes, rankMin);
      const items = garbage.concat(victims);
      if (items.length === 0) return hasDeleted;
      if (hasDeleted) await this.#saveProgress();
      await deleteUnchanged(space, items);
      this.#keptBytes -= bytesOf(items);
      this.#evictions += victims.filter(isEntry).length;
    }
  }

  /** Stores the new `freed`, which makes the space available to writers. */
  async #saveProgress(change?: Partial<EvictionState>): Promise<void> {
    const [freed, evictions] = [this.#freed, this.#evictions];
    this.#evictions = 0;
    await this.#update((eviction) => ({
      freed: Math.max(eviction.freed, freed),
      evictions: eviction.evictions + evictions,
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
      cancel = startBackgroundTimer(heartbeatTimeoutMs / 3, beat);
    };
    let cancel = startBackgroundTimer(heartbeatTimeoutMs / 3, beat);
    return () => {
      cancel();
      return beating;
    };
  }

  /** Updates the stored state of the pass by compare-and-set, unless the cache was cleared. */
  async #update(change: (eviction: EvictionState) => Partial<EvictionState>): Promise<void> {
    for (;;) {
      const usageCounters = await UsageCounters.read(this.#space);
      if (usageCounters.createdAt !== this.#usageCounters.createdAt) return;
      const write = usageCounters.withEviction(change(usageCounters.eviction));
      if ((await write.commit({ reserveBytes: 0 })).succeeded) return;
    }
  }
}
