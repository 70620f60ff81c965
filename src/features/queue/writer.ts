/**
 * The job queue's low-level writer. `JobWriter` turns a job's state change into sets and deletes on
 * an atomic write or a transaction, and leaves the commit to its caller.
 *
 * A job's state is the prefix of its key, so a state change deletes one key and sets another. The
 * same commit keeps everything consistent that depends on the job:
 *
 * - The per-state counters.
 * - The key `id/ID` that points to the job. A successor, which is a replacement that waits for the
 *   running job with its id, uses `meta/next/ID` instead.
 * - The key `busy/GROUP`. The jobs of a group run one at a time, and this key names the job that
 *   currently holds the group.
 * - A change marker (`meta/notice/…`), which lists the groups whose next job may now be admitted,
 *   that is, moved to `waiting/`.
 */

import type { ExpiryOptions, Transaction, Value } from '../../for-features.ts';
import { nowMs } from '../shared/ambient.ts';
import { arrivalCounterOf, type CountedState, departureCounterOf } from './counters.ts';
import type { JobStore, StoredJob } from './job-store.ts';
import {
  blockedPathOf,
  fencePath,
  groupIn,
  isSuccessor,
  type MarkerCause,
  markerPath,
  markerSeparators,
  stoppingPath,
  successorPath,
  successorSection,
  timePart,
} from './keys.ts';
import { hasBegun, isRetried, type JobRecord } from './records.ts';

/** The state and record that a job changes to. */
export interface Target {
  readonly state: CountedState | 'completed';
  readonly record: JobRecord;
  /** The job is blocked by the running job with the same id, and not by its group. */
  readonly isSuccessor?: boolean;
  /** For a waiting job, a sort key that overrides its rank. The record must then have an `id`. */
  readonly order?: string | undefined;
  /** The TTL of a completed job. Default: its `keepMs`. */
  readonly ttlMs?: number;
}

/** A state change of one job. If `to` is absent, the job is removed. */
export interface Change {
  readonly job: StoredJob;
  readonly to?: Target | undefined;
  /**
   * The job is active on the worker that commits the change. The commit then checks only the
   * worker's key and the fence key, because anyone else who changes the job also changes one of
   * those.
   */
  readonly isOwned?: boolean;
  readonly isCompleted?: boolean;
  /** The job is cancelled while it runs, so its worker has to be notified. */
  readonly isCancelled?: boolean;
  /** The group of the cancelled job stays busy until the handler exits (`groups/grace.ts`). */
  readonly hasGrace?: boolean;
  /** Whether an active job may have a progress key to delete. Default: true. */
  readonly hasProgress?: boolean;
  /** Leaves the job's `alone/…` key in place, for the caller to delete later. */
  readonly keepsAloneKey?: boolean;
  /**
   * The expected revision of `meta/next/ID`. Non-zero if that successor replaces a different job.
   */
  readonly nextRevision?: number;
  /** Called once the change is known to be committed. */
  readonly onCommit?: () => void;
}

/** The methods that an atomic write and a transaction have in common. */
interface Writes {
  set(key: string, value: Value, options?: ExpiryOptions): unknown;
  delete(key: string): unknown;
  increment(key: string, by: number): unknown;
}

/**
 * The smallest `attemptsMax` for which a crashed last attempt may be repeated. With a lower value,
 * the user asked for few runs, so the job never gets an extra one.
 */
const repeatableAttemptsMin = 3;

/** The TTL of the `cancelled/…` key, in case the job's worker never deletes it. */
const cancelledKeyTtlMs = 3_600_000;

/** The writers for each run of a transaction, by queue prefix. */
const writersByTransaction = new WeakMap<Transaction, Map<string, JobWriter>>();

/**
 * Adds job changes to an atomic write or a transaction. Writes to keys that jobs share are
 * buffered, so call `flush` after the last change.
 */
export class JobWriter {
  readonly #jobStore: JobStore;
  readonly #writes: Writes;
  readonly #usesDeltas: boolean;
  readonly #counts = new Map<string, number>();
  /**
   * Buffered writes, by path, to keys that several jobs in one commit may write. The last write
   * wins, and `undefined` deletes the key.
   */
  readonly #sharedWrites = new Map<string, { value: string; expiry?: ExpiryOptions } | undefined>();
  readonly #groups = new Set<string>();
  /** The unique name of this commit's counter deltas and change marker. */
  #token: string | undefined;
  #markerKey: string | undefined;
  #cause: MarkerCause = 'changed';

  /**
   * Set `isConcurrent` if many such commits may be in flight. On etcd, the writer then uses
   * uniquely named delta keys instead of incrementing shared counters (`counters.ts`).
   */
  constructor(jobStore: JobStore, writes: Writes, isConcurrent = false) {
    this.#jobStore = jobStore;
    this.#writes = writes;
    this.#usesDeltas = isConcurrent && jobStore.traits.isEtcd;
  }

