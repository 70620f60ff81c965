/**
 * Every write of a job: it enters a state, leaves one, or both. The same commit keeps the counters,
 * the key of its id, and the turn of its group.
 */

import type { BalsaTransaction } from '../../api/balsa-store.js';
import type { ExpiryOptions, Value } from '../../api/store.js';
import { nowMs } from '../shared/ambient.js';
import { type CountedState, departureOf } from './counters.js';
import type { JobStore, StoredJob } from './job-store.js';
import {
  blockedPathOf,
  fencePath,
  groupIn,
  isSuccessor,
  type NoticeCause,
  nextPath,
  nextSection,
  noticeMarks,
  noticePath,
  stoppingPath,
  timePart,
} from './keys.js';
import { hasBegun, isRetried, type JobRecord } from './records.js';

/** Where a job goes. */
export interface Target {
  readonly state: CountedState | 'completed';
  readonly record: JobRecord;
  /** It is blocked by the running job with its id, and not by its group. */
  readonly isSuccessor?: boolean;
  /** Of a waiting job: it sorts as this, and not as its rank. Its record needs an `id`. */
  readonly order?: string | undefined;
  /** Of a completed job. Default: its `keepMs`. */
  readonly ttlMs?: number;
}

/** Without a target, the job is removed. */
export interface Change {
  readonly job: StoredJob;
  readonly to?: Target | undefined;
  /** Only its worker's key and the fence have to be checked: nobody else changes the job alone. */
  readonly isOwned?: boolean;
  readonly isCompleted?: boolean;
  /** The job runs, so its worker has to learn of the change. */
  readonly isCancelled?: boolean;
  /** Its group stays busy until its handler has ended (`groups/grace.ts`). */
  readonly hasGrace?: boolean;
  /** Default: an active job may have. */
  readonly hasProgress?: boolean;
  /** The caller deletes the key `alone/…` later. */
  readonly keepsMark?: boolean;
  /** Of the key `meta/next/ID`, if that successor replaces another job than this one. */
  readonly nextRevision?: number;
  /** Called once the change is known to be stored. */
  readonly onCommit?: () => void;
}

/** What an atomic write and a transaction have in common. */
interface Writes {
  set(key: string, value: Value, options?: ExpiryOptions): unknown;
  delete(key: string): unknown;
  increment(key: string, by: number): unknown;
}

/** With fewer attempts, the user has asked for few runs, and a job gets no additional one. */
const sparedAttemptsMin = 3;

/** The worker deletes the key of a cancelled job. If it never does, the key ends after this time. */
const cancelledMs = 3_600_000;

/** The writers of a run of a transaction, by the prefix of their queue. */
const writersIn = new WeakMap<BalsaTransaction, Map<string, JobWriter>>();

/** Writes jobs. Call `flush` after the last one. */
export class JobWriter {
  readonly #jobStore: JobStore;
  readonly #writes: Writes;
  readonly #usesDeltas: boolean;
  readonly #counts = new Map<string, number>();
  /** Keys that two jobs of one commit may both write. Without a value, the key is deleted. */
  readonly #shared = new Map<string, { value: string; expiry?: ExpiryOptions } | undefined>();
  readonly #groups = new Set<string>();
  /** Names the deltas and the notice of the commit. */
  #token: string | undefined;
  #noticeKey: string | undefined;
  #cause: NoticeCause = 'changed';

  /** `isConcurrent`: many such commits of one handle may be under way. */
  constructor(jobStore: JobStore, writes: Writes, isConcurrent = false) {
    this.#jobStore = jobStore;
    this.#writes = writes;
    this.#usesDeltas = isConcurrent && jobStore.traits.isEtcd;
  }

  /** All calls within a transaction share the keys of their counters and of their notice. */
  static within(tx: BalsaTransaction, jobStore: JobStore): JobWriter {
    const writers = writersIn.get(tx) ?? new Map<string, JobWriter>();
    const writer = writers.get(jobStore.prefix) ?? new JobWriter(jobStore, tx, true);
    writersIn.set(tx, writers.set(jobStore.prefix, writer));
    return writer;
  }

  /** Returns the key of the job. `hasId`: false if another job has taken its id. */
  add(rank: string, to: Target, hasId = true): string {
    const key = this.#enter(rank, to, hasId);
    const value = this.#jobStore.records.toValue(to.record);
    if (to.state === 'completed') this.#writes.set(key, value, expiryOf(to));
    else this.#writes.set(key, value);
    return key;
  }

  change(change: Change): void {
    const { job, to } = change;
    this.#writes.delete(job.key);
    this.#depart(change);
    if (to) this.add(job.rank, to);
    else if (isSuccessor(job)) return;
    else if (job.record.id !== undefined || job.state === 'failed') this.#erase(`id/${job.id}`);
  }

  /** For a record that the caller moves as it is. Returns its new key. */
  relocate(change: Change & { readonly to: Target }): string {
    const { job, to } = change;
    this.#depart(change);
    // A record without an id would leave its `id/` key behind when the job is completed.
    const hasId = to.state === 'failed' || job.record.id !== undefined;
    if (!hasId) this.#erase(`id/${job.id}`);
    return this.#enter(job.rank, hasId ? to : { state: to.state, record: job.record }, hasId);
  }

  /** The next job of the group may start. `isFollower`: it lets another job go first. */
  release(group: string, { isFollower }: { isFollower: boolean }): void {
    if (isFollower) this.#cause = 'ended';
    this.#erase(`busy/${group}`);
    this.notice(group);
  }

  /** The admission has to look at the group. */
  notice(group: string): void {
    this.#groups.add(group);
  }

