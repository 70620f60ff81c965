/**
 * Changes the jobs of one id: it reads them, lets the caller decide, and commits if they are still
 * the same. It works by itself, or within a transaction of the user.
 */

import type { BalsaAtomic, BalsaTransaction } from '../../api/balsa-store.js';
import { optionalRead } from '../../api/optional-read.js';
import type { Value } from '../../api/store.js';
import { checkOwn } from '../shared/arguments.js';
import { fitted, reserve, writeChange } from './changes.js';
import { hintAt } from './groups/hints.js';
import type { JobStore, StoredJob } from './job-store.js';
import { nextPath, pathsOf } from './keys.js';
import { observedCommit } from './observed.js';
import { type Change, JobWriter } from './writer.js';

export interface Found {
  readonly job: StoredJob | undefined;
  /** The job that takes the place of `job` as soon as that has ended. */
  readonly successor: StoredJob | undefined;
}

export interface Edit {
  readonly changes: readonly Change[];
  /** Writes a new job, after the changes. */
  readonly add?: (writer: JobWriter) => void;
}

/** Without an edit, nothing is written. It may be called several times. */
export type Decide = (found: Found) => Promise<Edit | undefined> | Edit | undefined;

/** Removes those that exist. */
export function removalsOf(...jobs: (StoredJob | undefined)[]): Change[] {
  return jobs.filter((job) => job !== undefined).map((job) => ({ job }));
}

/** Resolves to whether it has written. */
export async function edit(jobStore: JobStore, id: string, decide: Decide): Promise<boolean> {
  for (;;) {
    const checks = await Promise.all([`id/${id}`, nextPath + id].map((one) => jobStore.read(one)));
    const next = checks[1] as (typeof checks)[number];
    const job = await jobStore.find(id);
    const successor = next.value ? await jobStore.at(next.value as string) : undefined;
    const decided = await decide({ job, successor });
    if (decided === undefined) {
      if ((await jobStore.read(nextPath + id)).revision === next.revision) return false;
      continue;
    }
    const { changes, add } = decided;
    await hintAt(jobStore, changes);
    const write = jobStore.store.atomic<BalsaAtomic>();
    const writer = new JobWriter(jobStore, write, true);
    for (const one of [...checks, job, successor]) if (one) write.check(one);
    for (const wanted of changes) {
      const { change, size } = fitted(jobStore, wanted);
      writeChange({ jobStore, write, writer }, change, size);
    }
    add?.(writer);
    writer.flush();
    const commit = write.commit(add ? undefined : reserve);
    const { succeeded } = await observedCommit(
      jobStore,
      { changes, count: changes.length },
      commit,
    );
    if (succeeded) return true;
  }
}

/** After an abort of `signal`, nothing is written: the caller may go on with its transaction. */
interface Within {
  readonly tx: BalsaTransaction;
  readonly signal: AbortSignal | undefined;
}

/** The last edit of each id in a run of a transaction. Those of one id come one after the other. */
const lastIn = new WeakMap<BalsaTransaction, Map<string, Promise<unknown>>>();

export function editWithin(
  within: Within,
  jobStore: JobStore,
  id: string,
  decide: Decide,
): Promise<boolean> {
  return writeWithin(within, jobStore, id, () => foundWithin(within.tx, jobStore, id).then(decide));
}

/** Adds a job, unless one has this id. */
export function addWithin(
  within: Within,
  jobStore: JobStore,
  id: string,
  add: (writer: JobWriter) => void,
): Promise<boolean> {
  return writeWithin(within, jobStore, id, async () =>
    (await isTakenWithin(within.tx, jobStore, id)) ? undefined : { changes: [], add },
  );
}

function writeWithin(
  { tx, signal }: Within,
  jobStore: JobStore,
  id: string,
  decide: () => Promise<Edit | undefined>,
): Promise<boolean> {
  checkOwn(jobStore.traits, tx, 'openQueue');
  const run = async (): Promise<boolean> => {
    const decided = await decide();
    if (decided === undefined) return false;
    await hintAt(jobStore, decided.changes, tx);
    signal?.throwIfAborted();
    const writer = JobWriter.within(tx, jobStore);
    for (const change of decided.changes) writer.change(fitted(jobStore, change).change);
    decided.add?.(writer);
    writer.flush();
    return true;
  };
  const last = lastIn.get(tx) ?? new Map<string, Promise<unknown>>();
  const done = last.get(jobStore.prefix + id)?.then(run, run) ?? run();
  lastIn.set(tx, last.set(jobStore.prefix + id, done));
  return done;
}

/** Only the key that decides counts against the limits of the transaction. */
async function isTakenWithin(
  tx: BalsaTransaction,
  jobStore: JobStore,
  id: string,
): Promise<boolean> {
  const reader: { get(key: string, mode?: symbol): Promise<Value> } = tx;
  const pointer = `${jobStore.prefix}id/${id}`;
  const places = pathsOf(id).map((path) => jobStore.prefix + path);
  const keys = [pointer, jobStore.prefix + nextPath + id, ...places];
  const values = await Promise.all(keys.map((key) => reader.get(key, optionalRead)));
  let key = keys.find((key, at) => {
    const value = values[at];
    if (value === undefined) return false;
    return !places.includes(key) || jobStore.jobOf({ key, revision: 0, value }).id === id;
  });
  // Only a range tells the key of an active job. If the run is too old to see it, its commit fails.
  if (key === undefined && places.length > 0) key = (await jobStore.find(id))?.key;
  if (key !== undefined && (await tx.get(key)) !== undefined) return true;
  return (await tx.get(pointer)) !== undefined;
}

/** It reads single keys, so the transaction conflicts with no other job. */
async function foundWithin(tx: BalsaTransaction, jobStore: JobStore, id: string): Promise<Found> {
  const { prefix, records } = jobStore;
  const at = async (path: string): Promise<StoredJob | undefined> => {
    const value = await tx.get(prefix + path);
    return value === undefined
      ? undefined
      : jobStore.jobOf({ key: prefix + path, revision: 0, value });
  };
  const values = await tx.getMany([`${prefix}id/${id}`, prefix + nextPath + id]);
  const [path, next] = values.map((one) => (one ? records.fromValue<string>(one) : undefined));
  const successor = next === undefined ? undefined : await at(next);
  const paths = path === undefined ? pathsOf(id) : [path];
  for (const one of paths) {
    const job = await at(one);
    if (job?.id === id) return { job, successor };
  }
  // Only a range tells the key of an active job, so that is read outside.
  const outside = paths.length > 0 ? await jobStore.find(id) : undefined;
  const job = outside && (await at(jobStore.pathOf(outside.key)));
  // The job has moved since the run began. Only a run that writes is checked, and runs again.
  if (outside && !job) tx.delete(`${prefix}id/`);
  return { job, successor };
}
