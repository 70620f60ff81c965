/**
 * A sweep frees room: it begins an epoch, counts the older records, deletes some, and raises `freed`.
 *
 * No older record can appear after the epoch has begun, so its count stays true for ever. A sweep
 * may therefore die at any step, or run beside another one. The heartbeat only saves double work.
 */
import { afterInBackground, nowMs } from '../../feature/ambient.js';
import { Ledger, type SweepState } from '../format/ledger.js';
import { type CacheSpace, requestBytesOf } from '../format/space.js';
import { replaceDirectory } from '../format/version-1.js';
import { Census, type Item, scanRecords } from './census.js';

/** Shares of the capacity. A sweep begins early, so that writers have room while it runs. */
export const watermarks = { high: 0.94, low: 0.82 } as const;
/** A writer that waits takes over after pauses of so long without a heartbeat. */
export const silenceMs = 400;
/** All others go by the wall clock, which has to allow for a slow store and for skew. */
const deadMs = 5_000;

export function isSweeping({ sweep }: Ledger): boolean {
  return sweep.aliveAt > 0 && Math.abs(nowMs() - sweep.aliveAt) < deadMs;
}

export class Sweep {
  /** 0 until it has begun. */
  epoch = 0;
  readonly #space: CacheSpace;
  readonly #ledger: Ledger;
  readonly #hasOldPages: boolean;

  constructor(space: CacheSpace, ledger: Ledger, { hasOldPages }: { hasOldPages: boolean }) {
    this.#space = space;
    this.#ledger = ledger;
    this.#hasOldPages = hasOldPages;
  }

  /** Ends all grants. False if another sweep came first. */
  async begin(): Promise<boolean> {
    const [space, ledger] = [this.#space, this.#ledger];
    // The first sweep of an inherited cache cannot tell whether an old process still runs.
    const isInherited = ledger.revisionOf(space.keys.sweep) === ledger.createdAt;
    if (this.#hasOldPages && !isInherited) ledger.sweep.sharedAt = nowMs();
    const write = ledger.withSweep({ aliveAt: nowMs() }).set(space.keys.epoch, space.toValue(''));
    const { succeeded, revision } = await write.commit({ reserveBytes: 0 });
    if (succeeded) this.epoch = revision;
    return succeeded;
  }

  /** `capacityOf` gets the bytes that the records take. */
  async run(capacityOf: (bytes: number) => number, hits: Iterable<string> = []): Promise<void> {
    const [space, { taken }] = [this.#space, this.#ledger];
    const stopHeartbeat = this.#startHeartbeat();
    let [freed, evictions] = [0, 0];
    try {
      if (this.#hasOldPages) await replaceDirectory(space);
      const census = new Census(space, this.epoch, hits);
      await scanRecords(space, space.store, (item, record) => census.add(item, record));
      const wantedBytes = (await Ledger.read(space)).taken - taken;
      const [capacity, { low, high }] = [capacityOf(census.bytes), watermarks];
      // Without room to spare, the next sweep would end the grants of those who wait for this one.
      const spareBytes = Math.min(wantedBytes, (high - low) * capacity);
      const targetBytes = Math.min(low * capacity, high * capacity - wantedBytes - spareBytes);
      const { garbage, victims } = census.choose(targetBytes);
      const items = garbage.concat(victims);
      await deleteUnchanged(space, items);
      freed = items.reduce((sum, { bytes }) => sum + bytes, taken - census.bytes);
      evictions = victims.filter(({ letter }) => letter === 'e').length;
    } finally {
      await stopHeartbeat();
      await this.#update((sweep) => ({
        freed: this.#hasOldPages && freed > 0 ? freed : Math.max(sweep.freed, freed),
        evictions: sweep.evictions + evictions,
        aliveAt: 0,
      }));
    }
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

/** A key that has changed has lost the counted record, too, and keeps its new one. */
async function deleteUnchanged(space: CacheSpace, items: readonly Item[]): Promise<void> {
  const longest = items.reduce((most, { key }) => Math.max(most, 2 * requestBytesOf(key)), 1);
  const count = Math.min(space.traits.operationsMax, Math.ceil(space.batchBytesMax / 2 / longest));
  for (let start = 0; start < items.length; start += count) {
    for (let left = items.slice(start, start + count); left.length > 0; ) {
      const write = space.store.atomic();
      for (const { key, revision } of left) write.check({ key, revision }).delete(key);
      const { succeeded, entries } = await write.commit();
      if (succeeded) break;
      const now = entries ?? (await Promise.all(left.map(({ key }) => space.store.entry(key))));
      left = left.filter(({ revision }, at) => now[at]?.revision === revision);
    }
  }
}
