/**
 * The job queue's per-state counters, which let `counts()` work without scanning jobs.
 *
 * Each counter is a key `meta/DIRECTION/STATE-SHARD` that only increases. The number of jobs in a
 * state is its `entered` counter minus those of all other directions (`completed`, `deducted` and
 * `departed`). No counter changes when a worker takes a job, so an active job counts as waiting
 * here.
 *
 * etcd has no atomic increment, so commits that increment the same key conflict there. The commits
 * that a queue handle makes sequentially use one of a few shards. A commit that may run
 * concurrently with many others writes a _delta_ instead: a shard with a unique name. Deltas are
 * merged into the regular shards later.
 *
 * Workers that wait for capacity under `activeMax` watch the counters of the jobs that leave
 * `waiting`. A commit that changes these counters without freeing capacity uses a _quiet_ shard,
 * whose name starts with `+`, so that it wakes nobody.
 */
import type { Store, StoreEntry } from '../../for-features.ts';
import { newToken, random } from '../shared/ambient.ts';
import type { StoreTraits } from '../shared/traits.ts';
import type { QueueLimits } from './limits.ts';
import type { RecordCodec } from './records.ts';

export type CountedState = 'waiting' | 'blocked' | 'delayed' | 'failed';

export interface Totals extends Record<CountedState, number> {
  completedTotal: number;
  failedTotal: number;
}

/** The part of `JobStore` that the counters need. */
interface Source {
  readonly store: Store;
  readonly traits: StoreTraits;
  readonly limits: QueueLimits;
  readonly records: RecordCodec;
  readonly prefix: string;
  entries(range: { readonly prefix: string; readonly lt?: string }): AsyncIterable<StoreEntry>;
}

const etcdShards = 8;

/** The first character of a quiet shard's name. It sorts before the names of all other shards. */
const quietShard = '+';

/**
 * The paths that a watch needs for `freesCapacity`. The range leaves out the quiet counters of
 * completed jobs, which are by far the most frequent.
 */
export const departurePaths = { gte: 'meta/completed/waiting-0', lt: 'meta/entered/' } as const;

/**
 * The key range of all counters. Their directions sort before `f`, and all other keys under `meta/`
 * from `meta/fence` on.
 */
const allCounters = { prefix: 'meta/', lt: 'meta/f' } as const;

/** Operations set aside for the increments in a commit that merges counters. */
const mergeOperations = 16;

/**
 * The names of each state's counters. Every job's state change looks its counters up in a map,
 * which is much faster for a constant than for a newly built string.
 */
const counterNames = {
  waiting: namesOf('waiting'),
  blocked: namesOf('blocked'),
  delayed: namesOf('delayed'),
  failed: namesOf('failed'),
};

function namesOf(state: CountedState): Record<'entered' | 'completed' | 'deducted', string> {
  return {
    entered: `entered/${state}`,
    completed: `completed/${state}`,
    deducted: `deducted/${state}`,
  };
}

/** Returns the name (`DIRECTION/STATE`) of the counter for a job that enters `state`. */
export function arrivalCounterOf(state: CountedState): string {
  return counterNames[state].entered;
}

/**
 * Returns the name (`DIRECTION/STATE`) of the counter for a job that leaves `state`.
 *
 * The direction `departed` is used only for failed jobs, so any other `departed` counter shows that
 * release 0.4.0 has moved a job (`old-layout.ts`).
 */
export function departureCounterOf(state: CountedState, isCompleted = false): string {
  if (state === 'failed') return 'departed/failed';
  return isCompleted ? counterNames[state].completed : counterNames[state].deducted;
}

export class Counters {
  readonly #source: Source;
  /** The shard that this queue handle increments. */
  readonly #shard: number;
  #token: string | undefined;
  #serial = 0;
  #isMerging = false;

  constructor(source: Source) {
    this.#source = source;
    this.#shard = source.traits.isEtcd ? Math.floor(random() * etcdShards) : 0;
  }

  /** Returns the key for a shard of `counter`, which has the form `DIRECTION/STATE`. */
  keyOf(counter: string, shard: number | string = this.#shard): string {
    return `${this.#source.prefix}meta/${counter}-${shard}`;
  }

  /**
   * Like `keyOf`, for a commit that frees no capacity under `activeMax`. `delta` is the name of the
   * commit's deltas, if it uses them.
   */
  quietKeyOf(counter: string, delta?: string): string {
    return this.keyOf(counter, leavesWaiting(counter) ? quietShard + (delta ?? '') : delta);
  }

