/**
 * The four keys that say how much room a cache has. All but `state` keep their length, so a full
 * store accepts the writes of a sweep.
 *
 * Invariant: the records, and the unused grants of this epoch, take at most `taken - freed` bytes.
 */
import type { BalsaStore } from '../../../api/balsa-store.js';
import type { Atomic, StoreEntry } from '../../../api/store.js';
import { digitsOf, numberAt } from './keys.js';
import type { CacheSpace } from './space.js';

/** `bytes`, `clock`, `evicted`, `nextPage` and `evictions` belong to the directory of version 1. */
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
const sweepFields = ['freed', 'aliveAt', 'sharedAt', 'evictions', 'keptBytes'] as const;
const sweepDigits = 11;
/** Of the four values together. */
const valueBytes = 191;
/** The counter starts here, so that it always has 16 digits. */
const origin = 1e15;

/** `bytesMax` is that of the handle that was opened at `openedAt`, and last used at `usedAt`. */
export type State = Record<(typeof stateFields)[number], number>;
/**
 * `aliveAt`: the last heartbeat of a running sweep, or 0. `keptBytes`: what the last sweep has counted
 * and not deleted. For `sharedAt`, see `version-1.ts`.
 */
export type SweepState = Record<(typeof sweepFields)[number], number>;

/** One reading of the keys. */
export class UsageCounters {
  readonly state: State;
  readonly sweep: SweepState;
  /** The sum of all grants. */
  readonly taken: number;
  /** A revision. A grant is valid only within its epoch. */
  readonly epoch: number;
  /** A revision, which tells this ledger from one after a `clear`. */
  readonly createdAt: number;
  readonly kind: 'none' | 'version 1' | 'whole';
  readonly #space: CacheSpace;
  readonly #entries: ReadonlyMap<string, StoreEntry>;

  private constructor(space: CacheSpace, entries: ReadonlyMap<string, StoreEntry>) {
    const { state, sweep, taken, epoch } = space.keys;
    this.#space = space;
    this.#entries = entries;
    const textOf = (key: string): string => space.fromValue<string>(entries.get(key)?.value) ?? '';
    const numbers = textOf(state).split(',');
    this.state = named(stateFields, (at) => Number(numbers[at]));
    this.sweep = named(sweepFields, (at) => numberAt(textOf(sweep), at * sweepDigits, sweepDigits));
    this.taken = Number(textOf(taken));
    this.epoch = this.revisionOf(epoch);
    this.createdAt = entries.get(epoch)?.createRevision ?? 0;
    const isWhole = entries.size >= 4 && this.taken >= origin;
    this.kind = isWhole ? 'whole' : entries.has(state) ? 'version 1' : 'none';
  }

  static async read(space: CacheSpace, store: BalsaStore = space.store): Promise<UsageCounters> {
    const entries = new Map<string, StoreEntry>();
    for await (const one of store.entries({ prefix: space.keys.state })) entries.set(one.key, one);
    return new UsageCounters(space, entries);
  }

  /** The most that the records take. */
  get paidBytes(): number {
    return this.kind === 'whole' ? this.taken - this.sweep.freed : this.state.bytes;
  }

  revisionOf(key: string): number {
    return this.#entries.get(key)?.revision ?? 0;
  }

  /** A write that changes `state`, if nobody else has done so. It creates the keys that are missing. */
  withState(change: Partial<State>): Atomic {
    const [space, state] = [this.#space, { ...this.state, ...change }];
    const write =
      this.kind === 'whole'
        ? space.store.atomic()
        : this.withSweep({ freed: origin - this.state.bytes })
            .set(space.keys.taken, space.isRaw ? space.toValue(`${origin}`) : origin)
            .set(space.keys.epoch, space.toValue(''));
    return this.#replace(write, space.keys.state, stateFields.map((name) => state[name]).join());
  }

  withSweep(change: Partial<SweepState>): Atomic {
    const [{ store, keys }, sweep] = [this.#space, { ...this.sweep, ...change }];
    const texts = sweepFields.map((name) => digitsOf(Math.floor(sweep[name]), sweepDigits));
    return this.#replace(store.atomic(), keys.sweep, texts.join(''));
  }

  #replace(write: Atomic, key: string, text: string): Atomic {
    return write.check({ key, revision: this.revisionOf(key) }).set(key, this.#space.toValue(text));
  }
}

export function usageCountersBytes(space: CacheSpace): number {
  return 4 * space.costOf(space.keys.sweep, '') + valueBytes;
}

function named<N extends string>(names: readonly N[], read: (at: number) => number) {
  return Object.fromEntries(names.map((name, at) => [name, read(at) || 0])) as Record<N, number>;
}
