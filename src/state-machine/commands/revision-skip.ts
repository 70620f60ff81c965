/**
 * Skips ahead in the store's revisions when a store is created, restored from a backup, or
 * recovered after a disaster.
 *
 * In each case the store may replace one whose writes are lost. Applications still remember the
 * revisions and fencing tokens of those writes, so the numbers must not be reused. A new store
 * jumps past them when it applies its first `op.clock` command. The log of a restored or recovered
 * cluster begins with an `op.skip` command. No client of the old cluster can reach the new one, so
 * that command also removes all anonymous client sessions.
 *
 *     … history of the backup │ gap: cannot be read or watched │ new writes …
 *
 * A fixed jump would not do, because a second restore of the same backup would repeat the numbers
 * of the first. The gap instead ends at a number derived from the wall clock, which grows faster
 * than any cluster can write.
 */
import { BatchWriter } from '../../protocol/batch-writer.ts';
import { batchHeaderBytes, op } from '../../protocol/command.ts';
import type { Entry } from '../../raft/index.ts';
import { firstRevision, type Records } from '../keys/records.ts';

const epochMs = Date.UTC(2025, 0, 1);
const revisionsPerMs = 4_000;
/**
 * The limit on the target revision, reached in 2087. It leaves space for a thousand more `step`s.
 */
const targetMax = 2 ** 53 - 2 ** 50;
/**
 * The jump to use if the wall clock is implausible. Replaying existing logs depends on this value,
 * so it must never change.
 */
const step = 2 ** 40;

/** Returns the revision to which a store skips if it is created or restored at `wallClockMs`. */
export function revisionAt(wallClockMs: number): number {
  return Math.floor(wallClockMs - epochMs) * revisionsPerMs;
}

/**
 * Builds the `op.skip` entry that follows `last` in the log of a cluster created at `wallClockMs`.
 */
export function skipEntry(last: Pick<Entry, 'index' | 'term'>, wallClockMs: number): Entry {
  const bytes = Buffer.alloc(batchHeaderBytes + 32);
  const writer = new BatchWriter();
  writer.reset(bytes);
  writer.add(op.skip, '', undefined, [revisionAt(wallClockMs), 1]);
  const payload = bytes.subarray(
    0,
    writer.finish({ clientId: 0, firstSerial: 0, lowestSerial: 0 }),
  );
  const { index, term } = last;
  return { index: index + 1, term, kind: 'command', byteLength: payload.length, payload };
}

/** Applies `op.skip`: jumps to the `target` revision, or by `step` if the target is implausible. */
export function skipRevisions(records: Records, target: number): void {
  records.skipTo(isPlausible(records, target) ? Math.floor(target) : records.revision + step);
}

/**
 * Jumps to the `target` revision if nothing was ever written to the store. An implausible target is
 * ignored, because a fixed jump would be the same for every new store.
 */
export function beginRevisions(records: Records, target: number): void {
  if (records.revision === firstRevision && isPlausible(records, target))
    records.skipTo(Math.floor(target));
}

function isPlausible({ revision }: Records, target: number): boolean {
  return target > Math.max(revision, step) && target < targetMax;
}
