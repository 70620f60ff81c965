/**
 * The job queue's key `meta/hints`, which lets workers skip reads that most queues never need.
 *
 * A worker _claims_ (takes) jobs from the front of `waiting/`. The jobs of a group run one at a
 * time, so they wait in a separate queue until the admission step moves them to `waiting/`. Before
 * running a job, a worker would have to check whether a group has a job with a higher priority, and
 * whether an older job has joined the claimed job's group ahead of it. The hints record whether
 * either is possible in this queue at all.
 *
 * A worker with outdated hints would skip a check that a new job needs. A hint is therefore raised
 * before its job is stored, or in the same transaction. That write also updates the queue's _fence_
 * key, which every claim requires to be unchanged, so a claim with outdated hints fails. Hints only
 * ever go up, until `clear` deletes them.
 *
 * Inside a user's transaction, the write is optional (`api/hooks.ts`), so that it cannot
 * make the transaction fail. If the write is dropped, the admission step raises the hint later, and
 * until then a job with a lower priority may start first.
 */

import { failureOf, getOptional, setOptional, type Transaction } from '../../../for-features.ts';
import { reserve } from '../changes.ts';
import type { JobStore, StoredJob } from '../job-store.ts';
import { fencePath, priorityIn, priorityMax } from '../keys.ts';
import type { Change } from '../writer.ts';

export interface Hints {
  /** An upper bound on the priority of the jobs in groups. */
  readonly priority: number;
  /**
   * Whether a retried, delayed or replacement job may join a group's queue ahead of the job that
   * was already admitted.
   */
  readonly hasLateJobs: boolean;
}

const noHints: Hints = { priority: 0, hasLateJobs: false };
const hintsPath = 'meta/hints';

/**
 * The hints that each run of a transaction has written, by key. A transaction cannot read its
 * optional writes back.
 */
const hintsByTransaction = new WeakMap<Transaction, Map<string, Hints>>();

export async function readHints(jobStore: JobStore): Promise<Hints> {
  return (await jobStore.read<Hints>(hintsPath)).value ?? noHints;
}

/**
 * Raises the stored hints to cover `wanted`, in a separate commit. A hint is not part of the effect
 * of the user's call, so a failure here always gives that call the outcome `rejected`.
 */
export async function raiseHints(
  { unbound }: JobStore,
  wanted: Partial<Hints>,
  commitOptions: typeof reserve = reserve,
): Promise<void> {
  try {
    await raise(unbound, wanted, commitOptions);
  } catch (error) {
    throw failureOf(error, 'rejected');
  }
}

async function raise(
  jobStore: JobStore,
  wanted: Partial<Hints>,
  commitOptions: typeof reserve,
): Promise<void> {
  const { store, prefix, records } = jobStore;
  for (let isDone = covers(noHints, wanted); !isDone;) {
    const { value: old = noHints, ...check } = await jobStore.read<Hints>(hintsPath);
    if (covers(old, wanted)) return;
    const write = store
      .atomic()
      .check(check)
      .set(check.key, records.toValue(raised(old, wanted)));
    write.set(prefix + fencePath, records.toValue(''));
    isDone = (await write.commit(commitOptions)).succeeded;
  }
}

/**
 * Raises the hints inside a user's transaction, so that a rollback leaves no key behind. A
 * transaction reads the key only if it has to raise the hints, so other transactions cannot
 * conflict on it. The accesses are optional, so they never push the transaction over its limits.
 */
export async function raiseHintsWithin(
  tx: Transaction,
  jobStore: JobStore,
  wanted: Partial<Hints>,
): Promise<void> {
  if (covers(noHints, wanted) || covers(await readHints(jobStore), wanted)) return;
  const { prefix, records } = jobStore;
  const key = prefix + hintsPath;
  const stored = await getOptional(tx, key);
  const written = hintsByTransaction.get(tx) ?? new Map<string, Hints>();
  const old = written.get(key) ?? (stored ? records.fromValue<Hints>(stored) : noHints);
  if (covers(old, wanted)) return;
  const hints = raised(old, wanted);
  hintsByTransaction.set(tx, written.set(key, hints));
  setOptional(tx, key, records.toValue(hints));
  setOptional(tx, prefix + fencePath, records.toValue(''));
}

function covers(hints: Hints, { priority = 0, hasLateJobs = false }: Partial<Hints>): boolean {
  return priority <= hints.priority && (hints.hasLateJobs || !hasLateJobs);
}

function raised(old: Hints, { priority = 0, hasLateJobs = false }: Partial<Hints>): Hints {
  // At least double the priority, so that steadily rising priorities write the fence key only a few
  // times.
  const higher = Math.min(priorityMax, Math.max(priority, 2 * old.priority));
  return {
    priority: priority > old.priority ? higher : old.priority,
    hasLateJobs: hasLateJobs || old.hasLateJobs,
  };
}

/**
 * Raises the hints for changes that put existing jobs into their group's queue. Must be called
 * before those changes are committed.
 */
export function raiseHintsFor(
  jobStore: JobStore,
  changes: readonly Change[],
  tx?: Transaction,
): Promise<void> {
  const jobs = changes.filter(({ to }) => to?.state === 'blocked').map(({ job }) => job);
  const wanted = { priority: topPriorityOf(jobs), hasLateJobs: jobs.length > 0 };
  return tx ? raiseHintsWithin(tx, jobStore, wanted) : raiseHints(jobStore, wanted);
}

export function topPriorityOf(jobs: readonly StoredJob[]): number {
  return jobs.reduce((top, { rank }) => Math.max(top, priorityIn(rank)), 0);
}