  /**
   * Returns the writer of a queue for `tx`. All queue calls in a transaction share one writer, and
   * so share the keys of their counters and change marker.
   */
  static within(tx: Transaction, jobStore: JobStore): JobWriter {
    const writers = writersByTransaction.getOrInsertComputed(tx, () => new Map());
    return writers.getOrInsertComputed(jobStore.prefix, () => new JobWriter(jobStore, tx, true));
  }

  /**
   * Writes a job in its target state, and returns its key. Pass false for `hasId` if another job
   * has taken the id, so that `id/ID` is left alone.
   */
  add(rank: string, to: Target, hasId = true): string {
    const key = this.#enter(rank, to, hasId);
    const value = this.#jobStore.records.toValue(to.record);
    if (to.state === 'completed') this.#writes.set(key, value, expiryOf(to));
    else this.#writes.set(key, value);
    return key;
  }

  /** Moves a job to its target state, or removes it if the change has no target. */
  change(change: Change): void {
    const { job, to } = change;
    this.#writes.delete(job.key);
    this.#depart(change);
    if (to) this.add(job.rank, to);
    else if (isSuccessor(job)) return;
    else if (job.record.id !== undefined || job.state === 'failed') this.#erase(`id/${job.id}`);
  }

  /**
   * Like `change`, but leaves it to the caller to rename the job's key with `move`, which keeps the
   * old record. Returns the new key.
   */
  relocate(change: Change & { readonly to: Target }): string {
    const { job, to } = change;
    this.#depart(change);
    // If the stored record has no id, an `id/` key would be left behind when the job completes.
    const hasId = to.state === 'failed' || job.record.id !== undefined;
    if (!hasId) this.#erase(`id/${job.id}`);
    return this.#enter(job.rank, hasId ? to : { state: to.state, record: job.record }, hasId);
  }

  /**
   * Gives a failed job another id, so that a new job can take its own. The job keeps its key, and so
   * its place in the list of failed jobs. The caller must overwrite or delete the old `id/ID` key.
   */
  rename({ key, record }: StoredJob): void {
    this.#writes.set(key, this.#jobStore.records.toValue(record));
    this.#sharedWrites.set(`id/${record.id}`, { value: this.#jobStore.pathOf(key) });
  }

  /**
   * Frees a group, so that its next job can be admitted. With `isFollower`, that job is queued
   * behind one other waiting job (`groups/fairness.ts`).
   */
  releaseGroup(group: string, { isFollower }: { isFollower: boolean }): void {
    if (isFollower) this.#cause = 'ended';
    this.#erase(`busy/${group}`);
    this.markGroupChanged(group);
  }

  /** Adds a group to this commit's change marker, so that the admission step checks it. */
  markGroupChanged(group: string): void {
    this.#groups.add(group);
  }

  /**
   * Adds the buffered writes: shared keys, counters and the change marker. May be called
   * repeatedly. `isRefill` says that the commit claims a job for each one that it finishes.
   */
  flush({ isRefill = false }: { readonly isRefill?: boolean } = {}): void {
    const { prefix, records, counters } = this.#jobStore;
    const writes = this.#writes;
    for (const [path, write] of this.#sharedWrites) {
      if (write === undefined) writes.delete(prefix + path);
      else if (write.expiry) writes.set(prefix + path, records.toValue(write.value), write.expiry);
      else writes.set(prefix + path, records.toValue(write.value));
    }
    this.#sharedWrites.clear();
    for (const [counter, by] of this.#counts) {
      const isDelta = this.#usesDeltas && counter !== departureCounterOf('failed');
      const delta = isDelta ? this.#name : undefined;
      const key = isRefill ? counters.quietKeyOf(counter, delta) : counters.keyOf(counter, delta);
      if (isDelta) writes.set(key, records.toValue(by));
      else {
        writes.increment(key, by);
        this.#counts.delete(counter);
      }
    }
    if (this.#groups.size === 0) return;
    this.#markerKey ??= `${prefix}${markerPath}${timePart(nowMs())}${markerSeparators[this.#cause]}${this.#name}`;
    writes.set(this.#markerKey, records.toValue([...this.#groups]));
  }

  get #name(): string {
    if (this.#token === undefined && this.#usesDeltas) this.#jobStore.counters.maybeMergeDeltas();
    this.#token ??= this.#jobStore.counters.newName();
    return this.#token;
  }

  #enter(rank: string, to: Target, hasId: boolean): string {
    const { state, record } = to;
    const path = pathOf(rank, to);
    if (to.isSuccessor) this.#sharedWrites.set(successorPath + record.id, { value: path });
    else if (record.id !== undefined && hasId) {
      const expiry = state === 'completed' && { expiry: expiryOf(to) };
      this.#sharedWrites.set(`id/${record.id}`, { value: path, ...expiry });
    }
    if (state === 'blocked' && !to.isSuccessor) this.#groups.add(groupIn(rank) as string);
    if (state !== 'completed') this.#count(arrivalCounterOf(state));
    return this.#jobStore.prefix + path;
  }

  #depart(change: Change): void {
    const { job, isCompleted, isCancelled, keepsAloneKey, hasProgress = true } = change;
    const { state } = job;
    if (state === 'completed') return;
    this.#count(departureCounterOf(state === 'active' ? 'waiting' : state, isCompleted));
    if (state === 'active') {
      if (hasProgress) this.#writes.delete(this.#jobStore.companionKeyOf(job, 'progress'));
      if (isRepeatableLastAttempt(job.record) && !keepsAloneKey)
        this.#writes.delete(this.#jobStore.companionKeyOf(job, 'alone'));
      if (isCancelled) this.#notifyWorker(job);
    }
    if (isSuccessor(job)) this.#erase(successorPath + job.id);
    const group = groupIn(job.rank);
    if (group !== undefined) this.#departInGroup(group, change);
  }

