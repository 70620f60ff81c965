/**
 * Converts a Level batch of puts and deletes into store writes, for the `balsa/level` adapter. A
 * batch is normally one atomic write. If it is too large for that, it is rejected, or with the
 * `splitBatches` option written in several parts.
 */

import { isRaftError, RaftError } from '../../../base/errors.ts';
import { type BasicStore, tooLarge, type Value } from '../../../for-features.ts';
import type { LevelSpace } from './level-space.ts';

/** A put, or a delete if the value is `undefined`. */
type LevelWrite = readonly [key: Buffer, value: Value | undefined];

/**
 * Copies and encodes a batch for the store. Throws as soon as the batch is too large, unless it may
 * be split.
 */
export function storeWrites(
  space: LevelSpace,
  writes: readonly (readonly [key: Buffer, value: Buffer | undefined])[],
  { splitBatches }: { readonly splitBatches: boolean },
): LevelWrite[] {
  // Level allows a batch to write a key twice and the store does not, so keep only the last write.
  const last = [...new Map(writes.map((write) => [write[0].toString('latin1'), write])).values()];
  const { writeBytesMax } = space.limits;
  let bytes = 0;
  return last.map(([key, value]) => {
    const own = value && space.storeValue(value);
    bytes += value?.length ?? 0;
    if (bytes > writeBytesMax && !splitBatches)
      throw batchTooLargeError(last.length, tooLarge(writeBytesMax));
    return [key, own];
  });
}

/** Writes a batch atomically. If it is too large, the error suggests `splitBatches`. */
export async function writeAtomically(
  store: BasicStore,
  writes: readonly LevelWrite[],
): Promise<void> {
  try {
    await commit(store, writes);
  } catch (cause) {
    if (!isTooLarge(cause) || writes.length === 1) throw cause;
    throw batchTooLargeError(writes.length, cause);
  }
}

function batchTooLargeError(keys: number, cause: RaftError): RaftError {
  const advice = "To split large batches automatically, set the 'splitBatches' option.";
  const problem = `A batch of ${keys} keys is too large for one atomic write.`;
  const message = `${problem} ${cause.message} ${advice}`;
  return new RaftError(cause.code, message, { cause, details: cause.details });
}

/**
 * Writes a batch in as many parts as needed. Size limits differ between stores, so any part that is
 * rejected as too large is split in half and retried.
 */
export async function writeInParts(
  store: BasicStore,
  writes: readonly LevelWrite[],
): Promise<void> {
  try {
    await commit(store, writes);
  } catch (error) {
    if (!isTooLarge(error) || writes.length === 1) throw error;
    const middle = Math.ceil(writes.length / 2);
    await writeInParts(store, writes.slice(0, middle));
    await writeInParts(store, writes.slice(middle));
  }
}

function commit(store: BasicStore, writes: readonly LevelWrite[]): Promise<unknown> {
  // Prefer `setMany`, which in a balsa cluster accepts more keys than an atomic write.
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
