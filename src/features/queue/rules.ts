/**
 * The pause and the limits of a queue, and the refusal of rules that a worker of 0.4.0 would ignore.
 *
 * A change also writes the fence. Each commit of a worker checks that key, so no claim commits
 * under rules that no longer hold.
 */

import { RaftError } from '../../base/errors.js';
import type { WorkLimits } from './balsa-queue.js';
import { reserve } from './changes.js';
import type { Check, JobStore, WorkerRecord } from './job-store.js';
import { fencePath, rulesKeyOf, startsCopyOf } from './keys.js';

export interface Rules extends WorkLimits {
  readonly isPaused?: true;
}

export interface RulesEntry extends Check {
  readonly rules: Rules;
}

export async function readRules(jobStore: JobStore): Promise<Rules> {
  return (await rulesEntryOf(jobStore)).rules;
}

/** Every process may set the same limits at its start, also in a full store. */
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
    if (rules.startsMax && !next.startsMax) write.delete(startsCopyOf(jobStore.name));
    if (Object.keys(next).length === 0) write.delete(check.key);
    else write.set(check.key, records.toValue(next));
    if ((await write.commit(reserve)).succeeded) return;
  }
}

export function isOld({ version }: WorkerRecord): boolean {
  return version === undefined;
}

/** Whether it draws tickets, and frees a group after the grace of a cancelled job. */
export function isCurrent({ version = 1 }: WorkerRecord): boolean {
  return version >= 3;
}

/** A worker of 0.5.0 does not state its slots. */
export function slotsOf(workers: readonly WorkerRecord[]): number {
  return workers.reduce((sum, { concurrency = Infinity }) => sum + concurrency, 0);
}

/** `rule`: as the user has written it. */
export async function refuseOldWorkers(jobStore: JobStore, rule: string): Promise<void> {
  const worker = (await jobStore.workers()).find(isOld);
  if (worker) throw ignoredBy(jobStore, worker, rule);
}

export function ignoredBy({ name }: JobStore, { pid }: WorkerRecord, rule: string): RaftError {
  const worker = `a worker of balsa 0.4.0 (process ${pid}) runs the queue ${JSON.stringify(name)}`;
  const message = `${worker}, and would ignore ${rule}; close or upgrade all such workers first`;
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
