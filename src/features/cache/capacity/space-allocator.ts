/**
 * Reserves space for the writes of one cache handle, so that all handles together stay within the
 * cache's size limit.
 *
 * The handles share two counters in the store (`UsageCounters`): `taken`, the bytes ever reserved,
 * and `freed`, the bytes reclaimed. A handle reserves a block of bytes, called a _grant_, by
 * incrementing `taken`, which cannot conflict with other handles. It may use the grant once the
 * result minus `freed` is within the capacity. Later writes draw on the grant without touching the
 * counters.
 *
 * When the cache is nearly full, the allocator starts an eviction pass (`Sweep`), or waits for
 * another handle's pass to raise `freed`. Each pass begins a new _epoch_, which cancels all unused
 * grants, including those of dead processes. Every commit that uses a grant must therefore check
 * its epoch.
 */
import type { ExpiryOptions } from '../../../api/store.js';
import { isRaftError } from '../../../base/errors.js';
import { nowMs } from '../../shared/ambient.js';
import { type Usage, usageOf } from '../../shared/usage.js';
import { recordOf } from '../format/record.js';
import type { CacheSpace } from '../format/space.js';
import { type State, UsageCounters, usageCountersBytes } from '../format/usage-counters.js';
import { hasOldPages, isShared, unusedPageBytes } from '../format/version-1.js';
import { checkConflicts, pause } from '../pauses.js';
import type { SizeLimit } from './size-limit.js';
import { shareOf } from './store-share.js';
import { dueBytesOf, isSweeping, Sweep, silenceMs, watermarks } from './sweep.js';

export interface SpaceAllocatorParts {
  readonly space: CacheSpace;
  readonly sizeLimit: SizeLimit;
  /**
   * The store keys that the handle has read but not yet reported. Eviction treats them as fresh.
   */
  readonly hits: ReadonlySet<string>;
  readonly onUsageCounters: (usageCounters: UsageCounters) => void;
  readonly onError: (error: unknown) => void;
}

/** One reading of everything that determines the capacity. */
interface View {
  readonly usageCounters: UsageCounters;
  readonly usage: Usage | undefined;
  readonly hasOldPages: boolean;
}

const pollMsMax = 50;

export class SpaceAllocator {
  /**
   * How many bytes the records may take, as of the last reading. This is the size limit minus
   * overhead, or less if the store is low on space or the cache is shared with format version 1.
   */
  capacity: number;
  readonly #parts: SpaceAllocatorParts;
  /** The part of the capacity that eviction cannot free. */
  #fixedBytes = 0;
  #grant = { epoch: 0, bytes: 0 };
  /**
   * The bytes written recently. The size of a grant follows this, so that a quiet or short-lived
   * handle wastes little space.
   */
  #spentBytes = 0;
  #refilling: Promise<boolean> | undefined;
  #sweeping: Promise<void> | undefined;
  #spending: Promise<unknown> | undefined;

  constructor(parts: SpaceAllocatorParts) {
    this.#parts = parts;
    this.capacity = parts.sizeLimit.bytesMax;
  }

  /** Whether the current grant covers `bytes`, so that `take` needs no request to the store. */
  has(bytes: number): boolean {
    return this.#grant.bytes >= bytes;
  }

