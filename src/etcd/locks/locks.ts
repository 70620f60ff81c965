/**
 * Implements `lock()`, `locks()` and `breakLock()` for the etcd-backed store. The locks are fair
 * and follow etcd's own recipe, so they and `etcdctl lock` exclude each other.
 *
 * Each caller gets a lease and creates the key `NAME/LEASE_ID` attached to it. The oldest such key
 * holds the lock, and its create revision is the fencing token. A lock that is never released is
 * freed when its lease expires. `wait-queue.ts` implements the wait queue.
 */

import type { CheckedBreak, CheckedCall, CheckedLease } from '../../api/call-options.ts';
import { keyBytes, keyText } from '../../api/key-range.ts';
import type { Lease, Lock, LockInfo } from '../../api/store.ts';
import { leaseEnded, lockTimedOut } from '../../api/store-errors.ts';
import { failureOf } from '../../api/write-outcome.ts';
import type { RaftError } from '../../base/errors.ts';
import { checkOption, text } from '../../base/options/options.ts';
import { CallDeadline } from '../../base/time/call-deadline.ts';
import { sleep } from '../../base/time/clock.ts';
import { Semaphore } from '../../base/time/semaphore.ts';
import type { Connection } from '../connection/connection.ts';
import { createdAt } from '../connection/transaction-parts.ts';
import { etcdErrorIn } from '../failure.ts';
import type { KeySpace } from '../key-space.ts';
import { withAttempts } from '../writes/attempts.ts';
import { isIdempotencyStem } from '../writes/idempotency-key-use.ts';
import type { Writer } from '../writes/writer.ts';
import { AbandonedLeases } from './abandoned-leases.ts';
import { HeldLock } from './held-lock.ts';
import { lockKeysIn, partsOf, type RangeReader, retryOnCompaction } from './lock-keys.ts';
import { type LockKey, LockQueue, untilGone, type WaitingCall } from './wait-queue.ts';

/** The parts of the store that the locks use. */
export interface LockParts {
  readonly connection: Connection;
  readonly space: KeySpace;
  readonly writer: Writer;
  readonly keyBytesMax: number;
  /** Aborted when the store is closed. */
  readonly closing: AbortSignal;
  readonly lease: (call: CheckedLease) => Promise<Lease>;
}

const lockName = text('a lock name (a non-empty string)');
/** The longest `/LEASE_ID`. A lock's name must leave space for it within the key length limit. */
const longestSuffix = `/${'f'.repeat(16)}`;
/**
 * A holder starts watching its own key only after this delay. Most locks are released sooner and
 * need no watch.
 */
const unwatchedMs = 50;

/** Validates and encodes a lock name. Throws `RAFT_INVALID_OPTION` or `RAFT_KEY_TOO_LONG`. */
export function lockNameBytes(name: string, limits: { readonly keyBytesMax: number }): Uint8Array {
  const key = keyBytes(checkOption(lockName, 'name', name) + longestSuffix, limits);
  return key.subarray(0, -longestSuffix.length);
}

export class EtcdLocks {
  readonly #parts: LockParts;
  /** Limits how many `lock` calls create their lease and key concurrently. */
  readonly #entering: Semaphore;
  /** The wait queues by lock name, kept while this store has a holder or waiter in them. */
  readonly #queues = new Map<string, LockQueue>();
  /** The leases of this store's lock holders, by token. */
  readonly #held = new Map<number, Lease>();
  readonly #abandoned: AbandonedLeases;

  constructor(parts: LockParts) {
    this.#parts = parts;
    this.#abandoned = new AbandonedLeases(parts.connection.clock);
    this.#entering = new Semaphore(parts.connection.limits.enteringMax);
  }

