/** What becomes of a job, and how such changes are divided into commits. */

import type { BalsaAtomic } from '../../api/balsa-store.js';
import { isRaftError } from '../../base/errors.js';
import { nowMs, random } from '../shared/ambient.js';
import { departureOf } from './counters.js';
import type { Check, JobStore, StoredJob } from './job-store.js';
import { groupIn, nextPath } from './keys.js';
import { observedCommit } from './observed.js';
import { brief, hasRun, headBytes, type JobRecord, without } from './records.js';
import { isReplacedBy } from './succession.js';
import type { JobError } from './types.js';
import {
  type Change,
  hasTurn,
  JobWriter,
  keepsTurn,
  lineOf,
  mayBeSpared,
  operationsOf,
  type Target,
} from './writer.js';

/** Each counter may take one operation, and so may a notice, and the key of a worker or schedule. */
const otherOperations = 8;

/**
 * For claims, leases and other small or temporary growth. It can use all three parts of a full
 * store's reserve (docs/operations/limits-in-detail.md). New jobs get no reserve.
 */
export const reserve: { readonly reserveBytes: number } = { reserveBytes: 2 ** 19 };
/** For permanent growth. The store denies the third part to calls that ask for more than 512 KiB. */
export const lastingReserve: typeof reserve = { reserveBytes: 2 ** 20 };

/** A full store accepts such a commit only if it does not grow by it. */
export const noReserve: typeof reserve = { reserveBytes: 0 };

const backoffMsMax = 86_400_000;

/** The most time between two jobs in `afterLoss`, and for all of them. */
const suspectMs = { gap: 1_000, all: 10_000 } as const;

export const workerLost: JobError = {
  name: 'RaftError',
  code: 'RAFT_LEASE_ENDED',
  message: 'the worker of this attempt has died, or has lost its lease',
};

/** What is left of one commit. Its first job always fits. */
export class CommitCapacity {
  operations: number;
  #bytes: number;
  #isEmpty = true;

  constructor({ traits, limits, records }: JobStore) {
    this.operations = Math.min(traits.operationsMax, limits.commitOperationsMax) - otherOperations;
    this.#bytes = Math.min(limits.commitBytesMax, records.bytesMax);
  }

