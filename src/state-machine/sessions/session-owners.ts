/**
 * Which sessions belong to which thread, so that they can end with it, as its leases do.
 *
 * The leader watches only the owners that have had long answers (`replica/leases/lease-expiry.ts`).
 * So the end of a usual client costs no entry. Who is watched decides no result, and is in no snapshot.
 */
import type { Session } from './session.js';

export class SessionOwners {
  readonly watched: Set<string> = new Set();
  /** Rises whenever `watched` gets an owner. */
  added = 0;
  readonly #sessions = new Map<string, Set<Session>>();

  of(owner: string): Iterable<Session> {
    return this.#sessions.get(owner) ?? [];
  }

  add(session: Session, owner: string): void {
    if (owner === '' || session.owner !== '') return;
    session.owner = owner;
    this.#sessions.set(owner, (this.#sessions.get(owner) ?? new Set<Session>()).add(session));
  }

  watch({ owner }: Session): void {
    if (owner === '' || this.watched.has(owner)) return;
    this.watched.add(owner);
    this.added += 1;
  }

  remove(session: Session): void {
    const sessions = this.#sessions.get(session.owner);
    if (!sessions?.delete(session) || sessions.size > 0) return;
    this.#sessions.delete(session.owner);
    this.watched.delete(session.owner);
  }
}
