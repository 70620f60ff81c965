/**
 * Tracks which client sessions belong to which client thread (their _owner_), so that they can be
 * removed when that thread exits, as its leases are.
 *
 * The leader monitors only the owners whose sessions have cached large responses
 * (`replica/leases/lease-expiry.ts`), so the exit of a typical client costs no log entry. The set
 * of monitored owners affects no command's result, and is not part of a snapshot.
 */
import type { Session } from './session.js';

export class SessionOwners {
  /** The owners that the leader monitors. */
  readonly watched: Set<string> = new Set();
  /** A counter that increases whenever an owner is added to `watched`. */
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
