/** The pauses of a cache. Fake timers do not stall them. */
import { RaftError } from '../../base/errors.js';
import { afterReal, random } from '../shared/ambient.js';
import type { CacheSpace } from './format/space.js';

export function pause(ms: number): Promise<undefined> {
  return new Promise((resolve) => afterReal(ms, () => resolve(undefined)));
}

/** Throws if a writer has had too many conflicts in a row. */
export function checkConflicts({ limits }: CacheSpace, conflicts: number): void {
  if (conflicts > limits.conflictsMax) {
    throw overloaded('other writers have kept this one from finding room in the cache; try again');
  }
}

/** Before an attempt that follows so many conflicts. */
export async function backOff(space: CacheSpace, conflicts: number): Promise<void> {
  checkConflicts(space, conflicts);
  if (conflicts > 1) await pause(random() * Math.min(2 ** conflicts, 100));
}

export function overloaded(message: string): RaftError {
  return new RaftError('RAFT_OVERLOADED', message, { details: { outcome: 'rejected' } });
}
