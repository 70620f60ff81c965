/** Tracks the leases of the simulated etcd. As in etcd, only the leader knows when they expire. */
import type { Clock, Timer } from '../../../src/base/time/clock.ts';
import { type Keys, leaseNotFound, refusal } from './keys.ts';

/** How often the leader checks for expired leases, and how many it revokes per check. */
const lookMs = 500;
const revokesMax = 500;
export const electionMs = 1_000;

export class Leases {
  /** `ttl` is in seconds. */
  readonly all = new Map<string, { readonly ttl: number; endMs: number }>();
  /** The number of other applications' expired leases, which are revoked before ours. */
  backlog = 0;
  readonly #clock: Clock;
  readonly #keys: Keys;
  readonly #expire: (id: string) => void;
  #lastId = 0x694d5a1f3c8e0a00n;
  #isStopped = false;
  #look: { readonly atMs: number; readonly timer: Timer } | undefined;

  constructor(clock: Clock, keys: Keys, expire: (id: string) => void) {
    this.#clock = clock;
    this.#keys = keys;
    this.#expire = expire;
  }

  grant(wanted: number, wantedId = '0'): { id: string; ttl: number } {
    if (wanted > 9e9) throw refusal(11, 'too large lease TTL');
    if (this.all.has(wantedId)) throw refusal(9, 'lease already exists');
    this.#lastId += 1n;
    const id = wantedId === '0' ? this.#lastId.toString(16) : wantedId;
    this.all.set(id, { ttl: Math.max(2, wanted), endMs: Infinity });
    this.#keys.attached.set(id, new Set());
    return { id, ttl: this.renew(id) };
  }

  /** Renews a lease. Returns its TTL in seconds, or 0 if it no longer exists. */
  renew(id: string, extraMs = 0): number {
    const lease = this.all.get(id);
    if (lease === undefined) return 0;
    lease.endMs = this.#clock.nowMs() + lease.ttl * 1_000 + extraMs;
    this.#lookAfter(lease.endMs);
    return lease.ttl;
  }

  /** Whether a lease has expired. Until it is revoked, it accepts keys but no renewals. */
  isExpired(id: string): boolean {
    return this.all.get(id)?.endMs <= this.#clock.nowMs();
  }

  /** Returns the remaining TTL, or -1 if the lease is revoked or has been expired for a second. */
  secondsLeft(id: string): number {
    const lease = this.all.get(id);
    return lease ? Math.trunc((lease.endMs - this.#clock.nowMs()) / 1_000) || 0 : -1;
  }

  revoke(id: string): void {
    if (!this.all.delete(id)) throw leaseNotFound();
    this.#keys.revoke(id);
  }

  /** Suspends expiry until `resume` is called. */
  stop(): void {
    this.#isStopped = true;
  }

  resume(): void {
    this.#isStopped = false;
    this.#lookAfter(0);
  }

  /** Resets every lease to its full TTL, as a new leader does. */
  restart(): void {
    for (const id of this.all.keys()) this.renew(id, electionMs);
  }

  #lookAfter(dueMs: number): void {
    const nowMs = this.#clock.nowMs();
    const atMs = (Math.floor(Math.max(dueMs, nowMs + 1) / lookMs) + 1) * lookMs;
    if (atMs >= (this.#look?.atMs ?? Infinity)) return;
    this.#look?.timer[Symbol.dispose]();
    this.#look = { atMs, timer: this.#clock.setTimer(atMs - nowMs, () => this.#endExpired()) };
  }

  #endExpired(): void {
    this.#look = undefined;
    if (this.#isStopped) return;
    const foreign = Math.min(this.backlog, revokesMax);
    this.backlog -= foreign;
    const leases = [...this.all].sort(([, a], [, b]) => a.endMs - b.endMs);
    for (const [id, { endMs }] of leases.slice(0, revokesMax - foreign)) {
      if (endMs <= this.#clock.nowMs()) this.#expire(id);
    }
    const next = leases.find(([id]) => this.all.has(id))?.[1].endMs ?? Infinity;
    this.#lookAfter(this.backlog > 0 ? 0 : next);
  }
}
