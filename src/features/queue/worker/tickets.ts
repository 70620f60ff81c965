/**
 * Claims on etcd, which cannot choose keys for a commit. If all workers read the first waiting jobs,
 * one would win, and the others would repeat. So etcd's log shares the jobs out.
 *
 * A worker writes a _ticket_ with the number of jobs that it wants. No other worker writes that key.
 * At the revision of that write, it reads which jobs the earlier tickets get, and claims those
 * behind them. The claim deletes the ticket.
 *
 *     tickets by revision:   a wants 2    b wants 1    this worker wants 2
 *     waiting jobs:          1  2         3            4  5                  6  7 …
 *
 * A claim still checks each of its jobs. So a wrong guess costs a commit, and never doubles a job.
 */
import type { StoreEntry } from '../../../api/store.js';
import { isRaftError } from '../../../base/errors.js';
import { assert } from '../../../raft/assert.js';
import { type Batch, reserve } from '../changes.js';
import type { Check, JobStore } from '../job-store.js';
import type { Presence } from './presence.js';

interface Ticket extends Check {
  readonly count: number;
}

type State =
  | { readonly kind: 'none' }
  /** Its key may exist, and is of no use. */
  | { readonly kind: 'void' }
  /** The jobs are read at `readAt`. After a wrong guess, that is later than the ticket. */
  | { readonly kind: 'drawn'; readonly ticket: Ticket; readonly readAt: number };

/** The jobs that a commit claims, with their new keys. */
export interface Share {
  readonly entries: readonly StoreEntry[];
  /** `promised`: jobs are left, but all of them are for other tickets. */
  readonly rest: 'none' | 'promised' | 'more';
}

const ticketPath = 'ticket/';
const prefix = 'waiting/';

/** A ticket that was read so often belongs to a worker that has stalled. It gets no jobs. */
const staleReads = 4;

/** etcd counts all keys of a range for each read. So reads end at a key some way behind the head. */
const range = { keys: 1_000, reads: 32 } as const;

export class Tickets {
  readonly #jobStore: JobStore;
  readonly #presence: Presence;
  readonly #key: string;
  #state: State = { kind: 'none' };
  /** How often each ticket of the last read was seen, by its revision. */
  #reads = new Map<number, number>();
  #range: { end?: string | undefined; readsLeft: number } = { readsLeft: 0 };
  /** So many jobs like the last ones fit into a commit. */
  #fitting = Infinity;

  constructor(jobStore: JobStore, presence: Presence) {
    this.#jobStore = jobStore;
    this.#presence = presence;
    this.#key = jobStore.prefix + ticketPath + presence.name;
  }

  /** Whether the next commit has a ticket to delete. */
  get isHeld(): boolean {
    return this.#state.kind !== 'none';
  }

  /** How many jobs the other workers are about to claim. */
  async promised(): Promise<number> {
    return sumOf(await this.#others(this.#jobStore));
  }

  /** Adds the claim of up to `limit` jobs to a batch. `to` replaces the prefix of their keys. */
  async claim({ write }: Batch, limit: number, to: string): Promise<Share> {
    if (this.#state.kind !== 'drawn') await this.#draw(Math.min(limit, this.#fitting));
    const { entries, rest } = await this.#share(limit).catch((error: unknown): Share => {
      if (!isRaftError(error, 'RAFT_COMPACTED')) throw error;
      return { entries: [], rest: 'more' };
    });
    const claimed = entries.map((entry) => {
      const key = to + this.#jobStore.pathOf(entry.key).slice(prefix.length);
      write.check(entry).delete(entry.key).set(key, entry.value);
      return { ...entry, key };
    });
    return { entries: claimed, rest };
  }

