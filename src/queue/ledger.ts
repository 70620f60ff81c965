/** Reads the keys of one queue. `changes.ts` writes them. */

import type { BalsaStore } from '../api/balsa-store.js';
import type { Call } from '../api/bounds/bounded-call.js';
import type { StoreEntry } from '../api/store.js';
import type { StoreTraits } from '../api/write-limits.js';
import { random } from './ambient.js';
import { generatedId, type Place, pathsOf, placeOf, prefixOf } from './keys.js';
import { type QueueLimits, queueLimits } from './limits.js';
import { type JobRecord, Records } from './records.js';
import type { JobCounts } from './types.js';

/** A job as it was read. A change of it commits only if its key still has this revision. */
export interface StoredJob extends Place {
  readonly key: string;
  readonly revision: number;
  readonly id: string;
  readonly record: JobRecord;
}

/** Keys below the prefix of the queue. */
export interface PathRange {
  readonly prefix: string;
  readonly gt?: string | undefined;
  readonly lt?: string;
  readonly limit?: number;
}

/** A claim changes no counter, so an active job counts as waiting there. */
export type CountedState = 'waiting' | 'delayed' | 'failed';

export const workerPath = 'meta/worker/';

/** etcd cannot add, so programs that share a counter have to take turns there. */
const etcdShards = 8;

export class Ledger {
  readonly name: string;
  readonly store: BalsaStore;
  readonly traits: StoreTraits;
  readonly limits: QueueLimits;
  readonly records: Records;
  readonly prefix: string;
  /** Which of the counters of a state this handle writes. */
  readonly shard: number;

  /** With a ledger as its `origin`, it is another view of that one. */
  constructor(
    store: BalsaStore,
    name: string,
    traits: StoreTraits,
    origin?: Partial<Pick<Ledger, 'limits' | 'records' | 'shard'>>,
  ) {
    this.name = name;
    this.store = store;
    this.traits = traits;
    this.limits = origin?.limits ?? queueLimits;
    this.records = origin?.records ?? new Records(traits);
    this.prefix = prefixOf(name);
    this.shard = origin?.shard ?? (traits.isEtcd ? Math.floor(random() * etcdShards) : 0);
  }

  /** The same queue, as one call must use it. */
  boundTo(call: Call): Ledger {
    return call.signal ? new Ledger(call.bind(this.store), this.name, this.traits, this) : this;
  }

  pathOf(key: string): string {
    return key.slice(this.prefix.length);
  }

  jobOf({ key, revision, value }: StoreEntry): StoredJob {
    const { state, rank, group } = placeOf(this.pathOf(key));
    const record = this.records.fromValue<JobRecord>(value);
    return {
      state,
      rank,
      group,
      key,
      revision,
      id: record.id ?? generatedId(rank, record.dueAt),
      record,
    };
  }

  entries(range: PathRange): AsyncIterable<StoreEntry> {
    return this.store.entries(this.#inQueue(range));
  }

  async jobs(range: PathRange): Promise<StoredJob[]> {
    const jobs: StoredJob[] = [];
    for await (const entry of this.entries(range)) jobs.push(this.jobOf(entry));
    return jobs;
  }

  async paths(range: PathRange): Promise<string[]> {
    const paths: string[] = [];
    for await (const key of this.store.keys(this.#inQueue(range))) paths.push(this.pathOf(key));
    return paths;
  }

  async at(path: string): Promise<StoredJob | undefined> {
    const entry = await this.store.entry(this.prefix + path);
    return entry && this.jobOf(entry);
  }

  /**
   * Looks in the order in which a job moves, so it misses none. A job gets to `waiting/` again only
   * with a write of its `id/` key.
   */
  async find(id: string): Promise<StoredJob | undefined> {
    for (const path of pathsOf(id)) {
      const job = await this.#follow(path);
      if (job?.id === id) return job;
    }
    for (let seen = 0; ; ) {
      const pointer = await this.store.entry(`${this.prefix}id/${id}`);
      if (pointer === undefined || pointer.revision === seen) return undefined;
      seen = pointer.revision;
      const job = await this.#follow(this.records.fromValue<string>(pointer.value));
      if (job) return job;
    }
  }

  /** The living workers, sorted by name. */
  async workers(): Promise<{ name: string; startedAt: number }[]> {
    const workers = [];
    for await (const { key, value } of this.entries({ prefix: workerPath })) {
      const { startedAt } = this.records.fromValue<{ startedAt: number }>(value);
      workers.push({ name: this.pathOf(key).slice(workerPath.length), startedAt });
    }
    return workers;
  }

  /** Rises with each job that is added. No clock takes part, and a migration keeps it. */
  async position(): Promise<number> {
    let sum = 0;
    for await (const { value } of this.entries({ prefix: 'meta/entered/' })) {
      sum += this.records.fromValue<number>(value);
    }
    return sum;
  }

  /** The counters, at one revision. */
  async totals(): Promise<Record<CountedState, number>> {
    const totals = { waiting: 0, delayed: 0, failed: 0 };
    for await (const { key, value } of this.entries({ prefix: 'meta/', lt: 'meta/f' })) {
      const [, direction, state] = this.pathOf(key).split(/[/-]/);
      const sign = direction === 'entered' ? 1 : -1;
      totals[state as CountedState] += sign * this.records.fromValue<number>(value);
    }
    return totals;
  }

  /** The counters that change when a failed job is retried or removed, as checks of a commit. */
  departuresOfFailed(): Promise<Pick<StoredJob, 'key' | 'revision'>[]> {
    const shards = Array.from({ length: this.traits.isEtcd ? etcdShards : 1 }, async (_, shard) => {
      const key = `${this.prefix}meta/departed/failed-${shard}`;
      return { key, revision: (await this.store.entry(key))?.revision ?? 0 };
    });
    return Promise.all(shards);
  }

  async counts(): Promise<JobCounts> {
    const [{ waiting, delayed, failed }, claimed] = await Promise.all([
      this.totals(),
      this.store.count({ prefix: `${this.prefix}active/` }),
    ]);
    // The two reads may see different revisions. The sum of the counts is that of the first.
    const active = Math.min(claimed, waiting);
    return { waiting: waiting - active, delayed, active, failed };
  }

  /** The job at a path, or where a claim has moved it from there. */
  async #follow(path: string): Promise<StoredJob | undefined> {
    const job = await this.at(path);
    const { state, rank } = placeOf(path);
    if (job || state !== 'waiting') return job;
    const active = await this.paths({ prefix: 'active/' });
    const claimed = active.find((one) => one.endsWith(`/${rank}`));
    return claimed === undefined ? undefined : await this.at(claimed);
  }

  #inQueue({ prefix, gt, lt, limit }: PathRange) {
    const key = (path: string | undefined): string | undefined => path && this.prefix + path;
    return { prefix: this.prefix + prefix, gt: key(gt), lt: key(lt), ...(limit && { limit }) };
  }
}
