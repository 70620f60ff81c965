/** What must hold between jobs, and between two rests. The model sees one id at a time. */
import type {
  JobCounts,
  JobInfo,
  JobState,
  ScheduleInfo,
  WorkLimits,
} from '../../../src/features/queue/index.js';
import { type History, type Made, type Round, shown, timesOf } from '../history.js';
import { periodsMs } from './calls.js';
import { identityOf } from './handlers.js';
import { addedBy } from './operations.js';

/** All that the observer reads of a queue. */
export interface Sight extends Record<JobState | 'completed', JobInfo[]> {
  /** With the other metrics, if the seed reads them. */
  readonly counts: JobCounts;
  readonly schedules: readonly ScheduleInfo[];
  readonly isPaused: boolean;
  readonly limits: WorkLimits;
  /** Of `Date`, before the first read. */
  readonly atMs: number;
  /** The times of the history, before the first read and after the last. */
  readonly nowMs: number;
  readonly endMs: number;
}

export const tokenOf = (info: JobInfo): string => identityOf(info).token;

export const pendingIn = ({ waiting, delayed, active }: Sight) => [
  ...waiting,
  ...delayed,
  ...active,
];

/** It has replaced a running job, and waits for that. */
export const isHeir = (info: JobInfo, { active }: Sight): boolean =>
  active.some((one) => one.id === info.id && tokenOf(one) !== tokenOf(info));

/** `replace` counts as a method. */
export function hasCalled({ calls }: Round, methods: RegExp): boolean {
  return calls.some(({ call }) => methods.test(call.options?.replace ? 'replace' : call.method));
}

/** Due jobs start by priority, and then in the order in which they were added. */
export function orderOf(history: History) {
  const adds = new Map<string, { made: Made; at: number }>();
  for (const made of history.calls) {
    for (const [at, { token }] of addedBy(made).entries()) adds.set(token, { made, at });
  }
  const clears = history.calls.filter(({ call }) => call.method === 'queue.clear').map(timesOf);
  /** Such a job may get a later place than its turn. */
  function overlapsClear(token: string): boolean {
    const { beginMs, endMs } = adds.has(token) ? timesOf(adds.get(token).made) : {};
    return clears.some((clear) => clear.beginMs <= endMs && clear.endMs >= beginMs);
  }
  function isEarlier(token: string, other: string): boolean {
    const [a, b] = [adds.get(token), adds.get(other)];
    if (a?.made.outcome?.kind !== 'ok' || !b || overlapsClear(token)) return false;
    return a.made === b.made ? a.at < b.at : a.made.outcome.endMs < b.made.sentMs;
  }
  function isAhead(one, other): boolean {
    if (one.priority === other.priority) return isEarlier(one.token, other.token);
    return one.priority > other.priority;
  }
  const sentMsOf = (token: string) => adds.get(token)?.made.sentMs;
  const replaces = (token: string) => adds.get(token)?.made.call.options.replace;
  return { replaces, isEarlier, isAhead, overlapsClear, sentMsOf };
}

const ranked = (info: JobInfo) => ({ token: tokenOf(info), priority: info.priority });
const freeIn = (sight: Sight) =>
  sight.waiting.filter((info) => !info.group && !isHeir(info, sight));

/** The first waiting job that is listed behind one that it should precede. */
export function misplacedIn(history: History, sight: Sight) {
  const [{ isAhead }, line] = [orderOf(history), freeIn(sight).map(ranked)];
  return line.find((one, at) => line.slice(0, at).some((other) => isAhead(one, other)));
}

/** What is wrong with the round that has led from one rest to the next. */
export function faultOf(
  history: History,
  [before, after]: readonly Sight[],
  seen,
): string | undefined {
  const { round } = history;
  const { isAhead } = orderOf(history);
  const misplaced = misplacedIn(history, after);
  if (misplaced) return `${misplaced.token} is listed too late among the waiting jobs`;
  if (!before || round.hasFaults || hasCalled(round, /clear|remove|retry/)) return undefined;

  const starts = history.events.filter(
    ({ type, atMs }) => type === 'start' && atMs >= round.beginMs && atMs < after.nowMs,
  );
  const stays = (state: JobState) => (info: JobInfo) =>
    after[state].some((one) => shown(one) === shown(info));
  // A worker that closes may claim a job, and give it back.
  const passed = hasCalled(round, /close/)
    ? []
    : freeIn(before).filter(stays('waiting')).map(ranked);
  const isClaimed = ({ token, attempt }) =>
    before.active.some((info) => tokenOf(info) === token && info.attempts + 1 === attempt);
  for (const { token, options } of starts.filter((start) => !isClaimed(start))) {
    const first = passed.find((one) => isAhead(one, { token, priority: options?.priority ?? 0 }));
    if (first) return `${token} has started before ${first.token}`;
  }
  if (hasCalled(round, /replace/)) return undefined;
  const firstKept = before.failed.findIndex(stays('failed'));
  const isLost = (info: JobInfo) => !stays('failed')(info) && !mayChangeLate(history, info.id);
  const lost = firstKept < 0 ? undefined : before.failed.slice(firstKept).find(isLost);
  if (lost) return `the failed job ${tokenOf(lost)} was removed before an older one`;
  if (hasCalled(round, /schedule$|cancel/)) return undefined;
  return before.schedules.map((one) => scheduleFault(one, [before, after], seen)).find(Boolean);
}

/** A call of the last round that was given up may have had its effect after the observer's look. */
function mayChangeLate({ rounds }: History, id: string): boolean {
  const idOf = ({ method, args, options }: Made['call']) =>
    options?.replace ? options.id : /remove|retry/.test(method) && args[0];
  return rounds
    .at(-2)
    .calls.some(({ call, outcome }) => outcome?.kind === 'unknown' && idOf(call) === id);
}

/** The first due time gets its job, unless it is skipped. Later ones may share it if no worker has run. */
function scheduleFault(
  { name, cron, nextAt, overlap }: ScheduleInfo,
  [before, after]: readonly Sight[],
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
  // A job that has taken the id of the last one stands for it. The job of the time before may have come between two reads of the observer.
  const isBusy =
    pendingIn(before).some((info) => identityOf(info).key.startsWith(`${name}@`)) ||
    nextAt - periodsMs[cron] > before.atMs - 1_000;
  if (overlap && isBusy) return undefined;
  return now.nextAt > nextAt && !seen.has(`${name}@${nextAt}`)
    ? `${name} has no job for ${nextAt}`
    : undefined;
}
