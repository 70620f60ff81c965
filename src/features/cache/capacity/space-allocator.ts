/**
 * Reserves space for the writes of one cache _handle_ (the result of one `openCache` call), so that
 * all handles together stay within the cache's size limit.
 *
 * The handles share two counters in the store (`UsageCounters`): `taken`, the bytes ever reserved,
 * and `freed`, the bytes reclaimed. A handle reserves a block of bytes, called a _grant_, by
 * incrementing `taken`, which cannot conflict with other handles. The handle may use the grant once
 * the new value of `taken` minus `freed` is within the capacity. Later writes draw on the grant
 * without touching the counters.
 *
 * When the cache is nearly full, the allocator starts an eviction pass (`EvictionPass`), or waits
 * for another handle's pass to raise `freed`. Each pass begins a new _epoch_, which cancels all
 * unused grants, including those of dead processes. Every commit that uses a grant must therefore
 * check its epoch.
 *
 * While the handle is the cache's only writer, one pass serves for many evictions: the `Inventory`
 * plans them, and each is carried by the commit that needs the space.
 */

import { isRaftError } from '../../../base/errors.ts';
import { withResolvers } from '../../../base/runtime/promises.ts';
import type { AtomicResult, ExpiryOptions } from '../../../for-features.ts';
import { type Usage, usageOf } from '../../../for-features.ts';
import { nowMs } from '../../shared/ambient.ts';
import { checkConflicts, pause } from '../backoff.ts';
import { recordOf } from '../format/record.ts';
import type { CacheSpace } from '../format/space.ts';
import { type CacheState, UsageCounters, usageCountersBytes } from '../format/usage-counters.ts';
import { readConvertedCounters } from '../old-layout.ts';
import {
  EvictionPass,
  evictionThresholdOf,
  heartbeatTimeoutMs,
  isEvictionRunning,
  watermarks,
} from './eviction-pass.ts';
import { type Eviction, Inventory, type WrittenRecord } from './inventory.ts';
import { KnownHeaders } from './known-headers.ts';
import type { SizeLimit } from './size-limit.ts';
import { cacheShareOf } from './store-share.ts';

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

/** A commit that needs space. */
export interface SpaceRequest {
  readonly neededBytes: number;
  /** The space that the commit actually uses, once it is built. */
  readonly spentBytes: number;
  /** The keys of the tags that the commit links to. */
  readonly tagKeys: Iterable<string>;
  /** Whether the commit uses a key. */
  has(key: string): boolean;
  /** Adds an eviction to the commit. Returns false if the two do not fit in one request. */
  carry(eviction: Eviction): boolean;
  /** Returns the entries and the new tags that the commit has stored. */
  written(): WrittenRecord[];
}

/** The space for one commit. Dispose of it when the commit has ended, whatever its outcome. */
export interface Reservation extends Disposable {
  /** The epoch that the commit must check. */
  readonly epoch: number;
  /** Accounts for the commit's result. The bytes that it did not use return to the grant. */
  readonly settle: (result: Pick<AtomicResult, 'succeeded' | 'revision'>) => void;
}

/**
 * One reading of everything that determines the capacity. `usageCounters.kind` is `whole` if all
 * the counter keys exist. `usage` is the store's free space, if it reports that.
 */
interface CapacitySnapshot {
  readonly usageCounters: UsageCounters;
  readonly usage: Usage | undefined;
}

/**
 * The outcome of waiting for an eviction pass to make space for a grant:
 *
 * - `granted`: the grant is within the capacity.
 * - `ended`: the epoch changed, or the pass finished without freeing enough.
 * - `stuck`: the heartbeat of the pass stopped.
 */
type WaitOutcome = 'granted' | 'ended' | 'stuck';

const pollMsMax = 50;

