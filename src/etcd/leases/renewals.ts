/**
 * Keeps the leases of the etcd-backed store alive, and reports those that are lost. Leases with the
 * same TTL are renewed in groups, with one keep-alive stream per group. With a few thousand lock
 * waiters, one stream per lease would saturate the thread.
 *
 * An etcd leader that hangs and then resumes may revoke the leases that it knew of, even though the
 * holders have renewed those leases with the new leader. etcd does not notify the holders. To
 * detect this quickly, leases that have outlived a leader are renewed every second.
 */

import type { CheckedCall } from '../../api/call-options.ts';
import type { LeaseId } from '../../api/store.ts';
import { isRaftError } from '../../base/errors.ts';
import type { Clock, Timer } from '../../base/time/clock.ts';
import type { EtcdEnvironment } from '../environment.ts';
import type { Outgoing, Received } from '../protobuf/messages.ts';

/** A lease is renewed at the latest when this fraction of its TTL has passed. */
const renewalShare = 1 / 3;
/** The renewal interval for leases that have outlived a leader. */
const afterLeaderChangeMs = 1_000;
/**
 * The minimum timeout for a renewal. The event loop may have been blocked until after the lease's
 * expiry time.
 */
const renewalTimeoutMs = 1_000;

export interface Renewable {
  readonly id: LeaseId;
  readonly ttlMs: number;
  /** The earliest time at which the lease can expire, on the local clock. */
  endMs: number;
  /** Called when the lease is gone, or can no longer be confirmed to exist. */
  readonly lose: () => void;
}

type Renew = (request: Outgoing<'Renewals'>, call: CheckedCall) => Promise<Received<'Renewed'>>;

interface Group {
  readonly ttlMs: number;
  readonly leases: Set<Renewable>;
  /** The time between renewals. */
  intervalMs: number;
  /** Aborted when the last lease leaves the group. */
  readonly controller: AbortController;
  /** The timer for the next renewal. Undefined while a renewal is in flight. */
  timer: Timer | undefined;
}

export class Renewals {
  readonly #clock: Clock;
  readonly #groupMax: number;
  readonly #send: Renew;
  /** The group that new leases join, by TTL. */
  readonly #open = new Map<number, Group>();
  readonly #groups = new Set<Group>();
  readonly #leases = new Map<LeaseId, Renewable>();

  constructor({ clock, limits }: EtcdEnvironment, send: Renew) {
    this.#clock = clock;
    this.#groupMax = limits.renewalsMax;
    this.#send = send;
  }

  /** Keeps renewing a lease until the result is disposed of. */
  add(lease: Renewable): Disposable {
    const open = this.#open.get(lease.ttlMs);
    // A group has at most one lease per second of TTL, because grpc-js sends only one message per
    // stream in each event-loop iteration.
    const sizeMax = Math.min(this.#groupMax, lease.ttlMs / 1_000);
    const group = open && open.leases.size < sizeMax ? open : this.#newGroup(lease.ttlMs);
    group.leases.add(lease);
    this.#leases.set(lease.id, lease);
    return {
      [Symbol.dispose]: () => {
        group.leases.delete(lease);
        this.#leases.delete(lease.id);
        if (group.leases.size > 0) return;
        group.timer?.[Symbol.dispose]();
        group.controller.abort();
        this.#groups.delete(group);
        if (this.#open.get(group.ttlMs) === group) this.#open.delete(group.ttlMs);
      },
    };
  }

  /**
   * Reports a lease as lost because another response showed it to be gone. Unknown ids are ignored.
   */
  lose(id: LeaseId): void {
    this.#leases.get(id)?.lose();
  }

  /** Handles a leader change by switching all existing leases to frequent renewals. */
  handleLeaderChange(): void {
    this.#open.clear();
    for (const group of this.#groups) {
      if (group.intervalMs <= afterLeaderChangeMs) continue;
      group.intervalMs = afterLeaderChangeMs;
      if (group.timer) this.#scheduleRenewal(group, 0);
    }
  }

  #newGroup(ttlMs: number): Group {
    const controller = new AbortController();
    const intervalMs = ttlMs * renewalShare;
    const group: Group = { ttlMs, intervalMs, leases: new Set(), controller, timer: undefined };
    this.#open.set(ttlMs, group);
    this.#groups.add(group);
    this.#scheduleRenewal(group, intervalMs);
    return group;
  }

  #scheduleRenewal(group: Group, delayMs: number): void {
    if (group.controller.signal.aborted) return;
    group.timer?.[Symbol.dispose]();
    const renew = (): void => void this.#renew(group);
    group.timer = this.#clock.setTimer(delayMs, renew, { keepsAlive: false });
  }

  async #renew(group: Group): Promise<void> {
    group.timer = undefined;
    const leases = [...group.leases];
    const beganMs = this.#clock.nowMs();
    const firstEndMs = Math.min(...leases.map(({ endMs }) => endMs));
    const timeoutMs = Math.max(renewalTimeoutMs, firstEndMs - beganMs);
    const call = { timeoutMs, signal: group.controller.signal, node: undefined };
    try {
      const response = await this.#send({ leases: leases.map(({ id }) => ({ id })) }, call);
      const times = new Map(response.leases.map(({ id, ttl }) => [id, ttl]));
      for (const lease of leases) {
        lease.endMs = beganMs + (times.get(lease.id) ?? 0) * 1_000;
        if (lease.endMs <= beganMs) lease.lose();
      }
      this.#scheduleRenewal(group, Math.max(0, beganMs + group.intervalMs - this.#clock.nowMs()));
    } catch (error) {
      // After a timeout, keep the leases that have time for another attempt. Any other error loses
      // all of them.
      const lastMs = isRaftError(error, 'RAFT_TIMEOUT') ? beganMs + timeoutMs : Infinity;
      for (const lease of leases) if (lease.endMs <= lastMs + renewalTimeoutMs) lease.lose();
      this.#scheduleRenewal(group, 0);
    }
  }
}
