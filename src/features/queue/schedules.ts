/**
 * The job queue's cron schedules: storing, listing and firing them.
 *
 * A schedule is one key, which holds its cron pattern, a template for its jobs, and its next due
 * time. When that time comes, any worker may call `fireSchedules`. The commit that adds the job
 * also advances the due time, and is conditional on the schedule's revision, so a due time never
 * adds two jobs. Due times that were missed during downtime are merged into a single job.
 */

import { Cron } from 'croner';
import { tryOrUndefined } from '../../base/errors.ts';
import {
  checkOption,
  describe,
  invalidValue,
  optionError,
  text,
} from '../../base/options/options.ts';
import type { StoreEntry } from '../../for-features.ts';
import { nowMs } from '../shared/ambient.ts';
import type { Adder } from './adder.ts';
import { CommitCapacity } from './changes.ts';
import type { JobStore } from './job-store.ts';
import { hasEnded, schedulePath } from './keys.ts';
import { type CheckedSchedule, timeZoneOption } from './options.ts';
import { type JobBody, recordOverheadBytes } from './records.ts';
import type { ScheduleInfo } from './types/index.ts';
import { JobWriter } from './writer.ts';

interface Pattern {
  readonly cron: string;
  readonly timeZone: string;
}

interface ScheduleRecord extends Pattern {
  readonly priority: number;
  readonly body: JobBody;
  readonly nextAt: number;
  /** The most recent due time for which a job was added, or 0. */
  readonly lastAt: number;
  readonly overlap?: 'skip';
  /** The id of the most recent job. Stored only if `overlap` is `skip`. */
  readonly lastId?: string;
}

export interface StoredSchedule extends Pick<StoreEntry, 'key' | 'revision'> {
  readonly name: string;
  readonly record: ScheduleRecord;
}

const patternLengthMax = 512;
const cronOption = text(
  "a cron pattern with five fields (or six, with seconds first), such as '0 3 * * *'",
);

/** Due times that are overdue by more than this are merged into one job. */
const lateMsMax = 60_000;

/**
 * The largest plausible clock skew. A clock that is further ahead than this is considered wrong.
 */
const skewMsMax = 3_600_000;

/** Creates or replaces a schedule. An unchanged pattern keeps its next due time. */
export async function saveSchedule(
  jobStore: JobStore,
  { name, cron }: { readonly name: string; readonly cron: string },
  options: CheckedSchedule,
): Promise<void> {
  const { store, prefix, records } = jobStore;
  const { timeZone, priority, data, overlap } = options;
  const pattern = { cron: checkOption(cronOption, 'cron', cron).trim(), timeZone };
  checkPattern(pattern);
  // Halve the size limit, because the commit that fires a schedule writes the data twice: in the
  // job and in the schedule.
  const { body } = records.bodyOf(data, options, records.bytesMax / 2);
  const key = prefix + schedulePath + name;
  await store.transaction(async (tx) => {
    const value = await tx.get(key);
    const old = value === undefined ? undefined : records.fromValue<ScheduleRecord>(value);
    const trusted = old && !isFromFuture(old) ? old : undefined;
    const lastAt = trusted?.lastAt ?? 0;
    // Applications declare their schedules again on restart. Keeping `nextAt` ensures that a due
    // time that fell in the downtime is not skipped.
    const isSame = trusted?.cron === pattern.cron && trusted.timeZone === timeZone;
    const nextAt = isSame ? trusted.nextAt : nextAfter(pattern, Math.max(nowMs(), lastAt));
    const skips = overlap === 'skip' && { overlap, ...(old?.lastId && { lastId: old.lastId }) };
    const record = { ...pattern, priority, body, nextAt, lastAt, ...skips };
    // Skip the write if nothing changed, so that every process can declare the schedule even when
    // the store is full.
    if (!old || !records.areEqual(record, old)) tx.set(key, records.toValue(record));
  });
}

export async function deleteSchedule({ store, prefix }: JobStore, name: string): Promise<boolean> {
  return (await store.delete(prefix + schedulePath + name)).existed;
}

export async function readSchedules(jobStore: JobStore): Promise<StoredSchedule[]> {
  const schedules: StoredSchedule[] = [];
  for await (const entry of jobStore.entries({ prefix: schedulePath })) {
    schedules.push(scheduleOf(jobStore, entry));
  }
  return schedules;
}

export function scheduleOf(
  jobStore: JobStore,
  { key, revision, value }: StoreEntry,
): StoredSchedule {
  const name = jobStore.pathOf(key).slice(schedulePath.length);
  return { key, revision, name, record: jobStore.records.fromValue(value) };
}

export function scheduleInfoOf({ name, record }: StoredSchedule): ScheduleInfo {
  const { cron, timeZone, nextAt, overlap } = record;
  return { name, cron, timeZone, nextAt, ...(overlap && { overlap }) };
}

/**
 * Adds one job for each of the given schedules, which must be due, and advances their due times.
 *
 * `sinceMs` is when the oldest live worker started. Any further due times before then were missed
 * during downtime, and are covered by the same job. Resolves to false if another writer changed one
 * of the schedules first.
 */
