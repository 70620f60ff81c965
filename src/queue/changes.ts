/** Every write of a job: it enters a state, leaves one, or both, together with the counters. */

import type { BalsaAtomic } from '../api/balsa-store.js';
import type { Value } from '../api/store.js';
import { nowMs, random } from './ambient.js';
import { timePart } from './keys.js';
import type { CountedState, Ledger, StoredJob } from './ledger.js';
import { observedCommit } from './observed.js';
import { brief, headBytes, type JobRecord } from './records.js';
import type { JobError } from './types.js';

/** Where a job goes. */
export interface Target {
  readonly state: CountedState;
  readonly record: JobRecord;
}

/** Without a target, the job is removed. */
export interface Change {
  readonly job: StoredJob;
  readonly to?: Target;
  /** Only its worker's key has to be checked: nobody else changes the job while that stays. */
  readonly isOwned?: boolean;
}

/** What an atomic write and a transaction have in common. */
interface Writer {
  set(key: string, value: Value): unknown;
  delete(key: string): unknown;
  increment(key: string, by: number): unknown;
}

/** Each counter may take one operation, and so may the key of a worker or of a schedule. */
const otherOperations = 8;

/** A job gains little on its way, so a full store lets it go on. New jobs get no reserve. */
export const reserve: { readonly reserveBytes: number } = { reserveBytes: 2 ** 20 };

const backoffMsMax = 86_400_000;

/** The most time between two jobs in `afterLoss`, and for all of them. */
const suspectMs = { gap: 1_000, all: 10_000 } as const;

const workerLost: JobError = {
  name: 'RaftError',
  code: 'RAFT_LEASE_ENDED',
  message: 'the worker of this attempt has died, or has lost its lease',
};

/** Writes jobs. Call `count` after the last one. */
export class JobWriter {
  readonly #ledger: Ledger;
  readonly #writer: Writer;
  readonly #counts = new Map<string, number>();

  constructor(ledger: Ledger, writer: Writer) {
    this.#ledger = ledger;
    this.#writer = writer;
  }

  add(rank: string, to: Target): void {
    const { prefix, records } = this.#ledger;
    this.#writer.set(prefix + this.#enter(rank, to), records.toValue(to.record));
  }

  change({ job, to }: Change): void {
    this.#writer.delete(job.key);
    this.#depart(job);
    if (to) this.add(job.rank, to);
    else if (job.record.id !== undefined || job.state === 'failed') {
      this.#writer.delete(`${this.#ledger.prefix}id/${job.id}`);
    }
  }

  /** For a record that the caller moves as it is. Returns its new key. */
  relocate(job: StoredJob, to: Target): string {
    const { prefix } = this.#ledger;
    this.#depart(job);
    // A record without an id would leave its `id/` key behind when the job is completed.
    const hasNoKey = to.state === 'waiting' && job.record.id === undefined;
    if (hasNoKey) this.#writer.delete(`${prefix}id/${job.id}`);
    return prefix + this.#enter(job.rank, hasNoKey ? { ...to, record: job.record } : to);
  }

  count(): void {
    const { prefix, shard } = this.#ledger;
    for (const [name, by] of this.#counts) {
      this.#writer.increment(`${prefix}meta/${name}-${shard}`, by);
    }
  }

  #enter(rank: string, { state, record }: Target): string {
    const { prefix, records } = this.#ledger;
    const time = state === 'failed' ? nowMs() : (record.dueAt ?? record.addedAt);
    const path = state === 'waiting' ? `waiting/${rank}` : `${state}/${timePart(time)}/${rank}`;
    if (record.id !== undefined)
      this.#writer.set(`${prefix}id/${record.id}`, records.toValue(path));
    this.#note(`entered/${state}`);
    return path;
  }

  #depart({ state }: StoredJob): void {
    this.#note(`departed/${state === 'active' ? 'waiting' : state}`);
  }

  #note(counter: string): void {
    this.#counts.set(counter, (this.#counts.get(counter) ?? 0) + 1);
  }
}

/** What is left of one commit. Its first job always fits. */
export class Room {
  operations: number;
  #bytes: number;
  #isEmpty = true;

