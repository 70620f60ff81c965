/**
 * The leases of a store, with the tickets of its locks. Their keys are in `leased-keys.ts`.
 *
 * A lease that depends on a thread has no end as long as that thread lives: the leader looks after
 * it (`replica/leases/lease-expiry.ts`). Any other lease ends by the time that leaders write into
 * the log. So all replicas end it at the same entry, whatever their clocks say.
 */

import { type Due, DueHeap } from '../../base/time/due-heap.js';
import { firstDeadlineId } from '../../protocol/entry.js';
import { isPeerOwner } from '../../protocol/frames.js';
import { type LocalLeaseState, localLeaseState } from '../../protocol/lease-update.js';
import type { Budget, Work } from '../work.js';
import { isLocalLeaseId, type LeaseRow, type LocalLeaseRow } from './lease-row.js';
import { LockTable } from './lock-table.js';

const leaseIdMax = firstDeadlineId - 1;

type Opening<Row> = Omit<Row, 'leaseId' | 'endsAtMs'>;

/** The leases of one thread. */
interface Holdings {
  /** The id of each lease by its ticket. A lease without a ticket stands under its negative id. */
  readonly leaseIds: Map<number, number>;
  /** Its tickets for locks, and how many of them hold their lock. */
  localLeaseIds: number;
  held: number;
  /** The lease that it got last. */
  newest: number;
}

export class LeaseTable {
  readonly locks: LockTable = new LockTable();
  lastLeaseId = 0;
  /** Rises whenever a thread without leases gets one. */
  ownersAdded = 0;
  /** Hears when a ticket gets its lock after a wait, or loses it by force. */
  onUpdate: ((localLeaseId: LocalLeaseRow, state: LocalLeaseState) => void) | undefined;
  /** In the order in which they were opened. */
  readonly #leases = new Map<number, LeaseRow>();
  readonly #owners = new Map<string, Holdings>();
  /** The ends of leases, each with the id as its `sequence`. Some are out of date. */
  #ends = new DueHeap<Due>();
  readonly #staleMax: number;

  /** So many ends may be out of date, besides two for each lease. */
  constructor(staleMax: number) {
    this.#staleMax = staleMax;
  }

  get size(): number {
    return this.#leases.size;
  }

