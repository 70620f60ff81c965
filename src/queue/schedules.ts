/** Schedules. Each is one key with its next due time, which moves on in the commit of its job. */

import { Cron } from 'croner';
import type { StoreEntry } from '../api/store.js';
import { orNothing } from '../errors.js';
import { checkOption, describe, invalidOption, invalidValue, text } from '../options/options.js';
import type { Adder } from './adder.js';
import { nowMs } from './ambient.js';
import { JobWriter } from './changes.js';
import type { Ledger } from './ledger.js';
import { type CheckedSchedule, timeZoneOption } from './options.js';
import type { JobBody } from './records.js';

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

export async function declare(
  { store, prefix, records }: Ledger,
  { name, cron }: { readonly name: string; readonly cron: string },
  options: CheckedSchedule,
): Promise<void> {
  const { timeZone, priority, data } = options;
  const pattern = { cron: checkOption(cronOption, 'cron', cron).trim(), timeZone };
  checkPattern(pattern);
  const { body } = records.bodyOf(data, options);
  const key = prefix + schedulePath + name;
  await store.transaction(async (tx) => {
    const value = await tx.get(key);
    const old = value === undefined ? undefined : records.fromValue<ScheduleRecord>(value);
    const lastAt = old?.lastAt ?? 0;
    // A restart declares it again, and must not skip a due time of the downtime.
    const isSame = old?.cron === pattern.cron && old.timeZone === timeZone;
    const nextAt = isSame ? old.nextAt : nextAfter(pattern, Math.max(nowMs(), lastAt));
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
 * Adds the job of a schedule that is due. The same job stands for the further due times before
 * `sinceMs`, when the worker began. Resolves to false if somebody else was faster.
 */
export async function fire(
  { ledger, adder }: { readonly ledger: Ledger; readonly adder: Adder },
  schedule: StoredSchedule,
  sinceMs: number,
): Promise<boolean> {
  const { key, name, record } = schedule;
  const { body, priority, nextAt: dueAt } = record;
  const position = await ledger.position();
  const nextAt = nextAfter(record, Math.max(dueAt, sinceMs, nowMs() - lateMsMax));
  const write = ledger.store.atomic().check(schedule);
  write.set(key, ledger.records.toValue({ ...record, nextAt, lastAt: dueAt }));
  const writer = new JobWriter(ledger, write);
  const fields = { addedAt: dueAt, schedule: name };
  adder.write(writer, { body, bytes: 0, priority, fields, isDelayed: false }, position);
  writer.count();
  return (await write.commit()).succeeded;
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
    const why = `${Object(cause).message}`.replace(/^Cron\w*: /, '');
    throw invalidOption('cron', `is ${describe(cron)} (${why})`, cronOption.expected, cause);
  }
}
