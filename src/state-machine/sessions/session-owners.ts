/**
 * Tracks which client sessions belong to which client thread (their _owner_), so that they can be
 * removed when that thread exits, as its leases are. A session caches the responses to a client's
 * writes, for retries. An owner is identified by its name, and an empty name means no owner.
 *
 * The leader monitors an owner for its exit only if it has leases, or sessions that have cached
 * large responses (`replica/leases/lease-expiry.ts`), so the exit of a typical client costs no log
 * entry. The sessions of an unmonitored owner remain until they expire, are evicted, or are cleaned
 * up when the cluster restarts.
 */
import type { Session } from './session.ts';

export class SessionOwners {
  /**
   * The owners that the leader monitors because of their cached responses. This set affects no
   * command's result, and is not part of a snapshot: `SessionTable` rebuilds it by calling `watch`
   * for each restored session that has large responses.
   */
  readonly watched: Set<string> = new Set();
  /**
   * The number of additions to `watched` so far. The leader compares it with an earlier value to
   * detect new owners without scanning the set.
   */
  added = 0;
  readonly #sessions = new Map<string, Set<Session>>();

  of(owner: string): Iterable<Session> {
    return this.#sessions.get(owner) ?? [];
  }

  /**
   * Assigns a session to `owner`. Does nothing if `owner` is empty or the session already has one.
   */
  add(session: Session, owner: string): void {
    if (owner === '' || session.owner !== '') return;
    session.owner = owner;
    this.#sessions.getOrInsertComputed(owner, () => new Set()).add(session);
  }

  /** Has the leader monitor the session's owner. Called when the session has large responses. */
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
