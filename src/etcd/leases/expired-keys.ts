/**
 * Deletes keys that have expired by this machine's wall clock, but only with evidence that does not
 * depend on that clock. A clock that is ahead therefore never deletes a live key. Either of these
 * is evidence:
 *
 * - etcd's wall clock has passed the key's expiry window (`connection/etcd-clock.ts`).
 * - This store granted the key's lease, the lease can't have ended yet, and the TTLs of all keys
 *   that were given the lease have run out on the monotonic clock.
 *
 * The time that a lease has left is not evidence. It counts whole seconds, and a long time can mean
 * either that an election has restarted the lease or that this machine's clock is wrong.
 *
 * Without evidence, a call waits until there is some, or until etcd has deleted the keys itself. If
 * neither is about to happen, the keys stay, and the call's `Purpose` decides whether it fails.
 *
 * Keys are deleted one by one, on the condition that they still have the lease. Revoking the lease
 * would be cheaper, but only its owner may do that (`ttl-pool.ts`).
 */
import type { CheckedCall } from '../../api/call-options.ts';
import type { LeaseId } from '../../api/store.ts';
import { RaftError } from '../../base/errors.ts';
import { sleep } from '../../base/time/clock.ts';
import type { Connection } from '../connection/connection.ts';
import { skewMsMax } from '../connection/etcd-clock.ts';
import { leaseIs, leaseIsNot, testOf } from '../connection/transaction-parts.ts';
import type { KeyValue } from '../locks/lock-keys.ts';
import { windowOf } from './expiry-window.ts';

/**
 * Why a call wants due keys deleted, which decides what it does if they have to stay:
 *
 * - `read`: it only hides them.
 * - `overwrite`: it replaces or deletes them anyway, as if they had not expired.
 * - `condition`: its result depends on them, so it fails.
 */
export type Purpose = 'read' | 'overwrite' | 'condition';

/**
 * A read deletes a key only if the lease has at most this long to run. Otherwise etcd has restarted
 * the lease, or the clock of the key's writer was behind.
 */
const readLeaseMsMax = 6_000;
/**
 * If a lease still exists this long after its window, it is almost certainly such a lease. Asking
 * etcd about each one would only slow down every scan.
 */
const overdueMs = 60_000;
/** Unless it was restarted, a lease ends within this time after its window. */
const usualLeaseMs = 2_000;
/** etcd looks for expired leases twice a second, and then needs time to revoke them. */
const revokeDelayMs = 1_000;
/** The longest wait for evidence, even if the call has no timeout. */
const waitMsMax = { read: 3_500, overwrite: 3_500, condition: 10_000 } as const;
/** The interval between checks while a call waits. */
const pollMs = 50;

/** The deletion of expired keys by one call. */
export class ExpiredKeys {
  readonly #connection: Connection;
  readonly #remaining: () => CheckedCall;
  /** For each lease that etcd was asked about, the latest time of its end on the local clock. */
  readonly #leaseEnds = new Map<LeaseId, Promise<number>>();
  /** Whether a wait has been in vain, so that the later pages of a scan don't repeat it. */
  #hasWaitedInVain = false;

  /** `remaining` returns the call's options with its remaining timeout. */
  constructor(connection: Connection, remaining: () => CheckedCall) {
    this.#connection = connection;
    this.#remaining = remaining;
  }

