/**
 * How much of an ended job a full store keeps. After each refusal, the commit is tried with less.
 *
 *     whole   everything, but only if the store has room, or does not grow by it
 *     short   no result, no progress, a brief error; only from the first part of the reserve
 *     bare    a completed job is not kept, and a further retry gets no longer error
 *
 * So kept jobs never take the second part of the reserve, which leases and claims need.
 */

import { isStoreFull, reserve } from '../changes.js';
import type { Ledger } from '../ledger.js';
import { brief, hasBegun, type JobRecord, without } from '../records.js';
import type { JobError } from '../types.js';
import type { Change } from '../writer.js';
import type { Presence } from './presence.js';

export type Detail = 'whole' | 'short' | 'bare';

/** Each job of a backlog may get it, so it is short. The event `error` has the advice. */
const noRoom: JobError = {
  name: 'RaftError',
  code: 'RAFT_OVERLOADED',
  message: 'the store was full',
};

/** With its key, such a value is too large for the second part of the reserve. */
const probeBytes = 1_000;
const messageLength = 80;

/** What to try after a refusal. A short record would also get the second part, so a probe asks. */
export async function lessThan(
  detail: Exclude<Detail, 'bare'>,
  { store, prefix, records, counters }: Ledger,
  { leaseId }: Presence,
): Promise<Detail> {
  if (detail === 'short') return 'bare';
  const key = `${prefix}probe/${counters.newName()}`;
  const value = records.toValue(' '.repeat(Math.min(probeBytes, records.bytesMax - 8)));
  try {
    await store.atomic().set(key, value, { leaseId }).commit(reserve);
  } catch (error) {
    if (isStoreFull(error)) return 'bare';
    throw error;
  }
  await store.atomic().delete(key).commit(reserve);
  return 'short';
}

/** How many jobs to claim, if only jobs that have begun can make room. Others may be in their way. */
export async function begunAmong(ledger: Ledger, wanted: number): Promise<number> {
  let [begun, isFirst] = [0, true];
  for await (const entry of ledger.entries({ prefix: 'waiting/', limit: ledger.limits.pageJobs })) {
    if (hasBegun(ledger.jobOf(entry).record)) begun += 1;
    else isFirst = false;
    if (begun >= (isFirst ? wanted : 1)) break;
  }
  return begun;
}

/** Of a completed job. */
export function withoutResult(record: JobRecord): JobRecord {
  const hasLoss = record.result !== undefined || record.error !== undefined;
  return { ...without(record, 'result', 'progress'), ...(hasLoss && { error: noRoom }) };
}

export function reduced<C extends Change>(change: C, detail: Detail): C {
  const { to } = change;
  if (to === undefined || detail === 'whole') return change;
  if (to.state === 'completed') {
    const kept = detail === 'short' ? { ...to, record: withoutResult(to.record) } : undefined;
    return { ...change, to: kept };
  }
  const isCapped = detail === 'bare' && to.state !== 'failed' && hasBegun(change.job.record);
  const before = isCapped ? (change.job.record.error?.message.length ?? 0) : Infinity;
  const error =
    before > 0 && to.record.error && brief(to.record.error, Math.min(before, messageLength));
  const record = { ...without(to.record, 'progress', 'error'), ...(error && { error }) };
  return { ...change, to: { ...to, record } };
}

/** Whether `result` will miss something of this job, so that the worker has to report it. */
export function losesResult({ to }: Change, detail: Detail): boolean {
  if (to?.state !== 'completed' || detail === 'whole') return false;
  return detail === 'bare' || to.record.result !== undefined;
}
