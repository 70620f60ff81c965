/**
 * A sweep frees room: it begins an epoch, counts the older records, and deletes some. It raises
 * `freed` as it deletes, and at the end of its scan by all that it has not found.
 *
 * A sweep evicts only after it has counted all records. The ledger is no basis for that decision,
 * because it also includes records that were overwritten or deleted, and grants that were not used.
 *
 * No older record can appear after the epoch has begun, so its count stays true for ever. A sweep
 * may therefore die at any step, or run beside another one. The heartbeat only saves double work.
 */
import { afterInBackground, nowMs } from '../../shared/ambient.js';
import type { CacheSpace } from '../format/space.js';
import { type SweepState, UsageCounters } from '../format/usage-counters.js';
import { replaceDirectory, unusedPageBytes } from '../format/version-1.js';
import { Census } from './census.js';
import { bytesOf, deleteUnchanged, type Item, pageBytes } from './records.js';

/** Shares of the capacity. A sweep begins early, so that writers have room while it runs. */
export const watermarks = { urgent: 0.97, high: 0.94, low: 0.82 } as const;
/** A scan of a larger cache takes long enough that writers need extra headroom. */
const longScanBytes = 8 * pageBytes;
/** A writer that waits takes over after pauses of so long without a heartbeat. */
export const silenceMs = 400;
/** All others go by the wall clock, which has to allow for a slow store and for skew. */
const deadMs = 5_000;

export function isSweeping({ sweep }: UsageCounters): boolean {
  return sweep.aliveAt > 0 && Math.abs(nowMs() - sweep.aliveAt) < deadMs;
}

/** Above so many paid bytes, a sweep is due. A long scan begins sooner, to end before the room does. */
export function dueBytesOf({ sweep }: UsageCounters, capacity: number): number {
  const headroom = capacity > longScanBytes ? (capacity - sweep.keptBytes) / 3 : 0;
  return Math.min(watermarks.high * capacity, capacity - headroom);
}

export interface SweepPlan {
  /** Returns the capacity of the cache, given the bytes that its records take. */
  readonly capacityOf: (bytes: number) => number;
  /** The size of the write that started the sweep. Default: 0. */
  readonly writeBytes?: number;
  /** The keys that this handle has read, and not reported yet. */
  readonly hits?: Iterable<string>;
}

export class Sweep {
  /** 0 until it has begun. */
  epoch = 0;
  readonly #space: CacheSpace;
  readonly #usageCounters: UsageCounters;
  readonly #hasOldPages: boolean;
  /** The most that the records from before the epoch still take. */
  #keptBytes: number;
  #isCounted = false;
  /** Not stored yet. */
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

  /** Ends all grants. False if another sweep came first. */
  async begin(): Promise<boolean> {
    const [space, usageCounters] = [this.#space, this.#usageCounters];
    // Until one sweep has deleted them, the pages may be those of an old process that has long gone.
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
      // This gives version 1 new room, so it comes last: a short process may not get to evict.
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
   * Evicts if the count shows that the cache is full. `leavingBytes` is the size of the directory of
   * version 1, which the sweep deletes afterwards in any case.
   */
  async #evict(
    census: Census,
    newCensus: () => Census,
    sizes: { capacity: number; leavingBytes: number; writeBytes: number },
  ): Promise<void> {
    const [{ capacity, leavingBytes, writeBytes }, { low, high }] = [sizes, watermarks];
    // Above the high watermark, another sweep would begin and end the grant for the write.
    const fullBytes = Math.min(low * capacity, high * capacity - writeBytes);
    const liveBytes = this.#keptBytes - bytesOf(census.garbage) - leavingBytes;
    if (liveBytes <= fullBytes) return void (await this.#shrink(census, Infinity, 0));
    // Also make space for the other waiting writers, plus a margin that delays the next sweep.
    const wantedBytes = await this.#wantedBytes();
    const spareBytes = Math.min(wantedBytes, (high - low) * capacity);
    const targetBytes =
      leavingBytes + Math.min(fullBytes, high * capacity - wantedBytes - spareBytes);
    await this.#shrink(census, targetBytes, census.pool.droppedRank);
    if (this.#keptBytes <= targetBytes || census.pool.droppedRank === 0) return;
    // In a flood, a second pass would read many new records that only the next sweep may evict.
    const isCovered = this.#keptBytes - leavingBytes + wantedBytes <= capacity;
    if (wantedBytes > (1 - high) * capacity && isCovered) return;
    // The pool was too small, but its histogram tells from which age on records have to go.
    const rank = census.pool.rankFor(this.#keptBytes - targetBytes);
    const second = newCensus();
    for await (const _ of this.#scan(second)) {
      if (await this.#shrink(second, targetBytes, rank + 1)) await this.#store();
      if (this.#keptBytes <= targetBytes) return;
    }
    await this.#shrink(second, targetBytes, 0);
  }

  /** Yields after each page. Deletes expired and invalidated entries as it goes. */
  async *#scan(census: Census): AsyncGenerator<void> {
    for await (const _ of census.scan()) {
      yield;
      if (census.garbage.length < this.#space.limits.pageRecords) continue;
      if (await this.#shrink(census, Infinity, 0)) await this.#store();
    }
  }

  /** The grants of its epoch. After a takeover, the next sweep provides for them. */
  async #wantedBytes(): Promise<number> {
    const { epoch, taken } = await UsageCounters.read(this.#space);
    return epoch === this.epoch ? taken - this.#usageCounters.taken : 0;
  }

  /** Deletes the garbage, and evicts down to the target. False if there was nothing to delete. */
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

  /** Gives the freed room to the writers. Only the records of version 1 can make `freed` fall. */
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

  /** Returns what stops it. */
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

  async #update(change: (sweep: SweepState) => Partial<SweepState>): Promise<void> {
    for (;;) {
      const usageCounters = await UsageCounters.read(this.#space);
      if (usageCounters.createdAt !== this.#usageCounters.createdAt) return;
      const write = usageCounters.withSweep(change(usageCounters.sweep));
      if ((await write.commit({ reserveBytes: 0 })).succeeded) return;
    }
  }
}
