/**
 * A restore or a recovery loses writes, but programs remember their revisions and fencing tokens.
 * So the log of the new cluster begins with a command that skips them. No client of the old cluster
 * can reach the new one, so it also ends the sessions without a name.
 *
 *     … history of the backup │ gap: no read, no watch │ new writes …
 *
 * No fixed step would do: a second restore of the same backup would repeat the numbers of the
 * first. So the gap ends at a number that grows with the calendar, faster than any cluster writes.
 */
import { BatchWriter } from '../../protocol/batch-writer.js';
import { batchHeaderBytes, op } from '../../protocol/command.js';
import type { Entry } from '../../raft/index.js';
import type { Records } from '../keys/records.js';

const epochMs = Date.UTC(2025, 0, 1);
const revisionsPerMs = 4_000;
/** The calendar reaches it in 2087. It leaves room for a thousand steps. */
const targetMax = 2 ** 53 - 2 ** 50;
/** For a calendar that cannot be right. Logs rely on it, so it must never change. */
const step = 2 ** 40;

/** The entry that follows `last` in the log of a cluster that is made at this time. */
export function skipEntry(last: Pick<Entry, 'index' | 'term'>, wallClockMs: number): Entry {
  const bytes = Buffer.alloc(batchHeaderBytes + 32);
  const writer = new BatchWriter();
  writer.reset(bytes);
  writer.add(op.skip, '', undefined, [Math.floor(wallClockMs - epochMs) * revisionsPerMs, 1]);
  const payload = bytes.subarray(
    0,
    writer.finish({ clientId: 0, firstSerial: 0, lowestSerial: 0 }),
  );
  const { index, term } = last;
  return { index: index + 1, term, kind: 'command', byteLength: payload.length, payload };
}

/** Does `op.skip`. */
export function skipRevisions(records: Records, target: number): void {
  const { revision } = records;
  const isPlausible = target > Math.max(revision, step) && target < targetMax;
  records.skipTo(isPlausible ? Math.floor(target) : revision + step);
}
