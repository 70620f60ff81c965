/**
 * The key `meta/hints` tells workers what the lines of a queue may hold. Most queues have no urgent
 * and no late jobs in groups, so their claims need not read each line.
 *
 * A hint is stored before its job, or in the same transaction, and writes the fence. So no claim
 * commits after that job without knowing the hint. Only `clear` takes a hint back.
 */

import type { BalsaTransaction } from '../../../api/balsa-store.js';
import { optionalRead, optionalWrite } from '../../../api/optional-read.js';
import type { Value } from '../../../api/store.js';
import { failureOf } from '../../../api/write-outcome.js';
import { reserve } from '../changes.js';
import type { JobStore, StoredJob } from '../job-store.js';
import { fencePath, priorityIn, priorityMax } from '../keys.js';
import type { Change } from '../writer.js';

export interface Hints {
  /** No job of a group has a higher priority. */
  readonly priority: number;
  /** A retried, delayed or replacing job may enter a line ahead of the job that has the offer. */
  readonly hasLateJobs: boolean;
}

export const noHints: Hints = { priority: 0, hasLateJobs: false };
const hintsPath = 'meta/hints';

/** A transaction, with the arguments that keep a key from counting against its limits. */
interface OptionalAccess {
  get(key: string, mode: symbol): Promise<Value>;
  set(key: string, value: Value, options: undefined, mode: symbol): void;
}

/** The hints that a run of a transaction has written, by key. The run cannot read them back. */
const writtenIn = new WeakMap<BalsaTransaction, Map<string, Hints>>();

export async function readHints(jobStore: JobStore): Promise<Hints> {
  return (await jobStore.read<Hints>(hintsPath)).value ?? noHints;
}

/** A hint is no effect of the user's call. So its commit says nothing about that call's outcome. */
export async function raiseHints(
  { unbound }: JobStore,
  wanted: Partial<Hints>,
  share: typeof reserve = reserve,
): Promise<void> {
  try {
    await raise(unbound, wanted, share);
  } catch (error) {
    throw failureOf(error, 'rejected');
  }
}

async function raise(
  jobStore: JobStore,
  wanted: Partial<Hints>,
  share: typeof reserve,
): Promise<void> {
  const { store, prefix, records } = jobStore;
  for (let isDone = covers(noHints, wanted); !isDone; ) {
    const { value: old = noHints, ...check } = await jobStore.read<Hints>(hintsPath);
    if (covers(old, wanted)) return;
    const write = store
      .atomic()
      .check(check)
      .set(check.key, records.toValue(raised(old, wanted)));
    write.set(prefix + fencePath, records.toValue(''));
    isDone = (await write.commit(share)).succeeded;
  }
}

/**
 * Raises the hints in the transaction of a user, so that a rollback leaves no key behind. Only a
 * transaction that has to raise them reads them, so the others cannot conflict on that key.
 */
export async function raiseHintsWithin(
  tx: BalsaTransaction,
  jobStore: JobStore,
  wanted: Partial<Hints>,
): Promise<void> {
  if (covers(noHints, wanted) || covers(await readHints(jobStore), wanted)) return;
  const { prefix, records } = jobStore;
  const access: OptionalAccess = tx;
  const key = prefix + hintsPath;
  const stored = await access.get(key, optionalRead);
  const written = writtenIn.get(tx) ?? new Map<string, Hints>();
  const old = written.get(key) ?? (stored ? records.fromValue<Hints>(stored) : noHints);
  if (covers(old, wanted)) return;
  const hints = raised(old, wanted);
  writtenIn.set(tx, written.set(key, hints));
  access.set(key, records.toValue(hints), undefined, optionalWrite);
  access.set(prefix + fencePath, records.toValue(''), undefined, optionalWrite);
}

function covers(hints: Hints, { priority = 0, hasLateJobs = false }: Partial<Hints>): boolean {
  return priority <= hints.priority && (hints.hasLateJobs || !hasLateJobs);
}

function raised(old: Hints, { priority = 0, hasLateJobs = false }: Partial<Hints>): Hints {
  // The priority at least doubles, so ever higher priorities write the fence only a few times.
  const higher = Math.min(priorityMax, Math.max(priority, 2 * old.priority));
  return {
    priority: priority > old.priority ? higher : old.priority,
    hasLateJobs: hasLateJobs || old.hasLateJobs,
  };
}

/** Call it before the commit of changes that may put stored jobs into their lines. */
export function hintAt(
  jobStore: JobStore,
  changes: readonly Change[],
  tx?: BalsaTransaction,
): Promise<void> {
  const jobs = changes.filter(({ to }) => to?.state === 'blocked').map(({ job }) => job);
  const wanted = { priority: topPriorityOf(jobs), hasLateJobs: jobs.length > 0 };
  return tx ? raiseHintsWithin(tx, jobStore, wanted) : raiseHints(jobStore, wanted);
}

export function topPriorityOf(jobs: readonly StoredJob[]): number {
  return jobs.reduce((top, { rank }) => Math.max(top, priorityIn(rank)), 0);
}