  #departInGroup(group: string, { job, to, hasGrace }: Change): void {
    const { state, section } = job;
    if (state === 'active' && hasGrace)
      this.#sharedWrites.set(stoppingPath + group, { value: section });
    else if (holdsGroup(job) && !keepsGroup(to)) {
      const path = this.#jobStore.pathOf(job.key);
      this.releaseGroup(group, { isFollower: state !== 'waiting' || path.includes('~') });
    } else if (isSuccessor(job)) this.markGroupChanged(group);
    else if (state === 'failed' && to) this.#cause = 'retried';
    else if (state === 'blocked' && to?.state === 'waiting') {
      this.#sharedWrites.set(`busy/${group}`, { value: job.id });
    }
  }

  /**
   * Notifies a worker that its job is cancelled. The write to the fence key makes the worker
   * re-read its jobs, and the `cancelled/…` key tells it why this one is gone.
   */
  #notifyWorker(job: StoredJob): void {
    const jobStore = this.#jobStore;
    const path = jobStore.pathOf(jobStore.companionKeyOf(job, 'cancelled'));
    this.#sharedWrites.set(fencePath, { value: '' });
    this.#sharedWrites.set(path, { value: '', expiry: { ttlMs: cancelledKeyTtlMs } });
  }

  #erase(path: string): void {
    this.#sharedWrites.set(path, undefined);
  }

  #count(counter: string): void {
    this.#counts.set(counter, (this.#counts.get(counter) ?? 0) + 1);
  }
}

/**
 * Whether the job holds its group, so that no other job of the group may start. A delayed job holds
 * it only if it has already run, that is, during a backoff or a snooze.
 */
export function holdsGroup({ state, record }: StoredJob): boolean {
  if (state === 'delayed') return hasBegun(record);
  return state === 'waiting' || state === 'active';
}

/** Whether a job that holds its group still holds it after changing to `to`. */
export function keepsGroup(to: Target | undefined): boolean {
  return to?.state === 'waiting' || to?.state === 'delayed';
}

/**
 * Returns the state in which a due job enters the queue: `blocked` if it belongs to a group, where
 * it waits to be admitted, and otherwise `waiting`.
 */
export function initialStateOf(rank: string): 'waiting' | 'blocked' {
  return groupIn(rank) === undefined ? 'waiting' : 'blocked';
}

/**
 * Whether this is the job's last attempt, and would be repeated if the worker died while other jobs
 * were also running (`worker/isolation.ts`).
 */
export function isRepeatableLastAttempt({ attempts = 0, attemptsMax }: JobRecord): boolean {
  return attemptsMax >= repeatableAttemptsMin && attempts + 1 >= attemptsMax;
}

/** The maximum number of writes for a change, excluding those that all jobs in a commit share. */
export function operationsOf({ job, hasProgress = true }: Change): number {
  const companions =
    job.state === 'active' ? Number(hasProgress) + Number(isRepeatableLastAttempt(job.record)) : 0;
  return 3 + companions + Number(groupIn(job.rank) !== undefined) + Number(isSuccessor(job));
}

function pathOf(rank: string, { state, record, isSuccessor, order }: Target): string {
  if (state === 'waiting') return order ? `waiting/${order}/${rank}` : `waiting/${rank}`;
  if (state === 'blocked')
    return isSuccessor
      ? `blocked/${successorSection}/${rank}`
      : blockedPathOf(rank, isRetried(record));
  const time = state === 'delayed' ? (record.dueAt ?? record.addedAt) : nowMs();
  return `${state}/${timePart(time)}/${rank}`;
}

function expiryOf({ record, ttlMs = record.keepMs }: Target): ExpiryOptions {
  return { ttlMs: ttlMs as number };
}
