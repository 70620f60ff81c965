/**
 * The replicated table of the store's leases, including lock requests, which are leases with a
 * place in a lock's wait queue. The keys attached to each lease are tracked in `leased-keys.ts`.
 *
 * A lease can have an _owner_, a client thread. It then does not expire while that thread is alive,
 * and the leader monitors the thread (`replica/leases/lease-expiry.ts`). Any other lease expires
 * according to the timestamps that leaders write to the log, so all replicas expire it at the same
 * entry, whatever their own clocks say.
 *
 * A lease has a store-wide `leaseId`. An owner also refers to it by a _local lease id_ that it
 * chose itself (`ticket`).
 */

import { type Due, DueHeap } from '../../base/time/due-heap.ts';
import { firstDeadlineId } from '../../protocol/entry.ts';
import { isPeerOwner } from '../../protocol/frames.ts';
import { type LocalLeaseState, localLeaseState } from '../../protocol/lease-update.ts';
import type { Budget, Work } from '../work.ts';
import { isLockRequest, type LeaseRow, type LockRequestRow } from './lease-row.ts';
import { LockTable } from './lock-table.ts';

const leaseIdMax = firstDeadlineId - 1;

type Opening<Row> = Omit<Row, 'leaseId' | 'endsAtMs'>;

/** The leases of one owner thread. */
interface OwnerLeases {
  /**
   * Maps local lease ids to lease ids. A lease without a local id is stored under its negated id.
   */
  readonly leaseIds: Map<number, number>;
  /** The number of the thread's lock requests. `held` counts those that hold their lock. */
  localIdCount: number;
  held: number;
  /** The id of the lease that the thread acquired most recently. */
  newest: number;
}

export class LeaseTable {
  readonly locks: LockTable = new LockTable();
  lastLeaseId = 0;
  /**
   * A counter that increases whenever a thread without leases acquires one. The leader uses it to
   * detect new owners to monitor.
   */
  ownersAdded = 0;
  /**
   * Called with the lock request's row when a waiter acquires its lock, or when a holder's lock is
   * forcibly released.
   */
  onUpdate: ((request: LockRequestRow, state: LocalLeaseState) => void) | undefined;
  /** All leases by id, in the order in which they were opened. */
  readonly #leases = new Map<number, LeaseRow>();
  readonly #owners = new Map<string, OwnerLeases>();
  /**
   * A min-heap of expiry times, each with the lease id as its `sequence`. Items of renewed or
   * removed leases become stale, and are dropped lazily.
   */
  #expiries = new DueHeap<Due>();
  readonly #staleMax: number;

  /**
   * The expiry heap may hold `staleMax` items, in addition to two per lease, before it is cleaned.
   */
  constructor(staleMax: number) {
    this.#staleMax = staleMax;
  }

  get size(): number {
    return this.#leases.size;
  }