export async function fireSchedules(
  parts: { readonly jobStore: JobStore; readonly adder: Adder },
  schedules: readonly StoredSchedule[],
  sinceMs: number,
): Promise<boolean> {
  const { jobStore } = parts;
  const atMs = nowMs();
  const mergedMs = Math.max(Math.min(sinceMs, atMs), atMs - lateMsMax);
  // One schedule can fail, for example if this Node.js build lacks its time zone. The others still
  // fire, and the first error is thrown at the end.
  const errors: unknown[] = [];
  const batches: Firing[][] = [];
  const known = new Map<string, number>();
  let capacity: CommitCapacity | undefined;
  for (const schedule of schedules) {
    const { record } = schedule;
    try {
      const name = `${record.nextAt} ${record.timeZone} ${record.cron}`;
      const nextAt = known.getOrInsertComputed(name, () =>
        nextAfter(record, Math.max(record.nextAt, mergedMs)),
      );
      const bytes = 2 * jobStore.records.sizeOf(record) + recordOverheadBytes;
      const operations = record.body.keepMs ? 3 : 2;
      if (!capacity?.take(operations, bytes)) {
        capacity = new CommitCapacity(jobStore);
        capacity.take(operations, bytes);
        batches.push([]);
      }
      batches.at(-1)?.push({ schedule, nextAt });
    } catch (error) {
      errors.push(error);
    }
  }
  const position = await jobStore.counters.position();
  for (const batch of batches) {
    try {
      if (!(await commit(parts, batch, position))) return false;
    } catch (error) {
      errors.push(error);
    }
  }
  if (errors.length > 0) throw errors[0];
  return true;
}

/** A due schedule, with the due time that follows the one being fired. */
interface Firing {
  readonly schedule: StoredSchedule;
  readonly nextAt: number;
}

async function commit(
  { jobStore, adder }: Parameters<typeof fireSchedules>[0],
  batch: readonly Firing[],
  position: number,
): Promise<boolean> {
  const skipped = await Promise.all(
    batch.map(({ schedule }) => isSkipped(jobStore, schedule.record)),
  );
  const write = jobStore.store.atomic();
  const writer = new JobWriter(jobStore, write);
  for (const [at, { schedule, nextAt }] of batch.entries()) {
    const { key, name, record } = schedule;
    const { body, priority, nextAt: dueAt } = record;
    let next = { ...record, nextAt };
    if (!skipped[at]) {
      const fields = { addedAt: dueAt, schedule: name };
      const job = { body, bytes: 0, priority, fields, isDelayed: false };
      const lastId = adder.write(writer, job, position);
      next = { ...next, lastAt: dueAt, ...(record.overlap && { lastId }) };
    }
    write.check(schedule).set(key, jobStore.records.toValue(next));
  }
  writer.flush();
  return (await write.commit()).succeeded;
}

/**
 * Whether a schedule with `overlap: 'skip'` must skip this due time, because its previous job is
 * unfinished.
 */
async function isSkipped(jobStore: JobStore, { lastId }: ScheduleRecord): Promise<boolean> {
  const last = lastId === undefined ? undefined : await jobStore.current(lastId);
  return last !== undefined && !hasEnded(last);
}

/**
 * Whether a worker with a wrong clock advanced the schedule too far. If its times were trusted, the
 * schedule would add no jobs until then.
 */
function isFromFuture(record: ScheduleRecord): boolean {
  const latestMs = nowMs() + skewMsMax;
  return (
    record.lastAt > latestMs ||
    record.nextAt > (tryOrUndefined(() => nextAfter(record, latestMs)) ?? 0)
  );
}

/**
 * Returns the first due time after `afterMs`. Croner starts no timer, because it is given no
 * callback.
 */
function nextAfter({ cron, timeZone }: Pattern, afterMs: number): number {
  const options = {
    timezone: timeZone,
    mode: '5-or-6-parts',
    fixedTimeRule: 'no-wildcard',
  } as const;
  const next = new Cron(cron, options).nextRun(new Date(afterMs));
  if (next === null) throw new Error('the pattern does not match any future date');
  return next.getTime();
}

function checkPattern(pattern: Pattern): void {
  const { cron, timeZone } = pattern;
  if (tryOrUndefined(() => new Intl.DateTimeFormat('en', { timeZone })) === undefined) {
    throw invalidValue('timeZone', timeZone, timeZoneOption.expected);
  }
  // Croner would parse a string that contains a colon as a date.
  if (cron.length > patternLengthMax || cron.includes(':')) {
    throw invalidValue('cron', cron, cronOption.expected);
  }
  try {
    nextAfter(pattern, nowMs());
  } catch (cause) {
    const reason = `${Object(cause).message}`.replace(/^Cron\w*: /, '');
    const why = reason.includes('seven') ? 'wrong number of fields' : reason.replace(/\.$/, '');
    const message = `Invalid cron pattern ${describe(cron)}: ${why}. Use ${cronOption.expected}.`;
    throw optionError('cron', message, cause);
  }
}