  /**
   * Deletes keys whose windows have ended on this machine's clock, unless they have been given
   * another lease in the meantime. Resolves to whether any of them are gone.
   */
  async delete(due: readonly KeyValue[], purpose: Purpose): Promise<boolean> {
    const { own = [], other = [] } = Object.groupBy(due, ({ lease }) =>
      this.#connection.ownLeases.get(lease)?.haveKeysExpired ? 'own' : 'other',
    );
    const doubtful = purpose === 'read' ? await this.#withEndingLeases(other) : other;
    const { expiredDeletesMax } = this.#connection.limits;
    const deleteBatch = async (kvs: readonly KeyValue[], isProven: boolean): Promise<boolean> => {
      // etcd deletes a large number of keys faster than a scan reaches them.
      if (due.length > expiredDeletesMax && (await this.#areGone(kvs))) return true;
      const state = isProven ? 'expired' : await this.#awaitEvidence(kvs, purpose);
      if (state === 'expired') await this.#deleteNow(kvs);
      return state !== 'unconfirmed';
    };
    const batches: Promise<boolean>[] = [];
    for (const kvs of [own, doubtful]) {
      for (let at = 0; at < kvs.length; at += expiredDeletesMax) {
        batches.push(deleteBatch(kvs.slice(at, at + expiredDeletesMax), kvs === own));
      }
    }
    return (await Promise.all(batches)).includes(true);
  }

  /** Returns the keys whose leases are about to end. */
  async #withEndingLeases(due: readonly KeyValue[]): Promise<readonly KeyValue[]> {
    const wallMs = this.#wallMs;
    const recent = due.filter((kv) => endOf([kv]) + overdueMs > wallMs);
    const leftMs = await Promise.all(recent.map((kv) => this.#leaseLeftMs([kv])));
    return recent.filter((_, at) => (leftMs[at] as number) <= readLeaseMsMax);
  }

  async #awaitEvidence(
    kvs: readonly KeyValue[],
    purpose: Purpose,
  ): Promise<'expired' | 'gone' | 'unconfirmed'> {
    const { clock, etcdClock } = this.#connection;
    const endMs = endOf(kvs);
    // Only pauses count as waiting, because with `retry` a request can outlast an outage.
    for (let waitedMs = 0; etcdClock.earliestMs < endMs;) {
      void etcdClock.refresh();
      if (await this.#areGone(kvs)) return 'gone';
      if (etcdClock.earliestMs >= endMs) break;
      const leaseLeftMs = await this.#leaseLeftMs(kvs);
      const { signal, timeoutMs } = this.#remaining();
      const patienceMs = waitMsMax[purpose] - waitedMs;
      const aheadMs = endMs - etcdClock.latestMs;
      const pauseMs = Math.max(1, Math.min(pollMs, Math.ceil(endMs - etcdClock.earliestMs)));
      if (purpose === 'condition') {
        const isHopeless = Math.min(aheadMs, leaseLeftMs) > Math.min(timeoutMs, patienceMs);
        if (aheadMs > skewMsMax && isHopeless) throw clockSkew(this.#wallMs - etcdClock.latestMs);
      } else {
        const endsSoon = leaseLeftMs <= Math.min(usualLeaseMs, timeoutMs - revokeDelayMs);
        this.#hasWaitedInVain ||= patienceMs <= 0;
        const isHopeless = aheadMs > skewMsMax || (etcdClock.isUnavailable && !endsSoon);
        if (this.#hasWaitedInVain || isHopeless) return 'unconfirmed';
      }
      // Leave time for the next request, whose own timeout error would not explain the cause.
      if (patienceMs <= 0 || timeoutMs <= pauseMs + Math.min(waitedMs, pollMs)) {
        throw unconfirmed(waitedMs, etcdClock.isUnavailable);
      }
      const beganMs = clock.nowMs();
      await sleep(clock, pauseMs, { ...(signal && { signal }), until: etcdClock.refresh() });
      signal?.throwIfAborted();
      waitedMs += Math.min(pauseMs, clock.nowMs() - beganMs);
    }
    return 'expired';
  }

  /** Whether none of the keys has its expired lease any more. This is a read. */
  async #areGone(kvs: readonly KeyValue[]): Promise<boolean> {
    const test = testOf(kvs.map(({ key, lease }) => leaseIsNot(key, lease)));
    return (await this.#connection.call('txn', test, this.#remaining())).succeeded;
  }

  async #deleteNow(kvs: readonly KeyValue[]): Promise<void> {
    const success = kvs.map(({ key, lease }) => {
      return { txn: { compare: [leaseIs(key, lease)], success: [{ deleteRange: { key } }] } };
    });
    await this.#connection.call('txn', { success }, this.#remaining());
  }

  /** Returns an upper bound on the time until all leases of the keys have ended. */
  async #leaseLeftMs(kvs: readonly KeyValue[]): Promise<number> {
    const { clock } = this.#connection;
    const ask = async (id: LeaseId): Promise<number> => {
      const { ttl } = await this.#connection.call('leaseTimeToLive', { id }, this.#remaining());
      return clock.nowMs() + (ttl + 1) * 1_000;
    };
    const ends = kvs.map(({ lease }) => this.#leaseEnds.getOrInsertComputed(lease, ask));
    return Math.max(...(await Promise.all(ends))) - clock.nowMs();
  }

  get #wallMs(): number {
    return this.#connection.clock.nowMs() + this.#connection.wallOffsetMs();
  }
}

/** Returns the wall clock time by which all of these due keys have expired. */
export function endOf(kvs: readonly KeyValue[]): number {
  return kvs.reduce((endMs, { lease }) => Math.max(endMs, windowOf(lease)?.toMs ?? 0), 0);
}

function clockSkew(aheadMs: number): RaftError {
  const message =
    "The write depends on a key that has expired by this machine's clock, but not by etcd's. " +
    `This machine's clock is at least ${Math.floor(aheadMs / 1_000)} s ahead of etcd's. ` +
    'Synchronize both clocks, for example with NTP.';
  const details = { outcome: 'rejected', aheadMs: Math.floor(aheadMs) } as const;
  return new RaftError('RAFT_CLOCK_SKEW', message, { details });
}

function unconfirmed(waitedMs: number, isClockUnavailable: boolean): RaftError {
  const advice = isClockUnavailable
    ? "The store can't read etcd's clock, so it has to wait until etcd deletes the key, which an " +
      "election can delay by a full TTL. Let the store's addresses serve etcd's HTTP path " +
      '/version, or delete the key.'
    : "Use a longer 'timeoutMs', and check that the clocks of this machine and of etcd agree.";
  const message = `The call timed out while it waited for etcd to confirm that a key has expired. ${advice}`;
  const details = { outcome: 'rejected', timeoutMs: Math.ceil(waitedMs) } as const;
  return new RaftError('RAFT_TIMEOUT', message, { details });
}