  get rows(): LeaseRow[] {
    return [...this.#leases.values()];
  }

  /** The names of the threads that own leases. */
  get owners(): Iterable<string> {
    return this.#owners.keys();
  }

  /**
   * The store time (the clock derived from the log's timestamps) at which the next lease expires,
   * or Infinity if none will.
   */
  get nextExpiryMs(): number {
    return this.#firstExpiry()?.dueMs ?? Number.POSITIVE_INFINITY;
  }

  /** Returns the id of a lease that has expired by `nowMs`, or `undefined` if there is none. */
  due(nowMs: number): number | undefined {
    const first = this.#firstExpiry();
    return first !== undefined && first.dueMs <= nowMs ? first.sequence : undefined;
  }

  get(leaseId: number): LeaseRow | undefined {
    return this.#leases.get(leaseId);
  }

  byLocalId(owner: string, localLeaseId: number): LeaseRow | undefined {
    return this.#leases.get(this.#owners.get(owner)?.leaseIds.get(localLeaseId) ?? 0);
  }

  /** Yields a thread's leases, oldest first. They may be removed during the iteration. */
  *of(owner: string): Generator<LeaseRow> {
    for (const leaseId of this.#owners.get(owner)?.leaseIds.values() ?? []) {
      yield this.#leases.get(leaseId) as LeaseRow;
    }
  }

  /** Returns how many lock requests a thread has, and how many of them hold their lock. */
  countsOf(owner: string): Readonly<Pick<OwnerLeases, 'localIdCount' | 'held'>> {
    return this.#owners.get(owner) ?? { localIdCount: 0, held: 0 };
  }

  /** Returns the id of the lease that a thread acquired most recently, or 0 if it has no leases. */
  newestOf(owner: string): number {
    return this.#owners.get(owner)?.newest ?? 0;
  }

  /**
   * Adds an existing lease. The requests for a lock must be added in the order of its wait queue.
   */
  restore(lease: LeaseRow): void {
    this.#leases.set(lease.leaseId, lease);
    if (isLockRequest(lease)) this.locks.join(lease);
    this.#own(lease);
    this.#addExpiry(lease);
  }

  /**
   * Opens a lease with a new id. `opening` is modified and becomes the row, because copying it with
   * more fields would cost more than all the rest.
   */
  open<Row extends LeaseRow>(nowMs: number, opening: Opening<Row>): Row {
    do this.lastLeaseId = (this.lastLeaseId % leaseIdMax) + 1;
    while (this.#leases.has(this.lastLeaseId));
    const lease = opening as Opening<Row> & { leaseId: number; endsAtMs: number };
    lease.leaseId = this.lastLeaseId;
    lease.endsAtMs = expiryOf(opening.owner, nowMs + opening.ttlMs);
    this.restore(lease as Row);
    return lease as Row;
  }

  /**
   * Assigns a lease to a thread, or to none if `owner` is empty. Without an owner, its full TTL
   * starts at `sinceMs`.
   */
  renew(sinceMs: number, leaseId: number, owner: string): void {
    const old = this.#leases.get(leaseId);
    if (old === undefined) return;
    const lease = { ...old, owner, endsAtMs: expiryOf(owner, sinceMs + old.ttlMs) };
    this.#disown(old);
    this.#leases.set(leaseId, lease);
    this.#own(lease);
    this.#addExpiry(lease);
  }

  /**
   * Restarts the full TTL of all leases without an owner. Logs of data format 2, an early version
   * of the stored data, require this at each new term.
   */
  *renewAll(nowMs: number, budget: Budget): Work {
    this.#expiries = new DueHeap();
    for (const { leaseId, owner } of this.#leases.values()) {
      if (owner === '') this.renew(nowMs, leaseId, owner);
      if (budget.spend()) yield;
    }
  }

  /**
   * Orphans the leases of all threads after a cluster restart. Clients in other processes (peers)
   * may still be alive, so they keep theirs.
   */
  *orphanAll(sinceMs: number, budget: Budget): Work {
    for (const lease of this.#leases.values()) {
      if (!isPeerOwner(lease.owner)) this.orphan(sinceMs, lease);
      if (budget.spend()) yield;
    }
  }

  /**
   * Handles a lease whose owner disappeared at an unknown time: its TTL starts at `sinceMs`. A
   * request that is waiting for a lock leaves the queue immediately instead.
   */
  orphan(sinceMs: number, lease: LeaseRow): void {
    if (isLockRequest(lease) && !this.locks.isHolder(lease)) this.end(lease.leaseId);
    else if (lease.owner !== '') this.renew(sinceMs, lease.leaseId, '');
  }

  /**
   * Removes a lease. If it held a lock, the next waiter acquires it. The caller deletes the lease's
   * keys.
   */
  end(leaseId: number): void {
    const lease = this.#leases.get(leaseId);
    if (lease === undefined) return;
    this.#disown(lease);
    this.#leases.delete(leaseId);
    if (!isLockRequest(lease)) return;
    const next = this.#leases.get(this.locks.leave(lease));
    if (next === undefined) return;
    const holdings = this.#owners.get(next.owner);
    if (holdings) holdings.held += 1;
    this.onUpdate?.(next as LockRequestRow, localLeaseState.held);
  }

  #firstExpiry(): Due | undefined {
    const ends = this.#expiries;
    for (;;) {
      const { first } = ends;
      if (first === undefined || this.#isCurrent(first)) return first;
      ends.pop();
    }
  }

  #addExpiry({ leaseId, endsAtMs }: LeaseRow): void {
    if (endsAtMs === Number.POSITIVE_INFINITY) return;
    if (this.#expiries.size > 2 * this.size + this.#staleMax) this.#expiries.split(this.#isCurrent);
    this.#expiries.push({ dueMs: endsAtMs, sequence: leaseId });
  }

  readonly #isCurrent = ({ dueMs, sequence }: Due): boolean =>
    this.#leases.get(sequence)?.endsAtMs === dueMs;

  #own(lease: LeaseRow): void {
    const { owner, ticket: localLeaseId, leaseId } = lease;
    if (owner === '') return;
    const holdings = this.#owners.get(owner) ?? {
      leaseIds: new Map(),
      localIdCount: 0,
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

  #count(holdings: OwnerLeases, lease: LeaseRow, change: 1 | -1): void {
    if (!isLockRequest(lease)) return;
    holdings.localIdCount += change;
    if (this.locks.isHolder(lease)) holdings.held += change;
  }
}

function expiryOf(owner: string, endMs: number): number {
  return owner === '' ? endMs : Number.POSITIVE_INFINITY;
}
