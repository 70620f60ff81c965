/**
 * The job queue's write path for `add` and `addMany`. Each queue handle has one `Adder`.
 *
 * A new job gets a rank, which is the part of its key that sorts it: first by priority, then by
 * position. The position is a counter of the jobs that have entered the queue. The commit does not
 * require the position to be unchanged since it was read, so concurrent adds do not conflict.
 *
 * A call with `tx` writes its jobs into that transaction. Other calls are split into chunks that
 * fit into one commit, and concurrent calls share commits (group commit). Only one commit is in
 * flight at a time, which preserves the order of the calls.
 *
 * A job with an id is not added while another job has that id, unless that job has failed. The failed
 * job then gets a generated id in the same commit, or just before it if both jobs are large.
 */

import { isRaftError, RaftError, type Settled } from '../../base/errors.ts';
import { allSettled } from '../../base/runtime/promises.ts';
import { onAbort } from '../../base/time/on-abort.ts';
import {
  type AtomicResult,
  type Call,
  failureOf,
  type LateWrites,
  lateWritesOf,
  type StoreEntry,
  settledBy,
  type Transaction,
} from '../../for-features.ts';
import { newToken } from '../shared/ambient.ts';
import { checkSameStore } from '../shared/arguments.ts';
import { CommitCapacity, noReserve, renamed } from './changes.ts';
import { addWithin } from './edits.ts';
import { raiseHints, raiseHintsWithin } from './groups/hints.ts';
import type { Check, JobStore, StoredJob } from './job-store.ts';
import { candidatePathsOf, generatedId, RankSequence, successorPath } from './keys.ts';
import type { JobRecord, SizedBody } from './records.ts';
import type { AddResult } from './types/index.ts';
import { initialStateOf, JobWriter } from './writer.ts';

/** A job that is about to be added and has no rank yet. */
export interface NewJob extends SizedBody {
  readonly priority: number;
  readonly fields: Pick<JobRecord, 'id' | 'addedAt' | 'dueAt' | 'schedule'>;
  readonly isDelayed: boolean;
}

/** Jobs of one call that are committed together. A job with a user-supplied id is always alone. */
interface Chunk {
  readonly jobs: readonly NewJob[];
  readonly operations: number;
  readonly bytes: number;
}

/** A chunk of jobs that is waiting for its commit. */
interface PendingChunk extends Chunk {
  /**
   * The signal of the call. It is never passed to the store, because other calls share the commit.
   */
  readonly signal: AbortSignal | undefined;
  /**
   * How many position reads had started before the call was made. Those reads may miss jobs that
   * were added before the call, so these jobs must use a later one.
   */
  readonly staleReads: number;
  /** The failed job that the last attempt found under the chunk's id, and its `id/ID` key. */
  failed?: { readonly job: StoredJob | undefined; readonly pointer: Check } | undefined;
  readonly resolve: (results: AddResult[]) => void;
  readonly reject: (reason: unknown) => void;
}

/** Estimated overhead of a new job in addition to its data, both in a commit and in memory. */
const jobOverheadBytes = 400;

/** Estimated memory overhead of a waiting call, in addition to its jobs. */
const callOverheadBytes = 1_000;

export class Adder {
  /** The failed adds of jobs with a user-supplied id, which could still undo a later removal. */
  readonly late: LateWrites;
  readonly #jobStore: JobStore;
  readonly #ranks = new RankSequence(newToken());
  #waiting = new Set<PendingChunk>();
  /** The commit in flight, if any. */
  #committing: Promise<AtomicResult> | undefined;
  #waitingBytes = 0;
  #isSending = false;
  #lastRead: Promise<unknown> = Promise.resolve();
  #nextRead: Promise<number> | undefined;
  #startedReads = 0;
  /** The `staleReads` of the most recent call. */
  #lastStaleReads = 0;

  constructor(jobStore: JobStore) {
    this.late = lateWritesOf(jobStore.traits.client);
    this.#jobStore = jobStore;
  }

