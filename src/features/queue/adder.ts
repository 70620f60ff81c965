/** Adds jobs: within a transaction, or in commits that the calls of one moment share. */

import type { BalsaTransaction } from '../../api/balsa-store.js';
import type { Call } from '../../api/bounds/bounded-call.js';
import type { AtomicResult } from '../../api/store.js';
import { failureOf, settledBy } from '../../api/write-outcome.js';
import { isRaftError, RaftError } from '../../base/errors.js';
import { allSettled } from '../../base/runtime/promises.js';
import { onAbort } from '../../base/time/on-abort.js';
import { newToken } from '../shared/ambient.js';
import { checkOwn } from '../shared/arguments.js';
import { CommitCapacity, noReserve } from './changes.js';
import { addWithin } from './edits.js';
import { raiseHints, raiseHintsWithin } from './groups/hints.js';
import type { JobStore, WorkerRecord } from './job-store.js';
import { generatedId, nextPath, pathsOf, rankOf, suffixOf } from './keys.js';
import type { JobRecord, SizedBody } from './records.js';
import { ignoredBy, isOld } from './rules.js';
import type { AddResult } from './types.js';
import { JobWriter, lineOf } from './writer.js';

/** A job that has no rank yet. */
export interface NewJob extends SizedBody {
  readonly priority: number;
  readonly fields: Pick<JobRecord, 'id' | 'addedAt' | 'dueAt' | 'schedule'>;
  readonly isDelayed: boolean;
}

/** Jobs that commit together. One with an id of the user is alone in its part. */
interface Part {
  readonly jobs: readonly NewJob[];
  readonly operations: number;
  readonly bytes: number;
}

/** A part that waits for its commit. */
interface Pending extends Part {
  /** Of its call. It never reaches the store, because other calls share the commit. */
  readonly signal: AbortSignal | undefined;
  /** The reads of the position that had begun before its call. They may miss earlier jobs. */
  readonly staleReads: number;
  readonly resolve: (results: AddResult[]) => void;
  readonly reject: (reason: unknown) => void;
}

/** What is read before jobs are written. */
interface Sight {
  readonly position: number;
  readonly oldWorker?: WorkerRecord | undefined;
}

/** What a new job takes beside its data: in a commit, and in the memory of a call that waits. */
const jobBytes = 400;

/** What a call that waits takes beside its jobs. */
const callBytes = 1_000;

export class Adder {
  readonly #jobStore: JobStore;
  readonly #token = newToken();
  #serial = 0;
  readonly #waiting = new Set<Pending>();
  /** The commit that is under way. */
  #committing: Promise<AtomicResult> | undefined;
  #waitingBytes = 0;
  #isSending = false;
  #lastRead: Promise<unknown> = Promise.resolve();
  #nextRead: Promise<Sight> | undefined;
  #begunReads = 0;
  /** `staleReads` of the newest call. */
  #lastStaleReads = 0;
  /** The handle has added a job with a rule that a worker of 0.4.0 would ignore. */
  #hasRules = false;
  #lastGroup = { group: '', suffix: '' };

  constructor(jobStore: JobStore) {
    this.#jobStore = jobStore;
  }

