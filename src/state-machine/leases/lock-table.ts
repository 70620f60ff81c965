/**
 * The wait queues of the store's locks. Each lock has a FIFO queue of requests: the first one holds
 * the lock, and the others wait. A lock without requests is not stored.
 *
 * A request is a lease without keys (`lease-table.ts`), so it expires or is released like any
 * lease. Each queue is a doubly linked list, so joining and leaving take constant time.
 */
import { type LeaseUpdate, localLeaseState } from '../../protocol/lease-update.ts';
import type { LockRequestRow } from './lease-row.ts';

/** A held lock: its name, the holder's fencing token, and the number of waiters. */
export type LockRow = readonly [name: string, token: number, waiters: number];

export interface LockPage {
  readonly rows: readonly LockRow[];
  /** The shard at which the next page starts, or 0 after the last page. */
  readonly next: number;
}

/** The front of a lock's wait queue: the holder's fencing token and the first lease ids. */
export interface WaitQueueFront {
  readonly token: number;
  /** The length of the whole queue, including the holder. */
  readonly length: number;
  readonly leaseIds: readonly number[];
}

interface Link {
  readonly leaseId: number;
  readonly token: number;
  before: Link | undefined;
  after: Link | undefined;
}

interface WaitQueue {
  first: Link;
  last: Link;
  length: number;
}

const shardCount = 256;

export class LockTable {
  /**
   * The queues, sharded by the hash of the lock's name so that they can be listed a page at a time.
   */
  readonly #shards: (Map<string, WaitQueue> | undefined)[] = Array.from({ length: shardCount });
  /** The list node of each request, by lease id. */
  readonly #links = new Map<number, Link>();

  /**
   * Lists the locks of whole shards, starting at shard `from`, until there are at least
   * `rowsWanted`.
   */
  page(from: number, rowsWanted: number): LockPage {
    const rows: LockRow[] = [];
    let next = from;
    for (; next < shardCount && rows.length < rowsWanted; next += 1) {
      for (const [name, { first, length }] of this.#shards[next] ?? []) {
        rows.push([name, first.token, length - 1]);
      }
    }
    return { rows, next: next < shardCount ? next : 0 };
  }

  /** Returns the id of the lease that holds a lock, or 0 if the lock is free. */
  holderOf(name: string): number {
    return this.#shards[shardOf(name)]?.get(name)?.first.leaseId ?? 0;
  }

  /**
   * Returns the holder's token and the first `limit` leases in the queue, or `undefined` if the
   * lock is free.
   */
  waitQueueOf(name: string, limit: number): WaitQueueFront | undefined {
    const queue = this.#shards[shardOf(name)]?.get(name);
    if (queue === undefined) return undefined;
    const leaseIds: number[] = [];
    let link: Link | undefined = queue.first;
    for (; link && leaseIds.length < limit; link = link.after) leaseIds.push(link.leaseId);
    return { token: queue.first.token, length: queue.length, leaseIds };
  }

  isHolder({ leaseId }: LockRequestRow): boolean {
    const link = this.#links.get(leaseId);
    return link !== undefined && link.before === undefined;
  }

  /** Returns the status to report to the thread that made a request: holding or waiting. */
  updateOf(row: LockRequestRow): LeaseUpdate {
    const state = this.isHolder(row) ? localLeaseState.held : localLeaseState.waiting;
    return { localLeaseId: row.ticket ?? 0, token: row.token, state };
  }

  join({ lock, leaseId, token }: LockRequestRow): void {
    const queues = this.#shardFor(lock);
    const queue = queues.get(lock);
    const link: Link = { leaseId, token, before: queue?.last, after: undefined };
    this.#links.set(leaseId, link);
    if (queue === undefined) {
      queues.set(lock, { first: link, last: link, length: 1 });
      return;
    }
    queue.last.after = link;
    queue.last = link;
    queue.length += 1;
  }

  /**
   * Removes a request from its queue. Returns the lease that acquires the lock as a result, or 0.
   */
  leave({ lock, leaseId }: LockRequestRow): number {
    const queues = this.#shardFor(lock);
    const queue = queues.get(lock) as WaitQueue;
    const { before, after } = this.#links.get(leaseId) as Link;
    this.#links.delete(leaseId);
    queue.length -= 1;
    if (queue.length === 0) queues.delete(lock);
    if (before) before.after = after;
    else if (after) queue.first = after;
    if (after) after.before = before;
    else if (before) queue.last = before;
    return before === undefined ? (after?.leaseId ?? 0) : 0;
  }

  #shardFor(name: string): Map<string, WaitQueue> {
    const shard = shardOf(name);
    const queues = this.#shards[shard] ?? new Map<string, WaitQueue>();
    this.#shards[shard] = queues;
    return queues;
  }
}

/**
 * Hashes a name with FNV-1a. The result is the same on all nodes, so a paged listing can continue
 * on a new leader.
 */
function shardOf(name: string): number {
  let hash = 0x811c9dc5;
  for (let at = 0; at < name.length; at += 1) {
    hash = Math.imul(hash ^ name.charCodeAt(at), 0x01000193);
  }
  return (hash ^ (hash >>> 16)) & (shardCount - 1);
}