  /** Acquires a lock, waiting for at most `limitMs`, or indefinitely if that is `undefined`. */
  async take(name: string, call: CheckedLease, limitMs: number | undefined): Promise<Lock> {
    const { connection, closing } = this.#parts;
    const stem = this.#stemOf(name);
    const { clock } = connection;
    const late = (): RaftError => lockTimedOut(name, call.timeoutMs);
    using deadline = new CallDeadline({
      clock,
      signals: [call.signal, closing],
      timeoutMs: limitMs,
      late,
    });
    const remaining = limitMs === undefined ? () => call : connection.remainderOf(call);
    let lease: Lease | undefined;
    let waiting: CallDeadline | undefined;
    try {
      const entry = await this.#entering.run(async () => {
        lease = await this.#parts.lease(remaining());
        const signals = [deadline.signal, lease.signal, connection.restores.timeline.end.signal];
        waiting = new CallDeadline({ clock, signals, timeoutMs: undefined, late });
        const until = { ...call, signal: waiting.signal };
        return { name, stem, lease, until, mine: await this.#putKey(stem, lease, until) };
      }, deadline.signal);
      return await this.#wait(entry);
    } catch (error) {
      // Revoking the lease deletes the key.
      if (lease) void this.#abandoned.revoke(lease);
      // One of the writes may have been applied, but the outcome is still `rejected`: the caller
      // does not hold the lock and never will through this call.
      throw failureOf(error, 'rejected');
    } finally {
      waiting?.[Symbol.dispose]();
    }
  }

  /**
   * Lists all locks by scanning every key that could be a lock key. The call's timeout applies to
   * each page.
   */
  async list(call: CheckedCall): Promise<LockInfo[]> {
    const { connection, space } = this.#parts;
    const read: RangeReader = (request) => connection.call('range', request, call);
    const { locks } = await retryOnCompaction(() =>
      lockKeysIn(read, space.lockSpan, 0, connection.limits),
    );
    const start = space.lockStem(new Uint8Array(0)).length;
    const queues = new Map<string, { token: number; waiters: number }>();
    for (const { key, createRevision: token } of locks) {
      // Latin-1 strings sort in byte order.
      const name = partsOf(key).stem.toString('latin1', start);
      const queue = queues.get(name);
      if (queue) queue.waiters += 1;
      else if (name !== '' && !isIdempotencyStem(name)) queues.set(name, { token, waiters: 0 });
    }
    return [...queues]
      .sort(([a], [b]) => (a < b ? -1 : 1))
      .map(([name, queue]) => ({ name: keyText(Buffer.from(name, 'latin1')), ...queue }));
  }

  /**
   * Breaks a lock by deleting the holder's key. Another client's lease is not revoked, because it
   * may have other keys.
   */
  async break(name: string, { token, ...call }: CheckedBreak): Promise<boolean> {
    const { connection } = this.#parts;
    const queue = new LockQueue(connection, this.#stemOf(name));
    const remaining = connection.remainderOf(call);
    for (;;) {
      const holder = await queue.holder(
        (range) => connection.call('range', range, remaining()),
        token,
      );
      if (holder === undefined) return false;
      if (!(await this.#deleteKey(holder, remaining))) continue;
      const own = this.#held.get(holder.createRevision);
      own?.close().catch(() => undefined);
      return true;
    }
  }

  #stemOf(name: string): Uint8Array {
    return this.#parts.space.lockStem(lockNameBytes(name, this.#parts));
  }

  /**
   * Creates the caller's lock key. This is idempotent: a retry finds the key of the first attempt.
   */
  async #putKey(stem: Uint8Array, { id }: Lease, call: WaitingCall): Promise<LockKey> {
    const key = Buffer.concat([stem, Buffer.from(`/${id}`)]);
    const request = {
      compare: [createdAt(key, 0)],
      success: [{ put: { key, lease: id } }],
      failure: [{ range: { key } }],
    };
    const response = await this.#parts.connection.callUntilResponse('txn', request, call);
    const found = response.responses[0]?.range?.kvs[0];
    return { key, createRevision: found?.createRevision ?? response.header?.revision ?? 0 };
  }

  async #wait({ name, stem, lease, mine, until }: Entry): Promise<Lock> {
    until.signal.throwIfAborted();
    const { connection } = this.#parts;
    const known = this.#queues.get(name);
    const isValid = known?.timeline === connection.restores.timeline;
    const queue = isValid ? known : new LockQueue(connection, stem);
    this.#queues.set(name, queue);
    const token = mine.createRevision;
    const leave = async (): Promise<void> => {
      this.#held.delete(token);
      if (await this.#abandoned.revoke(lease)) queue.forget(token);
      queue.leave(token);
      if (queue.isEmpty && this.#queues.get(name) === queue) this.#queues.delete(name);
    };
    lease.signal.addEventListener('abort', () => void leave(), { once: true });
    if (!(await queue.wait(mine, until))) throw leaseEnded(lease.id);
    until.signal.throwIfAborted();
    this.#held.set(token, lease);
    this.#watchOwnKey(mine, lease, { ...until, signal: lease.signal }).catch(() => undefined);
    return new HeldLock(name, mine, lease);
  }

  /** Watches the holder's key, and closes its lease if someone breaks the lock. */
  async #watchOwnKey(mine: LockKey, lease: Lease, call: WaitingCall): Promise<void> {
    const { connection } = this.#parts;
    await sleep(connection.clock, unwatchedMs, { signal: call.signal });
    await untilGone(connection, mine, call);
    await lease.close();
  }

  /** Deletes a lock key. Resolves to false if it is already gone. */
  async #deleteKey(
    { key, createRevision }: LockKey,
    remaining: () => CheckedCall,
  ): Promise<boolean> {
    const { writer } = this.#parts;
    const deletion = { compare: [], success: [{ deleteRange: { key } }], failure: [] };
    // Compare the create revision, because another client may reacquire the lock with the same
    // lease, and therefore the same key.
    const guarded = { ...deletion, compare: [createdAt(key, createRevision)] };
    return await withAttempts(async (attempts) => {
      try {
        return (await writer.send(guarded, remaining, attempts)).succeeded;
      } catch (error) {
        // A full etcd may reject every transaction. It accepts no new keys either, so an
        // unconditional delete is safe.
        if (etcdErrorIn(error) !== 'full') throw error;
        return (await writer.send(deletion, remaining, attempts)).succeeded;
      }
    });
  }
}

/** A caller that has created its lock key and is ready to wait. */
interface Entry {
  readonly name: string;
  readonly stem: Uint8Array;
  readonly lease: Lease;
  readonly mine: LockKey;
  readonly until: WaitingCall;
}
