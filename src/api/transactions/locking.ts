/**
 * Reduces conflicts among the transactions of one client, using its in-memory key locks
 * (`key-locks.ts`). Without the locks, concurrent transactions on one key would all read the same
 * value, and all but one would have to retry.
 *
 * A _run_ (one attempt of a transaction's callback) locks keys as it reads them (`run-reader.ts`).
 * When the callback has finished, the run _publishes_ the values that it has read to the
 * transactions that are waiting for those keys. It releases the keys that it only read, and locks
 * the other keys that it will write, except those that it increments without reading. A commit
 * publishes the written values too. If another transaction has published a newer value than the run
 * has read, the run's commit is certain to fail.
 */
import type { Codec } from '../codec.ts';
import { anyKey, keyBytes } from '../key-range.ts';
import { type KeyLocker, type Observation, observationOf } from './key-locks.ts';
import { isIn, isUnder, lockOfRange, type RangeGuard } from './range.ts';
import type { TransactionRun } from './run.ts';
import { keyOfWrite, valueAfter } from './writes.ts';

/** Publishes the values that a run has read so far. */
export function publishReads(locker: KeyLocker, { reads }: TransactionRun): void {
  for (const [key, observation] of reads) locker.publish(key, observation);
}

/**
 * Publishes the run's reads, and releases the key locks for what it only read. Returns the locks
 * that it must still acquire for its writes.
 */
export function missingLocks(
  locker: KeyLocker,
  { reads, ranges, writes: { byKey: writes } }: TransactionRun,
): string[] {
  for (const [key, observation] of reads) {
    locker.publish(key, observation);
    if (!writes.has(key)) locker.share(key);
  }
  const lacking: string[] = [];
  for (const [key, { kind }] of writes) {
    if (!locker.holds(key) && (kind !== 'increment' || reads.has(key))) lacking.push(key);
  }
  if (lacking.length > 1) lacking.sort();
  if (ranges.length === 0) return lacking;
  const written = Array.from(writes.values(), keyOfWrite);
  const ofRanges: string[] = [];
  for (const lock of new Set(ranges.map(({ query }) => lockOfRange(query.span)))) {
    if (!written.some((key) => isUnder(lock, key))) locker.share(lock);
    else if (!locker.holds(lock)) ofRanges.push(lock);
  }
  return [...ofRanges.sort(), ...lacking];
}

/**
 * Returns the keys that this client's preceding transactions set in these ranges after the ranges
 * were read.
 */
export function newerIn(locker: KeyLocker, guards: readonly RangeGuard[]): Observation[] {
  const newer: Observation[] = [];
  const [first] = guards;
  if (first === undefined) return newer;
  for (const [name, observation] of locker.observations) {
    if (observation.revision <= first.revision) continue;
    const key = keyBytes(name, anyKey);
    if (guards.some(({ span }) => isIn(span, key))) newer.push(observation);
  }
  return newer;
}

/**
 * Returns a newer state of the key that another transaction of this client has read or written,
 * if any.
 */
export function newerThan(
  locker: KeyLocker,
  key: string,
  { revision, seenAt }: Observation,
): Observation | undefined {
  const latest = locker.latest(key);
  return latest && latest.seenAt > seenAt && latest.revision !== revision ? latest : undefined;
}

/**
 * Publishes the values that a run has committed at `revision`. Returns the keys that it both read
 * and wrote.
 */
export function publishWrites(
  locker: KeyLocker,
  { reads, writes }: TransactionRun,
  revision: number,
  codec: Codec,
): string[] {
  const changed: string[] = [];
  for (const [key, write] of writes.byKey) {
    const read = reads.get(key);
    if (read) changed.push(key);
    // The key was not read, so only the store knows the result of the increment.
    else if (write.kind === 'increment') continue;
    const value = valueAfter(write, read?.value, codec);
    locker.publish(key, observationOf(value, value ? revision : 0, revision));
  }
  return changed;
}
