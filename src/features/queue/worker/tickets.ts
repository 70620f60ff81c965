/**
 * How job queue workers divide waiting jobs among themselves on etcd.
 *
 * On etcd, a commit must name its keys, so a worker has to read the waiting jobs before it _claims_
 * them, that is, moves them under its own name to run them. If all workers read the same first
 * jobs, one would win and the others would have to retry. Instead, they use the order of etcd's log
 * to give each worker different jobs.
 *
 * A worker writes a _ticket_ with the number of jobs that it wants, under a key that no other
 * worker writes. The worker then reads at the revision of that write, works out which jobs the
 * earlier tickets will get, and claims the ones after them. The claim deletes the ticket.
 *
 *     tickets by revision:   a wants 2    b wants 1    this worker wants 2
 *     waiting jobs:          1  2         3            4  5                  6  7 …
 *
 * The claim is still conditional on each of its jobs. A wrong guess therefore costs a commit, but
 * never gives a job to two workers.
 */

import { isRaftError } from '../../../base/errors.ts';
import { assert, type StoreEntry } from '../../../for-features.ts';
import { reserve } from '../changes.ts';
import type { Check, JobStore } from '../job-store.ts';
import { type Commit, type CommitResult, hasFailedAny } from './commit.ts';
import type { Demand } from './demand.ts';
import type { Presence } from './presence.ts';

interface Ticket extends Check {
  readonly count: number;
}

type State =
  | { readonly kind: 'none' }
  /** The ticket's key may exist, but cannot be used and has to be deleted. */
  | { readonly kind: 'void' }
  /**
   * The ticket is written, and jobs are read at revision `readAt`. After a wrong guess, that is
   * later than the ticket's revision.
   */
  | { readonly kind: 'drawn'; readonly ticket: Ticket; readonly readAt: number };

/** The jobs that a ticket gets. */
interface Share {
  readonly entries: readonly StoreEntry[];
  /**
   * Whether other jobs are waiting. `promised` means that there are some, but other tickets cover
   * them all.
   */
  readonly rest: 'none' | 'promised' | 'more';
}

type Send = () => Promise<CommitResult>;

const ticketPath = 'ticket/';
const prefix = 'waiting/';

/** How long to wait before checking again when the tickets of other workers cover all waiting jobs. */
const recheckMs = 100;

/**
 * After this many consecutive claims lose their jobs to other workers, the outcomes are committed
 * without waiting for a claim.
 */
const wrongGuessLimit = 3;

/**
 * A ticket that was seen in this many reads belongs to a stalled worker, and is no longer allotted
 * any jobs.
 */
const staleReads = 4;

/**
 * etcd counts all keys in a range on every read, even with a limit. Reads therefore stop at a key
 * about `keys` jobs from the front. If the queue is too short for that, the end is looked up again
 * after `reads` reads.
 */
const range = { keys: 1_000, reads: 32 } as const;

export class Tickets {
  /** Unless this is `none`, the next commit has a ticket to delete. */
  state: State = { kind: 'none' };
  readonly #jobStore: JobStore;
  readonly #presence: Presence;
  readonly #key: string;
  readonly #demand: Demand;
  /** How many claims have lost their jobs to other workers since the last successful commit. */
  #wrongGuesses = 0;
  /** How many times each ticket in the last read has been seen, by the ticket's revision. */
  #reads = new Map<number, number>();
  #range: { end?: string | undefined; readsLeft: number } = { readsLeft: 0 };
  /** How many jobs fit into one commit, estimated from the size of the most recent ones. */
  #jobsPerCommit = Infinity;

  constructor({ jobStore, presence }: { jobStore: JobStore; presence: Presence }, demand: Demand) {
    this.#demand = demand;
    this.#jobStore = jobStore;
    this.#presence = presence;
    this.#key = jobStore.prefix + ticketPath + presence.name;
  }