  get rows(): LeaseRow[] {
    return [...this.#leases.values()];
  }

  /** The threads that have leases. */
  get owners(): Iterable<string> {
    return this.#owners.keys();
  }

  /** When the next lease ends; Infinity if none does. */
  get nextEndMs(): number {
    return this.#firstEnd()?.dueMs ?? Number.POSITIVE_INFINITY;
  }

  /** A lease that has ended by now; `undefined` if there is none. */
  due(nowMs: number): number | undefined {
    const first = this.#firstEnd();
    return first !== undefined && first.dueMs <= nowMs ? first.sequence : undefined;
  }

  get(leaseId: number): LeaseRow | undefined {
    return this.#leases.get(leaseId);
  }

  byLocalId(owner: string, localLeaseId: number): LeaseRow | undefined {
    return this.#leases.get(this.#owners.get(owner)?.leaseIds.get(localLeaseId) ?? 0);
  }

  /** The leases of a thread, the oldest first. They may be ended while they are read. */
  *of(owner: string): Generator<LeaseRow> {
    for (const leaseId of this.#owners.get(owner)?.leaseIds.values() ?? []) {
      yield this.#leases.get(leaseId) as LeaseRow;
    }
  }

  /** How many tickets for locks a thread has, and how many of them hold their lock. */
  countsOf(owner: string): Readonly<Pick<Holdings, 'localLeaseIds' | 'held'>> {
    return this.#owners.get(owner) ?? { localLeaseIds: 0, held: 0 };
  }

  /** The id of the lease that a thread got last; 0 if it has no leases. */
  newestOf(owner: string): number {
    return this.#owners.get(owner)?.newest ?? 0;
  }

  /** Adds a lease. The tickets of a lock must come in the order of their line. */
  restore(lease: LeaseRow): void {
    this.#leases.set(lease.leaseId, lease);
    if (isLocalLeaseId(lease)) this.locks.join(lease);
    this.#own(lease);
    this.#addEnd(lease);
  }

  /** `opening` becomes the row. A copy with more fields would cost more than all the rest. */
  open<Row extends LeaseRow>(nowMs: number, opening: Opening<Row>): Row {
    do this.lastLeaseId = (this.lastLeaseId % leaseIdMax) + 1;
    while (this.#leases.has(this.lastLeaseId));
    const lease = opening as Opening<Row> & { leaseId: number; endsAtMs: number };
    lease.leaseId = this.lastLeaseId;
    lease.endsAtMs = endOf(opening.owner, nowMs + opening.ttlMs);
    this.restore(lease as Row);
    return lease as Row;
  }

  /** Gives a lease to a thread, or to none: then its whole time begins at `sinceMs`. */
  renew(sinceMs: number, leaseId: number, owner: string): void {
    const old = this.#leases.get(leaseId);
    if (old === undefined) return;
    const lease = { ...old, owner, endsAtMs: endOf(owner, sinceMs + old.ttlMs) };
    this.#disown(old);
    this.#leases.set(leaseId, lease);
    this.#own(lease);
    this.#addEnd(lease);
  }

  /** Gives all leases without a thread their whole time again, as data format 2 does. */
  *renewAll(nowMs: number, budget: Budget): Work {
    this.#ends = new DueHeap();
    for (const { leaseId, owner } of this.#leases.values()) {
      if (owner === '') this.renew(nowMs, leaseId, owner);
      if (budget.spend()) yield;
    }
  }

  /** All threads of the last run are gone. Its peers may live. */
  *orphanAll(sinceMs: number, budget: Budget): Work {
    for (const lease of this.#leases.values()) {
      if (!isPeerOwner(lease.owner)) this.orphan(sinceMs, lease);
      if (budget.spend()) yield;
    }
  }

  /**
   * Its owner is gone, and nobody saw when. If it waited for a lock, it leaves the line at once.
   */
  orphan(sinceMs: number, lease: LeaseRow): void {
    if (isLocalLeaseId(lease) && !this.locks.isHolder(lease)) this.end(lease.leaseId);
    else if (lease.owner !== '') this.renew(sinceMs, lease.leaseId, '');
  }

  /** Ends a lease. The caller deletes its keys. */
  end(leaseId: number): void {
    const lease = this.#leases.get(leaseId);
    if (lease === undefined) return;
    this.#disown(lease);
    this.#leases.delete(leaseId);
    if (!isLocalLeaseId(lease)) return;
    const next = this.#leases.get(this.locks.leave(lease));
    if (next === undefined) return;
    const holdings = this.#owners.get(next.owner);
    if (holdings) holdings.held += 1;
    this.onUpdate?.(next as LocalLeaseRow, localLeaseState.held);
  }

  #firstEnd(): Due | undefined {
    const ends = this.#ends;
    while (ends.first !== undefined && !this.#isTrue(ends.first)) ends.pop();
    return ends.first;
  }

  #addEnd({ leaseId, endsAtMs }: LeaseRow): void {
    if (endsAtMs === Number.POSITIVE_INFINITY) return;
    if (this.#ends.size > 2 * this.size + this.#staleMax) this.#ends.split(this.#isTrue);
    this.#ends.push({ dueMs: endsAtMs, sequence: leaseId });
  }

  readonly #isTrue = ({ dueMs, sequence }: Due): boolean =>
    this.#leases.get(sequence)?.endsAtMs === dueMs;

  #own(lease: LeaseRow): void {
    const { owner, ticket: localLeaseId, leaseId } = lease;
    if (owner === '') return;
    const holdings = this.#owners.get(owner) ?? {
      leaseIds: new Map(),
      localLeaseIds: 0,
      held: 0,
      newest: 0,
    };
    holdings.newest = leaseId;
    if (holdings.leaseIds.size === 0) {
      this.#owners.set(owner, holdings);
      this.ownersAdded += 1;
    }
    holdings.leaseIds.set(localLeaseId ?? -leaseId, leaseId);
    this.#count(holdings, lease, 1);
  }

  #disown(lease: LeaseRow): void {
    const holdings = this.#owners.get(lease.owner);
    if (holdings === undefined) return;
    holdings.leaseIds.delete(lease.ticket ?? -lease.leaseId);
    this.#count(holdings, lease, -1);
    if (holdings.leaseIds.size === 0) this.#owners.delete(lease.owner);
  }

  #count(holdings: Holdings, lease: LeaseRow, change: 1 | -1): void {
    if (!isLocalLeaseId(lease)) return;
    holdings.localLeaseIds += change;
    if (this.locks.isHolder(lease)) holdings.held += change;
  }
}

function endOf(owner: string, endMs: number): number {
  return owner === '' ? endMs : Number.POSITIVE_INFINITY;
}
