/** Adds jobs: within a transaction, or in commits that the calls of one moment share. */

import type { BalsaTransaction } from '../api/balsa-store.js';
import type { Call } from '../api/bounds/bounded-call.js';
import type { AtomicResult } from '../api/store.js';
import { infoOf, toldBy } from '../api/write-limits.js';
import { failureOf, settledBy } from '../api/write-outcome.js';
import { isRaftError, RaftError } from '../errors.js';
import { invalidOption } from '../options/options.js';
import { onAbort } from '../time/on-abort.js';
import { newToken } from './ambient.js';
import { JobWriter, Room } from './changes.js';
import { generatedId, pathsOf, rankOf } from './keys.js';
import type { Ledger } from './ledger.js';
import type { JobRecord, SizedBody } from './records.js';
import type { AddResult } from './types.js';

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

/** What a new job takes beside its data: in a commit, and in the memory of a call that waits. */
const jobBytes = 400;

/** What a call that waits takes beside its jobs. */
const callBytes = 1_000;

export class Adder {
  readonly #ledger: Ledger;
  readonly #token = newToken();
  #serial = 0;
  readonly #waiting = new Set<Pending>();
  /** The commit that is under way. */
  #committing: Promise<AtomicResult> | undefined;
  #waitingBytes = 0;
  #isSending = false;
  #lastRead: Promise<unknown> = Promise.resolve();
  #nextRead: Promise<number> | undefined;
  #begunReads = 0;
  /** `staleReads` of the newest call. */
  #lastStaleReads = 0;

  constructor(ledger: Ledger) {
    this.#ledger = ledger;
  }