  /**
   * Whether a write of `bytes` is too large for the capacity. The maximum is about half the
   * capacity, which equals a quarter of the size limit when the cache is shared with format version
   * 1.
   */
  isTooLarge(bytes: number, capacity: number = this.capacity): boolean {
    const bytesMax = capacity / 2 + usageCountersBytes(this.#parts.space) / 4;
    return bytes > Math.min(Math.max(0, capacity - this.#fixedBytes), bytesMax);
  }

  /**
   * Reserves `bytes` for a commit, waiting for eviction if necessary, and resolves to the epoch
   * that the commit must check. Resolves to `undefined` if `bytes` or `entryBytes`, the size of the
   * whole entry being written, is too large for the cache.
   */
  async take(bytes: number, entryBytes: number): Promise<number | undefined> {
    while (!this.has(bytes)) {
      if (this.#refilling) await this.#refilling;
      else {
        this.#refilling = this.#refill(bytes, entryBytes).finally(() => {
          this.#refilling = undefined;
        });
        if (!(await this.#refilling)) return undefined;
      }
    }
    this.#grant.bytes -= bytes;
    this.#spentBytes += bytes;
    return this.#grant.epoch;
  }

  /**
   * Registers a commit in flight. The handle's other writer waits for it before starting an
   * eviction pass, because the new epoch would make the commit fail.
   */
  spendOn(commit: Promise<unknown>): void {
    this.#spending = commit.catch(() => undefined);
  }

  /**
   * Returns the bytes that a commit did not use to the grant, if that is still of the same epoch.
   */
  refund(epoch: number, bytes: number): void {
    if (epoch === this.#grant.epoch) this.#grant.bytes += bytes;
  }

  onEpochEnded(epoch: number): void {
    if (epoch === this.#grant.epoch) this.#grant = { epoch: 0, bytes: 0 };
  }

  /**
   * Writes an auxiliary record, such as an access report, that is not worth evicting anything for.
   * Resolves to false if there is no spare space or the epoch has changed.
   */
  async writeIfSpare(path: string, payload: string, expiry?: ExpiryOptions): Promise<boolean> {
    const { space } = this.#parts;
    const [key, record] = [
      space.keys.prefix + path,
      recordOf({ kind: 'a', expiresAt: 0, payload }),
    ];
    const [bytes, view] = [space.costOfRecord(key, record), await this.#readSnapshot()];
    const { kind, epoch, paidBytes, sweep } = view.usageCounters;
    const spareMax = watermarks.urgent * this.#capacityIn(view);
    if (kind !== 'whole' || paidBytes + bytes > spareMax) return false;
    const write = () => space.store.atomic().check({ key: space.keys.epoch, revision: epoch });
    if (epoch === this.#grant.epoch && this.has(bytes)) this.#grant.bytes -= bytes;
    else {
      // Check the epoch, because a plain `increment` would recreate the counter after a `clear`.
      await write().increment(space.keys.taken, bytes).commit();
      if ((await UsageCounters.read(space)).taken - sweep.freed > spareMax) return false;
    }
    return (await write().set(key, space.toValue(record), expiry).commit()).succeeded;
  }

  /**
   * Stores `change` in the shared state, along with this handle's size limit if that needs storing.
   * Creates any missing counters. Resolves to false after a conflict.
   */
  async update(usageCounters: UsageCounters, change?: Partial<State>): Promise<boolean> {
    const { space, sizeLimit } = this.#parts;
    const own = sizeLimit.changeOf(usageCounters.state);
    if (!own && !change && usageCounters.kind === 'whole') return true;
    const write = usageCounters.withState({ ...change, ...own });
    // A changed size limit begins a new epoch, so that no grant outlives the limit it was made
    // under.
    const isNew =
      usageCounters.kind === 'whole' && own && sizeLimit.bytesMax !== usageCounters.state.bytesMax;
    if (isNew) write.set(space.keys.epoch, space.toValue(''));
    const { succeeded } = await write.commit();
    sizeLimit.isStored ||= succeeded;
    return succeeded;
  }

  /**
   * Starts an eviction pass if the cache is over capacity and this handle's limit is the stored
   * one.
   */
  async trim(): Promise<void> {
    const view = await this.#readSnapshot();
    const { usageCounters } = view;
    if (usageCounters.kind !== 'whole' || this.#sweeping || isSweeping(usageCounters)) return;
    if (usageCounters.state.bytesMax !== this.#parts.sizeLimit.bytesMax) return;
    if (usageCounters.paidBytes <= this.#capacityIn(view)) return;
    const sweep = new Sweep(this.#parts.space, usageCounters, view);
    if (await sweep.begin()) this.#run(sweep, view, 0);
  }

  /** Resolves when this handle's eviction pass, if any, has finished. */
  async swept(): Promise<void> {
    await this.#sweeping?.catch(() => undefined);
  }

  /**
   * Adds at least `bytes` to the grant, starting an eviction pass if one is due. Resolves to false
   * if the write is too large for the cache.
   */
  async #refill(bytes: number, entryBytes: number): Promise<boolean> {
    const { space, sizeLimit } = this.#parts;
    for (let attempts = 0, isStuck = false; ; attempts += 1) {
      // Retry without backoff. Grants are served in the order of their `increment`, so pausing
      // would lose our place.
      checkConflicts(space, attempts);
      let view = await this.#readSnapshot();
      while (view.usageCounters.kind !== 'whole' || sizeLimit.isNewIn(view.usageCounters.state)) {
        await this.update(view.usageCounters);
        view = await this.#readSnapshot();
      }
      const [{ usageCounters }, capacity] = [view, this.#capacityIn(view)];
      if (this.isTooLarge(Math.max(bytes, entryBytes), capacity)) return false;
      // If the last pass left enough space, other writers simply got it first. Don't count that
      // toward the conflict limit.
      if (usageCounters.sweep.keptBytes + bytes <= watermarks.high * capacity)
        attempts = Math.min(attempts, 1);
      const usual = Math.min(this.#spentBytes / 2, capacity / 64, space.limits.grantBytesMax);
      const wanted = Math.max(bytes, Math.floor(usual));
      const isDue =
        usageCounters.paidBytes + wanted > dueBytesOf(usageCounters, capacity) ||
        (view.hasOldPages && !isShared(usageCounters));
      const sweep = new Sweep(space, usageCounters, view);
      const isFree = !this.#sweeping && (isStuck || !isSweeping(usageCounters));
      isStuck = false;
      if (isDue && isFree) {
        // Other writers are already waiting. Let one of them begin the pass, which gives it the
        // first grant.
        if (attempts === 0 && usageCounters.paidBytes > capacity) {
          await pause(pollMsMax);
          continue;
        }
        await this.#spending;
        if (!(await sweep.begin())) continue;
      }
      const epoch = sweep.epoch || usageCounters.epoch;
      const end = await space.store.increment(space.keys.taken, wanted);
      if (sweep.epoch > 0) this.#run(sweep, view, bytes);
      const isCovered = end - usageCounters.sweep.freed <= capacity;
      const outcome = isCovered ? 'granted' : await this.#await(epoch, end - capacity);
      isStuck = outcome === 'stuck';
      if (outcome !== 'granted') continue;
      if (epoch !== this.#grant.epoch) {
        this.#grant = { epoch, bytes: 0 };
        this.#spentBytes /= 4;
      }
      this.#grant.bytes += wanted;
      return true;
    }
  }

  /**
   * Polls until an eviction pass has raised the `freed` counter to the given value (`granted`).
   * Resolves to `ended` if the epoch changes or the pass finishes short of that, and to `stuck` if
   * its heartbeat stops. A dead pass is detected by adding up our own pauses, without the wall
   * clock.
   */
  async #await(epoch: number, freed: number): Promise<'granted' | 'ended' | 'stuck'> {
    const { space } = this.#parts;
    const startMs = nowMs();
    for (
      let [ms, silentMs, seen] = [1, 0, 0];
      silentMs < silenceMs;
      ms = Math.min(1.1 * ms + 0.2, pollMsMax)
    ) {
      await (this.#sweeping ? Promise.race([this.#sweeping, pause(ms)]) : pause(ms));
      const usageCounters = await UsageCounters.read(space);
      if (usageCounters.epoch !== epoch) return 'ended';
      if (usageCounters.sweep.freed >= freed) return 'granted';
      if (usageCounters.sweep.aliveAt === 0) {
        // The next pass will cancel the grants that this one made space for, so give their owners
        // time to use them first.
        await pause(Math.min(Math.abs(nowMs() - startMs) / 2, pollMsMax));
        return 'ended';
      }
      const revision = usageCounters.revisionOf(space.keys.sweep);
      [silentMs, seen] = [revision === seen && !this.#sweeping ? silentMs + ms : 0, revision];
    }
    return 'stuck';
  }

  /** Runs an eviction pass that has begun, in the background. */
  #run(sweep: Sweep, view: View, writeBytes: number): void {
    const { hits, onError } = this.#parts;
    this.#sweeping = sweep
      .run({ capacityOf: (bytes) => this.#capacityIn(view, bytes), writeBytes, hits })
      .finally(() => {
        this.#sweeping = undefined;
      });
    this.#sweeping.catch((error) => isRaftError(error, 'RAFT_STOPPED') || onError(error));
  }

  /** Reads the usage counters and the store's free space, and updates `capacity`. */
  async #readSnapshot(): Promise<View> {
    const { space, onUsageCounters } = this.#parts;
    const found = await Promise.all([
      UsageCounters.read(space),
      usageOf(space.store),
      hasOldPages(space),
    ]);
    const view = { usageCounters: found[0], usage: found[1], hasOldPages: found[2] };
    const isInherited = view.hasOldPages || view.usageCounters.state.nextPage > 0;
    this.#fixedBytes = isInherited ? unusedPageBytes(space) : 0;
    this.capacity = this.#capacityIn(view);
    onUsageCounters(view.usageCounters);
    return view;
  }

  #capacityIn({ usageCounters, usage }: View, bytes = usageCounters.paidBytes): number {
    const { space, sizeLimit } = this.#parts;
    const bytesMax = sizeLimit.in(usageCounters.state);
    const whole = bytesMax - usageCountersBytes(space);
    // Even with a tiny size limit, our half must have space for the largest allowed entry.
    const half = Math.max(whole / 2, bytesMax / 4 + this.#fixedBytes);
    const own = isShared(usageCounters) ? Math.min(whole, half) : whole;
    return Math.max(0, Math.min(own, usage ? shareOf(usage, bytes) : own));
  }
}
