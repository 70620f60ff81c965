/** Finds the leases that a leader ends because of a fault of their client (`actor/silences.ts`). */
import type { ClientSilence } from '../../actor/silences.js';
import { ownerName } from '../../protocol/frames.js';
import type { LeaseRow } from '../../state-machine/leases/lease-row.js';
import type { LeaseTable } from '../../state-machine/leases/lease-table.js';
import { nodeBounds } from '../bounds.js';

/** The leader waits so much longer than the holder, whose timer may be late. */
const graceMs = 50;

/** What the last search among the leases of a client has left. */
interface Search {
  /** The newest lease and the revocation that it knew of. */
  readonly leaseId: number;
  readonly revokedLocalLeaseId: number;
  /** At this length of the silence, the next lease ends. */
  readonly nextMs: number;
  /** The leases that were found, and are still in the table. */
  readonly found: ReadonlySet<number>;
}

export class SilentLeases {
  /** Set before each turn. */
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

  /** In how many ms `take` has something; Infinity if time alone brings nothing. */
  get dueMs(): number {
    if (this.#due.length > 0) return 0;
    let dueMs = Number.POSITIVE_INFINITY;
    if (this.clients !== undefined) {
      for (const client of this.clients) dueMs = Math.min(dueMs, this.#dueMsOf(client));
    }
    return dueMs;
  }

  /** At most so many leases that are to end. Each is given once, unless `forget` is called. */
  take(countMax: number): LeaseRow[] | undefined {
    if (this.clients === undefined && this.#searches.size === 0) return undefined;
    if (this.#due.length === 0) this.#searchAll();
    return this.#due.length === 0 ? undefined : this.#due.splice(-countMax);
  }

  /** What was proposed may be lost. */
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