  /** Only a single job may have an id. */
  async add(
    jobs: readonly NewJob[],
    tx: BalsaTransaction | undefined,
    call: Call,
  ): Promise<AddResult[]> {
    const id = jobs[0]?.fields.id;
    if (tx) this.#checkOwn(tx);
    // A job with a generated id may have no key `id/ID`.
    const found =
      id !== undefined && pathsOf(id).length > 0
        ? await this.#ledger.boundTo(call).find(id)
        : undefined;
    // Within its own `finish`, it is gone.
    if (found && found.record.id === undefined) {
      const isGone = tx && (await tx.get(found.key)) === undefined && found.state === 'active';
      if (!isGone) return [{ id: found.id, added: false }];
    }
    if (tx) return await this.#addWithin(tx, jobs, call.signal);
    call.signal?.throwIfAborted();
    const { waitingBytesMax } = this.#ledger.limits;
    if (this.#waitingBytes > waitingBytesMax) throw overloaded(waitingBytesMax);
    const parts = Array.from(this.#partsOf(jobs), (part) =>
      call.track(this.#send(part, call.signal)),
    );
    // Without an `await`, a burst of calls keeps no frames alive.
    return jobs.length === 1 ? (parts[0] as Promise<AddResult[]>) : joined(parts);
  }

  /** The job would go to the store of the transaction, where no worker looks for it. */
  #checkOwn(tx: BalsaTransaction): void {
    const [own, other] = [infoOf(this.#ledger.store), toldBy(tx)];
    if (!own || !other || own.client === other.client) return;
    const expected = 'a transaction of the store that was given to openQueue';
    throw invalidOption('tx', 'belongs to another store', expected);
  }

  /** Writes a job behind all that were added before `position` was read. Returns its id. */
  write(writer: JobWriter, job: NewJob, position: number): string {
    const { body, fields, priority, isDelayed } = job;
    const rank = rankOf(priority, position, this.#serial++, this.#token);
    const state = isDelayed ? 'delayed' : 'waiting';
    writer.add(rank, { state, record: { ...body, ...fields } });
    return fields.id ?? generatedId(rank, fields.dueAt);
  }

  /** The position is read outside of the transaction, so two that add jobs do not conflict. */
  async #addWithin(
    tx: BalsaTransaction,
    jobs: readonly NewJob[],
    signal: AbortSignal | undefined,
  ): Promise<AddResult[]> {
    const id = jobs[0]?.fields.id;
    const position = await this.#position();
    // The caller has heard that nothing was added, and may go on with its transaction.
    signal?.throwIfAborted();
    if (id !== undefined) {
      const key = `${this.#ledger.prefix}id/${id}`;
      const exists = (await tx.get(key)) !== undefined;
      signal?.throwIfAborted();
      // Another call in the same transaction may have taken the id during that read.
      const taken = takenIn.get(tx) ?? new Set();
      if (exists || taken.has(key)) return [{ id, added: false }];
      takenIn.set(tx, taken.add(key));
    }
    const writer = new JobWriter(this.#ledger, tx);
    const results = jobs.map((job) => ({ id: this.write(writer, job, position), added: true }));
    writer.count();
    return results;
  }

  /** One read at a time, so later calls never get a lower position. */
  #position(): Promise<number> {
    this.#nextRead ??= this.#lastRead.then(() => {
      const read = this.#ledger.position();
      this.#begunReads += 1;
      this.#nextRead = undefined;
      this.#lastRead = read.catch(() => {});
      return read;
    });
    return this.#nextRead;
  }

  *#partsOf(jobs: readonly NewJob[]): Generator<Part> {
    for (let start = 0; start < jobs.length; ) {
      const room = new Room(this.#ledger);
      let [end, operations, bytes] = [start, 0, 0];
      for (let job = jobs[end]; job !== undefined; job = jobs[++end]) {
        const keys = job.fields.id === undefined ? 1 : 2;
        if (!room.take(keys, job.bytes + jobBytes)) break;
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
        let position = await this.#position();
        // Calls have come meanwhile. A second read costs less than a commit of their own.
        if (this.#lastStaleReads >= read) {
          read = this.#begunReads + 1;
          position = await this.#position();
        }
        calls = this.#takeCalls(read);
        while (calls.length > 0) calls = await this.#commit(calls, position);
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
  #takeCalls(read: number): Pending[] {
    const room = new Room(this.#ledger);
    const calls: Pending[] = [];
    for (const part of this.#waiting) {
      if (part.staleReads >= read || !room.take(part.operations, part.bytes)) break;
      this.#leave(part);
      calls.push(part);
    }
    return calls;
  }

  /** Resolves to the calls that have to be sent again, because the id of another one was taken. */
  async #commit(parts: readonly Pending[], position: number): Promise<Pending[]> {
    const calls = parts.filter(({ signal }) => !signal?.aborted);
    if (calls.length === 0) return [];
    const { store, prefix } = this.#ledger;
    const write = store.atomic();
    const writer = new JobWriter(this.#ledger, write);
    const ids = new Set<string>();
    const results = calls.map(({ jobs }) => {
      const id = jobs[0]?.fields.id;
      if (id !== undefined && ids.has(id)) return [{ id, added: false }];
      if (id !== undefined) {
        ids.add(id);
        write.check({ key: `${prefix}id/${id}` });
      }
      return jobs.map((job) => ({ id: this.write(writer, job, position), added: true }));
    });
    writer.count();
    this.#committing = write.commit();
    const { succeeded, entries = [] } = await this.#committing;
    const taken = new Set([...ids].filter((_, at) => entries[at] !== undefined));
    return calls.filter(({ jobs, resolve }, at) => {
      const id = jobs[0]?.fields.id;
      if (succeeded) resolve(results[at] as AddResult[]);
      else if (id !== undefined && taken.has(id)) resolve([{ id, added: false }]);
      else return true;
      return false;
    });
  }
}

/** The keys of the ids that the jobs of a run of a transaction have got. */
const takenIn = new WeakMap<BalsaTransaction, Set<string>>();

function overloaded(waitingBytesMax: number): RaftError {
  const message = `more than ${waitingBytesMax} bytes of jobs wait to be added; await some first`;
  return new RaftError('RAFT_OVERLOADED', message, { details: { outcome: 'rejected' } });
}

/** If one part fails, so do all behind it. */
async function joined(sent: readonly Promise<AddResult[]>[]): Promise<AddResult[]> {
  const parts = await Promise.allSettled(sent);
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
