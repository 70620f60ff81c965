/**
 * Factories for the `RaftError`s of the `Store` methods. Both engines (balsa's own cluster and
 * etcd) use this file, so that codes and messages are the same on each. An error's `outcome` is
 * `rejected` if the call had no effect, and `unknown` if it may have had one.
 *
 * The functions at the end turn synchronous errors into promise rejections or defer them.
 */
import { RaftError } from '../base/errors.ts';
import { optionError } from '../base/options/options.ts';
import { inMicrotask } from '../base/runtime/promises.ts';
import type { LeaseId } from './store.ts';

/** The error for a revision that has been compacted. `oldest` is the oldest one still available. */
export function compacted(revision: number, oldest: number): RaftError {
  const advice =
    oldest > revision
      ? `The oldest available revision is ${oldest}. Use that or a later one.`
      : 'Use a later revision.';
  const message = `Revision ${revision} has been compacted, or the store was wiped or restored. ${advice}`;
  return new RaftError('RAFT_COMPACTED', message, {
    details: { outcome: 'rejected', revision: oldest },
  });
}

/** The error for a revision that does not exist yet. `newest` is the store's current revision. */
export function futureRevision(revision: number, newest: number, option = 'revision'): RaftError {
  const message = `Revision ${revision} does not exist yet. The store's latest revision is ${newest}.`;
  return optionError(option, message);
}

/**
 * The error for a store whose revision has gone backwards, as after a restore. `revision` is the
 * store's current revision.
 */
export function revisionRolledBack(revision: number): RaftError {
  const message =
    'The store has lost revisions that this client had already seen, for example because it was ' +
    `restored from a backup. Read the range again, and continue from revision ${revision}.`;
  const details = { outcome: 'rejected', revision, isRestored: true } as const;
  return new RaftError('RAFT_COMPACTED', message, { details });
}

export function leaseEnded(leaseId: LeaseId): RaftError {
  const message = `Lease ${leaseId} has expired, was revoked, or never existed. Create a new lease.`;
  return new RaftError('RAFT_LEASE_ENDED', message, { details: { outcome: 'rejected', leaseId } });
}

export function notANumber(key: string): RaftError {
  const message =
    `Cannot increment the key '${key}': its value is not a number, or the sum is too large to be ` +
    'exact (beyond Number.MAX_SAFE_INTEGER). The value is unchanged. Check it with get(). For ' +
    'larger counters, update a bigint in a transaction.';
  return new RaftError('RAFT_NOT_A_NUMBER', message, { details: { outcome: 'rejected', key } });
}

/** The error that `peek` throws. `why` explains why the value cannot be read synchronously. */
export function tryGet(why: string): RaftError {
  const message = `peek() cannot read the value synchronously, because ${why}. Use get() instead.`;
  return new RaftError('RAFT_TRY_GET', message, { details: { outcome: 'rejected' } });
}

export function lockTimedOut(name: string, timeoutMs: number): RaftError {
  const message =
    `Timed out after ${timeoutMs} ms while waiting to acquire the lock '${name}'. ` +
    "Another caller may be holding it. Try again, or raise 'timeoutMs'.";
  return new RaftError('RAFT_TIMEOUT', message, { details: { outcome: 'rejected', timeoutMs } });
}

/**
 * The error for a `lock` call that lost its place before it could return the lock: its lease
 * expired, or the lock was broken (forcibly released with `breakLock`).
 */
export function lockLost(name: string): RaftError {
  const message =
    `The lock '${name}' was not acquired, because the caller's lease expired or the lock was ` +
    'forcibly released with breakLock(). Try to acquire it again.';
  return new RaftError('RAFT_LEASE_ENDED', message, { details: { outcome: 'rejected' } });
}

/**
 * The error for a client process whose leases and locks were released, because the store that it
 * shares with other processes concluded that it had died.
 */
export function presumedDead(): RaftError {
  const message =
    'The shared store concluded that this process had died, so it revoked the leases and released ' +
    'the locks that this process held. Stop the work that they protected, and acquire them again.';
  return new RaftError('RAFT_LEASE_ENDED', message, { details: { outcome: 'rejected' } });
}

/**
 * The error for a write whose `lock` option names a lock that is no longer held. Unlike with
 * `lockLost`, the caller did acquire the lock.
 */
export function lockNotHeld(name: string): RaftError {
  const message =
    `The write was not applied, because the lock '${name}' that guards it was lost or released. ` +
    'Acquire the lock again, and read the data again before you retry.';
  return new RaftError('RAFT_LEASE_ENDED', message, {
    details: { outcome: 'rejected', lock: name },
  });
}

export function stopped(outcome: 'rejected' | 'unknown'): RaftError {
  const message =
    'The store client is closed. Await all calls before you close it, or open a new client.';
  return new RaftError('RAFT_STOPPED', message, { details: { outcome } });
}

/**
 * Like `Promise.reject`, but rejects in a microtask, by which time the caller has normally attached
 * a handler. This is an optimization: a promise from `Promise.reject` has no handler yet, so
 * Node.js tracks it as a possible unhandled rejection, which takes several times as long as a store
 * write.
 */
export function rejectSoon(reason: unknown): Promise<never> {
  return new Promise((_, reject) => void inMicrotask(() => reject(reason)));
}

/**
 * Runs `check` immediately, and returns a function that returns its result or throws its error. An
 * iterator uses this to copy its arguments synchronously, but report errors from the first `next`.
 */
export function deferError<T>(check: () => T): () => T {
  try {
    const result = check();
    return () => result;
  } catch (error) {
    return () => {
      throw error;
    };
  }
}

/** Returns the promise from `call`, or a rejected promise if `call` throws synchronously. */
export function orRejected<T>(call: () => Promise<T>): Promise<T> {
  try {
    return call();
  } catch (error) {
    return rejectSoon(error);
  }
}

/** Creates the error for a write with `keepTtl` that could only create its key. */
export function noTtlToKeep(key: string): RaftError {
  return optionError(
    'keepTtl',
    `'keepTtl' cannot create the key '${key}', because a new key has no TTL to keep. To create ` +
      "the key, pass 'ttlMs' instead, as in exists ? { keepTtl: true } : { ttlMs }.",
  );
}
