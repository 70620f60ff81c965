/** What must hold between jobs, and between two rests. The model sees one id at a time. */
import type { JobCounts, JobInfo, JobState, ScheduleInfo } from '../../../src/queue/index.js';
import { type History, type Made, type Round, shown, timesOf } from '../history.js';
import { periodsMs, states } from './calls.js';
import { identityOf } from './methods.js';
import { addedBy } from './operations.js';

/** All that the observer reads of a queue. */
export interface Sight extends Record<JobState, JobInfo[]> {
  readonly counts: JobCounts;
  readonly schedules: readonly ScheduleInfo[];
  /** Of `Date`, before the first read. */
  readonly atMs: number;
}

export const tokenOf = (info: JobInfo): string => identityOf(info).token;

export function hasCalled({ calls }: Round, methods: RegExp): boolean {
  return calls.some(({ call }) => methods.test(call.method));
}

/** `workers` have `slots`, which is 0 once they close, and their `running` runs. */
export function stallsOf(sight: Sight, workers: readonly object[], failedMax: number): string[] {
  const { waiting, delayed, active, failed, counts, schedules, atMs } = sight;
  const running = workers.flatMap((worker) => worker.running);
  const attemptOf = (info: JobInfo) => `${tokenOf(info)} after ${info.attempts} attempts`;
  const activeTokens = active.map(tokenOf);
  const always = [
    ...states
      .filter((state) => counts[state] !== sight[state].length)
      .map((state) => `${counts[state]} jobs count as ${state}, and ${sight[state].length} are`),
    ...running
      .filter(({ start, finishing }) => !finishing && !activeTokens.includes(start.token))
      .map(({ start }) => `${start.handle} runs, but its job is not active`),
    ...running
      .filter(
        ({ start, finishing }) => !finishing && start.dateMs + start.options?.timeoutMs < atMs,
      )
      .map(({ start }) => `${start.handle} outlasts its timeoutMs`),
    ...workers
      .filter(({ slots, running }) => slots + running.length === 0)
      .map(({ handle }) => `${handle} does not close`),
  ];
  const open = workers.filter(({ slots }) => slots > 0);
  if (open.length === 0) return always;
  const free = open.find(({ slots, running }) => running.length < slots);
  return [
    ...always,
    ...(free ? waiting.map((info) => `${attemptOf(info)} waits beside ${free.handle}`) : []),
    ...active
      .filter((info) => !running.some(({ start }) => start.token === tokenOf(info)))
      .map((info) => `${attemptOf(info)} is active, but does not run`),
    ...delayed
      .filter(({ dueAt }) => dueAt < atMs)
      .map((info) => `${attemptOf(info)} is due, but delayed`),
    ...schedules.filter(({ nextAt }) => nextAt < atMs).map((one) => `${shown(one)} has no job`),
    ...(failed.length > failedMax ? [`${failed.length} failed jobs are kept`] : []),
  ];
}

/** Due jobs start by priority, and then in the order in which they were added. */
function orderOf(history: History): (one: object, other: object) => boolean {
  const adds = new Map<string, { made: Made; at: number }>();
  for (const made of history.calls) {
    for (const [at, { token }] of addedBy(made).entries()) adds.set(token, { made, at });
  }
  const clears = history.calls.filter(({ call }) => call.method === 'queue.clear').map(timesOf);
  const overlapsClear = ({ outcome }: Made) =>
    clears.some(({ beginMs, endMs }) => beginMs <= outcome.endMs && endMs >= outcome.beginMs);
  return function isAhead(one, other) {
    if (one.priority !== other.priority) return one.priority > other.priority;
    const [a, b] = [adds.get(one.token), adds.get(other.token)];
    if (a?.made.outcome?.kind !== 'ok' || !b) return false;
    if (overlapsClear(a.made)) return false;
    return a.made === b.made ? a.at < b.at : a.made.outcome.endMs < b.made.sentMs;
  };
}

/** What is wrong with the round that has led from one rest to the next. */
export function faultOf(
  history: History,
  [before, after]: readonly Sight[],
  seen,
): string | undefined {
  const { round } = history;
  const isAhead = orderOf(history);
  const ranked = (info: JobInfo) => ({ token: tokenOf(info), priority: info.priority });
  const line = after.waiting.map(ranked);
  const misplaced = line.find((one, at) => line.slice(0, at).some((other) => isAhead(one, other)));
  if (misplaced) return `${misplaced.token} is listed too late among the waiting jobs`;
  if (!before || round.hasFaults || hasCalled(round, /clear|remove|retry/)) return undefined;

  const starts = history.events.filter(
    ({ type, atMs }) => type === 'start' && atMs >= round.beginMs,
  );
  const stays = (state: JobState) => (info: JobInfo) =>
    after[state].some((one) => shown(one) === shown(info));
  // A worker that closes may claim a job, and give it back.
  const passed = hasCalled(round, /close/)
    ? []
    : before.waiting.filter(stays('waiting')).map(ranked);
  for (const { token, options } of starts.filter(({ atMs }) => atMs < after.nowMs)) {
    const first = passed.find((one) => isAhead(one, { token, priority: options?.priority ?? 0 }));
    if (first) return `${token} has started before ${first.token}`;
  }
  const firstKept = before.failed.findIndex(stays('failed'));
  const lost =
    firstKept < 0 ? undefined : before.failed.slice(firstKept).find((one) => !stays('failed')(one));
  if (lost) return `the failed job ${tokenOf(lost)} was removed before an older one`;
  if (hasCalled(round, /schedule$/)) return undefined;
  return before.schedules.map((one) => scheduleFault(one, after, seen)).find(Boolean);
}

/** The first due time always gets its job. Later ones may share it if no worker has run. */
function scheduleFault(
  { name, cron, nextAt }: ScheduleInfo,
  after: Sight,
  seen,
): string | undefined {
  const now = after.schedules.find((one) => one.name === name);
  if (
    now?.nextAt % periodsMs[cron] !== 0 ||
    now.nextAt < nextAt ||
    now.nextAt > Date.now() + periodsMs[cron]
  ) {
    return `the schedule ${name} has moved from ${nextAt} to ${now?.nextAt}`;
  }
  return now.nextAt > nextAt && !seen.has(`${name}@${nextAt}`)
    ? `${name} has no job for ${nextAt}`
    : undefined;
}