  /**
   * Adds jobs in order, and resolves to one result per job. A job may have a user-supplied id only
   * if it is the only job of the call. Rejects with `RAFT_OVERLOADED` if too many bytes are already
   * waiting for a commit. The method may throw instead of rejecting: it is not `async`, because the
   * extra promises would slow down every `add`.
   */
  add(jobs: readonly NewJob[], tx: Transaction | undefined, call: Call): Promise<AddResult[]> {
    if (tx) return this.#addWithin(tx, jobs, call);
    const id = jobs[0]?.fields.id;
    // The commit detects duplicates by the key `id/ID`, but a job with a generated id may not have
    // that key. An id that looks generated therefore needs an explicit lookup.
    const looksGenerated = id !== undefined && candidatePathsOf(id).length > 0;
    return looksGenerated ? this.#addUnlessFound(id, jobs, call) : this.#enqueue(jobs, call);
  }

  async #addUnlessFound(id: string, jobs: readonly NewJob[], call: Call): Promise<AddResult[]> {
    const found = await this.#jobStore.boundTo(call).find(id);
    if (found && found.state !== 'failed') return [{ id, added: false }];
    return await this.#enqueue(jobs, call);
  }

  /** Queues the jobs for the next commits. */
  #enqueue(jobs: readonly NewJob[], call: Call): Promise<AddResult[]> {
    call.signal?.throwIfAborted();
    const { waitingBytesMax } = this.#jobStore.limits;
    if (this.#waitingBytes > waitingBytesMax) throw overloaded(waitingBytesMax);
    if (jobs.length === 1) {
      const job = jobs[0] as NewJob;
      const chunk = { jobs, operations: keyCountOf(job), bytes: job.bytes + jobOverheadBytes };
      return call.track(this.#send(chunk, call.signal));
    }
    return joinResults(
      Array.from(this.#chunksOf(jobs), (chunk) => call.track(this.#send(chunk, call.signal))),
    );
  }

  /**
   * Assigns a rank to `job`, writes it, and returns its id. Within its priority, the job sorts
   * after all jobs that were added before `position` was read.
   *
   * `replaces` is the rank of a running job with the same id. If it is given, the new job is stored
   * as that job's successor, and stays blocked until that job finishes.
   */
  write(writer: JobWriter, job: NewJob, position: number, replaces?: string): string {
    const { body, fields, priority, isDelayed } = job;
    const rank = this.#ranks.next(priority, position, body.group);
    const id = fields.id ?? generatedId(rank, fields.dueAt);
    // A job with `keepMs` always stores its id, which gives it the key `id/ID`. That way
    // `queue.result` has a single key to watch.
    // Spreading the objects would be several times slower than `Object.assign`.
    const record = Object.assign({}, body, fields, body.keepMs ? { id } : undefined);
    if (replaces)
      writer.add(rank, { state: 'blocked', record: { ...record, replaces }, isSuccessor: true });
    else writer.add(rank, { state: isDelayed ? 'delayed' : initialStateOf(rank), record });
    return id;
  }

  /**
   * Reads the position for new jobs, sharing the read with other callers until it starts. Reads run
   * one at a time, so a later call never gets a lower position.
   */
  readPosition(): Promise<number> {
    this.#nextRead ??= this.#lastRead.then(() => {
      const read = this.#jobStore.counters.position();
      this.#startedReads += 1;
      this.#nextRead = undefined;
      this.#lastRead = read.catch(() => {});
      return read;
    });
    return this.#nextRead;
  }

  /**
   * Raises the priority hint, a stored upper bound on the priority of the jobs in groups
   * (`groups/hints.ts`), to cover these jobs. Must be called before the jobs are committed.
   */
  async raisePriorityHint(jobs: readonly NewJob[], tx?: Transaction): Promise<void> {
    const priority = jobs.filter(needsHint).reduce((top, job) => Math.max(top, job.priority), 0);
    if (tx) await raiseHintsWithin(tx, this.#jobStore, { priority });
    else await raiseHints(this.#jobStore, { priority }, noReserve);
  }

  /**
   * Adds jobs inside the user's transaction. The position is read outside the transaction, so that
   * two transactions that add jobs do not conflict.
   */
  async #addWithin(tx: Transaction, jobs: readonly NewJob[], call: Call): Promise<AddResult[]> {
    const { signal } = call;
    const id = jobs[0]?.fields.id;
    checkSameStore(this.#jobStore.traits, tx, 'openQueue');
    const position = await this.readPosition();
    if (jobs.some(needsHint)) await this.raisePriorityHint(jobs, tx);
    // After an abort, the caller has been told that nothing was added and may still commit its
    // transaction, so nothing may be written.
    signal?.throwIfAborted();
    const add = (writer: JobWriter): AddResult[] =>
      jobs.map((job) => ({ id: this.write(writer, job, position), added: true }));
    if (id !== undefined) {
      const added = await addWithin({ tx, signal }, this.#jobStore.boundTo(call), id, add);
      return [{ id, added }];
    }
    const writer = JobWriter.within(tx, this.#jobStore);
    const results = add(writer);
    writer.flush();
    return results;
  }

  *#chunksOf(jobs: readonly NewJob[]): Generator<Chunk> {
    for (let start = 0; start < jobs.length;) {
      const capacity = new CommitCapacity(this.#jobStore);
      let [end, operations, bytes] = [start, 0, 0];
      for (let job = jobs[end]; job !== undefined; job = jobs[++end]) {
        const keys = keyCountOf(job);
        if (!capacity.take(keys, job.bytes + jobOverheadBytes)) break;
        operations += keys;
        bytes += job.bytes + jobOverheadBytes;
      }
      yield { jobs: jobs.slice(start, end), operations, bytes };
      start = end;
    }
  }

  #send({ jobs, operations, bytes }: Chunk, signal: AbortSignal | undefined): Promise<AddResult[]> {
    this.#waitingBytes += bytes + callOverheadBytes;
    let listener: Disposable | undefined;
    const sent = new Promise<AddResult[]>((resolve, reject) => {
      const chunk = {
        jobs,
        operations,
        bytes,
        signal,
        staleReads: this.#startedReads,
        resolve,
        reject,
      };
      this.#waiting.add(chunk);
      this.#lastStaleReads = chunk.staleReads;
      listener = signal && onAbort(signal, () => this.#abortChunk(chunk, signal.reason));
      if (!this.#isSending) void this.#sendAll();
    });
    return signal ? sent.finally(() => listener?.[Symbol.dispose]()) : sent;
  }

  /**
   * Rejects the chunk of an aborted call. If the chunk is still waiting, it is never sent.
   * Otherwise its commit continues, still ahead of later chunks, and the outcome is `unknown`.
   */
  #abortChunk(chunk: PendingChunk, reason: unknown): void {
    const commit = this.#committing;
    if (this.#dequeue(chunk) || commit === undefined) {
      chunk.reject(failureOf(reason, 'rejected'));
      return;
    }
    const settle = (): Promise<Settled> => settledBy(commit);
    if (hasUserId(chunk)) this.late.addSettle(settle);
    chunk.reject(failureOf(reason, 'unknown', settle));
  }

  /** Removes a chunk from the waiting set, and returns whether it was there. */
  #dequeue(chunk: PendingChunk): boolean {
    const wasWaiting = this.#waiting.delete(chunk);
    if (wasWaiting) this.#waitingBytes -= chunk.bytes + callOverheadBytes;
    return wasWaiting;
  }

  /**
   * Commits the waiting chunks until none is left. Sending one commit at a time preserves the order
   * of the calls on both the embedded store and etcd.
   */
  async #sendAll(): Promise<void> {
    this.#isSending = true;
    while (this.#waiting.size > 0) {
      let calls: PendingChunk[] = [];
      try {
        let read = this.#startedReads + 1;
        let position = await this.readPosition();
        // More calls arrived during the read. A second read is cheaper than a separate commit for
        // them.
        if (this.#lastStaleReads >= read) {
          read = this.#startedReads + 1;
          position = await this.readPosition();
        }
        calls = this.#takeCalls(read);
        // All jobs of a chunk have the same options.
        const firstJobs = calls.map(({ jobs }) => jobs[0] as NewJob);
        if (firstJobs.some(needsHint)) await this.raisePriorityHint(firstJobs);
        while (calls.length > 0) calls = await this.#commit(calls, position);
      } catch (error) {
        if (calls.some(hasUserId)) this.late.add(error);
        for (const { reject } of calls) reject(error);
        // Reject the waiting calls too. Each of them would either run into the same timeout, or
        // overtake a write that may still be applied.
        const rejection = failureOf(error, 'rejected');
        for (const { reject } of this.#waiting) reject(rejection);
        this.#waiting.clear();
        this.#waitingBytes = 0;
      }
      this.#committing = undefined;
    }
    this.#isSending = false;
  }

  /**
   * Dequeues as many chunks as fit into one commit, from the calls that were made before position
   * read number `read` started.
   */
  #takeCalls(read: number): PendingChunk[] {
    const capacity = new CommitCapacity(this.#jobStore);
    const calls: PendingChunk[] = [];
    for (const chunk of this.#waiting) {
      if (chunk.staleReads >= read || !capacity.take(...this.#sizeOf(chunk))) break;
      this.#dequeue(chunk);
      calls.push(chunk);
    }
    return calls;
  }

  /**
   * Commits the chunks and resolves their calls. If an id is already in use, the whole commit
   * fails: that call resolves with `added: false`, and the other chunks are returned to be sent
   * again. If a failed job must be renamed, they may no longer fit together, so they wait again.
   */
  async #commit(chunks: readonly PendingChunk[], position: number): Promise<PendingChunk[]> {
    const calls = chunks.filter(({ signal }) => !signal?.aborted);
    if (calls.length === 0) return [];
    const { store, prefix } = this.#jobStore;
    const write = store.atomic();
    const writer = new JobWriter(this.#jobStore, write);
    const ids = new Set<string>();
    const failedJobs: Check[] = [];
    const results = calls.map(({ jobs, failed }) => {
      const id = jobs[0]?.fields.id;
      if (id !== undefined && ids.has(id)) return [{ id, added: false }];
      if (id !== undefined) {
        ids.add(id);
        write.check(failed?.pointer ?? { key: `${prefix}id/${id}` });
        write.check({ key: prefix + successorPath + id });
      }
      if (failed?.job) {
        failedJobs.push(failed.job);
        writer.rename(failed.job);
      }
      return jobs.map((job) => ({ id: this.write(writer, job, position), added: true }));
    });
    for (const job of failedJobs) write.check(job);
    writer.flush();
    this.#committing = write.commit();
    const { succeeded, entries = [] } = await this.#committing;
    if (succeeded) {
      for (const [at, { resolve }] of calls.entries()) resolve(results[at] as AddResult[]);
      return [];
    }
    // A failed commit returns the current entry of each checked key, and each id has two checks.
    const found = new Map([...ids].map((id, at) => [id, entries.slice(2 * at, 2 * at + 2)]));
    const isDone = await Promise.all(calls.map((chunk) => this.#settleIfTaken(chunk, found)));
    const rest = calls.filter((_, at) => !isDone[at]);
    if (!rest.some(({ failed }) => failed)) return rest;
    this.#putBack(rest);
    return [];
  }

  /** Makes chunks wait again, ahead of all others. */
  #putBack(chunks: readonly PendingChunk[]): void {
    this.#waiting = new Set([...chunks, ...this.#waiting]);
    for (const { bytes } of chunks) this.#waitingBytes += bytes + callOverheadBytes;
  }

  /** Returns the operations and bytes of a chunk, including those that rename its failed job. */
  #sizeOf({ operations, bytes, failed }: PendingChunk): [operations: number, bytes: number] {
    if (!failed?.job) return [operations, bytes];
    const more = this.#jobStore.records.sizeOf(failed.job.record) + jobOverheadBytes;
    return [operations + 2, bytes + more];
  }

  /**
   * Resolves a chunk with `added: false` if its id is in use, and returns whether it did. `found`
   * has the entries of `id/ID` and `meta/next/ID` for each id.
   */
  async #settleIfTaken(
    chunk: PendingChunk,
    found: ReadonlyMap<string, readonly (StoreEntry | undefined)[]>,
  ): Promise<boolean> {
    const id = chunk.jobs[0]?.fields.id;
    if (id === undefined) return false;
    const [pointer, successor] = found.get(id) ?? [];
    const path = pointer && !successor && this.#jobStore.failedPathIn(pointer.value);
    const job = path ? await this.#jobStore.at(path) : undefined;
    chunk.failed = path ? { job: job && renamed(this.#jobStore, job), pointer } : undefined;
    if (this.#sizeOf(chunk)[1] > this.#jobStore.records.bytesMax) await this.#renameFirst(chunk);
    if (path || !(pointer ?? successor)) return false;
    chunk.resolve([{ id, added: false }]);
    return true;
  }

  /** Renames a chunk's failed job in its own commit, because the two may not fit into one. */
  async #renameFirst(chunk: PendingChunk): Promise<void> {
    if (!chunk.failed?.job) return;
    const { job, pointer } = chunk.failed;
    chunk.failed = undefined;
    const write = this.#jobStore.store.atomic().check(pointer).check(job).delete(pointer.key);
    const writer = new JobWriter(this.#jobStore, write);
    writer.rename(job);
    writer.flush();
    await write.commit().catch((error: unknown) => {
      throw failureOf(error, 'rejected');
    });
  }
}

function hasUserId({ jobs }: Chunk): boolean {
  return jobs[0]?.fields.id !== undefined;
}

/** How many keys a new job has: its own, and `id/ID` if it stores its id. */
function keyCountOf({ fields, body }: NewJob): number {
  return fields.id === undefined && !body.keepMs ? 1 : 2;
}

/** Whether the priority hint may have to be raised for this job. */
function needsHint({ body, priority }: NewJob): boolean {
  return priority > 0 && body.group !== undefined;
}

function overloaded(waitingBytesMax: number): RaftError {
  const message =
    `Cannot add more jobs: over ${waitingBytesMax} bytes of jobs are waiting to be added ` +
    'to the queue. Await earlier add() or addMany() calls before adding more.';
  return new RaftError('RAFT_OVERLOADED', message, { details: { outcome: 'rejected' } });
}

/** Concatenates the results of a call's chunks. If one chunk fails, so do all later ones. */
async function joinResults(sent: readonly Promise<AddResult[]>[]): Promise<AddResult[]> {
  const chunks = await allSettled(sent);
  const results = chunks.flatMap((chunk) => (chunk.status === 'fulfilled' ? chunk.value : []));
  const failure = chunks.find((chunk) => chunk.status === 'rejected');
  if (failure) throw withAddedCount(failure.reason, results.length);
  return results;
}

/**
 * Attaches `addedCount` to the error of a call with several chunks. Once a chunk is committed,
 * retrying the call would add its jobs twice, so the outcome becomes `unknown` instead of
 * `rejected`.
 */
function withAddedCount(error: unknown, addedCount: number): unknown {
  if (!isRaftError(error)) return error;
  const { code, message, details } = error;
  if (addedCount === 0) {
    const settle = (): ReturnType<RaftError['settle']> => error.settle();
    return new RaftError(code, message, { details: { ...details, addedCount }, settle });
  }
  const added = addedCount === 1 ? 'the first job' : `the first ${addedCount} jobs`;
  return new RaftError(code, `addMany() failed after adding ${added}. ${message}`, {
    cause: error,
    details: { ...details, outcome: 'unknown', addedCount },
  });
}
