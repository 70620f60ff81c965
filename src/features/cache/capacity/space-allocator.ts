/**
 * The room of one handle. It takes a grant with an `increment`, which cannot lose a race, and spends
 * it without a further write. Each commit that spends some must check the epoch of the grant.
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
import type { Bound } from './size-limit.js';
import { shareOf } from './store-share.js';
import { dueBytesOf, isSweeping, Sweep, silenceMs, watermarks } from './sweep.js';

export interface SpaceAllocatorParts {
  readonly space: CacheSpace;
  readonly bound: Bound;
  /** The keys that the handle has read, and not reported yet. */
  readonly hits: ReadonlySet<string>;
  readonly onUsageCounters: (usageCounters: UsageCounters) => void;
  readonly onError: (error: unknown) => void;
}

interface View {
  readonly usageCounters: UsageCounters;
  readonly usage: Usage | undefined;
  readonly hasOldPages: boolean;
}

const pollMsMax = 50;

export class SpaceAllocator {
  /** What the records could take at the last look. */
  capacity: number;
  readonly #parts: SpaceAllocatorParts;
  /** The part of the capacity that no sweep can free. */
  #fixedBytes = 0;
  #grant = { epoch: 0, bytes: 0 };
  /** Grants follow what it has spent of late, so a quiet or short-lived handle wastes little. */
  #spentBytes = 0;
  #refilling: Promise<boolean> | undefined;
  #sweeping: Promise<void> | undefined;
  #spending: Promise<unknown> | undefined;

  constructor(parts: SpaceAllocatorParts) {
    this.#parts = parts;
    this.capacity = parts.bound.bytesMax;
  }

  /** Whether `take` needs no request. */
  has(bytes: number): boolean {
    return this.#grant.bytes >= bytes;
  }

  /** The limit is a quarter of a bound that is shared with version 1. */
  isTooLarge(bytes: number, capacity: number = this.capacity): boolean {
    const bytesMax = capacity / 2 + usageCountersBytes(this.#parts.space) / 4;
    return bytes > Math.min(Math.max(0, capacity - this.#fixedBytes), bytesMax);
  }

  /** Resolves to the epoch in which it has the room. `undefined` if `entryBytes` are too many. */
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

  /** The other writer of the handle begins no sweep during this commit, which would make it fail. */
  spendOn(commit: Promise<unknown>): void {
    this.#spending = commit.catch(() => undefined);
  }

  /** Takes back what a commit has not spent. */
  refund(epoch: number, bytes: number): void {
    if (epoch === this.#grant.epoch) this.#grant.bytes += bytes;
  }

  onEpochEnded(epoch: number): void {
    if (epoch === this.#grant.epoch) this.#grant = { epoch: 0, bytes: 0 };
  }

  /** Writes a record that is worth no sweep. False if there is no room to spare. */
  async offer(path: string, payload: string, expiry?: ExpiryOptions): Promise<boolean> {
    const { space } = this.#parts;
    const [key, record] = [
      space.keys.prefix + path,
      recordOf({ kind: 'a', expiresAt: 0, payload }),
    ];
    const [bytes, view] = [space.costOfRecord(key, record), await this.#look()];
    const { kind, epoch, paidBytes, sweep } = view.usageCounters;
    const spareMax = watermarks.urgent * this.#capacityIn(view);
    if (kind !== 'whole' || paidBytes + bytes > spareMax) return false;
    const write = () => space.store.atomic().check({ key: space.keys.epoch, revision: epoch });
    if (epoch === this.#grant.epoch && this.has(bytes)) this.#grant.bytes -= bytes;
    else {
      // A plain `increment` would create the counter again after a `clear`.
      await write().increment(space.keys.taken, bytes).commit();
      if ((await UsageCounters.read(space)).taken - sweep.freed > spareMax) return false;
    }
    return (await write().set(key, space.toValue(record), expiry).commit()).succeeded;
  }

  /** Stores a change of `state`, and the bound of this handle. False after a conflict. */
  async update(usageCounters: UsageCounters, change?: Partial<State>): Promise<boolean> {
    const { space, bound } = this.#parts;
    const own = bound.changeOf(usageCounters.state);
    if (!own && !change && usageCounters.kind === 'whole') return true;
    const write = usageCounters.withState({ ...change, ...own });
    // No grant outlasts the bound under which it was given.
    const isNew =
      usageCounters.kind === 'whole' && own && bound.bytesMax !== usageCounters.state.bytesMax;
    if (isNew) write.set(space.keys.epoch, space.toValue(''));
    const { succeeded } = await write.commit();
    bound.isStored ||= succeeded;
    return succeeded;
  }

  /** Brings the cache within the bound of this handle, if that is the stored one. */
  async trim(): Promise<void> {
    const view = await this.#look();
    const { usageCounters } = view;
    if (usageCounters.kind !== 'whole' || this.#sweeping || isSweeping(usageCounters)) return;
    if (usageCounters.state.bytesMax !== this.#parts.bound.bytesMax) return;
    if (usageCounters.paidBytes <= this.#capacityIn(view)) return;
    const sweep = new Sweep(this.#parts.space, usageCounters, view);
    if (await sweep.begin()) this.#run(sweep, view, 0);
  }

  /** Resolves when no sweep of this handle runs. */
  async swept(): Promise<void> {
    await this.#sweeping?.catch(() => undefined);
  }

  async #refill(bytes: number, entryBytes: number): Promise<boolean> {
    const { space, bound } = this.#parts;
    for (let attempts = 0, isStuck = false; ; attempts += 1) {
      // Grants are served in the order of their `increment`, so a backoff would lose the place.
      checkConflicts(space, attempts);
      let view = await this.#look();
      while (view.usageCounters.kind !== 'whole' || bound.isNewIn(view.usageCounters.state)) {
        await this.update(view.usageCounters);
        view = await this.#look();
      }
      const [{ usageCounters }, capacity] = [view, this.#capacityIn(view)];
      if (this.isTooLarge(Math.max(bytes, entryBytes), capacity)) return false;
      // If the last sweep left enough space, other writers got it first. That is no reason to fail.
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
        // Other writers are waiting. Let one of them begin the sweep, which gives it the first grant.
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

  /** Waits until a sweep has raised `freed` so far. It needs no wall clock to see that one is dead. */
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
        // The next sweep ends the grants that this one has covered, so their owners get time first.
        await pause(Math.min(Math.abs(nowMs() - startMs) / 2, pollMsMax));
        return 'ended';
      }
      const revision = usageCounters.revisionOf(space.keys.sweep);
      [silentMs, seen] = [revision === seen && !this.#sweeping ? silentMs + ms : 0, revision];
    }
    return 'stuck';
  }

  #run(sweep: Sweep, view: View, writeBytes: number): void {
    const { hits, onError } = this.#parts;
    this.#sweeping = sweep
      .run({ capacityOf: (bytes) => this.#capacityIn(view, bytes), writeBytes, hits })
      .finally(() => {
        this.#sweeping = undefined;
      });
    this.#sweeping.catch((error) => isRaftError(error, 'RAFT_STOPPED') || onError(error));
  }

  async #look(): Promise<View> {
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
    const { space, bound } = this.#parts;
    const bytesMax = bound.in(usageCounters.state);
    const whole = bytesMax - usageCountersBytes(space);
    // The half of a tiny bound still has room for the largest entry.
    const half = Math.max(whole / 2, bytesMax / 4 + this.#fixedBytes);
    const own = isShared(usageCounters) ? Math.min(whole, half) : whole;
    return Math.max(0, Math.min(own, usage ? shareOf(usage, bytes) : own));
  }
}
