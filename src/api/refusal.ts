/** Errors that every engine gives in the same words. */
import { RaftError } from '../base/errors.js';
import { invalidOption } from '../base/options/options.js';
import { inMicrotask } from '../base/runtime/promises.js';
import type { LeaseId } from './store.js';

/** `oldest`: the oldest revision that is still available. */
export function compacted(revision: number, oldest: number): RaftError {
  const message = `revision ${revision} is forgotten; the oldest one available is ${oldest}`;
  return new RaftError('RAFT_COMPACTED', message, {
    details: { outcome: 'rejected', revision: oldest },
  });
}

/** `newest`: the revision of the store. */
export function notYet(revision: number, newest: number, option = 'revision'): RaftError {
  return invalidOption(option, `${revision} does not exist yet`, `at most ${newest}, the newest`);
}

/** `revision`: the present one of the store. */
export function wentBack(revision: number): RaftError {
  const message =
    'the store has lost revisions that this client has seen; ' +
    `read the range again, and go on from revision ${revision}`;
  const details = { outcome: 'rejected', revision, isRestored: true } as const;
  return new RaftError('RAFT_COMPACTED', message, { details });
}

export function leaseEnded(leaseId: LeaseId): RaftError {
  return new RaftError('RAFT_LEASE_ENDED', `lease ${leaseId} has ended, or never existed`, {
    details: { outcome: 'rejected', leaseId },
  });
}

export function notANumber(key: string): RaftError {
  const message = `the value at '${key}' is not a number, or the sum would be infinite`;
  return new RaftError('RAFT_NOT_A_NUMBER', message, { details: { outcome: 'rejected', key } });
}

/** `why` says why the value cannot be read at once. */
export function tryGet(why: string): RaftError {
  return new RaftError('RAFT_TRY_GET', `${why}; await get() instead`, {
    details: { outcome: 'rejected' },
  });
}

export function notFree(name: string, timeoutMs: number): RaftError {
  return new RaftError('RAFT_TIMEOUT', `lock '${name}' was not free within ${timeoutMs} ms`, {
    details: { outcome: 'rejected', timeoutMs },
  });
}

export function lockLost(name: string): RaftError {
  const message = `lock '${name}' was broken, or its lease ended, before this caller had it`;
  return new RaftError('RAFT_LEASE_ENDED', message, { details: { outcome: 'rejected' } });
}

export function lostPlace(): RaftError {
  const message = 'the store has taken this process for dead, and has ended its leases and locks';
  return new RaftError('RAFT_LEASE_ENDED', message, { details: { outcome: 'rejected' } });
}

export function lockNotHeld(name: string): RaftError {
  const message = `lock '${name}' was lost or released, so this write was not done`;
  return new RaftError('RAFT_LEASE_ENDED', message, {
    details: { outcome: 'rejected', lock: name },
  });
}

export function stopped(outcome: 'rejected' | 'unknown'): RaftError {
  return new RaftError('RAFT_STOPPED', 'the client is closed', { details: { outcome } });
}

/**
 * As `Promise.reject`, but after the caller could attach its handler. Node.js tracks each promise
 * that is rejected without one, and that takes several times as long as a write.
 */
export function rejectSoon(reason: unknown): Promise<never> {
  return new Promise((_, reject) => void inMicrotask(() => reject(reason)));
}

/**
 * Runs `check` immediately, and returns a function that returns its result or throws its error. An
 * iterator uses it to copy its arguments within the call, but report errors from the first `next`.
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

/** The promise of a call, which rejects if the call throws. */
export function orRejected<T>(call: () => Promise<T>): Promise<T> {
  try {
    return call();
  } catch (error) {
    return rejectSoon(error);
  }
}