  /** Lets the commit of a batch delete the ticket. */
  handIn({ write }: Batch): void {
    if (this.isHeld) write.delete(this.#key);
  }

  becomeNone(): void {
    this.#state = { kind: 'none' };
  }

  becomeVoid(): void {
    if (this.isHeld) this.#state = { kind: 'void' };
  }

  /** A job was gone. The ticket keeps its place, so it soon is the first, and guesses nothing. */
  readAgainAt(readAt: number): void {
    assert(this.#state.kind === 'drawn', 'only a claim with a ticket checks waiting jobs');
    this.#state = { ...this.#state, readAt };
  }

  async #draw(count: number): Promise<void> {
    const { store, records } = this.#jobStore;
    const [key, { leaseId }] = [this.#key, this.#presence];
    this.#state = { kind: 'void' };
    const write = store.atomic().set(key, records.toValue(count), { leaseId });
    const { revision } = await write.commit(reserve);
    this.#state = { kind: 'drawn', ticket: { key, revision, count }, readAt: revision };
  }

  async #share(limit: number): Promise<Share> {
    assert(this.#state.kind === 'drawn', 'a share belongs to a ticket');
    const { ticket, readAt } = this.#state;
    const view = this.#jobStore.asOf(readAt);
    const earlier = (await this.#others(view)).filter((one) => one.revision < ticket.revision);
    const head = await this.#head(view, sumOf(earlier) + ticket.count + 1);
    const free = earlier.reduce(withoutShare, head);
    const entries = this.#thatFit(free.slice(0, Math.min(limit, ticket.count)));
    // After a wrong guess, the read is older than the events that this claim answers.
    if (free.length > entries.length || readAt > ticket.revision) return { entries, rest: 'more' };
    return { entries, rest: head.length > free.length ? 'promised' : 'none' };
  }

  /** In the order of the log. */
  async #others(view: JobStore): Promise<Ticket[]> {
    const tickets: Ticket[] = [];
    const reads = new Map<number, number>();
    for await (const { key, revision, value } of view.entries({ prefix: ticketPath })) {
      const before = this.#reads.get(revision) ?? 0;
      reads.set(revision, before + 1);
      if (key === this.#key || before >= staleReads) continue;
      tickets.push({ key, revision, count: view.records.fromValue<number>(value) });
    }
    this.#reads = reads;
    return tickets.sort((a, b) => a.revision - b.revision);
  }

  async #head(view: JobStore, limit: number): Promise<StoreEntry[]> {
    const { end } = this.#range;
    const entries: StoreEntry[] = [];
    for await (const one of view.entries({ prefix, limit, ...(end && { lt: end }) }))
      entries.push(one);
    if (entries.length < limit) {
      if (end === undefined) return entries;
      this.#range = { readsLeft: 0 };
      return await this.#head(view, limit);
    }
    if (end === undefined && this.#range.readsLeft-- <= 0) {
      const keys = range.keys + 4 * limit;
      const paths = await view.paths({ prefix, limit: keys });
      this.#range = { end: paths[keys - 1], readsLeft: range.reads };
    }
    return entries;
  }

  /** The first always fits. */
  #thatFit(entries: readonly StoreEntry[]): StoreEntry[] {
    const { records, limits } = this.#jobStore;
    const capacity = Math.min(limits.commitBytesMax, records.bytesMax);
    let bytes = 0;
    const fitting = entries.filter(({ key, value }, at) => {
      bytes += records.sizeOf(records.fromValue(value)) + 4 * Buffer.byteLength(key);
      return at === 0 || bytes <= capacity;
    });
    if (bytes > 0) this.#fitting = Math.max(1, Math.floor((entries.length * capacity) / bytes));
    return fitting;
  }
}

/** A ticket gets the first jobs that were waiting when it was written. */
function withoutShare(jobs: StoreEntry[], { revision, count }: Ticket): StoreEntry[] {
  let left = count;
  return jobs.filter((job) => job.revision > revision || left-- <= 0);
}

function sumOf(tickets: readonly Ticket[]): number {
  return tickets.reduce((sum, { count }) => sum + count, 0);
}
