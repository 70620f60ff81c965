/**
 * Formats the jobs of a job queue for `balsa queue jobs` and `balsa queue job`: as a table, as a
 * detailed view or as JSON. Ids, data and errors come from applications, so all of them are escaped
 * before they reach the terminal.
 */
import { alignedLines, withoutEmpty } from '../../../base/format/table.ts';
import { printable } from '../../../base/runtime/printable.ts';
import type { JobError, JobInfo, JobState } from '../../../features/queue/index.ts';
import { jsonOfValue } from '../../../lab/values/value-json.ts';
import { formatKey } from '../store/key-argument.ts';

/** A job in any state, including completed. */
type Job = Omit<JobInfo<unknown>, 'state'> & { readonly state: JobState | 'completed' };

/** The maximum width of a table cell that holds an error or a value. Longer text is truncated. */
const cellCharsMax = 60;

const units = [
  ['d', 86_400_000],
  ['h', 3_600_000],
  ['min', 60_000],
  ['s', 1_000],
] as const;

/** Formats a timestamp as ISO 8601 in UTC, without milliseconds. */
export function timeText(ms: number | undefined): string {
  return ms === undefined ? '' : (new Date(ms).toJSON()?.replace(/\.\d+Z$/, 'Z') ?? '');
}

/** Formats a duration in the largest unit that gives a number of at least 2, such as `90 min`. */
export function ageText(ms: number): string {
  const [unit, unitMs] = units.find(([, one]) => ms >= 2 * one) ?? ['ms', 1];
  return `${Math.floor(ms / unitMs)} ${unit}`;
}

/**
 * Formats a job as one line of JSON. Absent fields are `null`, and values that JSON cannot
 * represent are tagged as in `balsa get`.
 */
export function jsonOfJob({ data, progress = null, result = null, ...fields }: Job): string {
  const { group, completedAt } = fields;
  const others = JSON.stringify({ ...fields, group, completedAt }, (_, value) => value ?? null);
  const values = Object.entries({ progress, result, data }).map(([name, value]) => {
    return `"${name}":${jsonOfValue(value)}`;
  });
  return printable(`${others.slice(0, -1)},${values.join()}}`);
}

export function tableOfJobs(jobs: readonly Job[]): string[] {
  const head = [
    ...['id', 'added as', 'group', 'priority', 'attempts', 'added', 'due', 'failed', 'completed'],
    ...['error', 'progress', 'result', 'data'],
  ];
  const rows = jobs.map((job) => [
    formatKey(job.id),
    nameText(job.originalId),
    nameText(job.group),
    job.priority === 0 ? '' : `${job.priority}`,
    `${job.attempts}/${job.attemptsMax}`,
    timeText(job.addedAt),
    job.state === 'failed' || job.state === 'completed' ? '' : timeText(job.dueAt),
    timeText(job.failedAt),
    timeText(job.completedAt),
    cell(errorText(job.error)),
    ...[job.progress, job.result, job.data].map((one) =>
      cell(valueText(one, 2 * cellCharsMax + 2)),
    ),
  ]);
  return jobs.length === 0 ? [] : alignedLines(withoutEmpty({ head, rows }));
}

/** Returns the detailed view of a job: a line for each field that is set, then the stack trace. */
export function linesOfJob(job: Job): string[] {
  const fields = {
    id: formatKey(job.id),
    'added as': nameText(job.originalId),
    state: job.state,
    group: nameText(job.group),
    priority: `${job.priority}`,
    attempts: `${job.attempts}/${job.attemptsMax}`,
    added: timeText(job.addedAt),
    due: timeText(job.dueAt),
    failed: timeText(job.failedAt),
    completed: timeText(job.completedAt),
    schedule: nameText(job.schedule),
    data: valueText(job.data),
    progress: valueText(job.progress),
    result: valueText(job.result),
    error: errorText(job.error),
  };
  const named = Object.entries(fields).filter(([, text]) => text !== '');
  const frames = job.error?.stack?.split('\n').filter((line) => /^ +at /.test(line)) ?? [];
  return [...named.map(([name, text]) => `${name.padEnd(10)}${text}`), ...frames].map(printable);
}

function nameText(name: string | undefined): string {
  return name === undefined ? '' : formatKey(name);
}

function valueText(value: unknown, lengthMax?: number): string {
  return value === undefined ? '' : jsonOfValue(value, lengthMax);
}

function errorText(error: JobError | undefined): string {
  return error === undefined ? '' : `${error.code ?? error.name}: ${error.message}`;
}

function cell(text: string): string {
  const characters = [...printable(text.slice(0, 2 * cellCharsMax + 2))];
  const isLong = characters.length > cellCharsMax;
  return isLong ? `${characters.slice(0, cellCharsMax - 1).join('')}…` : characters.join('');
}
