/**
 * Reads and updates a cache's _usage counters_: four store keys through which all processes enforce
 * the cache's size limit.
 *
 *     state         the size limit and the statistics
 *     state-taken   `taken`: the total bytes that writers have ever reserved
 *     state-sweep   `freed`: the total bytes reclaimed; also the status of eviction
 *     state-epoch   an empty value, whose revision is the current epoch
 *
 * A writer reserves a block of bytes (a _grant_) by incrementing `taken`. An eviction pass reclaims
 * space. It first begins a new _epoch_, which cancels all unused grants, including those of dead
 * processes. It then deletes entries and raises `freed`. If a cache has only one writer, that writer
 * also deletes entries and raises `freed` between passes (`capacity/inventory.ts`).
 *
 * Invariant: the cache's records plus the unused grants of this epoch take at most `taken - freed`
 * bytes.
 *
 * All values except `state` have a fixed length, so a full store still accepts an eviction pass's
 * updates.
 */
import type { Atomic, Store, StoreEntry, Value } from '../../../for-features.ts';
import { readBase36, toBase36 } from './keys.ts';
import type { CacheSpace } from './space.ts';

/**
 * The fields of the `state` key, in stored order. `bytes`, `clock`, `evicted`, `nextPage` and
 * `evictions` belong to key layout 1 (`old-layout.ts`).
 */
const stateFields = [
  'bytes',
  'bytesMax',
  'openedAt',
  'clock',
  'evicted',
  'nextPage',
  'hits',
  'misses',
  'loads',
  'evictions',
  'usedAt',
] as const;
const evictionFields = ['freed', 'aliveAt', 'sharedAt', 'evictions', 'keptBytes'] as const;
const evictionDigits = 11;
/** The space allowed for the four values together. */
const valueBytes = 191;
/** The initial value of `taken`, chosen so that the counter always has 16 digits. */
const initialTaken = 1e15;

/**
 * The contents of the `state` key. `bytesMax` is the size limit of the handle that was opened at
 * `openedAt`, and `usedAt` is when a handle with that limit was last active.
 */
export type CacheState = Record<(typeof stateFields)[number], number>;
/**
 * The contents of the `state-sweep` key, which eviction passes maintain.
 *
 * - `freed`: the total bytes reclaimed, on the same scale as `taken`.
 * - `aliveAt`: the time of the running pass's last heartbeat, or 0 if no pass is running.
 * - `sharedAt`: unused. The field keeps its place in the stored format.
 * - `evictions`: the number of entries evicted.
 * - `keptBytes`: the bytes that the last pass counted and did not delete.
 */
export type EvictionState = Record<(typeof evictionFields)[number], number>;

/** A snapshot of the four keys, with methods that build compare-and-set updates from it. */
export class UsageCounters {
  readonly state: CacheState;
  readonly eviction: EvictionState;
  /** The sum of all grants, plus `initialTaken`. */
  readonly taken: number;
  /** The revision of the epoch key. A grant is valid only within its epoch. */
  readonly epoch: number;
  /**
   * The revision that created the counters. Distinguishes them from those created after a `clear`.
   */
  readonly createdAt: number;
  /**
   * `whole` if all four keys exist and `taken` is at least `initialTaken`. Otherwise `partial` if
   * the `state` key exists, as in key layout 1, and `none` if it does not.
   */
  readonly kind: 'none' | 'partial' | 'whole';
  readonly #space: CacheSpace;
  readonly #entries: ReadonlyMap<string, StoreEntry>;

  private constructor(space: CacheSpace, entries: ReadonlyMap<string, StoreEntry>) {
    const { state, eviction, taken, epoch } = space.keys;
    this.#space = space;
    this.#entries = entries;
    const textOf = (key: string): string => space.fromValue<string>(entries.get(key)?.value) ?? '';
    const numbers = textOf(state).split(',');
    this.state = named(stateFields, (at) => Number(numbers[at]));
    this.eviction = named(evictionFields, (at) =>
      readBase36(textOf(eviction), at * evictionDigits, evictionDigits),
    );
    this.taken = Number(textOf(taken));
    this.epoch = this.revisionOf(epoch);
    this.createdAt = entries.get(epoch)?.createRevision ?? 0;
    const isComplete = entries.size >= 4 && this.taken >= initialTaken;
    this.kind = isComplete ? 'whole' : entries.has(state) ? 'partial' : 'none';
  }

  static async read(space: CacheSpace, store: Store = space.store): Promise<UsageCounters> {
    const entries = new Map<string, StoreEntry>();
    for await (const one of store.entries({ prefix: space.keys.state })) entries.set(one.key, one);
    return new UsageCounters(space, entries);
  }

  /** The bytes reserved and not yet freed, which is an upper bound on the size of the records. */
  get allocatedBytes(): number {
    return this.kind === 'whole' ? this.taken - this.eviction.freed : this.state.bytes;
  }

  revisionOf(key: string): number {
    return this.#entries.get(key)?.revision ?? 0;
  }

  /**
   * Builds a write that changes `state`, provided that nobody has changed it since this snapshot.
   * Unless `kind` is `whole`, the write also sets the other three keys, even those that exist: it
   * resets `taken`, sets `freed` so that the difference is `state.bytes`, and begins a new epoch.
   */
  withState(change: Partial<CacheState>): Atomic {
    const [space, state] = [this.#space, { ...this.state, ...change }];
    const write =
      this.kind === 'whole'
        ? space.store.atomic()
        : this.withEviction({ freed: initialTaken - this.state.bytes })
            .set(space.keys.taken, takenValueOf(space, initialTaken))
            .set(space.keys.epoch, space.toValue(''));
    return this.#replace(write, space.keys.state, stateFields.map((name) => state[name]).join());
  }

  /** Adds a change of `state-sweep` to a write, provided that nobody has changed it since. */
  withEviction(change: Partial<EvictionState>, write: Atomic = this.#space.store.atomic()): Atomic {
    const eviction = { ...this.eviction, ...change };
    const texts = evictionFields.map((name) =>
      toBase36(Math.floor(eviction[name]), evictionDigits),
    );
    return this.#replace(write, this.#space.keys.eviction, texts.join(''));
  }

  /** Makes a write fail if anybody has reserved space or begun an epoch since this snapshot. */
  withoutNewGrants(write: Atomic): Atomic {
    const { epoch, taken } = this.#space.keys;
    return write
      .check({ key: epoch, revision: this.epoch })
      .check({ key: taken, revision: this.revisionOf(taken) });
  }

  /** Adds a new value of `taken` to a write, on the condition of `withoutNewGrants`. */
  withTaken(taken: number, write: Atomic): Atomic {
    const space = this.#space;
    return this.withoutNewGrants(write).set(space.keys.taken, takenValueOf(space, taken));
  }

  #replace(write: Atomic, key: string, text: string): Atomic {
    return write.check({ key, revision: this.revisionOf(key) }).set(key, this.#space.toValue(text));
  }
}

/** Returns the space that the four keys themselves take in the store. */
export function usageCountersBytes(space: CacheSpace): number {
  return 4 * space.costOf(space.keys.eviction, '') + valueBytes;
}

/** Encodes the counter as the store's `increment` does. */
function takenValueOf(space: CacheSpace, taken: number): Value {
  return space.isRaw ? space.toValue(`${taken}`) : taken;
}

function named<N extends string>(names: readonly N[], read: (at: number) => number) {
  return Object.fromEntries(names.map((name, at) => [name, read(at) || 0])) as Record<N, number>;
}