export class SpaceAllocator {
  /**
   * How many bytes the records may take, as of the last reading. This is the size limit minus
   * overhead, or less if the store is low on space.
   */
  capacity: number;
  readonly #parts: SpaceAllocatorParts;
  readonly #headers: KnownHeaders;
  /** The unused part of this handle's grant. Epoch 0 means that there is none. */
  #grant = { epoch: 0, bytes: 0 };
  /**
   * The bytes written recently. The size of a grant follows this, so that a quiet or short-lived
   * handle wastes little space.
   */
  #spentBytes = 0;
  #refilling: Promise<boolean> | undefined;
  #evicting: Promise<void> | undefined;
  /**
   * The ends of the open reservations. The handle's other writer waits for them before it evicts,
   * because a new epoch would make their commits fail, and the inventory has to know what they wrote.
   */
  readonly #reservations = new Set<Promise<void>>();
  #inventory: Inventory | undefined;
  /** Set from when the inventory measures until its eviction ends. No other write gets space then. */
  #exclusive: PromiseWithResolvers<void> | undefined;

  constructor(parts: SpaceAllocatorParts) {
    this.#parts = parts;
    this.#headers = new KnownHeaders(parts.space);
    this.capacity = parts.sizeLimit.bytesMax;
  }

  /** Whether the current grant covers `bytes`, so that `reserve` needs no request to the store. */
  hasReserved(bytes: number): boolean {
    return bytes <= (this.#exclusive ? 0 : this.#grant.bytes);
  }

  /** Whether a write of `bytes` is too large. The maximum is about half the capacity. */
  isTooLarge(bytes: number, capacity: number = this.capacity): boolean {
    const bytesMax = capacity / 2 + usageCountersBytes(this.#parts.space) / 4;
    return bytes > Math.min(capacity, bytesMax);
  }

  /**
   * Reserves space for a commit, waiting for eviction if necessary. Resolves to `undefined` if the
   * commit or `entryBytes`, the size of the whole entry being written, is too large for the cache.
   */
  async reserve(request: SpaceRequest, entryBytes: number): Promise<Reservation | undefined> {
    const bytes = request.neededBytes;
    while (!this.hasReserved(bytes)) {
      const [inventory, running] = [this.#inventory, this.#exclusive?.promise ?? this.#refilling];
      if (running) await running;
      else if (inventory?.isDue(this.#grantBytesFor(bytes, this.capacity), this.capacity)) {
        this.#exclusive = withResolvers();
        let eviction: Eviction | undefined;
        try {
          eviction = await this.#evictFromInventory(inventory, request, entryBytes);
        } finally {
          if (!eviction) this.#endExclusive();
        }
        if (eviction) return this.#reservationOf(request, inventory.epoch, eviction);
      } else {
        this.#refilling = this.#refill(bytes, entryBytes).finally(() => {
          this.#refilling = undefined;
        });
        if (!(await this.#refilling)) return undefined;
      }
    }
    this.#spend(bytes);
    return this.#reservationOf(request, this.#grant.epoch);
  }

  /** Keeps sparing the keys that have moved from the unreported hits to an access report. */
  onHitsReported(keys: readonly string[]): void {
    this.#inventory?.onUsed(keys);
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
    const [bytes, snapshot] = [space.costOfRecord(key, record), await this.#readSnapshot()];
    const { kind, epoch, allocatedBytes, eviction } = snapshot.usageCounters;
    const spareMax = watermarks.urgent * this.#capacityIn(snapshot);
    if (kind !== 'whole' || allocatedBytes + bytes > spareMax) return false;
    const write = () => space.store.atomic().check({ key: space.keys.epoch, revision: epoch });
    // An increment would make the handle's own eviction fail.
    while (this.#exclusive) await this.#exclusive.promise;
    if (epoch === this.#grant.epoch && this.hasReserved(bytes)) this.#grant.bytes -= bytes;
    else {
      // Check the epoch, because a plain `increment` would recreate the counter after a `clear`.
      const { succeeded } = await write().increment(space.keys.taken, bytes).commit();
      if (succeeded && epoch === this.#inventory?.epoch) this.#inventory.onReserved(bytes);
      if ((await UsageCounters.read(space)).taken - eviction.freed > spareMax) return false;
    }
    return (await write().set(key, space.toValue(record), expiry).commit()).succeeded;
  }

  /**
   * Stores `change` in the shared state, along with this handle's size limit if that needs storing.
   * Creates any missing counters. Resolves to false after a conflict.
   */
  async updateState(usageCounters: UsageCounters, change?: Partial<CacheState>): Promise<boolean> {
    const { space, sizeLimit } = this.#parts;
    const own = sizeLimit.stateUpdateOf(usageCounters.state);
    if (!own && !change && usageCounters.kind === 'whole') return true;
    const write = usageCounters.withState({ ...change, ...own });
    // A changed size limit begins a new epoch, so that no grant outlives the limit it was made
    // under.
    const isNew =
      usageCounters.kind === 'whole' && own && sizeLimit.bytesMax !== usageCounters.state.bytesMax;
    if (isNew) write.set(space.keys.epoch, space.toValue(''));
    const { succeeded } = await write.commit();
    if (succeeded) sizeLimit.recordStateUpdate();
    return succeeded;
  }

  /**
   * Starts an eviction pass if the cache is over capacity and this handle's limit is the stored
   * one.
   */
  async evictIfOverLimit(): Promise<void> {
    const snapshot = await this.#readSnapshot();
    const { usageCounters } = snapshot;
    if (usageCounters.kind !== 'whole' || this.#evicting || isEvictionRunning(usageCounters))
      return;
    if (usageCounters.state.bytesMax !== this.#parts.sizeLimit.bytesMax) return;
    if (usageCounters.allocatedBytes <= this.#capacityIn(snapshot)) return;
    const eviction = new EvictionPass(this.#parts.space, usageCounters);
    if (await eviction.begin()) this.#runEviction(eviction, snapshot, 0);
  }

  /** Resolves when this handle's eviction pass, if any, has finished. */
  async evictionFinished(): Promise<void> {
    await this.#evicting?.catch(() => undefined);
  }

  /** If the commit carries an `eviction`, its space exists only once it has succeeded. */
  #reservationOf(request: SpaceRequest, epoch: number, eviction?: Eviction): Reservation {
    const { neededBytes } = request;
    const { promise, resolve } = withResolvers();
    if (neededBytes > 0) this.#reservations.add(promise);
    let isSettled = false;
    return {
      epoch,
      settle: ({ succeeded, revision }) => {
        isSettled = true;
        if (eviction) {
          if (!succeeded) return;
          this.#onEvicted(eviction, epoch);
          this.#spend(neededBytes);
        }
        const unusedBytes = neededBytes - (succeeded ? request.spentBytes : 0);
        if (epoch === this.#grant.epoch) this.#grant.bytes += unusedBytes;
        if (!succeeded || epoch !== this.#inventory?.epoch) return;
        this.#inventory.onUsed(request.tagKeys);
        this.#inventory.onWritten(request.written(), revision);
      },
      [Symbol.dispose]: () => {
        // The inventory cannot know whether a commit that threw was applied.
        if (!isSettled && epoch === this.#inventory?.epoch) this.#inventory = undefined;
        if (eviction) this.#endExclusive();
        this.#reservations.delete(promise);
        resolve();
      },
    };
  }

  /**
   * Has the inventory plan an eviction, and resolves to it if the request carries it. An eviction that
   * is too large for that is committed here. If the inventory cannot plan one, it is discarded.
   */
  async #evictFromInventory(
    inventory: Inventory,
    request: SpaceRequest,
    entryBytes: number,
  ): Promise<Eviction | undefined> {
    const { hits } = this.#parts;
    await Promise.all(this.#reservations);
    const [snapshot, liveBytes] = await Promise.all([this.#readSnapshot(), inventory.measure()]);
    const [{ usageCounters }, capacity] = [snapshot, this.#capacityIn(snapshot)];
    const writeBytes = request.neededBytes;
    const canPlan =
      inventory === this.#inventory &&
      !this.#needsStateUpdate(usageCounters) &&
      !this.isTooLarge(Math.max(writeBytes, entryBytes), capacity);
    const isInUse = (key: string): boolean => request.has(key) || hits.has(key);
    const unusedBytes = this.#grant.epoch === inventory.epoch ? this.#grant.bytes : 0;
    const shortage = { usageCounters, capacity, writeBytes, unusedBytes, liveBytes, isInUse };
    const eviction = canPlan && (await inventory.plan(shortage));
    if (!eviction) this.#inventory = undefined;
    else if (request.carry(eviction)) return eviction;
    else if (await eviction.commit()) this.#onEvicted(eviction, inventory.epoch);
    return undefined;
  }

  #onEvicted(eviction: Eviction, epoch: number): void {
    eviction.onCommitted();
    this.#addToGrant(epoch, eviction.grantBytes);
  }

  #endExclusive(): void {
    this.#exclusive?.resolve();
    this.#exclusive = undefined;
  }

  #spend(bytes: number): void {
    this.#grant.bytes -= bytes;
    this.#spentBytes += bytes;
  }

  /**
   * Adds at least `bytes` to the grant, starting an eviction pass if one is due. Resolves to false
   * if the write is too large for the cache.
   */
  async #refill(bytes: number, entryBytes: number): Promise<boolean> {
    const { space } = this.#parts;
    // The outcome of the previous attempt, if it got as far as requesting a grant.
    let outcome: WaitOutcome | undefined;
    for (let attempts = 0; ; attempts += 1) {
      // Retry without backoff. Grants are served in the order of their `increment`, so pausing
      // would lose our place.
      checkConflicts(space, attempts);
      let snapshot = await this.#readSnapshot();
      while (this.#needsStateUpdate(snapshot.usageCounters)) {
        await this.updateState(snapshot.usageCounters);
        snapshot = await this.#readSnapshot();
      }
      const { usageCounters } = snapshot;
      if (!this.#inventory?.matches(usageCounters)) this.#inventory = undefined;
      const capacity = this.#capacityIn(snapshot);
      if (this.isTooLarge(Math.max(bytes, entryBytes), capacity)) return false;
      // If the last pass left enough space, other writers simply got it first. Don't count that
      // toward the conflict limit.
      if (usageCounters.eviction.keptBytes + bytes <= watermarks.high * capacity)
        attempts = Math.min(attempts, 1);

      const wanted = this.#grantBytesFor(bytes, capacity);
      const eviction = new EvictionPass(space, usageCounters);
      const canBeginEviction = this.#canBeginEviction(usageCounters, outcome);
      outcome = undefined;
      const threshold = evictionThresholdOf(usageCounters.eviction, capacity);
      if (canBeginEviction && usageCounters.allocatedBytes + wanted > threshold) {
        // Other writers are already waiting. Let one of them begin the pass, which gives it the
        // first grant.
        if (attempts === 0 && usageCounters.allocatedBytes > capacity) {
          await pause(pollMsMax);
          continue;
        }
        await Promise.all(this.#reservations);
        if (!(await eviction.begin())) continue;
        this.#inventory = new Inventory(space, {
          epoch: eviction.epoch,
          taken: usageCounters.taken,
        });
      }

      const epoch = eviction.epoch || usageCounters.epoch;
      const end = await space.store.increment(space.keys.taken, wanted);
      this.#inventory?.onReserved(wanted);
      if (eviction.epoch > 0) this.#runEviction(eviction, snapshot, bytes);
      const isCovered = end - usageCounters.eviction.freed <= capacity;
      outcome = isCovered ? 'granted' : await this.#waitForSpace(epoch, end - capacity);
      if (outcome === 'granted') {
        this.#addToGrant(epoch, wanted);
        return true;
      }
    }
  }

  /** Whether the handle must create the counters or store its size limit before it gets a grant. */
  #needsStateUpdate({ kind, state }: UsageCounters): boolean {
    return kind !== 'whole' || this.#parts.sizeLimit.needsStoringIn(state);
  }

  /** Returns how much to request for a write of `bytes`. A busy handle requests more in advance. */
  #grantBytesFor(bytes: number, capacity: number): number {
    const { grantBytesMax } = this.#parts.space.limits;
    const preferredBytes = Math.min(this.#spentBytes / 2, capacity / 64, grantBytesMax);
    return Math.max(bytes, Math.floor(preferredBytes));
  }

  /** Whether no pass is running, apart from another handle's that the last wait found stuck. */
  #canBeginEviction(usageCounters: UsageCounters, lastWait: WaitOutcome | undefined): boolean {
    return !this.#evicting && (lastWait === 'stuck' || !isEvictionRunning(usageCounters));
  }

  /** Adds `bytes` to the grant, after discarding what is left from another epoch. */
  #addToGrant(epoch: number, bytes: number): void {
    if (epoch !== this.#grant.epoch) {
      this.#grant = { epoch, bytes: 0 };
      this.#spentBytes /= 4;
    }
    this.#grant.bytes += bytes;
  }

  /**
   * Polls until an eviction pass has raised the `freed` counter to the given value, or can no
   * longer do so. A dead pass is detected by adding up our own pauses, without the wall clock.
   */
  async #waitForSpace(epoch: number, freed: number): Promise<WaitOutcome> {
    const { space } = this.#parts;
    const startMs = nowMs();
    for (
      let [ms, silentMs, seen] = [1, 0, 0];
      silentMs < heartbeatTimeoutMs;
      ms = Math.min(1.1 * ms + 0.2, pollMsMax)
    ) {
      await (this.#evicting ? Promise.race([this.#evicting, pause(ms)]) : pause(ms));
      const usageCounters = await UsageCounters.read(space);
      if (usageCounters.epoch !== epoch) return 'ended';
      if (usageCounters.eviction.freed >= freed) return 'granted';
      if (usageCounters.eviction.aliveAt === 0) {
        // The next pass will cancel the grants that this one made space for, so give their owners
        // time to use them first.
        await pause(Math.min(Math.abs(nowMs() - startMs) / 2, pollMsMax));
        return 'ended';
      }
      const revision = usageCounters.revisionOf(space.keys.eviction);
      [silentMs, seen] = [revision === seen && !this.#evicting ? silentMs + ms : 0, revision];
    }
    return 'stuck';
  }

  /** Runs an eviction pass that has begun, in the background. */
  #runEviction(eviction: EvictionPass, snapshot: CapacitySnapshot, writeBytes: number): void {
    const { hits, onError } = this.#parts;
    const capacityOf = (bytes: number): number => this.#capacityIn(snapshot, bytes);
    this.#evicting = eviction
      .run({ capacityOf, writeBytes, hits, headers: this.#headers })
      .then((result) => {
        if (result && eviction.epoch === this.#inventory?.epoch)
          this.#inventory.onPassFinished(result);
        else this.#inventory = undefined;
      })
      .finally(() => {
        this.#evicting = undefined;
      });
    this.#evicting.catch((error) => isRaftError(error, 'RAFT_STOPPED') || onError(error));
  }

  /** Reads the usage counters and the store's free space, and updates `capacity`. */
  async #readSnapshot(): Promise<CapacitySnapshot> {
    const { space, onUsageCounters } = this.#parts;
    const [usageCounters, usage] = await Promise.all([
      readConvertedCounters(space),
      usageOf(space.store),
    ]);
    const snapshot = { usageCounters, usage };
    this.capacity = this.#capacityIn(snapshot);
    onUsageCounters(usageCounters);
    return snapshot;
  }

  #capacityIn(
    { usageCounters, usage }: CapacitySnapshot,
    bytes = usageCounters.allocatedBytes,
  ): number {
    const { space, sizeLimit } = this.#parts;
    const bytesMax = sizeLimit.effectiveBytesMax(usageCounters.state);
    const own = bytesMax - usageCountersBytes(space);
    return Math.max(0, Math.min(own, usage ? cacheShareOf(usage, bytes) : own));
  }
}
