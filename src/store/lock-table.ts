/**
 * The line of each lock. Its first ticket holds the lock, and the others wait.
 *
 * A ticket is a lease without keys (`lease-table.ts`), so it ends as a lease does. Joining and
 * leaving take the same time however long the line is.
 */
import type { LeaseRow } from './lease-table.js';

/** A lease that stands in the line of a lock. */
export interface TicketRow extends LeaseRow {
  readonly lock: string;
  /** The revision at which it joined. */
  readonly token: number;
}

/** A held lock: its name, the token of its holder, and the number of those who wait. */
export type LockRow = readonly [name: string, token: number, waiters: number];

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

export function isTicket(lease: LeaseRow): lease is TicketRow {
  return 'lock' in lease;
}

export class LockTable {
  readonly #lines = new Map<string, Line>();
  /** By the id of their lease. */
  readonly #links = new Map<number, Link>();

  get rows(): LockRow[] {
    return Array.from(this.#lines, ([name, { first, length }]) => [name, first.token, length - 1]);
  }

  /** The lease that holds a lock; 0 if it is free. */
  holderOf(name: string): number {
    return this.#lines.get(name)?.first.leaseId ?? 0;
  }

  isHolder({ lock, leaseId }: TicketRow): boolean {
    return this.holderOf(lock) === leaseId;
  }

  join({ lock, leaseId, token }: TicketRow): void {
    const line = this.#lines.get(lock);
    const link: Link = { leaseId, token, before: line?.last, after: undefined };
    this.#links.set(leaseId, link);
    if (line === undefined) {
      this.#lines.set(lock, { first: link, last: link, length: 1 });
      return;
    }
    line.last.after = link;
    line.last = link;
    line.length += 1;
  }

  /** Returns the lease that gets the lock by this, or 0. */
  leave({ lock, leaseId }: TicketRow): number {
    const line = this.#lines.get(lock) as Line;
    const { before, after } = this.#links.get(leaseId) as Link;
    this.#links.delete(leaseId);
    line.length -= 1;
    if (line.length === 0) this.#lines.delete(lock);
    if (before) before.after = after;
    else if (after) line.first = after;
    if (after) after.before = before;
    else if (before) line.last = before;
    return before === undefined ? (after?.leaseId ?? 0) : 0;
  }
}
