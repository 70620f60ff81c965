/**
 * A sweep frees room: it begins an epoch, counts the older records, and deletes some. It raises
 * `freed` as it deletes, and at the end of its scan by all that it has not found.
 *
 * No older record can appear after the epoch has begun, so its count stays true for ever. A sweep
 * may therefore die at any step, or run beside another one. The heartbeat only saves double work.
 */
import { afterInBackground, nowMs } from '../../feature/ambient.js';
import { Ledger, type SweepState } from '../format/ledger.js';
import type { CacheSpace } from '../format/space.js';
import { replaceDirectory, unusedPageBytes } from '../format/version-1.js';
import { Census } from './census.js';
import { bytesOf, deleteUnchanged, type Item, pageBytes } from './records.js';

/** Shares of the capacity. A sweep begins early, so that writers have room while it runs. */
export const watermarks = { urgent: 0.97, high: 0.94, low: 0.82 } as const;
/** Before the end of its scan, it evicts only after so many pages, and this share of what it has read. */
const early = { pages: 8, share: 1 / 3 } as const;
/** A writer that waits takes over after pauses of so long without a heartbeat. */
export const silenceMs = 400;
/** All others go by the wall clock, which has to allow for a slow store and for skew. */
const deadMs = 5_000;

export function isSweeping({ sweep }: Ledger): boolean {
  return sweep.aliveAt > 0 && Math.abs(nowMs() - sweep.aliveAt) < deadMs;
}

/** Above so many paid bytes, a sweep is due. A long scan begins sooner, to end before the room does. */
export function dueBytesOf({ sweep }: Ledger, capacity: number): number {
  const headroom = capacity > early.pages * pageBytes ? (capacity - sweep.keptBytes) / 3 : 0;
  return Math.min(watermarks.high * capacity, capacity - headroom);
}

export class Sweep {
  /** 0 until it has begun. */
  epoch = 0;
  readonly #space: CacheSpace;
  readonly #ledger: Ledger;
  readonly #hasOldPages: boolean;
  /** The most that the records from before the epoch still take. */
  #keptBytes: number;
  #isCounted = false;
  /** Not stored yet. */
  #evictions = 0;

  constructor(space: CacheSpace, ledger: Ledger, { hasOldPages }: { hasOldPages: boolean }) {
    this.#space = space;
    this.#ledger = ledger;
    this.#hasOldPages = hasOldPages;
    this.#keptBytes = ledger.paidBytes;
  }

  /** Ends all grants. False if another sweep came first. */
  async begin(): Promise<boolean> {
    const [space, ledger] = [this.#space, this.#ledger];
    // Until one sweep has deleted them, the pages may be those of an old process that has long gone.
    const isInherited = ledger.sweep.keptBytes === 0;
    if (this.#hasOldPages && !isInherited) ledger.sweep.sharedAt = nowMs();
    const write = ledger.withSweep({ aliveAt: nowMs() }).set(space.keys.epoch, space.toValue(''));
    const { succeeded, revision } = await write.commit({ reserveBytes: 0 });
    if (succeeded) this.epoch = revision;
    return succeeded;
  }

  /** `capacityOf` gets the bytes that the records take. */
  async run(capacityOf: (bytes: number) => number, hits: Iterable<string> = []): Promise<void> {
    const [space, { paidBytes }] = [this.#space, this.#ledger];
    const stopHeartbeat = this.#startHeartbeat();
    let leavesOldPages = this.#hasOldPages;
    try {
      const setup = { epoch: this.epoch, capacity: capacityOf(paidBytes), hits: [...hits] };
      const census = new Census(space, setup);
      for await (const _ of this.#scan(census, setup.capacity));
      this.#keptBytes += census.bytes - paidBytes;
      this.#isCounted = true;
      const leavingBytes = this.#hasOldPages ? census.directoryBytes - unusedPageBytes(space) : 0;
      const capacity = capacityOf(census.bytes);
      await this.#evict(census, () => new Census(space, setup), { capacity, leavingBytes });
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

  /** Makes room for the grants. `leavingBytes` of the kept ones go without an eviction. */
  async #evict(
    census: Census,
    newCensus: () => Census,
    { capacity, leavingBytes }: { capacity: number; leavingBytes: number },
  ): Promise<void> {
    const [wantedBytes, { low, high }] = [await this.#wantedBytes(), watermarks];
    // Without room to spare, the next sweep would end the grants of those who wait for this one.
    const spareBytes = Math.min(wantedBytes, (high - low) * capacity);
    const targetBytes =
      leavingBytes + Math.min(low * capacity, high * capacity - wantedBytes - spareBytes);
    await this.#shrink(census, targetBytes, census.pool.droppedRank);
    if (this.#keptBytes <= targetBytes || census.pool.droppedRank === 0) return;
    // In a flood, a second pass would read many new records that only the next sweep may evict.
    const isCovered = this.#keptBytes - leavingBytes + wantedBytes <= capacity;
    if (wantedBytes > (1 - high) * capacity && isCovered) return;
    // The pool was too small, but its histogram tells from which age on records have to go.
    const rank = census.pool.rankFor(this.#keptBytes - targetBytes);
    const second = newCensus();
    for await (const _ of this.#scan(second, capacity)) {
      if (await this.#shrink(second, targetBytes, rank + 1)) await this.#store();
      if (this.#keptBytes <= targetBytes) return;
    }
    await this.#shrink(second, targetBytes, 0);
  }

  /** Deletes garbage as it goes. If writers run out of room, it evicts the oldest records so far. */
  async *#scan(census: Census, capacity: number): AsyncGenerator<void> {
    const [space, { read }, startBytes] = [this.#space, census, this.#keptBytes];
    // After the bound has fallen far, only the count can tell how much must go.
    const isWithinReach = (1 - early.share) * startBytes < capacity;
    let records: number | undefined;
    // Overwrites fill the ledger, too. To count the keys is far cheaper than to read them.
    const seemsHalfFull = async (): Promise<boolean> => {
      if (this.#ledger.sweep.keptBytes > capacity / 2) return true;
      // A long count may outlast the history of the store.
      records ??= await space.store.count({ prefix: space.keys.prefix }).catch(() => Infinity);
      return records * (read.bytes / read.records) > capacity / 2;
    };
    for await (const _ of census.scan()) {
      yield;
      const pages = Math.max(read.records / space.limits.pageRecords, read.bytes / pageBytes);
      if (pages < early.pages) continue;
      const targetBytes = Math.max(
        watermarks.urgent * capacity - (await this.#wantedBytes()),
        startBytes - early.share * read.bytes,
      );
      const mayEvict = isWithinReach && (await seemsHalfFull());
      if (await this.#shrink(census, mayEvict ? targetBytes : Infinity, 0)) await this.#store();
    }
  }

  /** The grants of its epoch. After a takeover, the next sweep provides for them. */
  async #wantedBytes(): Promise<number> {
    const { epoch, taken } = await Ledger.read(this.#space);
    return epoch === this.epoch ? taken - this.#ledger.taken : 0;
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
    const [freed, evictions] = [this.#ledger.taken - Math.max(0, this.#keptBytes), this.#evictions];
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
      const ledger = await Ledger.read(this.#space);
      if (ledger.createdAt !== this.#ledger.createdAt) return;
      const write = ledger.withSweep(change(ledger.sweep));
      if ((await write.commit({ reserveBytes: 0 })).succeeded) return;
    }
  }
}
