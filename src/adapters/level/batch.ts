/** A batch of Level as an atomic write. */
import type { Store, Value } from '../../api/store.js';
import { isRaftError, RaftError } from '../../errors.js';

/** Without a value, it deletes the key. */
export type LevelWrite = readonly [key: Buffer, value: Value | undefined];

/** Level lets a batch write a key twice, and a store does not. */
export function lastWrites(writes: readonly LevelWrite[]): LevelWrite[] {
  return [...new Map(writes.map((write) => [write[0].toString('latin1'), write])).values()];
}

/** All or nothing. */
export async function writeWhole(store: Store, writes: readonly LevelWrite[]): Promise<void> {
  try {
    await commit(store, writes);
  } catch (cause) {
    if (!isTooLarge(cause) || writes.length === 1) throw cause;
    const advice = 'write smaller batches, or set the option splitBatches';
    const message = `a batch of ${writes.length} keys was refused: ${cause.message}; ${advice}`;
    throw new RaftError(cause.code, message, { cause, details: cause.details });
  }
}

/** The limits differ between stores. So it halves what is refused. */
export async function writeInParts(store: Store, writes: readonly LevelWrite[]): Promise<void> {
  try {
    await commit(store, writes);
  } catch (error) {
    if (!isTooLarge(error) || writes.length === 1) throw error;
    const middle = Math.ceil(writes.length / 2);
    await writeInParts(store, writes.slice(0, middle));
    await writeInParts(store, writes.slice(middle));
  }
}

function commit(store: Store, writes: readonly LevelWrite[]): Promise<unknown> {
  // In a cluster, `setMany` accepts more keys than an atomic write.
  if (writes.every(([, value]) => value !== undefined)) return store.setMany(writes);
  const atomic = store.atomic();
  for (const [key, value] of writes) {
    if (value === undefined) atomic.delete(key);
    else atomic.set(key, value);
  }
  return atomic.commit();
}

function isTooLarge(error: unknown): error is RaftError {
  if (!isRaftError(error) || error.details.outcome !== 'rejected') return false;
  return error.code === 'RAFT_VALUE_TOO_LARGE' || error.details.option === 'writes';
}
