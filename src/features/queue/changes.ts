/**
 * The job queue's state transitions, and the code that commits them in batches.
 *
 * A `Change` pairs a job, as it was read, with its next state and record. Functions such as
 * `afterFailure`, `afterSnooze` and `afterWorkerLoss` only compute changes. `batchOf` packs as many
 * changes as fit into one atomic write, which is conditional on the jobs being unmodified, and
 * `commitAll` commits such batches until all changes are stored.
 *
 * A full store rejects writes that grow it, unless they pass `reserveBytes` to use its reserved
 * space. The reserved space has three parts. The last is kept for small writes, such as leases and
 * _claims_ (the commits in which workers take waiting jobs). The constants in this file decide
 * which parts a commit may use.
 */

import { isRaftError } from '../../base/errors.ts';
import type { BalsaAtomic } from '../../for-features.ts';
import { newToken, nowMs, random } from '../shared/ambient.ts';
import { departureCounterOf } from './counters.ts';
import type { Check, JobStore, StoredJob } from './job-store.ts';
import { groupIn, successorPath } from './keys.ts';
import { hasRun, type JobRecord, recordOverheadBytes, shortenError, without } from './records.ts';
import { observedCommit } from './simulation-hooks.ts';
import { isReplacedBy } from './succession.ts';
import type { JobError } from './types/index.ts';
import {
  type Change,
  holdsGroup,
  initialStateOf,
  isRepeatableLastAttempt,
  JobWriter,
  keepsGroup,
  operationsOf,
  type Target,
} from './writer.ts';

/**
 * Operations set aside in each commit for keys that its jobs share: one per counter, one for the
 * groups' change marker, and one for the key of a worker or schedule.
 */
const sharedOperations = 8;

/**
 * Commit options for claims, leases and other small or temporary growth. Such a commit can use all
 * three parts of a full store's reserved space (docs/internals/memory.md). New jobs may
 * not use any.
 */
export const reserve: { readonly reserveBytes: number } = { reserveBytes: 2 ** 19 };
/**
 * Commit options for permanent growth. The store denies the third part of its reserved space to
 * calls that request more than 512 KiB.
 */
export const permanentReserve: typeof reserve = { reserveBytes: 2 ** 20 };

/** Commit options for a commit that a full store accepts only if it does not grow the store. */
export const noReserve: typeof reserve = { reserveBytes: 0 };

const backoffMsMax = 86_400_000;

/**
 * How `afterWorkerLoss` spreads out jobs that lost a worker before: the maximum gap between two
 * jobs, and the maximum delay across all of them.
 */
const staggerMs = { gap: 1_000, all: 10_000 } as const;

/** Job records store this error, so its wording is part of the stored format. */
export const workerLostError: JobError = {
  name: 'RaftError',
  code: 'RAFT_LEASE_ENDED',
  message: 'the worker of this attempt has died, or has lost its lease',
};

/** Tracks how many more operations and bytes fit into one commit. The first job always fits. */
export class CommitCapacity {
  operations: number;
  #bytes: number;
  #isEmpty = true;

  constructor({ traits, limits, records }: JobStore) {
    this.operations = Math.min(traits.operationsMax, limits.commitOperationsMax) - sharedOperations;
    this.#bytes = Math.min(limits.commitBytesMax, records.bytesMax);
  }

