/** Jobs as text. Programs have written their ids, data and errors, so all of it is escaped. */
import { alignedLines, withoutEmpty } from '../../../base/format/table.js';
import { printable } from '../../../base/runtime/printable.js';
import type { JobError, JobInfo, JobState } from '../../../features/queue/index.js';
import { wordOfKey } from '../store/key-word.js';
import { jsonOfValue } from '../store/value-json.js';

/** In any state. */
type Job = Omit<JobInfo<unknown>, 'state'> & { readonly state: JobState | 'completed' };

/** Of an error or of a value in a table. */
const cellCharsMax = 60;

const units = [
  ['d', 86_400_000],
  ['h', 3_600_000],
  ['min', 60_000],
  ['s', 1_000],
] as const;

/** In UTC, to the second. */
export function timeText(ms: number | undefined): string {
  return ms === undefined ? '' : (new Date(ms).toJSON()?.replace(/\.\d+Z$/, 'Z') ?? '');
}

/** In the largest unit of which it has two. */
export function ageText(ms: number): string {
  const [unit, unitMs] = units.find(([, one]) => ms >= 2 * one) ?? ['ms', 1];
  return `${Math.floor(ms / unitMs)} ${unit}`;
}

/** One line. An absent field is `null`, and values are marked as `balsa get` does it. */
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
    ...['id', 'group', 'priority', 'attempts', 'added', 'due', 'failed', 'completed'],
    ...['error', 'progress', 'result', 'data'],
  ];
  const rows = jobs.map((job) => [
    wordOfKey(job.id),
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

/** A line for each field that the job has, and then the frames of its error. */
export function linesOfJob(job: Job): string[] {
  const fields = {
    id: wordOfKey(job.id),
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
  return name === undefined ? '' : wordOfKey(name);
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
