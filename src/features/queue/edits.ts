/**
 * The job queue's read-modify-write operation on the jobs with one id. `retry`, `remove`, `cancel`
 * and `add` with `replace` are all built on it.
 *
 * An id can refer to two jobs: the job itself, which the key `id/ID` points to, and its successor,
 * which `meta/next/ID` points to. A successor is a replacement that was added while the job was
 * running, and that waits for it to finish.
 *
 * `edit` reads both jobs, lets a callback decide what to change, and commits only if nothing
 * changed in between. Otherwise it retries. `editWithin` and `addWithin` do the same inside a
 * user's transaction.
 */

import { getOptional, type Transaction, type WriteResult } from '../../for-features.ts';
import { checkSameStore } from '../shared/arguments.ts';
import { renamed, reserve, shrinkToFit, writeChange } from './changes.ts';
import { raiseHintsFor } from './groups/hints.ts';
import type { JobStore, StoredJob } from './job-store.ts';
import { candidatePathsOf, successorPath } from './keys.ts';
import { observedCommit } from './simulation-hooks.ts';
import { type Change, JobWriter } from './writer.ts';

/** The jobs that have a given id. */
export interface JobsWithId {
  readonly job: StoredJob | undefined;
  /** The replacement that takes the place of `job` as soon as that job finishes. */
  readonly successor: StoredJob | undefined;
}

export interface Edit {
  readonly changes: readonly Change[];
  /** Writes a new job, after the changes are written. */
  readonly add?: (writer: JobWriter) => void;
}

/**
 * Decides what to change, or returns `undefined` to write nothing. Called again after each
 * conflict.
 */
export type Decide = (found: JobsWithId) => Promise<Edit | undefined> | Edit | undefined;

/** Returns changes that remove the given jobs, ignoring `undefined`. */
export function removalsOf(...jobs: (StoredJob | undefined)[]): Change[] {
  return jobs.filter((job) => job !== undefined).map((job) => ({ job }));
}

/**
 * Reads the jobs with this id and commits the edit that `decide` returns, retrying on conflicts.
 * Resolves to whether anything was written.
 */
export async function edit(jobStore: JobStore, id: string, decide: Decide): Promise<boolean> {
  return (await commitEdit(jobStore, id, decide)).succeeded;
}

/** Like `edit`, but also resolves to the revision of the commit, or 0 if nothing was written. */
export async function commitEdit(
  jobStore: JobStore,
  id: string,
  decide: Decide,
): Promise<Pick<WriteResult, 'succeeded' | 'revision'>> {
  for (;;) {
    const checks = await Promise.all(
      [`id/${id}`, successorPath + id].map((one) => jobStore.read(one)),
    );
    const next = checks[1] as (typeof checks)[number];
    const job = await jobStore.find(id);
    const successor = next.value ? await jobStore.at(next.value as string) : undefined;
    const decided = await decide({ job, successor });
    if (decided === undefined) {
      if ((await jobStore.read(successorPath + id)).revision !== next.revision) continue;
      return { succeeded: false, revision: 0 };
    }
    const { changes, add } = decided;
    await raiseHintsFor(jobStore, changes);
    const write = jobStore.store.atomic();
    const writer = new JobWriter(jobStore, write, true);
    for (const one of [...checks, job, successor]) if (one) write.check(one);
    for (const wanted of changes) {
      const { change, size } = shrinkToFit(jobStore, wanted);
      writeChange({ jobStore, write, writer }, change, size);
    }
    add?.(writer);
    writer.flush();
    const commit = write.commit(add ? undefined : reserve);
    const result = await observedCommit(jobStore, { changes, count: changes.length }, commit);
    if (result.succeeded) return result;
  }
}

/**
 * A user's transaction, and the signal of the queue call that is made in it. Nothing is written
 * once `signal` aborts, because the caller may still commit the transaction.
 */
interface TransactionCall {
  readonly tx: Transaction;
  readonly signal: AbortSignal | undefined;
}

/**
 * The latest edit of each id, per run of a transaction. Edits of the same id are chained, so that
 * they run one at a time.
 */
const lastEditsByTransaction = new WeakMap<Transaction, Map<string, Promise<unknown>>>();

/** Like `edit`, but reads and writes inside a user's transaction. */
export function editWithin(
  within: TransactionCall,
  jobStore: JobStore,
  id: string,
  decide: Decide,
): Promise<boolean> {
  return writeWithin(within, jobStore, id, () => findWithin(within.tx, jobStore, id).then(decide));
}

