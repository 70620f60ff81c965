/**
 * What a store knows about one etcd lease that it has requested for keys with `ttlMs`.
 *
 * `TtlLeases` creates the lease, and calls `beginWrite` for each write that is going to use it. The
 * write calls `recordApplied` if it may have attached a key, and `endWrite` once it can no longer
 * reach etcd. `TtlPool` changes the state:
 *
 *     granting ──etcd confirms──> granted ──found empty──> revoking
 *                                    ^                        │
 *                                    └──etcd rejects revoke───┘
 *
 * There is no final state. The pool forgets a lease, in any state, when it is or may be gone.
 */

import type { LeaseId } from '../../api/store.ts';
import type { Connection } from '../connection/connection.ts';
import type { ExpiryWindow } from './expiry-window.ts';
import type { Grant } from './lease.ts';

/**
 * The fraction of its TTL during which a lease accepts new keys. It is small because a new leader
 * resets the TTL, which delays the deletion of the keys by the lease's age.
 */
const sharedPart = 1 / 20;
const sharedMs = { min: 1_000, max: 600_000 } as const;

type LeaseState =
  | { readonly kind: 'granting' }
  | { readonly kind: 'granted'; readonly id: LeaseId }
  /** A revoke is in flight or may have reached etcd, so the id may already name another lease. */
  | { readonly kind: 'revoking'; readonly id: LeaseId };

/** What has happened to a lease so far. The counts never decrease. */
interface LeaseCounts {
  writesBegun: number;
  /** The writes that can no longer reach etcd. At most `writesBegun`. */
  writesEnded: number;
  /** The writes that were or may have been applied. While this is 0, the lease never had a key. */
  writesApplied: number;
  /** The keys in all writes that have begun. A key that is written twice counts twice. */
  keys: number;
  /** How often etcd has responded to the question whether the lease has keys. */
  checks: number;
}

/** All times are on the local monotonic clock, except those of `window`. */
export class TtlLease {
  /** The period of wall clock time in which the lease's keys expire. */
  readonly window: ExpiryWindow;
  readonly createdAtMs: number;
  /** The time until which further writes may join the lease. */
  readonly sharedUntilMs: number;
  /** Resolves when the request for the lease has succeeded, failed or been abandoned. */
  granting: Promise<unknown> | undefined;
  readonly #connection: Connection;
  /** The history of etcd in which the lease is granted. A restore from a backup replaces it. */
  readonly #timeline: unknown;
  readonly #counts: LeaseCounts = {
    writesBegun: 0,
    writesEnded: 0,
    writesApplied: 0,
    keys: 0,
    checks: 0,
  };
  #state: LeaseState = { kind: 'granting' };
  #endMs: number;
  /** The time at which the last TTL of the lease's keys runs out. */
  #keysExpireAtMs = -Infinity;

  constructor(connection: Connection, ttlMs: number, window: ExpiryWindow) {
    const nowMs = connection.clock.nowMs();
    this.window = window;
    this.createdAtMs = nowMs;
    this.sharedUntilMs = nowMs + Math.min(sharedMs.max, Math.max(sharedMs.min, ttlMs * sharedPart));
    this.#connection = connection;
    this.#timeline = connection.restores.timeline;
    this.#endMs = nowMs + ttlMs;
  }

  /** Whether etcd has confirmed the grant. */
  get hasId(): boolean {
    return this.#state.kind !== 'granting';
  }

  get id(): LeaseId {
    if (this.#state.kind === 'granting') throw new Error('etcd has not granted this lease yet.');
    return this.#state.id;
  }

  /** The earliest time at which the lease can expire. */
  get endMs(): number {
    return this.#endMs;
  }

  get counts(): Readonly<LeaseCounts> {
    return this.#counts;
  }

  /** Whether the keys with this id are certain to have expired, whatever the wall clock says. */
  get haveKeysExpired(): boolean {
    return this.isOwnFor(0) && this.#keysExpireAtMs <= this.#connection.clock.nowMs();
  }

  /** Whether the id is certain to name this store's lease for another `ms` milliseconds. */
  isOwnFor(ms: number): boolean {
    const { clock, restores } = this.#connection;
    const exists = this.#state.kind === 'granted' && clock.nowMs() + ms < this.#endMs;
    return exists && restores.timeline === this.#timeline;
  }

  beginWrite({ keys, expireAtMs }: { readonly keys: number; readonly expireAtMs: number }): void {
    this.#counts.writesBegun += 1;
    this.#counts.keys += keys;
    this.#keysExpireAtMs = Math.max(this.#keysExpireAtMs, expireAtMs);
  }

  recordApplied(): void {
    this.#counts.writesApplied += 1;
  }

  endWrite(): void {
    this.#counts.writesEnded += 1;
  }

  recordCheck(): void {
    this.#counts.checks += 1;
  }

  confirmGrant({ id, endMs }: Grant): void {
    this.#state = { kind: 'granted', id };
    this.#endMs = endMs;
  }

  beginRevoke(): void {
    this.#state = { kind: 'revoking', id: this.id };
  }

  /** Undoes `beginRevoke`. Allowed only if it is certain that the revoke had no effect. */
  cancelRevoke(): void {
    this.#state = { kind: 'granted', id: this.id };
  }
}
