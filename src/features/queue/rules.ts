/**
 * The _rules_ of a job queue: whether it is paused, and its concurrency and rate limits. They are
 * stored together in one key.
 *
 * Every change to the rules also writes the fence key (`meta/fence`). Each commit of a worker is
 * conditional on that key, so no job can be claimed under outdated rules.
 *
 * This file also has the version checks for queues whose workers run different balsa releases. A
 * 0.4.0 worker would ignore the rules and some job options, so using them fails with
 * `RAFT_OLD_WORKER` while such a worker is alive.
 */

import { RaftError } from '../../base/errors.js';
import type { WorkLimits } from './balsa-queue.js';
import { reserve } from './changes.js';
import type { Check, JobStore, WorkerRecord } from './job-store.js';
import { fencePath, rulesKeyOf, startsCopyKeyOf } from './keys.js';

export interface Rules extends WorkLimits {
  readonly isPaused?: true;
}

export interface RulesEntry extends Check {
  readonly rules: Rules;
}

export async function readRules(jobStore: JobStore): Promise<Rules> {
  return (await rulesEntryOf(jobStore)).rules;
}

/**
 * Applies `change` to the rules, retrying on conflicts. Writes nothing if the rules stay the same,
 * so every process can set the same limits at startup, even when the store is full.
 */
export async function changeRules(
  jobStore: JobStore,
  change: (rules: Rules) => Rules,
): Promise<void> {
  const { store, prefix, records } = jobStore;
  for (;;) {
    const { rules, ...check } = await rulesEntryOf(jobStore);
    const next = change(rules);
    if (textOf(next) === textOf(rules)) return;
    const write = store
      .atomic()
      .check(check)
      .set(prefix + fencePath, records.toValue(''));
    if (rules.startsMax && !next.startsMax) write.delete(startsCopyKeyOf(jobStore.name));
    if (Object.keys(next).length === 0) write.delete(check.key);
    else write.set(check.key, records.toValue(next));
    if ((await write.commit(reserve)).succeeded) return;
  }
}

/** Whether the worker runs balsa 0.4.0. */
export function isLegacyWorker({ version }: WorkerRecord): boolean {
  return version === undefined;
}

/**
 * Whether the worker understands key layout version 3. Such a worker coordinates its claims on etcd
 * with the others (`worker/tickets.ts`), and frees a group after the grace period of a cancelled
 * job.
 */
export function isCurrentWorker({ version = 1 }: WorkerRecord): boolean {
  return version >= 3;
}

/**
 * The total concurrency of the workers. A 0.5.0 worker does not report its concurrency, which then
 * counts as `Infinity`.
 */
export function totalSlotsOf(workers: readonly WorkerRecord[]): number {
  return workers.reduce((sum, { concurrency = Infinity }) => sum + concurrency, 0);
}

/**
 * Throws `RAFT_OLD_WORKER` if a 0.4.0 worker is alive. `feature` names the feature that it would
 * ignore, as the user wrote it.
 */
export async function rejectLegacyWorkers(jobStore: JobStore, feature: string): Promise<void> {
  const worker = (await jobStore.workers()).find(isLegacyWorker);
  if (worker) throw legacyWorkerError(jobStore, worker, feature);
}

export function legacyWorkerError(
  { name }: JobStore,
  { pid }: WorkerRecord,
  feature: string,
): RaftError {
  const worker = `Queue ${JSON.stringify(name)} has a balsa 0.4.0 worker (process ${pid})`;
  const message =
    `${worker}, which does not support '${feature}'. ` +
    'Close or upgrade all 0.4.0 workers first.';
  return new RaftError('RAFT_OLD_WORKER', message, { details: { outcome: 'rejected' } });
}

export async function rulesEntryOf({ store, name, records }: JobStore): Promise<RulesEntry> {
  const key = rulesKeyOf(name);
  const entry = await store.entry(key);
  const rules = entry ? records.fromValue<Rules>(entry.value) : {};
  return { key, revision: entry?.revision ?? 0, rules };
}

function textOf(rules: Rules): string {
  return `${Object.entries(rules).sort()}`;
}
