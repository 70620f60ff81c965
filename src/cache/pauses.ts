/** The pauses of a cache. Fake timers do not stall them. */
import { RaftError } from '../errors.js';
import { afterReal, random } from '../feature/ambient.js';
import type { CacheSpace } from './format/space.js';

export function pause(ms: number): Promise<undefined> {
  return new Promise((resolve) => afterReal(ms, () => resolve(undefined)));
}

/** Before an attempt that follows so many conflicts. Throws if they are too many. */
export async function backOff({ limits }: CacheSpace, conflicts: number): Promise<void> {
  if (conflicts > limits.conflictsMax) {
    throw overloaded('other writers have kept this one from finding room in the cache; try again');
  }
  if (conflicts > 1) await pause(random() * Math.min(2 ** conflicts, 100));
}

export function overloaded(message: string): RaftError {
  return new RaftError('RAFT_OVERLOADED', message, { details: { outcome: 'rejected' } });
}
