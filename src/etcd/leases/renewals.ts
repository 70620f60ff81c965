/**
 * Renews the leases of a store. Those with the same time are renewed in groups, each on one
 * stream. A stream for each of some thousand waiters would take all the time of the thread.
 *
 * A leader that hangs and wakes may revoke the leases that it knew, though its successor has renewed
 * them. etcd tells nobody. So leases that have outlived a leader are renewed often, to find out.
 */

import type { CheckedCall } from '../../api/call-options.js';
import type { LeaseId } from '../../api/store.js';
import { isRaftError } from '../../base/errors.js';
import type { Clock, Timer } from '../../base/time/clock.js';
import type { EtcdEnvironment } from '../environment.js';
import type { Given, Received } from '../protobuf/messages.js';

/** A lease is renewed when this part of its time has passed, or earlier. */
const renewalShare = 1 / 3;
const doubtedMs = 1_000;
/** The least time for a renewal. The event loop may have been busy until the lease had ended. */
const renewalTimeoutMs = 1_000;

export interface Renewable {
  readonly id: LeaseId;
  readonly ttlMs: number;
  /** It does not end before. */
  endMs: number;
  /** It has ended, or nobody knows whether it still lives. */
  readonly lose: () => void;
}

type Renew = (request: Given<'Renewals'>, call: CheckedCall) => Promise<Received<'Renewed'>>;

interface Group {
  readonly ttlMs: number;
  readonly leases: Set<Renewable>;
  /** From one renewal to the next. */
  intervalMs: number;
  /** Aborted when the last lease has left. */
  readonly controller: AbortController;
  /** Absent during a renewal. */
  timer: Timer | undefined;
}

export class Renewals {
  readonly #clock: Clock;
  readonly #groupMax: number;
  readonly #send: Renew;
  /** The group that new leases join, by their time. */
  readonly #open = new Map<number, Group>();
  readonly #groups = new Set<Group>();
  readonly #leases = new Map<LeaseId, Renewable>();

  constructor({ clock, limits }: EtcdEnvironment, send: Renew) {
    this.#clock = clock;
    this.#groupMax = limits.renewalsMax;
    this.#send = send;
  }

  /** Renews a lease until the result is disposed of. */
  add(lease: Renewable): Disposable {
    const open = this.#open.get(lease.ttlMs);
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

  /** Another answer of etcd has shown that a lease has ended. It need not be one of this store. */
  lose(id: LeaseId): void {
    this.#leases.get(id)?.lose();
  }

  /** Another member leads now. */
  doubt(): void {
    this.#open.clear();
    for (const group of this.#groups) {
      if (group.intervalMs <= doubtedMs) continue;
      group.intervalMs = doubtedMs;
      if (group.timer) this.#plan(group, 0);
    }
  }

  #newGroup(ttlMs: number): Group {
    const controller = new AbortController();
    const intervalMs = ttlMs * renewalShare;
    const group: Group = { ttlMs, intervalMs, leases: new Set(), controller, timer: undefined };
    this.#open.set(ttlMs, group);
    this.#groups.add(group);
    this.#plan(group, intervalMs);
    return group;
  }

  #plan(group: Group, delayMs: number): void {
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
      const answer = await this.#send({ leases: leases.map(({ id }) => ({ id })) }, call);
      const times = new Map(answer.leases.map(({ id, ttl }) => [id, ttl]));
      for (const lease of leases) {
        lease.endMs = beganMs + (times.get(lease.id) ?? 0) * 1_000;
        if (lease.endMs <= beganMs) lease.lose();
      }
      this.#plan(group, Math.max(0, beganMs + group.intervalMs - this.#clock.nowMs()));
    } catch (error) {
      // Younger leases have time for another attempt.
      const lastMs = isRaftError(error, 'RAFT_TIMEOUT') ? beganMs + timeoutMs : Infinity;
      for (const lease of leases) if (lease.endMs <= lastMs + renewalTimeoutMs) lease.lose();
      this.#plan(group, 0);
    }
  }
}
