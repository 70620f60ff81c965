/** Makes room in a full store whose reserve ended jobs have used up. The oldest ones go first. */

import { RaftError } from '../../errors.js';
import { removeCompleted } from '../bulk.js';
import { commitAll } from '../changes.js';
import type { Ledger, StoredJob } from '../ledger.js';
import type { Scope } from './task.js';

/** What a failure adds to a job at most. Room for at least `jobsMin` spares most commits a refusal. */
const room = { jobBytes: 512, jobsMin: 16 } as const;

/** Makes room for `count` failures, and reports the loss. Resolves to false if no job can go. */
export async function evict(ledger: Ledger, { report }: Scope, count: number): Promise<boolean> {
  for (const state of ['completed', 'failed'] as const) {
    const jobs = await oldestOf(ledger, state, Math.max(count, room.jobsMin));
    if (jobs.length === 0) continue;
    let removed = 0;
    const onCommit = (): void => void removed++;
    try {
      if (state === 'failed')
        await commitAll(
          ledger,
          jobs.map((job) => ({ job, onCommit })),
        );
      else
        await Promise.all(
          jobs.map(async (job) => (await removeCompleted(ledger, job)) && onCommit()),
        );
    } finally {
      if (removed > 0) report(lossOf(ledger, `${removed} of its oldest ${state} jobs`));
    }
    return true;
  }
  return false;
}

async function oldestOf(ledger: Ledger, state: string, count: number): Promise<StoredJob[]> {
  const jobs: StoredJob[] = [];
  const limit = Math.min(2 * count, ledger.limits.pageJobs);
  let bytes = 0;
  for await (const entry of ledger.entries({ prefix: `${state}/`, limit })) {
    const job = ledger.jobOf(entry);
    // It may have failed only for lack of room. Removing such jobs would discard a healthy backlog.
    if (state === 'failed' && job.record.error?.code === 'RAFT_OVERLOADED') continue;
    jobs.push(job);
    // The key of its id has the job's path as its value.
    bytes += ledger.records.sizeOf(job.record) + 3 * job.key.length;
    if (bytes >= count * room.jobBytes) break;
  }
  return jobs;
}

function lossOf({ name }: Ledger, jobs: string): RaftError {
  const what = `the store and its reserve are full, so the queue ${JSON.stringify(name)} has removed ${jobs}`;
  const details = { resource: 'store' } as const;
  return new RaftError('RAFT_OVERLOADED', `${what}; delete keys, or raise storeBytesMax`, {
    details,
  });
}