  flush(): void {
    const { prefix, records, counters } = this.#jobStore;
    const writes = this.#writes;
    for (const [path, write] of this.#shared) {
      if (write === undefined) writes.delete(prefix + path);
      else if (write.expiry) writes.set(prefix + path, records.toValue(write.value), write.expiry);
      else writes.set(prefix + path, records.toValue(write.value));
    }
    this.#shared.clear();
    for (const [counter, by] of this.#counts) {
      if (this.#usesDeltas && counter !== departureOf('failed')) {
        writes.set(counters.keyOf(counter, this.#name), records.toValue(by));
      } else {
        writes.increment(counters.keyOf(counter), by);
        this.#counts.delete(counter);
      }
    }
    if (this.#groups.size === 0) return;
    this.#noticeKey ??= `${prefix}${noticePath}${timePart(nowMs())}${noticeMarks[this.#cause]}${this.#name}`;
    writes.set(this.#noticeKey, records.toValue([...this.#groups]));
  }

  get #name(): string {
    if (this.#token === undefined && this.#usesDeltas) this.#jobStore.counters.noteDelta();
    this.#token ??= this.#jobStore.counters.newName();
    return this.#token;
  }

  #enter(rank: string, to: Target, hasId: boolean): string {
    const { state, record } = to;
    const path = pathOf(rank, to);
    if (to.isSuccessor) this.#shared.set(nextPath + record.id, { value: path });
    else if (record.id !== undefined && hasId) {
      const expiry = state === 'completed' && { expiry: expiryOf(to) };
      this.#shared.set(`id/${record.id}`, { value: path, ...expiry });
    }
    if (state === 'blocked' && !to.isSuccessor) this.#groups.add(groupIn(rank) as string);
    if (state !== 'completed') this.#count(`entered/${state}`);
    return this.#jobStore.prefix + path;
  }

  #depart(change: Change): void {
    const { job, isCompleted, isCancelled, keepsMark, hasProgress = true } = change;
    const { state } = job;
    if (state === 'completed') return;
    this.#count(departureOf(state === 'active' ? 'waiting' : state, isCompleted));
    if (state === 'active') {
      if (hasProgress) this.#writes.delete(this.#jobStore.besideOf(job, 'progress'));
      if (mayBeSpared(job.record) && !keepsMark)
        this.#writes.delete(this.#jobStore.besideOf(job, 'alone'));
      if (isCancelled) this.#tellWorker(job);
    }
    if (isSuccessor(job)) this.#erase(nextPath + job.id);
    const group = groupIn(job.rank);
    if (group !== undefined) this.#departInGroup(group, change);
  }

  #departInGroup(group: string, { job, to, hasGrace }: Change): void {
    const { state, section } = job;
    if (state === 'active' && hasGrace) this.#shared.set(stoppingPath + group, { value: section });
    else if (hasTurn(job) && !keepsTurn(to)) {
      const path = this.#jobStore.pathOf(job.key);
      this.release(group, { isFollower: state !== 'waiting' || path.includes('~') });
    } else if (isSuccessor(job)) this.notice(group);
    else if (state === 'failed' && to) this.#cause = 'retried';
    else if (state === 'blocked' && to?.state === 'waiting') {
      this.#shared.set(`busy/${group}`, { value: job.id });
    }
  }

  /** The fence makes the worker look at its jobs. The other key says why one is gone. */
  #tellWorker(job: StoredJob): void {
    const jobStore = this.#jobStore;
    const path = jobStore.pathOf(jobStore.besideOf(job, 'cancelled'));
    this.#shared.set(fencePath, { value: '' });
    this.#shared.set(path, { value: '', expiry: { ttlMs: cancelledMs } });
  }

  #erase(path: string): void {
    this.#shared.set(path, undefined);
  }

  #count(counter: string): void {
    this.#counts.set(counter, (this.#counts.get(counter) ?? 0) + 1);
  }
}

/** Whether no other job of its group may start. A delayed job has its turn only if it has begun. */
export function hasTurn({ state, record }: StoredJob): boolean {
  if (state === 'delayed') return hasBegun(record);
  return state === 'waiting' || state === 'active';
}

/** Whether a job that has the turn of its group still has it there. */
export function keepsTurn(to: Target | undefined): boolean {
  return to?.state === 'waiting' || to?.state === 'delayed';
}

/** Where a job that is due goes if it has no turn yet. */
export function lineOf(rank: string): 'waiting' | 'blocked' {
  return groupIn(rank) === undefined ? 'waiting' : 'blocked';
}

/** This is its last attempt, which is repeated if it dies beside another job. */
export function mayBeSpared({ attempts = 0, attemptsMax }: JobRecord): boolean {
  return attemptsMax >= sparedAttemptsMin && attempts + 1 >= attemptsMax;
}

/** The most writes that a change takes, without those that all jobs of a commit share. */
export function operationsOf({ job, hasProgress = true }: Change): number {
  const beside = job.state === 'active' ? Number(hasProgress) + Number(mayBeSpared(job.record)) : 0;
  return 3 + beside + Number(groupIn(job.rank) !== undefined) + Number(isSuccessor(job));
}

function pathOf(rank: string, { state, record, isSuccessor, order }: Target): string {
  if (state === 'waiting') return order ? `waiting/${order}/${rank}` : `waiting/${rank}`;
  if (state === 'blocked')
    return isSuccessor ? `blocked/${nextSection}/${rank}` : blockedPathOf(rank, isRetried(record));
  const time = state === 'delayed' ? (record.dueAt ?? record.addedAt) : nowMs();
  return `${state}/${timePart(time)}/${rank}`;
}

function expiryOf({ record, ttlMs = record.keepMs }: Target): ExpiryOptions {
  return { ttlMs: ttlMs as number };
}