  constructor({ traits, limits, records }: Ledger) {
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
  /** How many operations a claim may add. None beside a record: on etcd it sends records, too. */
  readonly operationsLeft: number;
}

/** It fails as a whole if one of its jobs has changed since it was read, or the `owner` has. */
export function batchOf(
  ledger: Ledger,
  changes: readonly Change[],
  owner?: Pick<StoredJob, 'key' | 'revision'>,
): Batch {
  const { store, records } = ledger;
  const write = store.atomic<BalsaAtomic>();
  const writer = new JobWriter(ledger, write);
  const room = new Room(ledger);
  if (owner) write.check(owner);
  let count = 0;
  for (const { job, to: wanted, isOwned } of changes) {
    const to = wanted && fitted(ledger, wanted);
    const bytes = to ? records.sizeOf(to.record) : 0;
    // The store may have been restarted with a lower `valueBytesMax`. Only `move` can help then.
    const isTooLarge = bytes > records.bytesMax;
    if (!room.take(isTooLarge ? Infinity : 3, bytes + headBytes)) break;
    count += 1;
    if (!owner || !isOwned) write.check(job);
    if (to && isTooLarge) {
      // Its attempts cannot be counted, so it gets no further one.
      const hasFailed = (to.record.attempts ?? 0) > (job.record.attempts ?? 0);
      const state = hasFailed || to.state === 'delayed' ? 'failed' : to.state;
      write.move({ prefix: job.key, limit: 1 }, writer.relocate(job, { ...to, state }));
    } else writer.change(to ? { job, to } : { job });
  }
  writer.count();
  const hasRecord = changes.slice(0, count).some(({ to }) => to);
  return { write, count, operationsLeft: hasRecord ? 0 : room.operations };
}

/** Commits changes in batches. Resolves to false as soon as somebody else was faster. */
export async function commitAll(ledger: Ledger, changes: readonly Change[]): Promise<boolean> {
  for (let rest = changes; rest.length > 0; ) {
    const { write, count } = batchOf(ledger, rest);
    const commit = observedCommit(ledger, { changes: rest, count }, write.commit(reserve));
    if (!(await commit).succeeded) return false;
    rest = rest.slice(count);
  }
  return true;
}

/** Removes failed jobs. Resolves to false as soon as another one has left since `departures`. */
export async function trimFailed(
  ledger: Ledger,
  jobs: readonly StoredJob[],
  departures: readonly Pick<StoredJob, 'key' | 'revision'>[],
): Promise<boolean> {
  let checks = departures;
  for (let rest = jobs.map((job) => ({ job })); rest.length > 0; ) {
    const { write, count } = batchOf(ledger, rest);
    for (const check of checks) write.check(check);
    const { succeeded, revision } = await write.commit(reserve);
    if (!succeeded) return false;
    checks = checks.map((check, shard) =>
      shard === ledger.shard ? { ...check, revision } : check,
    );
    rest = rest.slice(count);
  }
  return true;
}

/** A delayed job is due. Its record stays, so a full store does not grow by it. */
export function promoted(job: StoredJob): Change {
  return { job, to: { state: 'waiting', record: job.record } };
}

/** The job with some other fields, in another state. */
export function moved(job: StoredJob, state: CountedState, fields?: Partial<JobRecord>): Change {
  return { job, to: { state, record: { ...job.record, id: job.id, ...fields } } };
}

/** An attempt has failed. The next one, if there is one, is due after `pauseMs`. */
export function afterFailure(
  job: StoredJob,
  error: JobError,
  pauseMs: number,
  fields?: Partial<JobRecord>,
): Change {
  const counted = { ...fields, attempts: (job.record.attempts ?? 0) + 1 };
  if (counted.attempts >= job.record.attemptsMax)
    return moved(job, 'failed', { ...counted, error });
  const next = { ...counted, error: brief(error), dueAt: nowMs() + pauseMs };
  return moved(job, pauseMs > 0 ? 'delayed' : 'waiting', next);
}

/** The pause after a handler has thrown. */
export function backoffOf({ attempts = 0, backoffMs }: JobRecord): number {
  const grownMs = backoffMs * 2 ** Math.min(attempts, 40);
  return Math.ceil(Math.min(grownMs, Math.max(backoffMs, backoffMsMax)) * (1 + random() / 2));
}

/**
 * The jobs of a dead worker. One of them may kill each worker, and must not take the others with
 * it. So those that have lost a worker before become due one after the other.
 */
export function afterLoss(jobs: readonly StoredJob[]): Change[] {
  const suspects = jobs.filter(({ record }) => record.losses);
  const gapMs = Math.ceil(Math.min(suspectMs.gap, suspectMs.all / suspects.length));
  return jobs.map((job) => {
    const pauseMs = Math.max(0, suspects.indexOf(job)) * gapMs;
    return afterFailure(job, workerLost, pauseMs, { losses: (job.record.losses ?? 0) + 1 });
  });
}

/** Beside large data, an error has to be short. */
function fitted({ records }: Ledger, to: Target): Target {
  const { state, record } = to;
  if (record.error === undefined || records.sizeOf(record) <= records.bytesMax) return to;
  const error = brief(record.error);
  const fits = records.sizeOf({ ...record, error }) <= records.bytesMax;
  return { state, record: { ...record, error: fits ? error : { name: 'Error', message: '' } } };
}