/**
 * Adds a job inside a user's transaction, unless the id is in use. A failed job gives up its id.
 * Resolves to whether the job was added.
 */
export function addWithin(
  within: TransactionCall,
  jobStore: JobStore,
  id: string,
  add: (writer: JobWriter) => void,
): Promise<boolean> {
  return writeWithin(within, jobStore, id, async () => {
    const holder = await holderWithin(within.tx, jobStore, id);
    if (holder === 'other') return undefined;
    const addInstead = (writer: JobWriter): void => {
      if (holder) writer.rename(renamed(jobStore, holder));
      add(writer);
    };
    return { changes: [], add: addInstead };
  });
}

function writeWithin(
  { tx, signal }: TransactionCall,
  jobStore: JobStore,
  id: string,
  decide: () => Promise<Edit | undefined>,
): Promise<boolean> {
  checkSameStore(jobStore.traits, tx, 'openQueue');
  const run = async (): Promise<boolean> => {
    const decided = await decide();
    if (decided === undefined) return false;
    await raiseHintsFor(jobStore, decided.changes, tx);
    signal?.throwIfAborted();
    const writer = JobWriter.within(tx, jobStore);
    for (const change of decided.changes) writer.change(shrinkToFit(jobStore, change).change);
    decided.add?.(writer);
    writer.flush();
    return true;
  };
  const last = lastEditsByTransaction.getOrInsertComputed(tx, () => new Map());
  const done = last.get(jobStore.prefix + id)?.then(run, run) ?? run();
  last.set(jobStore.prefix + id, done);
  return done;
}

/**
 * Returns the failed job that has this id, or `other` if any other job or a successor has it. The candidate keys are probed with optional reads, so
 * only the key that decides the result counts against the transaction's size limits.
 */
async function holderWithin(
  tx: Transaction,
  jobStore: JobStore,
  id: string,
): Promise<StoredJob | 'other' | undefined> {
  const pointer = `${jobStore.prefix}id/${id}`;
  const places = candidatePathsOf(id).map((path) => jobStore.prefix + path);
  const keys = [pointer, jobStore.prefix + successorPath + id, ...places];
  const values = await Promise.all(keys.map((key) => getOptional(tx, key)));
  if (values[0] !== undefined && jobStore.failedPathIn(values[0])) {
    const { job, successor } = await findWithin(tx, jobStore, id);
    return successor || (job && job.state !== 'failed') ? 'other' : job;
  }
  let key = keys.find((key, at) => {
    const value = values[at];
    if (value === undefined) return false;
    return !places.includes(key) || jobStore.jobOf({ key, revision: 0, value }).id === id;
  });
  // Finding the key of an active job takes a range read, which is made outside the transaction. If
  // the transaction's snapshot is too old to contain that key, its commit fails.
  if (key === undefined && places.length > 0) key = (await jobStore.find(id))?.key;
  if (key !== undefined && (await tx.get(key)) !== undefined) return 'other';
  return (await tx.get(pointer)) === undefined ? undefined : 'other';
}

/**
 * Finds the jobs with this id inside a transaction. The transaction reads only single keys, so it
 * does not conflict with changes to other jobs.
 */
async function findWithin(tx: Transaction, jobStore: JobStore, id: string): Promise<JobsWithId> {
  const { prefix, records } = jobStore;
  const at = async (path: string): Promise<StoredJob | undefined> => {
    const value = await tx.get(prefix + path);
    return value === undefined
      ? undefined
      : jobStore.jobOf({ key: prefix + path, revision: 0, value });
  };
  const values = await tx.getMany([`${prefix}id/${id}`, prefix + successorPath + id]);
  const [path, next] = values.map((one) => (one ? records.fromValue<string>(one) : undefined));
  const successor = next === undefined ? undefined : await at(next);
  const paths = path === undefined ? candidatePathsOf(id) : [path];
  for (const one of paths) {
    const job = await at(one);
    if (job?.id === id) return { job, successor };
  }
  // Finding the key of an active job takes a range read, which is made outside the transaction.
  const outside = paths.length > 0 ? await jobStore.find(id) : undefined;
  const job = outside && (await at(jobStore.pathOf(outside.key)));
  // The job moved after the transaction took its snapshot. Only a transaction that writes is
  // checked for conflicts and rerun, so add a write that has no effect.
  if (outside && !job) tx.delete(`${prefix}id/`);
  return { job, successor };
}
