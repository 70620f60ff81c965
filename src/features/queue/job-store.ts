/**
 * Read access to the keys of one job queue.
 *
 * `JobStore` wraps the user's store with the queue's key prefix, value encoding, counters and
 * limits, and is passed to almost every part of the queue. It finds jobs by id or by key range, and
 * lists the workers. `writer.ts` does the writing, and `keys.ts` describes the key layout.
 *
 * A _path_ is a key without the queue's prefix, such as `waiting/RANK`. A _rank_ is the unique sort
 * key that a job keeps in every state. A _successor_ is a job that was added with `replace` while
 * the job with its id was running.
 */

import type { Call, Store, StoreEntry, Value } from '../../for-features.ts';
import type { StoreTraits } from '../shared/traits.ts';
import { Counters } from './counters.ts';
import {
  candidatePathsOf,
  generatedId,
  type JobLocation,
  locationOf,
  prefixOf,
  successorPath,
  workerPath,
} from './keys.ts';
import { type QueueLimits, queueLimits } from './limits.ts';
import { type JobRecord, RecordCodec } from './records.ts';
import { keepsId } from './succession.ts';
import type { JobCounts } from './types/index.ts';

/**
 * A key with the revision at which it was read, for use as a commit condition. An absent key has
 * revision 0.
 */
export interface Check {
  readonly key: string;
  readonly revision: number;
}

/** A job as it was read. A change to the job commits only if its key still has this revision. */
export interface StoredJob extends JobLocation, Check {
  readonly id: string;
  readonly record: JobRecord;
}

/** A range of paths, which are keys relative to the queue's prefix. */
export interface PathRange {
  readonly prefix: string;
  readonly gt?: string | undefined;
  readonly gte?: string | undefined;
  readonly lt?: string;
  readonly lte?: string;
  readonly limit?: number;
  readonly reverse?: boolean;
}

/** The value of the key `meta/worker/WORKER`, which exists while that worker is alive. */
export interface WorkerRecord {
  readonly pid: number;
  readonly startedAt: number;
  /** The version of the key layout that the worker understands. Present since version 2. */
  readonly version?: number;
  /** How many jobs the worker can run concurrently. Present since key layout version 3. */
  readonly concurrency?: number;
}

type Origin = Partial<Pick<JobStore, 'limits' | 'records' | 'counters' | 'unbound'>> & {
  /** If set, key and range reads see the store as of this revision. */
  readonly revision?: number;
};

export class JobStore {
  readonly name: string;
  readonly store: Store;
  readonly traits: StoreTraits;
  readonly limits: QueueLimits;
  readonly records: RecordCodec;
  readonly prefix: string;
  readonly counters: Counters;
  /** The view of this queue that is not tied to any call's timeout or signal. */
  readonly unbound: JobStore;
  /**
   * The trailing argument of each read: the revision to read at, or nothing for the latest state.
   */
  readonly #readOptions: [] | [{ readonly revision: number }];

  /**
   * If `origin` is another job store, the new one is a view of it and shares its counters and
   * limits.
   */
  constructor(store: Store, name: string, traits: StoreTraits, origin?: Origin) {
    this.name = name;
    this.store = store;
    this.traits = traits;
    this.limits = origin?.limits ?? queueLimits;
    this.records = origin?.records ?? new RecordCodec(traits);
    this.prefix = prefixOf(name);
    this.counters = origin?.counters ?? new Counters(this);
    this.unbound = origin?.unbound ?? this;
    this.#readOptions = origin?.revision === undefined ? [] : [{ revision: origin.revision }];
  }

  /** Returns a view whose requests obey the timeout and signal of `call`. */
  boundTo(call: Call): JobStore {
    return call.signal ? new JobStore(call.bind(this.store), this.name, this.traits, this) : this;
  }

  /** Returns a view of the queue as of a past revision. */
  asOf(revision: number): JobStore {
    const { store, name, traits, limits, records, counters } = this;
    return new JobStore(store, name, traits, { limits, records, counters, revision });
  }

  pathOf(key: string): string {
    return key.slice(this.prefix.length);
  }

  /** Returns the path in the value of an `id/ID` key, if it is that of a failed job. */
  failedPathIn(value: Value): string | undefined {
    const path = this.records.fromValue<string>(value);
    return path.startsWith('failed/') ? path : undefined;
  }

  /** Returns the key of an active job's companion, such as `progress/WORKER/CLAIM/RANK`. */
  companionKeyOf({ key }: StoredJob, name: 'progress' | 'alone' | 'cancelled'): string {
    return this.prefix + name + key.slice(this.prefix.length + 'active'.length);
  }

  jobOf({ key, revision, value }: Pick<StoreEntry, 'key' | 'revision' | 'value'>): StoredJob {
    const { state, rank, section } = locationOf(this.pathOf(key));
    const record = this.records.fromValue<JobRecord>(value);
    const id = record.id ?? generatedId(rank, record.dueAt);
    return { state, rank, section, key, revision, id, record };
  }