  /** Whether a write to this counter key may have freed capacity under `activeMax`. */
  freesCapacity(key: string): boolean {
    return leavesWaiting(this.#counterIn(key)) && key[key.lastIndexOf('-') + 1] !== quietShard;
  }

  /**
   * All counter keys that can change when a job leaves the `failed` state. This counter never uses
   * deltas.
   */
  get failedDepartureKeys(): string[] {
    const length = this.#source.traits.isEtcd ? etcdShards : 1;
    return Array.from({ length }, (_, shard) => this.keyOf(departureCounterOf('failed'), shard));
  }

  /**
   * Reads the queue's position, which determines the order of new jobs. The position is the sum of
   * the `entered` counters, so it increases with every added job, does not depend on a clock, and
   * survives a migration.
   */
  async position(): Promise<number> {
    const { records, limits } = this.#source;
    let [sum, deltas] = [0, 0];
    for await (const { key, value } of this.#source.entries({ prefix: 'meta/entered/' })) {
      sum += records.fromValue<number>(value);
      if (isDelta(key)) deltas += 1;
    }
    if (deltas > limits.deltasMax) void this.#mergeDeltas();
    return sum;
  }

  /**
   * Reads the totals at a single revision. `view` is the job store to read from, which may carry a
   * call's timeout and signal.
   */
  async totals(view: Source = this.#source): Promise<Totals> {
    const totals = { waiting: 0, blocked: 0, delayed: 0, failed: 0 };
    let [completedTotal, failedTotal] = [0, 0];
    for await (const { key, value } of view.entries(allCounters)) {
      const [direction, state = ''] = this.#counterIn(key).split('/');
      const count = view.records.fromValue<number>(value);
      if (state in totals)
        totals[state as CountedState] += direction === 'entered' ? count : -count;
      if (direction === 'completed') completedTotal += count;
      if (direction === 'entered' && state === 'failed') failedTotal += count;
    }
    return { ...totals, completedTotal, failedTotal };
  }

  /**
   * Returns a unique name for the deltas and the change marker of one commit. A serial number is
   * used because generating random bytes for every commit would be too slow.
   */
  newName(): string {
    this.#token ??= newToken();
    return this.#token + (this.#serial++).toString(16);
  }

  /**
   * Called for each commit that writes deltas. Starts a merge with probability `1 / deltasMax`, so
   * that deltas are merged even if each process writes only a few.
   */
  maybeMergeDeltas(): void {
    if (random() * this.#source.limits.deltasMax < 1) void this.#mergeDeltas();
  }

  /**
   * Merges counter keys: adds their values to a regular shard of `counterOf(key)`, and deletes
   * them. Stops if one of them changed after it was read.
   */
  async sum(
    entries: readonly StoreEntry[],
    counterOf: (key: string) => string = this.#counterIn,
  ): Promise<void> {
    const { store, traits, records } = this.#source;
    const size = traits.operationsMax - mergeOperations;
    for (let start = 0; start < entries.length; start += size) {
      const write = store.atomic();
      const sums = new Map<string, number>();
      for (const entry of entries.slice(start, start + size)) {
        const key = this.quietKeyOf(counterOf(entry.key));
        sums.set(key, (sums.get(key) ?? 0) + records.fromValue<number>(entry.value));
        write.check(entry).delete(entry.key);
      }
      for (const [key, by] of sums) write.increment(key, by);
      if (!(await write.commit({ reserveBytes: 4_096 })).succeeded) return;
    }
  }

  /**
   * Merges all deltas in the background. If the merge fails, the counts are still correct, and the
   * next merge does the work.
   */
  async #mergeDeltas(): Promise<void> {
    if (this.#isMerging) return;
    this.#isMerging = true;
    try {
      const deltas: StoreEntry[] = [];
      for await (const one of this.#source.entries(allCounters)) {
        if (isDelta(one.key)) deltas.push(one);
      }
      await this.sum(deltas);
    } catch {
      // If the store is unavailable, the call that triggered the merge reports it.
    }
    this.#isMerging = false;
  }

  readonly #counterIn = (key: string): string =>
    key.slice(this.#source.prefix.length + 'meta/'.length, key.lastIndexOf('-'));
}

function leavesWaiting(counter: string): boolean {
  return counter.endsWith('/waiting') && counter !== counterNames.waiting.entered;
}

/**
 * Whether a counter key is a delta. A regular shard's name is one character, and a delta's is long.
 */
export function isDelta(key: string): boolean {
  return key.at(-2) !== '-';
}
