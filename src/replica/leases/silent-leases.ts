/**
 * Finds the leases that the leader must release because an injected fault has cut off their client.
 *
 * Clients do not renew leases, so a cut link alone would never expire one. Instead, the fault
 * records how long the client has been "silent" (`actor/silences.ts`). A lease is due once the
 * silence has lasted for its `ttlMs` plus a grace period, or immediately if the fault has revoked
 * it.
 */
import type { ClientSilence } from '../../actor/silences.ts';
import { ownerName } from '../../protocol/frames.ts';
import type { LeaseRow } from '../../state-machine/leases/lease-row.ts';
import type { LeaseTable } from '../../state-machine/leases/lease-table.ts';
import { nodeBounds } from '../bounds.ts';

/** The leader waits this much longer than the lease holder, whose own timer may fire late. */
const graceMs = 50;

/** The result of the last search through one client's leases. */
interface Search {
  /**
   * The client's newest lease, and its revocation limit, at the time. If either changes, the search
   * is repeated. Leases whose local id (the client's own numbering) is at most that limit are
   * revoked.
   */
  readonly leaseId: number;
  readonly revokedLocalLeaseId: number;
  /** The duration of silence at which the client's next lease expires. */
  readonly nextMs: number;
  /** The ids of the leases that were already found to be due and are still in the lease table. */
  readonly found: ReadonlySet<number>;
}

export class SilentLeases {
  /** The clients that a fault affects. The replica sets this before it checks for due leases. */
  clients: readonly ClientSilence[] | undefined;
  readonly #machine: { readonly leases: LeaseTable };
  readonly #run: string;
  readonly #foundMax: number;
  #searches = new Map<string, Search>();
  #due: LeaseRow[] = [];

  constructor(
    machine: { readonly leases: LeaseTable },
    run: string,
    foundMax: number = nodeBounds.silentLeasesMax,
  ) {
    this.#foundMax = foundMax;
    this.#machine = machine;
    this.#run = run;
  }

  /**
   * The time in ms until `take` will return a lease, or `Infinity` if waiting will not make one
   * due.
   */
  get dueMs(): number {
    if (this.#due.length > 0) return 0;
    let dueMs = Number.POSITIVE_INFINITY;
    if (this.clients !== undefined) {
      for (const client of this.clients) dueMs = Math.min(dueMs, this.#dueMsOf(client));
    }
    return dueMs;
  }

  /**
   * Returns up to `countMax` due leases, or `undefined` if there are none. Each lease is returned
   * only once, unless `forget` is called.
   */
  take(countMax: number): LeaseRow[] | undefined {
    if (this.clients === undefined && this.#searches.size === 0) return undefined;
    if (this.#due.length === 0) this.#searchAll();
    return this.#due.length === 0 ? undefined : this.#due.splice(-countMax);
  }

  /**
   * Forgets which leases were returned, because the batches that release them may have been lost.
   */
  forget(): void {
    this.#searches.clear();
    this.#due = [];
  }

  #dueMsOf({ actor, incarnation, silentMs, revokedLocalLeaseId }: ClientSilence): number {
    const owner = ownerName(this.#run, actor, incarnation);
    const leaseId = this.#machine.leases.newestOf(owner);
    if (leaseId === 0) return Number.POSITIVE_INFINITY;
    const last = this.#searches.get(owner);
    if (last?.leaseId !== leaseId || last.revokedLocalLeaseId !== revokedLocalLeaseId) return 0;
    return last.nextMs - silentMs;
  }

  #searchAll(): void {
    const searches = new Map<string, Search>();
    for (const client of this.clients ?? []) {
      const owner = ownerName(this.#run, client.actor, client.incarnation);
      const last = this.#searches.get(owner);
      const search = this.#dueMsOf(client) <= 0 ? this.#search(owner, client, last) : last;
      if (search !== undefined) searches.set(owner, search);
    }
    this.#searches = searches;
  }

  #search(owner: string, { silentMs, revokedLocalLeaseId }: ClientSilence, last?: Search): Search {
    const { leases } = this.#machine;
    const found = new Set<number>();
    let nextMs = Number.POSITIVE_INFINITY;
    for (const lease of leases.of(owner)) {
      const { leaseId, ticket: localLeaseId = 0, ttlMs } = lease;
      const endMs = localLeaseId <= revokedLocalLeaseId ? 0 : ttlMs + graceMs;
      if (last?.found.has(leaseId)) found.add(leaseId);
      else if (endMs > silentMs || this.#due.length >= this.#foundMax)
        nextMs = Math.min(nextMs, endMs);
      else {
        found.add(leaseId);
        this.#due.push(lease);
      }
    }
    return { leaseId: leases.newestOf(owner), revokedLocalLeaseId, nextMs, found };
  }
}
