/**
 * The key `meta/hints` tells workers what the lines of a queue may hold. Most queues have no urgent
 * and no late jobs in groups, so their claims need not read each line.
 *
 * A hint is stored before its job, and writes the fence. So no claim commits after that job without
 * knowing the hint. Only `clear` takes a hint back.
 */

import { failureOf } from '../../api/write-outcome.js';
import { reserve } from '../changes.js';
import { fencePath, priorityIn, priorityMax } from '../keys.js';
import type { Ledger, StoredJob } from '../ledger.js';
import type { Change } from '../writer.js';

export interface Hints {
  /** No job of a group has a higher priority. */
  readonly priority: number;
  /** A retried, delayed or replacing job may enter a line ahead of the job that has the offer. */
  readonly hasLateJobs: boolean;
}

export const noHints: Hints = { priority: 0, hasLateJobs: false };
const hintsPath = 'meta/hints';

export async function readHints(ledger: Ledger): Promise<Hints> {
  return (await ledger.read<Hints>(hintsPath)).value ?? noHints;
}

/** A hint is no effect of the user's call. So its commit says nothing about that call's outcome. */
export async function raiseHints(
  { unbound }: Ledger,
  wanted: Partial<Hints>,
  share: typeof reserve = reserve,
): Promise<void> {
  try {
    await raise(unbound, wanted, share);
  } catch (error) {
    throw failureOf(error, 'rejected');
  }
}

async function raise(ledger: Ledger, wanted: Partial<Hints>, share: typeof reserve): Promise<void> {
  const { store, prefix, records } = ledger;
  const { priority = 0, hasLateJobs = false } = wanted;
  const covers = (hints: Hints): boolean =>
    priority <= hints.priority && (hints.hasLateJobs || !hasLateJobs);
  for (let isDone = covers(noHints); !isDone; ) {
    const { value: old = noHints, ...check } = await ledger.read<Hints>(hintsPath);
    if (covers(old)) return;
    // It at least doubles, so ever higher priorities write the fence only a few times.
    const raised = Math.min(priorityMax, Math.max(priority, 2 * old.priority));
    const hints: Hints = {
      priority: priority > old.priority ? raised : old.priority,
      hasLateJobs: hasLateJobs || old.hasLateJobs,
    };
    const write = store.atomic().check(check).set(check.key, records.toValue(hints));
    write.set(prefix + fencePath, records.toValue(''));
    isDone = (await write.commit(share)).succeeded;
  }
}

/** Call it before the commit of changes that may put stored jobs into their lines. */
export function hintAt(ledger: Ledger, changes: readonly Change[]): Promise<void> {
  const jobs = changes.filter(({ to }) => to?.state === 'blocked').map(({ job }) => job);
  return raiseHints(ledger, { priority: topPriorityOf(jobs), hasLateJobs: jobs.length > 0 });
}

export function topPriorityOf(jobs: readonly StoredJob[]): number {
  return jobs.reduce((top, { rank }) => Math.max(top, priorityIn(rank)), 0);
}
