/**
 * The cache's retry support: a sleep, randomized exponential backoff after write conflicts, and the
 * `RAFT_OVERLOADED` error for giving up. The waits use real timers, so fake timers in a user's
 * tests do not stall them.
 */
import { RaftError } from '../../base/errors.ts';
import { random, startRealTimer } from '../shared/ambient.ts';
import type { CacheSpace } from './format/space.ts';

export function pause(ms: number): Promise<undefined> {
  return new Promise((resolve) => startRealTimer(ms, () => resolve(undefined)));
}

/** Throws `RAFT_OVERLOADED` if a writer has had too many consecutive conflicts. */
export function checkConflicts({ limits }: CacheSpace, conflicts: number): void {
  if (conflicts > limits.conflictsMax) {
    throw overloadedError(
      'The cache could not reserve space for this write because of repeated ' +
        'conflicts with other writers, so the write was not applied. Try again.',
    );
  }
}

/**
 * Waits before the next attempt, given the number of consecutive conflicts so far. The first retry
 * is immediate, and later ones wait up to 100 ms. Throws after too many conflicts.
 */
export async function backOff(space: CacheSpace, conflicts: number): Promise<void> {
  checkConflicts(space, conflicts);
  if (conflicts > 1) await pause(random() * Math.min(2 ** conflicts, 100));
}

export function overloadedError(message: string): RaftError {
  return new RaftError('RAFT_OVERLOADED', message, { details: { outcome: 'rejected' } });
}
