/** Schedules. Each is one key with its next due time, which moves on in the commit of its job. */

import { Cron } from 'croner';
import type { StoreEntry } from '../api/store.js';
import { orNothing } from '../errors.js';
import { checkOption, describe, invalidOption, invalidValue, text } from '../options/options.js';
import type { Adder } from './adder.js';
import { nowMs } from './ambient.js';
import { JobWriter, Room } from './changes.js';
import type { Ledger } from './ledger.js';
import { type CheckedSchedule, timeZoneOption } from './options.js';
import { headBytes, type JobBody } from './records.js';

interface Pattern {
  readonly cron: string;
  readonly timeZone: string;
}

interface ScheduleRecord extends Pattern {
  readonly priority: number;
  readonly body: JobBody;
  readonly nextAt: number;
  /** The last due time that has got its job. */
  readonly lastAt: number;
}

export interface StoredSchedule extends Pick<StoreEntry, 'key' | 'revision'> {
  readonly name: string;
  readonly record: ScheduleRecord;
}

const schedulePath = 'meta/schedule/';
const patternLengthMax = 512;
const cronOption = text(
  "a cron pattern of five fields, or of six with seconds first, such as '0 3 * * *'",
);

/** A due time that is later than this is merged with the one before. */
const lateMsMax = 60_000;

/** Clocks that differ by more than this are wrong. */
const skewMsMax = 3_600_000;

export async function declare(
  { store, prefix, records }: Ledger,
  { name, cron }: { readonly name: string; readonly cron: string },
  options: CheckedSchedule,
): Promise<void> {
  const { timeZone, priority, data } = options;
  const pattern = { cron: checkOption(cronOption, 'cron', cron).trim(), timeZone };
  checkPattern(pattern);
  // The commit of a due time has the data twice.
  const { body } = records.bodyOf(data, options, records.bytesMax / 2);
  const key = prefix + schedulePath + name;
  await store.transaction(async (tx) => {
    const value = await tx.get(key);
    const old = value === undefined ? undefined : records.fromValue<ScheduleRecord>(value);
    const trusted = old && !isFromFuture(old) ? old : undefined;
    const lastAt = trusted?.lastAt ?? 0;
    // A restart declares it again, and must not skip a due time of the downtime.
    const isSame = trusted?.cron === pattern.cron && trusted.timeZone === timeZone;
    const nextAt = isSame ? trusted.nextAt : nextAfter(pattern, Math.max(nowMs(), lastAt));
    const record = { ...pattern, priority, body, nextAt, lastAt };
    // Every process declares it, also in a full store.
    if (!old || !records.areEqual(record, old)) tx.set(key, records.toValue(record));
  });
}

export async function undeclare({ store, prefix }: Ledger, name: string): Promise<boolean> {
  return (await store.delete(prefix + schedulePath + name)).existed;
}

export async function readSchedules(ledger: Ledger): Promise<StoredSchedule[]> {
  const schedules: StoredSchedule[] = [];
  for await (const { key, revision, value } of ledger.entries({ prefix: schedulePath })) {
    const name = ledger.pathOf(key).slice(schedulePath.length);
    schedules.push({ key, revision, name, record: ledger.records.fromValue(value) });
  }
  return schedules;
}

/**
 * Adds a job for each schedule, which is due. The same job stands for the further due times before
 * `sinceMs`. Resolves to false if somebody else was faster.
 */
export async function fire(
  parts: { readonly ledger: Ledger; readonly adder: Adder },
  schedules: readonly StoredSchedule[],
  sinceMs: number,
): Promise<boolean> {
  const { ledger } = parts;
  const atMs = nowMs();
  const mergedMs = Math.max(Math.min(sinceMs, atMs), atMs - lateMsMax);
  // A schedule can fail, for example if this Node.js lacks its time zone. The others still run.
  const errors: unknown[] = [];
  const batches: Firing[][] = [];
  const known = new Map<string, number>();
  let room: Room | undefined;
  for (const schedule of schedules) {
    const { record } = schedule;
    try {
      const name = `${record.nextAt} ${record.timeZone} ${record.cron}`;
      const nextAt = known.get(name) ?? nextAfter(record, Math.max(record.nextAt, mergedMs));
      known.set(name, nextAt);
      const bytes = 2 * ledger.records.sizeOf(record) + headBytes;
      if (!room?.take(2, bytes)) {
        room = new Room(ledger);
        room.take(2, bytes);
        batches.push([]);
      }
      batches.at(-1)?.push({ schedule, nextAt });
    } catch (error) {
      errors.push(error);
    }
  }
  const position = await ledger.position();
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

interface Firing {
  readonly schedule: StoredSchedule;
  readonly nextAt: number;
}

async function commit(
  { ledger, adder }: Parameters<typeof fire>[0],
  batch: readonly Firing[],
  position: number,
): Promise<boolean> {
  const write = ledger.store.atomic();
  const writer = new JobWriter(ledger, write);
  for (const { schedule, nextAt } of batch) {
    const { key, name, record } = schedule;
    const { body, priority, nextAt: dueAt } = record;
    write.check(schedule).set(key, ledger.records.toValue({ ...record, nextAt, lastAt: dueAt }));
    const fields = { addedAt: dueAt, schedule: name };
    adder.write(writer, { body, bytes: 0, priority, fields, isDelayed: false }, position);
  }
  writer.count();
  return (await write.commit()).succeeded;
}

/** A worker with a wrong clock has moved it on. It would be silent until that time. */
function isFromFuture(record: ScheduleRecord): boolean {
  const latestMs = nowMs() + skewMsMax;
  return (
    record.lastAt > latestMs || record.nextAt > (orNothing(() => nextAfter(record, latestMs)) ?? 0)
  );
}

/** Croner only computes here. Without a function it starts no timer. */
function nextAfter({ cron, timeZone }: Pattern, afterMs: number): number {
  const options = {
    timezone: timeZone,
    mode: '5-or-6-parts',
    fixedTimeRule: 'no-wildcard',
  } as const;
  const next = new Cron(cron, options).nextRun(new Date(afterMs));
  if (next === null) throw new Error('no date fits it');
  return next.getTime();
}

function checkPattern(pattern: Pattern): void {
  const { cron, timeZone } = pattern;
  if (orNothing(() => new Intl.DateTimeFormat('en', { timeZone })) === undefined) {
    throw invalidValue('timeZone', timeZone, timeZoneOption.expected);
  }
  // Croner would take a text with a colon for a date.
  if (cron.length > patternLengthMax || cron.includes(':')) {
    throw invalidValue('cron', cron, cronOption.expected);
  }
  try {
    nextAfter(pattern, nowMs());
  } catch (cause) {
    const said = `${Object(cause).message}`.replace(/^Cron\w*: /, '');
    const why = said.includes('seven') ? 'another number of fields' : said;
    throw invalidOption('cron', `is ${describe(cron)} (${why})`, cronOption.expected, cause);
  }
}