  /** Only a single job may have an id. */
  async add(
    jobs: readonly NewJob[],
    tx: BalsaTransaction | undefined,
    call: Call,
  ): Promise<AddResult[]> {
    const id = jobs[0]?.fields.id;
    const rule = jobs[0] && ruleOf(jobs[0]);
    if (tx) return await this.#addWithin(tx, jobs, call);
    // A job with a generated id may have no key `id/ID`.
    if (id !== undefined && pathsOf(id).length > 0) {
      if (await this.#jobStore.boundTo(call).find(id)) return [{ id, added: false }];
    }
    if (rule) this.#hasRules = true;
    call.signal?.throwIfAborted();
    const { waitingBytesMax } = this.#jobStore.limits;
    if (this.#waitingBytes > waitingBytesMax) throw overloaded(waitingBytesMax);
    const parts = Array.from(this.#partsOf(jobs), (part) =>
      call.track(this.#send(part, call.signal)),
    );
    // Without an `await`, a burst of calls keeps no frames alive.
    return jobs.length === 1 ? (parts[0] as Promise<AddResult[]>) : joined(parts);
  }

  /** Writes a job behind all that were added before `position` was read. Returns its id. */
  write(writer: JobWriter, job: NewJob, position: number, replaces?: string): string {
    const { body, fields, priority, isDelayed } = job;
    const rank =
      rankOf(priority, position, this.#serial++, this.#token) + this.#suffixOf(body.group);
    const id = fields.id ?? generatedId(rank, fields.dueAt);
    // With the key `id/ID`, `result` has one key to watch.
    const record = body.keepMs ? { ...body, ...fields, id } : { ...body, ...fields };
    if (replaces)
      writer.add(rank, { state: 'blocked', record: { ...record, replaces }, isSuccessor: true });
    else writer.add(rank, { state: isDelayed ? 'delayed' : lineOf(rank), record });
    return id;
  }

  /** Throws if a living worker would ignore the `rule`. */
  async positionFor(rule: string | undefined): Promise<number> {
    if (rule) this.#hasRules = true;
    const { position, oldWorker } = await this.#look();
    if (rule && oldWorker) throw ignoredBy(this.#jobStore, oldWorker, rule);
    return position;
  }

  /** Call it before the commit of these jobs. */
  async hint(jobs: readonly NewJob[], tx?: BalsaTransaction): Promise<void> {
    const ofGroups = jobs.filter(({ body }) => body.group !== undefined);
    const priority = ofGroups.reduce((top, job) => Math.max(top, job.priority), 0);
    if (tx) await raiseHintsWithin(tx, this.#jobStore, { priority });
    else await raiseHints(this.#jobStore, { priority }, noReserve);
  }

  #suffixOf(group: string | undefined): string {
    if (group === undefined) return '';
    if (group !== this.#lastGroup.group) this.#lastGroup = { group, suffix: suffixOf(group) };
    return this.#lastGroup.suffix;
  }

  /** The position is read outside of the transaction, so two that add jobs do not conflict. */
  async #addWithin(
    tx: BalsaTransaction,
    jobs: readonly NewJob[],
    call: Call,
  ): Promise<AddResult[]> {
    const { signal } = call;
    const id = jobs[0]?.fields.id;
    checkOwn(this.#jobStore.traits, tx, 'openQueue');
    const position = await this.positionFor(jobs[0] && ruleOf(jobs[0]));
    if (this.#hasRules) await this.hint(jobs, tx);
    // The caller has heard that nothing was added, and may go on with its transaction.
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

  /** One read at a time, so later calls never get a lower position. */
  #look(): Promise<Sight> {
    this.#nextRead ??= this.#lastRead.then(() => {
      const read = this.#read();
      this.#begunReads += 1;
      this.#nextRead = undefined;
      this.#lastRead = read.catch(() => {});
      return read;
    });
    return this.#nextRead;
  }

  async #read(): Promise<Sight> {
    const reading = this.#jobStore.counters.position();
    if (!this.#hasRules) return { position: await reading };
    const [position, workers] = await Promise.all([reading, this.#jobStore.workers()]);
    return { position, oldWorker: workers.find(isOld) };
  }

  *#partsOf(jobs: readonly NewJob[]): Generator<Part> {
    for (let start = 0; start < jobs.length; ) {
      const capacity = new CommitCapacity(this.#jobStore);
      let [end, operations, bytes] = [start, 0, 0];
      for (let job = jobs[end]; job !== undefined; job = jobs[++end]) {
        const keys = job.fields.id === undefined && !job.body.keepMs ? 1 : 2;
        if (!capacity.take(keys, job.bytes + jobBytes)) break;
        operations += keys;
        bytes += job.bytes + jobBytes;
      }
      yield { jobs: jobs.slice(start, end), operations, bytes };
      start = end;
    }
  }

  #send({ jobs, operations, bytes }: Part, signal: AbortSignal | undefined): Promise<AddResult[]> {
    this.#waitingBytes += bytes + callBytes;
    let listener: Disposable | undefined;
    const sent = new Promise<AddResult[]>((resolve, reject) => {
      const part = {
        jobs,
        operations,
        bytes,
        signal,
        staleReads: this.#begunReads,
        resolve,
        reject,
      };
      this.#waiting.add(part);
      this.#lastStaleReads = part.staleReads;
      listener = signal && onAbort(signal, () => this.#giveUp(part, signal.reason));
      if (!this.#isSending) void this.#sendAll();
    });
    return signal ? sent.finally(() => listener?.[Symbol.dispose]()) : sent;
  }

  /** A part that waits is never sent. The commit of any other goes on, and stays ahead of the rest. */
  #giveUp(part: Pending, reason: unknown): void {
    const commit = this.#committing;
    if (this.#leave(part) || commit === undefined) part.reject(failureOf(reason, 'rejected'));
    else part.reject(failureOf(reason, 'unknown', () => settledBy(commit)));
  }

  /** Returns whether the part was waiting. */
  #leave(part: Pending): boolean {
    const wasWaiting = this.#waiting.delete(part);
    if (wasWaiting) this.#waitingBytes -= part.bytes + callBytes;
    return wasWaiting;
  }

  /** One commit at a time keeps the order of the calls on every engine. */
  async #sendAll(): Promise<void> {
    this.#isSending = true;
    while (this.#waiting.size > 0) {
      let calls: Pending[] = [];
      try {
        let read = this.#begunReads + 1;
        let sight = await this.#look();
        // Calls have come meanwhile. A second read costs less than a commit of their own.
        if (this.#lastStaleReads >= read) {
          read = this.#begunReads + 1;
          sight = await this.#look();
        }
        calls = this.#takeCalls(read, sight);
        if (this.#hasRules) await this.hint(calls.flatMap(({ jobs }) => jobs.slice(0, 1)));
        while (calls.length > 0) calls = await this.#commit(calls, sight.position);
      } catch (error) {
        for (const { reject } of calls) reject(error);
        // Each would wait for the same timeout, or overtake a write that may still be done.
        const refusal = failureOf(error, 'rejected');
        for (const { reject } of this.#waiting) reject(refusal);
        this.#waiting.clear();
        this.#waitingBytes = 0;
      }
      this.#committing = undefined;
    }
    this.#isSending = false;
  }

  /** As many as fit into a commit, of those that came before this read of the position. */
  #takeCalls(read: number, { oldWorker }: Sight): Pending[] {
    const capacity = new CommitCapacity(this.#jobStore);
    const calls: Pending[] = [];
    for (const part of this.#waiting) {
      if (part.staleReads >= read || !capacity.take(part.operations, part.bytes)) break;
      this.#leave(part);
      const rule = oldWorker && ruleOf(part.jobs[0] as NewJob);
      if (rule) part.reject(ignoredBy(this.#jobStore, oldWorker, rule));
      else calls.push(part);
    }
    return calls;
  }

  /** Resolves to the calls that have to be sent again, because the id of another one was taken. */
  async #commit(parts: readonly Pending[], position: number): Promise<Pending[]> {
    const calls = parts.filter(({ signal }) => !signal?.aborted);
    if (calls.length === 0) return [];
    const { store, prefix } = this.#jobStore;
    const write = store.atomic();
    const writer = new JobWriter(this.#jobStore, write);
    const ids = new Set<string>();
    const results = calls.map(({ jobs }) => {
      const id = jobs[0]?.fields.id;
      if (id !== undefined && ids.has(id)) return [{ id, added: false }];
      if (id !== undefined) {
        ids.add(id);
        write.check({ key: `${prefix}id/${id}` }).check({ key: prefix + nextPath + id });
      }
      return jobs.map((job) => ({ id: this.write(writer, job, position), added: true }));
    });
    writer.flush();
    this.#committing = write.commit();
    const { succeeded, entries = [] } = await this.#committing;
    const taken = new Set([...ids].filter((_, at) => entries[2 * at] ?? entries[2 * at + 1]));
    return calls.filter(({ jobs, resolve }, at) => {
      const id = jobs[0]?.fields.id;
      if (succeeded) resolve(results[at] as AddResult[]);
      else if (id !== undefined && taken.has(id)) resolve([{ id, added: false }]);
      else return true;
      return false;
    });
  }
}

/** The option of a job that a worker of 0.4.0 would ignore. */
export function ruleOf({ body }: Pick<NewJob, 'body'>): string | undefined {
  if (body.group !== undefined) return 'group';
  return body.keepMs ? 'keepMs' : undefined;
}

function overloaded(waitingBytesMax: number): RaftError {
  const message = `more than ${waitingBytesMax} bytes of jobs wait to be added; await some first`;
  return new RaftError('RAFT_OVERLOADED', message, { details: { outcome: 'rejected' } });
}

/** If one part fails, so do all behind it. */
async function joined(sent: readonly Promise<AddResult[]>[]): Promise<AddResult[]> {
  const parts = await allSettled(sent);
  const results = parts.flatMap((part) => (part.status === 'fulfilled' ? part.value : []));
  const failure = parts.find((part) => part.status === 'rejected');
  if (failure) throw withCount(failure.reason, results.length);
  return results;
}

/** After the first part, the same call would add jobs twice. So it is not `rejected`. */
function withCount(error: unknown, addedCount: number): unknown {
  if (!isRaftError(error)) return error;
  const { code, message, details } = error;
  if (addedCount === 0) {
    const settle = (): ReturnType<RaftError['settle']> => error.settle();
    return new RaftError(code, message, { details: { ...details, addedCount }, settle });
  }
  return new RaftError(code, `the first ${addedCount} jobs were added, but then: ${message}`, {
    cause: error,
    details: { ...details, outcome: 'unknown', addedCount },
  });
}
