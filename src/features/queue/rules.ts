/**
 * The _rules_ of a job queue: whether it is paused, and its concurrency and rate limits. They are
 * stored together in one key.
 *
 * Workers cache the rules, and could otherwise keep taking jobs after a pause. Every change to the
 * rules therefore also writes the _fence_ key (`meta/fence`). A worker's commit requires that key
 * to be unchanged, so the commit fails if the worker's copy of the rules is outdated.
 */

import { reserve } from './changes.ts';
import type { Check, JobStore, WorkerRecord } from './job-store.ts';
import { fencePath, rulesKeyOf, startsCopyKeyOf } from './keys.ts';
import type { WorkLimits } from './types/index.ts';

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

/**
 * The total concurrency of the workers. A stored worker key from before layout version 3 has no
 * concurrency, and counts as `Infinity` until its lease expires.
 */
export function totalSlotsOf(workers: readonly WorkerRecord[]): number {
  return workers.reduce((sum, { concurrency = Infinity }) => sum + concurrency, 0);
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