  /**
   * Takes capacity for some operations, whose values have `bytes` bytes in total. If they do not
   * fit, takes nothing and returns false.
   */
  take(operations: number, bytes: number): boolean {
    const fits = operations <= this.operations && bytes <= this.#bytes;
    if (!fits && !this.#isEmpty) return false;
    this.operations -= operations;
    this.#bytes -= bytes;
    this.#isEmpty = false;
    return true;
  }
}

/** An uncommitted atomic write that contains the first `count` changes of a list. */
export interface Batch {
  readonly write: BalsaAtomic;
  /** How many changes the write contains. At least 1, unless the list was empty. */
  readonly count: number;
  /** How many more operations the caller may add to the write. */
  readonly operationsLeft: number;
  /** The total size of the job records that the batch writes. */
  readonly bytes: number;
}

/** A batch that still lacks the writes that its `writer` has buffered. */
export interface OpenBatch extends Batch {
  readonly writer: JobWriter;
}

interface BatchOptions {
  /**
   * Further keys that must be unchanged. If they are given, a change with `isOwned` relies on them
   * and does not check its job's key.
   */
  readonly fences?: readonly Check[];
  /**
   * Whether other workers make such commits all the time. If so, the commit avoids shared counter
   * keys on etcd, where they would conflict.
   */
  readonly isConcurrent?: boolean;
}

/** Whether `error` is the rejection of a write by a store that has no space left. */
export function isStoreFull(error: unknown): boolean {
  return isRaftError(error, 'RAFT_OVERLOADED') && error.details['resource'] === 'store';
}

/** Whether a change records a failed attempt. */
export function isFailure({ job, to }: Change): boolean {
  return (to?.record.attempts ?? 0) > (job.record.attempts ?? 0);
}

/**
 * Whether a change takes up space permanently. A job's first failure or snooze adds fields and a
 * key for its id, a kept job gets a TTL, and a final failure may store a longer error.
 */
export function growsPermanently({ job, to }: Change): boolean {
  if (to === undefined) return false;
  if (to.state === 'completed') return true;
  if (!hasRun(job.record)) return hasRun(to.record);
  return to.state === 'failed' && errorLengthOf(to.record) > errorLengthOf(job.record);
}

function errorLengthOf({ error }: JobRecord): number {
  return error?.message.length ?? 0;
}

/**
 * Chooses how much of a full store's reserved space the batch may use, depending on whether its
 * changes grow the store permanently.
 */
export function reserveFor({ count, bytes }: Batch, changes: readonly Change[]): typeof reserve {
  return bytes > 0 && changes.slice(0, count).some(growsPermanently) ? permanentReserve : reserve;
}

/** Whether a change puts an active job back into the queue. */
function requeuesActiveJob({ job, to }: Change): boolean {
  return job.state === 'active' && (to?.state === 'blocked' || keepsGroup(to));
}

/**
 * Looks up the successors of the active jobs that `changes` would requeue. A successor is a job
 * that was added with `replace` while the job with its id was running.
 *
 * A replaced job must not be requeued, because a worker might claim it before its successor takes
 * over. Resolves to a function that turns the change of a replaced job into a removal. For any
 * other change, the function sets the `nextRevision` that the commit has to check.
 */
export async function checkSuccessors(
  jobStore: JobStore,
  changes: readonly Change[],
): Promise<<C extends Change>(change: C) => C> {
  const again = changes.filter(requeuesActiveJob);
  const keys = again.map(({ job }) => jobStore.prefix + successorPath + job.id);
  const successors = keys.length > 0 ? await jobStore.store.getMany(keys) : [];
  const reads = again
    .filter((_, at) => successors[at] !== undefined)
    .map(async (change) => {
      const { value, revision } = await jobStore.read<string>(successorPath + change.job.id);
      const isReplaced = isReplacedBy(change.job, value ? await jobStore.at(value) : undefined);
      return [change, isReplaced ? { to: undefined } : { nextRevision: revision }] as const;
    });
  const updates = new Map(await Promise.all(reads));
  return (change) => ({ ...change, nextRevision: 0, ...updates.get(change) });
}

/**
 * Builds an atomic write from as many of the leading `changes` as fit into one commit. The whole
 * write fails if one of its jobs or `fences` changed after it was read, or if it would requeue a
 * job that has been replaced.
 */
export function batchOf(
  jobStore: JobStore,
  changes: readonly Change[],
  options?: BatchOptions,
): Batch {
  const batch = openBatchOf(jobStore, changes, options);
  batch.writer.flush();
  return batch;
}

/** Like `batchOf`, but the caller must flush the batch's writer before it commits. */
export function openBatchOf(
  jobStore: JobStore,
  changes: readonly Change[],
  { fences, isConcurrent }: BatchOptions = {},
): OpenBatch {
  const write = jobStore.store.atomic();
  const writer = new JobWriter(jobStore, write, isConcurrent);
  const capacity = new CommitCapacity(jobStore);
  for (const fence of fences ?? []) write.check(fence);
  let [count, bytes] = [0, 0];
  for (const wanted of changes) {
    const { change, size } = shrinkToFit(jobStore, wanted);
    const isTooLarge = size > jobStore.records.bytesMax;
    if (!capacity.take(isTooLarge ? Infinity : operationsOf(change), size + recordOverheadBytes))
      break;
    count += 1;
    bytes += size;
    if (!fences || !change.isOwned) write.check(change.job);
    if (requeuesActiveJob(change)) {
      const key = jobStore.prefix + successorPath + change.job.id;
      write.check({ key, revision: change.nextRevision ?? 0 });
    }
    writeChange({ jobStore, write, writer }, change, size);
  }
  return { write, writer, count, operationsLeft: capacity.operations, bytes };
}

/**
 * Adds one change to `write`. `size` is the size of the job's new record.
 *
 * The record can be too large to write if the store was restarted with a lower `valueBytesMax`. In
 * that case the job's key is renamed with `move`, and the record stays as it was.
 */
export function writeChange(
  { jobStore, write, writer }: { jobStore: JobStore; write: BalsaAtomic; writer: JobWriter },
  change: Change,
  size: number,
): void {
  const { job, to } = change;
  // A job of a group may become `waiting` only if no other job holds the group.
  if (job.state === 'blocked' && to?.state === 'waiting' && groupIn(job.rank)) {
    write.check({ key: `${jobStore.prefix}busy/${groupIn(job.rank)}` });
  }
  if (to === undefined || size <= jobStore.records.bytesMax) {
    writer.change(change);
    return;
  }
  // The attempt count cannot be updated, so a job that would be retried or delayed fails instead.
  const state = isFailure(change) || to.state === 'delayed' ? 'failed' : to.state;
  write.move({ prefix: job.key, limit: 1 }, writer.relocate({ ...change, to: { ...to, state } }));
}

/**
 * Commits `changes` in as many batches as needed. Resolves to false as soon as a batch conflicts
 * with another writer. Earlier batches stay committed.
 *
 * `complete` may add operations to each batch before it is committed. If a full store rejects a
 * batch, the remaining changes are committed one at a time, because the last parts of the reserved
 * space accept only small writes.
 */
export async function commitAll(
  jobStore: JobStore,
  changes: readonly Change[],
  complete?: (batch: Batch, isLast: boolean) => void,
  options?: typeof reserve,
): Promise<boolean> {
  for (let rest = changes, limit = Infinity; rest.length > 0;) {
    const batch = batchOf(jobStore, rest.slice(0, limit));
    const { write, count } = batch;
    complete?.(batch, count === rest.length);
    const commitOptions = options ?? reserveFor(batch, rest);
    const commit = observedCommit(jobStore, { changes: rest, count }, write.commit(commitOptions));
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

/**
 * Removes failed jobs. `departures` are the counters of the jobs that left the `failed` state, as
 * the caller read them. Resolves to false as soon as another writer has removed or retried a failed
 * job since that read.
 */
export async function trimFailed(
  jobStore: JobStore,
  jobs: readonly StoredJob[],
  departures: readonly Check[],
): Promise<boolean> {
  const own = jobStore.counters.keyOf(departureCounterOf('failed'));
  let checks = [...departures];
  for (let rest = jobs.map((job) => ({ job })); rest.length > 0;) {
    const { write, count } = batchOf(jobStore, rest, { fences: checks });
    const { succeeded, revision } = await write.commit(reserve);
    if (!succeeded) return false;
    checks = checks.map((check) => (check.key === own ? { key: own, revision } : check));
    rest = rest.slice(count);
  }
  return true;
}

/**
 * Returns the state for a delayed job that is now due: `blocked` if it must wait for its group, and
 * otherwise `waiting`.
 */
export function dueStateOf(job: StoredJob): 'waiting' | 'blocked' {
  return holdsGroup(job) ? 'waiting' : initialStateOf(job.rank);
}

/**
 * Moves a job to `state` with its record unchanged, so that the change does not grow a full store.
 */
export function movedAsIs(job: StoredJob, state: Target['state']): Change {
  return { job, to: { state, record: job.record } };
}

/**
 * Moves a job to `state` with the given record. The record also gets the job's id, so that the job
 * can be found through its `id/ID` key.
 */
export function moved(
  job: StoredJob,
  state: Target['state'],
  record: JobRecord = job.record,
): Change {
  return { job, to: { state, record: { ...record, id: job.id } } };
}

/**
 * Returns the change for `queue.retry`, which makes a failed or delayed job due now. A failed job
 * starts over with all its attempts. Returns `undefined` for any other state.
 */
export function retried(job: StoredJob): Change | undefined {
  const dueAt = nowMs();
  if (job.state === 'delayed') return moved(job, dueStateOf(job), { ...job.record, dueAt });
  if (job.state !== 'failed') return undefined;
  const record = without(job.record, 'snoozes', 'isSpared');
  return moved(job, initialStateOf(job.rank), { ...record, dueAt, attempts: 0, losses: 0 });
}

/** Returns a failed job with a generated id instead of its own, for `JobWriter.rename`. */
export function renamed(jobStore: JobStore, job: StoredJob): StoredJob {
  const id = `failed-${job.section}-${newToken()}`;
  const record = { ...job.record, id, originalId: job.record.originalId ?? job.id };
  const { to } = shrinkToFit(jobStore, { job, to: { state: 'failed', record } }).change;
  return { ...job, id, record: (to as Target).record };
}

/**
 * Returns the change for a failed attempt. The next attempt is due after `pauseMs`. The job fails
 * permanently if it has no attempts left, or if `pauseMs` is `Infinity`.
 */
export function afterFailure(
  job: StoredJob,
  record: JobRecord,
  error: JobError,
  pauseMs: number,
): Change {
  const counted = { ...record, attempts: (record.attempts ?? 0) + 1 };
  if (counted.attempts >= record.attemptsMax || pauseMs === Infinity)
    return moved(job, 'failed', { ...counted, error });
  const next = { ...counted, error: shortenError(error), dueAt: nowMs() + pauseMs };
  return moved(job, pauseMs > 0 ? 'delayed' : 'waiting', next);
}

/**
 * Returns the change for `job.snooze`: the job is due again after `pauseMs`, and keeps its
 * attempts.
 */
export function afterSnooze(job: StoredJob, record: JobRecord, pauseMs: number): Change {
  const fields = { snoozes: (record.snoozes ?? 0) + 1, dueAt: nowMs() + pauseMs };
  const next = { ...without(record, 'isSpared'), ...fields };
  return moved(job, pauseMs > 0 ? 'delayed' : 'waiting', next);
}

/**
 * Returns the delay before the next attempt after a handler throws: exponential backoff, plus up to
 * 50% of jitter.
 */
export function backoffOf({ attempts = 0, backoffMs }: JobRecord): number {
  const grownMs = backoffMs * 2 ** Math.min(attempts, 40);
  return Math.ceil(Math.min(grownMs, Math.max(backoffMs, backoffMsMax)) * (1 + random() / 2));
}

/**
 * Returns the changes for the active jobs of a dead worker.
 *
 * One of the jobs may be a poison job that kills every worker that runs it, and it must not make
 * the others fail too. A last attempt is therefore repeated instead of counted, unless it ran
 * `alone` (`worker/isolation.ts`) or the job allows fewer than three attempts. Jobs that lost a
 * worker before get staggered due times, so that the poison job is likely to run alone next time.
 */
export function afterWorkerLoss(
  jobs: readonly StoredJob[],
  alone: StoredJob | undefined,
): Change[] {
  const suspects = jobs.filter(({ record }) => record.losses);
  const gapMs = Math.ceil(Math.min(staggerMs.gap, staggerMs.all / suspects.length));
  return jobs.map((job) => {
    const before = without(job.record, 'progress');
    // Another job ran alone and is the culprit. This job was only waiting for it, so no loss is
    // counted.
    if (alone && alone !== job && before.isSpared)
      return moved(job, 'waiting', without(before, 'isSpared'));
    const record = { ...before, losses: (before.losses ?? 0) + 1 };
    if (alone !== job && isRepeatableLastAttempt(record))
      return moved(job, 'waiting', { ...record, isSpared: true });
    return afterFailure(job, record, workerLostError, Math.max(0, suspects.indexOf(job)) * gapMs);
  });
}

/**
 * Shrinks the record of a change until it fits into one value, and returns the change with the
 * record's size. In order, it drops the progress, shortens the error, drops the data of a completed
 * job, and empties the error. The record may still be too large after that.
 */
export function shrinkToFit(
  { records }: JobStore,
  change: Change,
): { change: Change; size: number } {
  const { to } = change;
  if (to === undefined) return { change, size: 0 };
  let { record } = to;
  let size = records.sizeOf(record);
  if (size <= records.bytesMax) return { change, size };
  const { error } = record;
  const cuts: ((record: JobRecord) => JobRecord)[] = [
    (one) => without(one, 'progress'),
    (one) => (error ? { ...one, error: shortenError(error) } : one),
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