  /**
   * How long to wait before claiming, given that at least `count` jobs are waiting: not at all,
   * unless the tickets of other workers cover all waiting jobs.
   */
  async delayFor(count: number): Promise<number> {
    const promised = sumOf(await this.#others(this.#jobStore));
    if (promised < count) return 0;
    if (count === 1) return recheckMs;
    const paths = await this.#jobStore.paths({ prefix, limit: promised + 1 });
    return paths.length <= promised ? recheckMs : 0;
  }

  /** Adds the claim of this worker's share to a commit, writing a ticket first if needed. */
  async claim(commit: Commit, send: Send): Promise<CommitResult> {
    const { batch, limit, to } = commit;
    const { entries, rest } = await this.#drawShare(limit);
    commit.picked = entries.map((entry) => {
      const key = to + this.#jobStore.pathOf(entry.key).slice(prefix.length);
      batch.write.check(entry).delete(entry.key).set(key, entry.value);
      return { key, value: entry.value };
    });
    commit.method = 'named';
    const held = this.state;
    const result = await this.release(commit, send);
    if (result.kind === 'committed') {
      if (rest === 'promised') this.#demand.raise(recheckMs);
      return { ...result, hasMore: rest === 'more' };
    }
    if (result.kind !== 'outdated' || !hasFailedAny(result.response, entries)) return result;
    this.#wrongGuesses += 1;
    if (this.#wrongGuesses >= wrongGuessLimit) return { kind: 'overtaken' };
    // One of the jobs was already gone. The ticket keeps its place for the retry, so it soon becomes
    // the oldest one and no longer has to guess.
    assert(
      held.kind === 'drawn',
      'A worker must hold a place among the competing workers before it retries claiming jobs.',
    );
    this.state = { ...held, readAt: result.response.revision ?? 0 };
    return { kind: 'skipped', hasMore: true };
  }

  /** Deletes the ticket with a commit. If that commit fails, the ticket is void. */
  async release({ batch }: Commit, send: Send): Promise<CommitResult> {
    batch.write.delete(this.#key);
    this.state = { kind: 'void' };
    const result = await send();
    if (result.kind === 'committed') {
      this.state = { kind: 'none' };
      this.#wrongGuesses = 0;
    }
    return result;
  }

  /** Writes a ticket, unless one is drawn already, and reads the jobs that it gets. */
  async #drawShare(limit: number): Promise<Share> {
    if (this.state.kind !== 'drawn') await this.#writeTicket(Math.min(limit, this.#jobsPerCommit));
    try {
      return await this.#share(limit);
    } catch (error) {
      if (isRaftError(error, 'RAFT_COMPACTED')) return { entries: [], rest: 'more' };
      this.state = { kind: 'void' };
      throw error;
    }
  }

  async #writeTicket(count: number): Promise<void> {
    const { store, records } = this.#jobStore;
    const [key, { leaseId }] = [this.#key, this.#presence];
    this.state = { kind: 'void' };
    const write = store.atomic().set(key, records.toValue(count), { leaseId });
    const { revision } = await write.commit(reserve);
    this.state = { kind: 'drawn', ticket: { key, revision, count }, readAt: revision };
  }

  /** Works out which waiting jobs this worker's ticket gets. */
  async #share(limit: number): Promise<Share> {
    assert(
      this.state.kind === 'drawn',
      'A worker must hold a place among the competing workers before it picks its share of jobs.',
    );
    const { ticket, readAt } = this.state;
    const view = this.#jobStore.asOf(readAt);
    const earlier = (await this.#others(view)).filter((one) => one.revision < ticket.revision);
    const head = await this.#head(view, sumOf(earlier) + ticket.count + 1);
    const free = earlier.reduce(withoutShare, head);
    const entries = this.#takeFitting(free.slice(0, Math.min(limit, ticket.count)));
    // After a wrong guess, the read is older than the events that triggered this claim, so more
    // jobs may be waiting.
    if (free.length > entries.length || readAt > ticket.revision) return { entries, rest: 'more' };
    return { entries, rest: head.length > free.length ? 'promised' : 'none' };
  }

  /** Reads the other workers' tickets in log order, leaving out stalled ones. */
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

  /** Reads the first `limit` waiting jobs. */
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

  /** Returns the leading entries that fit into one commit. The first one always does. */
  #takeFitting(entries: readonly StoreEntry[]): StoreEntry[] {
    const { records, limits } = this.#jobStore;
    const capacity = Math.min(limits.commitBytesMax, records.bytesMax);
    let bytes = 0;
    const fitting = entries.filter(({ key, value }, at) => {
      bytes += records.sizeOf(records.fromValue(value)) + 4 * Buffer.byteLength(key);
      return at === 0 || bytes <= capacity;
    });
    if (bytes > 0)
      this.#jobsPerCommit = Math.max(1, Math.floor((entries.length * capacity) / bytes));
    return fitting;
  }
}

/**
 * Removes the jobs that an earlier ticket gets: the first `count` of those that were already
 * waiting when it was written.
 */
function withoutShare(jobs: StoreEntry[], { revision, count }: Ticket): StoreEntry[] {
  let left = count;
  return jobs.filter((job) => job.revision > revision || left-- <= 0);
}

function sumOf(tickets: readonly Ticket[]): number {
  return tickets.reduce((sum, { count }) => sum + count, 0);
}
