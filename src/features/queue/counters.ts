/**
 * The counters of a queue: `meta/DIRECTION/STATE-SHARD`. A state has as many jobs as have entered
 * it, less those of all other directions. A claim changes no counter, so an active job counts as
 * waiting here.
 *
 * etcd cannot add, so commits that increment one key take turns there. A handle's own commits come
 * one after the other, and use one of a few shards. A commit that may run beside many others writes
 * a _delta_: a shard that nobody else has. Deltas are added up later.
 */
import type { BalsaStore } from '../../api/balsa-store.js';
import type { StoreEntry } from '../../api/store.js';
import { newToken, random } from '../shared/ambient.js';
import type { StoreTraits } from '../shared/traits.js';
import type { QueueLimits } from './limits.js';
import type { Records } from './records.js';

export type CountedState = 'waiting' | 'blocked' | 'delayed' | 'failed';

export interface Totals extends Record<CountedState, number> {
  completedTotal: number;
  failedTotal: number;
}

/** As much of a ledger as the counters need. */
interface Source {
  readonly store: BalsaStore;
  readonly traits: StoreTraits;
  readonly limits: QueueLimits;
  readonly records: Records;
  readonly prefix: string;
  entries(range: { readonly prefix: string; readonly lt?: string }): AsyncIterable<StoreEntry>;
}

const etcdShards = 8;

const allCounters = { prefix: 'meta/', lt: 'meta/f' } as const;

/** What a commit needs beside the counters that it adds up. */
const sumOperations = 16;

/**
 * The counter of a job that leaves a state. Release 0.4.0 knows only `departed`, and subtracts the
 * other names all the same. So that name tells that it has moved a job (`groups/repair.ts`).
 */
export function departureOf(state: CountedState, isCompleted = false): string {
  if (state === 'failed') return 'departed/failed';
  return `${isCompleted ? 'completed' : 'deducted'}/${state}`;
}

export class Counters {
  readonly #source: Source;
  /** Which of the shards this handle increments. */
  readonly #shard: number;
  #token: string | undefined;
  #serial = 0;
  #isSumming = false;

  constructor(source: Source) {
    this.#source = source;
    this.#shard = source.traits.isEtcd ? Math.floor(random() * etcdShards) : 0;
  }

  /** `counter`: `DIRECTION/STATE`. */
  keyOf(counter: string, shard: number | string = this.#shard): string {
    return `${this.#source.prefix}meta/${counter}-${shard}`;
  }

  /** All keys that a failed job may change when it leaves. It never writes a delta. */
  get keysOfFailed(): string[] {
    const length = this.#source.traits.isEtcd ? etcdShards : 1;
    return Array.from({ length }, (_, shard) => this.keyOf(departureOf('failed'), shard));
  }

  /** Rises with each job that is added. No clock takes part, and a migration keeps it. */
  async position(): Promise<number> {
    const { records, limits } = this.#source;
    let [sum, deltas] = [0, 0];
    for await (const { key, value } of this.#source.entries({ prefix: 'meta/entered/' })) {
      sum += records.fromValue<number>(value);
      if (isDelta(key)) deltas += 1;
    }
    if (deltas > limits.deltasMax) void this.#sumDeltas();
    return sum;
  }

  /** At one revision. `view`: the ledger of the call. */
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

  /** For the deltas and the notice of one commit. Random bytes for each would cost too much. */
  newName(): string {
    this.#token ??= newToken();
    return this.#token + (this.#serial++).toString(16);
  }

  /** Chance decides who adds the deltas up, so that processes which write only a few do it, too. */
  noteDelta(): void {
    if (random() * this.#source.limits.deltasMax < 1) void this.#sumDeltas();
  }

  /** Moves the numbers of these keys to the handle's shard. It stops if one of them has changed. */
  async sum(
    entries: readonly StoreEntry[],
    counterOf: (key: string) => string = this.#counterIn,
  ): Promise<void> {
    const { store, traits, records } = this.#source;
    const size = traits.operationsMax - sumOperations;
    for (let start = 0; start < entries.length; start += size) {
      const write = store.atomic();
      const sums = new Map<string, number>();
      for (const entry of entries.slice(start, start + size)) {
        const key = this.keyOf(counterOf(entry.key));
        sums.set(key, (sums.get(key) ?? 0) + records.fromValue<number>(entry.value));
        write.check(entry).delete(entry.key);
      }
      for (const [key, by] of sums) write.increment(key, by);
      if (!(await write.commit({ reserveBytes: 4_096 })).succeeded) return;
    }
  }

  /** Nobody waits for it. If it fails, the counts are still right, and the next one does its work. */
  async #sumDeltas(): Promise<void> {
    if (this.#isSumming) return;
    this.#isSumming = true;
    try {
      const deltas: StoreEntry[] = [];
      for await (const one of this.#source.entries(allCounters)) {
        if (isDelta(one.key)) deltas.push(one);
      }
      await this.sum(deltas);
    } catch {
      // The call that has caused it reports a store that does not answer.
    }
    this.#isSumming = false;
  }

  readonly #counterIn = (key: string): string =>
    key.slice(this.#source.prefix.length + 'meta/'.length, key.lastIndexOf('-'));
}

/** The shard of a delta is a long name. */
export function isDelta(key: string): boolean {
  return key.at(-2) !== '-';
}
