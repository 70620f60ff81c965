/**
 * Keeps revoking the leases of lock holders and waiters that have left while etcd was unreachable.
 * Such a lease still has its key in the lock's wait queue, and a new etcd leader gives it its full
 * TTL again. The lock would be blocked for that long after the outage.
 */
import type { Lease } from '../../api/store.ts';
import { isRaftError } from '../../base/errors.ts';
import type { Clock } from '../../base/time/clock.ts';

/** The pause between rounds, during which a process that has nothing else to do exits. */
const pauseMs = 100;

export class AbandonedLeases {
  readonly #clock: Clock;
  readonly #leases = new Set<Lease>();
  #isRetrying = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * Revokes a lease, and resolves to whether that has succeeded. After a timeout, the revoke is
   * repeated in the background until etcd responds or the store is closed.
   */
  async revoke(lease: Lease): Promise<boolean> {
    try {
      await lease.close();
      return true;
    } catch (error) {
      if (!isRaftError(error, 'RAFT_TIMEOUT')) return false;
      this.#leases.add(lease);
      if (!this.#isRetrying) this.#scheduleRound();
      return false;
    }
  }

  #scheduleRound(): void {
    this.#isRetrying = this.#leases.size > 0;
    if (!this.#isRetrying) return;
    const round = async (): Promise<void> => {
      const leases = [...this.#leases];
      this.#leases.clear();
      await Promise.all(leases.map((lease) => this.revoke(lease)));
      this.#scheduleRound();
    };
    this.#clock.setTimer(pauseMs, () => void round(), { keepsAlive: false });
  }
}
