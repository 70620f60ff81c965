/**
 * The line of each lock. Its first ticket holds the lock, and the others wait.
 *
 * A ticket is a lease without keys (`lease-table.ts`), so it ends as a lease does. Joining and
 * leaving take the same time however long the line is.
 */
import { type LeaseUpdate, localLeaseState } from '../../protocol/lease-update.js';
import type { LocalLeaseRow } from './lease-row.js';

/** A held lock: its name, the token of its holder, and the number of those who wait. */
export type LockRow = readonly [name: string, token: number, waiters: number];

export interface LockPage {
  readonly rows: readonly LockRow[];
  /** The shard with which the next page begins; 0 after the last page. */
  readonly next: number;
}

export interface LineStart {
  readonly token: number;
  /** Of the whole line, with the holder. */
  readonly length: number;
  readonly leaseIds: readonly number[];
}

interface Link {
  readonly leaseId: number;
  readonly token: number;
  before: Link | undefined;
  after: Link | undefined;
}

interface Line {
  first: Link;
  last: Link;
  length: number;
}

const shardCount = 256;

export class LockTable {
  /** By the hash of their names, so that they can be listed a part at a time. */
  readonly #shards: (Map<string, Line> | undefined)[] = Array.from({ length: shardCount });
  /** By the id of their lease. */
  readonly #links = new Map<number, Link>();

  /** The locks of this shard and of further ones, until there are `rowsWanted`. */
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

  /** The lease that holds a lock; 0 if it is free. */
  holderOf(name: string): number {
    return this.#shards[shardOf(name)]?.get(name)?.first.leaseId ?? 0;
  }

  /** The token of the holder, and the first leases of the line. `undefined` if the lock is free. */
  lineOf(name: string, limit: number): LineStart | undefined {
    const line = this.#shards[shardOf(name)]?.get(name);
    if (line === undefined) return undefined;
    const leaseIds: number[] = [];
    let link: Link | undefined = line.first;
    for (; link && leaseIds.length < limit; link = link.after) leaseIds.push(link.leaseId);
    return { token: line.first.token, length: line.length, leaseIds };
  }

  isHolder({ leaseId }: LocalLeaseRow): boolean {
    const link = this.#links.get(leaseId);
    return link !== undefined && link.before === undefined;
  }

  /** What the thread of a ticket is told about it. */
  updateOf(row: LocalLeaseRow): LeaseUpdate {
    const state = this.isHolder(row) ? localLeaseState.held : localLeaseState.waiting;
    return { localLeaseId: row.ticket ?? 0, token: row.token, state };
  }

  join({ lock, leaseId, token }: LocalLeaseRow): void {
    const lines = this.#linesBeside(lock);
    const line = lines.get(lock);
    const link: Link = { leaseId, token, before: line?.last, after: undefined };
    this.#links.set(leaseId, link);
    if (line === undefined) {
      lines.set(lock, { first: link, last: link, length: 1 });
      return;
    }
    line.last.after = link;
    line.last = link;
    line.length += 1;
  }

  /** Returns the lease that gets the lock by this, or 0. */
  leave({ lock, leaseId }: LocalLeaseRow): number {
    const lines = this.#linesBeside(lock);
    const line = lines.get(lock) as Line;
    const { before, after } = this.#links.get(leaseId) as Link;
    this.#links.delete(leaseId);
    line.length -= 1;
    if (line.length === 0) lines.delete(lock);
    if (before) before.after = after;
    else if (after) line.first = after;
    if (after) after.before = before;
    else if (before) line.last = before;
    return before === undefined ? (after?.leaseId ?? 0) : 0;
  }

  #linesBeside(name: string): Map<string, Line> {
    const shard = shardOf(name);
    const lines = this.#shards[shard] ?? new Map<string, Line>();
    this.#shards[shard] = lines;
    return lines;
  }
}

/** FNV-1a. It is the same on all nodes, so a list may go on at another leader. */
function shardOf(name: string): number {
  let hash = 0x811c9dc5;
  for (let at = 0; at < name.length; at += 1) {
    hash = Math.imul(hash ^ name.charCodeAt(at), 0x01000193);
  }
  return (hash ^ (hash >>> 16)) & (shardCount - 1);
}