  entries(range: PathRange): AsyncIterable<StoreEntry> {
    return this.store.entries(this.#inQueue(range), ...this.#readOptions);
  }

  async jobs(range: PathRange): Promise<StoredJob[]> {
    const jobs: StoredJob[] = [];
    for await (const entry of this.entries(range)) jobs.push(this.jobOf(entry));
    return jobs;
  }

  async paths(range: PathRange): Promise<string[]> {
    const paths: string[] = [];
    for await (const key of this.store.keys(this.#inQueue(range), ...this.#readOptions)) {
      paths.push(this.pathOf(key));
    }
    return paths;
  }

  /** Reads and decodes one key, with its revision. */
  async read<T>(path: string): Promise<Check & { readonly value: T | undefined }> {
    const key = this.prefix + path;
    const entry = await this.store.entry(key, ...this.#readOptions);
    const value = entry && this.records.fromValue<T>(entry.value);
    return { key, revision: entry?.revision ?? 0, value };
  }

  /** Reads the job at a path, if there is one. */
  async at(path: string): Promise<StoredJob | undefined> {
    const entry = await this.store.entry(this.prefix + path, ...this.#readOptions);
    return entry && this.jobOf(entry);
  }

  /**
   * Finds the job with this id, ignoring any successor.
   *
   * The reads are not atomic, but they check the states in the order in which a job passes through
   * them, so a job that moves concurrently is not missed. A job can return to `waiting/` only
   * together with a write to its `id/` key, so the lookup is retried while that key changes.
   */
  async find(id: string): Promise<StoredJob | undefined> {
    const job = await this.#findGenerated(id);
    if (job) return job;
    for (let seen = 0; ;) {
      const { revision, value } = await this.read<string>(`id/${id}`);
      if (value === undefined || revision === seen) return undefined;
      seen = revision;
      const job = await this.#follow(value);
      if (job) return job;
    }
  }

  /**
   * Finds the job that an id refers to from the user's point of view. Once a replaced job has
   * finished, that is its successor.
   */
  async current(id: string): Promise<StoredJob | undefined> {
    const keys = [`${this.prefix}id/${id}`, this.prefix + successorPath + id];
    for (let seen: string | undefined; ;) {
      const values = await this.store.getMany(keys, ...this.#readOptions);
      const [path, next] = values.map((one) => one && this.records.fromValue<string>(one));
      if (`${path} ${next}` === seen) return path ? await this.find(id) : undefined;
      seen = `${path} ${next}`;
      const job = await (path ? this.#follow(path as string) : this.#findGenerated(id));
      if (job && (!next || job.state === 'active')) return job;
      const successor = next ? await this.at(next as string) : undefined;
      if (successor) return keepsId(job, successor) ? job : successor;
    }
  }

  /** Lists the live workers, sorted by name. */
  async workers(): Promise<(WorkerRecord & { readonly name: string })[]> {
    const workers = [];
    for await (const { key, value } of this.entries({ prefix: workerPath })) {
      const name = this.pathOf(key).slice(workerPath.length);
      workers.push({ ...this.records.fromValue<WorkerRecord>(value), name });
    }
    return workers;
  }

  async counts(): Promise<JobCounts & { completedTotal: number; failedTotal: number }> {
    const [{ waiting, blocked, delayed, failed, ...totals }, claimed] = await Promise.all([
      this.counters.totals(this),
      this.activeCount(),
    ]);
    // The two reads may see different revisions. Capping `active` keeps the sum of the counts equal
    // to that of the counters.
    const active = Math.min(claimed, waiting);
    return { waiting: waiting - active + blocked, delayed, active, failed, ...totals };
  }

  activeCount(): Promise<number> {
    return this.store.count({ prefix: `${this.prefix}active/` });
  }

  async #findGenerated(id: string): Promise<StoredJob | undefined> {
    for (const path of candidatePathsOf(id)) {
      const job = await this.#follow(path);
      if (job?.id === id) return job;
    }
    return undefined;
  }

  /**
   * Reads the job at a path. If a waiting job is gone, looks for it among the active jobs, because
   * a claim moves a job without updating its `id/` key.
   */
  async #follow(path: string): Promise<StoredJob | undefined> {
    const job = await this.at(path);
    const { state, rank } = locationOf(path);
    if (job || state !== 'waiting') return job;
    const active = await this.paths({ prefix: 'active/' });
    const claimed = active.find((one) => one.endsWith(`/${rank}`));
    return claimed === undefined ? undefined : await this.at(claimed);
  }

  #inQueue({ prefix, gt, gte, lt, lte, limit, reverse }: PathRange) {
    const key = (path: string | undefined): string | undefined => path && this.prefix + path;
    return {
      prefix: this.prefix + prefix,
      ...(gte ? { gte: key(gte) } : { gt: key(gt) }),
      ...(lte ? { lte: key(lte) } : { lt: key(lt) }),
      ...(limit && { limit }),
      ...(reverse && { reverse }),
    };
  }
}