  /** `bytes`: of the values. Returns false, and takes nothing, if they do not fit. */
  take(operations: number, bytes: number): boolean {
    const fits = operations <= this.operations && bytes <= this.#bytes;
    if (!fits && !this.#isEmpty) return false;
    this.operations -= operations;
    this.#bytes -= bytes;
    this.#isEmpty = false;
    return true;
  }
}

/** An atomic write with the first of some changes. */
export interface Batch {
  readonly write: BalsaAtomic;
  /** How many of the changes it has: at least one, if there is one. */
  readonly count: number;
  /** How many operations may be added. */
  readonly operationsLeft: number;
  /** Of the records that it writes. */
  readonly bytes: number;
}

interface BatchOptions {
  readonly fences?: readonly Check[];
  /** Other workers make such commits all the time, so they should share no counter on etcd. */
  readonly isConcurrent?: boolean;
}

export function isStoreFull(error: unknown): boolean {
  return isRaftError(error, 'RAFT_OVERLOADED') && error.details['resource'] === 'store';
}

export function isFailure({ job, to }: Change): boolean {
  return (to?.record.attempts ?? 0) > (job.record.attempts ?? 0);
}

/**
 * Whether a change needs space that stays in use. A job's first failure or snooze adds fields and a
 * key for its id, a kept job gets a TTL, and a final failure may store a longer error.
 */
export function grows({ job, to }: Change): boolean {
  if (to === undefined) return false;
  if (to.state === 'completed') return true;
  if (!hasRun(job.record)) return hasRun(to.record);
  return to.state === 'failed' && errorLengthOf(to.record) > errorLengthOf(job.record);
}

function errorLengthOf({ error }: JobRecord): number {
  return error?.message.length ?? 0;
}

/** How much of the reserve a batch of these changes may take. */
export function reserveFor({ count, bytes }: Batch, changes: readonly Change[]): typeof reserve {
  return bytes > 0 && changes.slice(0, count).some(grows) ? lastingReserve : reserve;
}

function runsAgain({ job, to }: Change): boolean {
  return job.state === 'active' && (to?.state === 'blocked' || keepsTurn(to));
}

/**
 * A job with a successor must not run again: a claim might be faster than the succession. Resolves
 * to a function that makes such a change remove its job.
 */
export async function readReplaced(
  jobStore: JobStore,
  changes: readonly Change[],
): Promise<<C extends Change>(change: C) => C> {
  const again = changes.filter(runsAgain);
  const keys = again.map(({ job }) => jobStore.prefix + nextPath + job.id);
  const successors = keys.length > 0 ? await jobStore.store.getMany(keys) : [];
  const reads = again
    .filter((_, at) => successors[at] !== undefined)
    .map(async (change) => {
      const { value, revision } = await jobStore.read<string>(nextPath + change.job.id);
      const isReplaced = isReplacedBy(change.job, value ? await jobStore.at(value) : undefined);
      return [change, isReplaced ? { to: undefined } : { nextRevision: revision }] as const;
    });
  const updates = new Map(await Promise.all(reads));
  return (change) => ({ ...change, nextRevision: 0, ...updates.get(change) });
}

/**
 * It fails as a whole if one of its jobs has changed since it was read, or one of the `fences`, or
 * if a replaced job would run again.
 */
export function batchOf(
  jobStore: JobStore,
  changes: readonly Change[],
  { fences, isConcurrent }: BatchOptions = {},
): Batch {
  const write = jobStore.store.atomic<BalsaAtomic>();
  const writer = new JobWriter(jobStore, write, isConcurrent);
  const capacity = new CommitCapacity(jobStore);
  for (const fence of fences ?? []) write.check(fence);
  let [count, bytes] = [0, 0];
  for (const wanted of changes) {
    const { change, size } = fitted(jobStore, wanted);
    const isTooLarge = size > jobStore.records.bytesMax;
    if (!capacity.take(isTooLarge ? Infinity : operationsOf(change), size + headBytes)) break;
    count += 1;
    bytes += size;
    if (!fences || !change.isOwned) write.check(change.job);
    if (runsAgain(change)) {
      const key = jobStore.prefix + nextPath + change.job.id;
      write.check({ key, revision: change.nextRevision ?? 0 });
    }
    writeChange({ jobStore, write, writer }, change, size);
  }
  writer.flush();
  return { write, count, operationsLeft: capacity.operations, bytes };
}

/** The store may have been restarted with a lower `valueBytesMax`. Only `move` can help then. */
export function writeChange(
  { jobStore, write, writer }: { jobStore: JobStore; write: BalsaAtomic; writer: JobWriter },
  change: Change,
  size: number,
): void {
  const { job, to } = change;
  // It gets the turn of its group only if that is free.
  if (job.state === 'blocked' && to?.state === 'waiting' && groupIn(job.rank)) {
    write.check({ key: `${jobStore.prefix}busy/${groupIn(job.rank)}` });
  }
  if (to === undefined || size <= jobStore.records.bytesMax) {
    writer.change(change);
    return;
  }
  // Its attempts cannot be counted, so it gets no further one.
  const state = isFailure(change) || to.state === 'delayed' ? 'failed' : to.state;
  write.move({ prefix: job.key, limit: 1 }, writer.relocate({ ...change, to: { ...to, state } }));
}

/**
 * Commits changes in batches. Resolves to false as soon as somebody else was faster.
 * `complete` may add to each batch. The end of the reserve is for small calls, so there it commits
 * one change at a time.
 */
export async function commitAll(
  jobStore: JobStore,
  changes: readonly Change[],
  complete?: (batch: Batch, isLast: boolean) => void,
  options?: typeof reserve,
): Promise<boolean> {
  for (let rest = changes, limit = Infinity; rest.length > 0; ) {
    const batch = batchOf(jobStore, rest.slice(0, limit));
    const { write, count } = batch;
    complete?.(batch, count === rest.length);
    const share = options ?? reserveFor(batch, rest);
    const commit = observedCommit(jobStore, { changes: rest, count }, write.commit(share));
    try {
      if (!(await commit).succeeded) return false;
    } catch (error) {
      if (!isStoreFull(error) || count === 1 || options === noReserve) throw error;
      limit = 1;
      continue;
    }
    for (const { onCommit } of rest.slice(0, count)) onCommit?.();
    rest = rest.slice(count);
  }
  return true;
}

/** Removes failed jobs. Resolves to false as soon as another one has left since `departures`. */
export async function trimFailed(
  jobStore: JobStore,
  jobs: readonly StoredJob[],
  departures: readonly Check[],
): Promise<boolean> {
  const own = jobStore.counters.keyOf(departureOf('failed'));
  let checks = [...departures];
  for (let rest = jobs.map((job) => ({ job })); rest.length > 0; ) {
    const { write, count } = batchOf(jobStore, rest, { fences: checks });
    const { succeeded, revision } = await write.commit(reserve);
    if (!succeeded) return false;
    checks = checks.map((check) => (check.key === own ? { key: own, revision } : check));
    rest = rest.slice(count);
  }
  return true;
}

/** Where a job goes that is due now. */
export function dueStateOf(job: StoredJob): 'waiting' | 'blocked' {
  return hasTurn(job) ? 'waiting' : lineOf(job.rank);
}

/** The job goes on as it is. Its record stays, so a full store does not grow by it. */
export function passed(job: StoredJob, state: Target['state']): Change {
  return { job, to: { state, record: job.record } };
}

/** The job in another state, with another record. */
export function moved(
  job: StoredJob,
  state: Target['state'],
  record: JobRecord = job.record,
): Change {
  return { job, to: { state, record: { ...record, id: job.id } } };
}

/** A failed or delayed job is due now. A failed one begins anew. */
export function retried(job: StoredJob): Change | undefined {
  const dueAt = nowMs();
  if (job.state === 'delayed') return moved(job, dueStateOf(job), { ...job.record, dueAt });
  if (job.state !== 'failed') return undefined;
  const record = without(job.record, 'snoozes', 'isSpared');
  return moved(job, lineOf(job.rank), { ...record, dueAt, attempts: 0, losses: 0 });
}

/** An attempt has failed. The next one is due after `pauseMs`. With `Infinity`, there is none. */
export function afterFailure(
  job: StoredJob,
  record: JobRecord,
  error: JobError,
  pauseMs: number,
): Change {
  const counted = { ...record, attempts: (record.attempts ?? 0) + 1 };
  if (counted.attempts >= record.attemptsMax || pauseMs === Infinity)
    return moved(job, 'failed', { ...counted, error });
  const next = { ...counted, error: brief(error), dueAt: nowMs() + pauseMs };
  return moved(job, pauseMs > 0 ? 'delayed' : 'waiting', next);
}

export function afterSnooze(job: StoredJob, record: JobRecord, pauseMs: number): Change {
  const fields = { snoozes: (record.snoozes ?? 0) + 1, dueAt: nowMs() + pauseMs };
  const next = { ...without(record, 'isSpared'), ...fields };
  return moved(job, pauseMs > 0 ? 'delayed' : 'waiting', next);
}

/** The pause after a handler has thrown. */
export function backoffOf({ attempts = 0, backoffMs }: JobRecord): number {
  const grownMs = backoffMs * 2 ** Math.min(attempts, 40);
  return Math.ceil(Math.min(grownMs, Math.max(backoffMs, backoffMsMax)) * (1 + random() / 2));
}

/**
 * The jobs of a dead worker. One of them may kill each worker, and must not take the others with
 * it. So a last attempt fails only if it ran `alone` (`worker/isolation.ts`), and jobs that have
 * lost a worker before become due one after the other.
 */
export function afterLoss(jobs: readonly StoredJob[], alone: StoredJob | undefined): Change[] {
  const suspects = jobs.filter(({ record }) => record.losses);
  const gapMs = Math.ceil(Math.min(suspectMs.gap, suspectMs.all / suspects.length));
  return jobs.map((job) => {
    const before = without(job.record, 'progress');
    // The culprit is found, and this job had only waited for it.
    if (alone && alone !== job && before.isSpared)
      return moved(job, 'waiting', without(before, 'isSpared'));
    const record = { ...before, losses: (before.losses ?? 0) + 1 };
    if (alone !== job && mayBeSpared(record))
      return moved(job, 'waiting', { ...record, isSpared: true });
    return afterFailure(job, record, workerLost, Math.max(0, suspects.indexOf(job)) * gapMs);
  });
}

/** Beside large data, an error has to be short, and the progress has to go. */
export function fitted({ records }: JobStore, change: Change): { change: Change; size: number } {
  const { to } = change;
  if (to === undefined) return { change, size: 0 };
  let { record } = to;
  let size = records.sizeOf(record);
  if (size <= records.bytesMax) return { change, size };
  const { error } = record;
  const cuts: ((record: JobRecord) => JobRecord)[] = [
    (one) => without(one, 'progress'),
    (one) => (error ? { ...one, error: brief(error) } : one),
    (one) => (to.state === 'completed' ? without(one, 'data') : one),
    (one) => (error ? { ...one, error: { name: 'Error', message: '' } } : one),
  ];
  for (const cut of cuts) {
    record = cut(record);
    size = records.sizeOf(record);
    if (size <= records.bytesMax) break;
  }
  return { change: { ...change, to: { ...to, record } }, size };
}
