/**
 * Checks the invariants that span several jobs, which the per-id model can't see. It compares the
 * observer's views at two rests, the quiet states at the end of each round.
 */
import type {
  JobCounts,
  JobInfo,
  JobState,
  ScheduleInfo,
  WorkLimits,
} from '../../../src/features/queue/index.ts';
import { type History, type Made, type Round, shown, timesOf } from '../history.ts';
import { periodsMs } from './calls.ts';
import { identityOf } from './handlers.ts';
import { addedBy } from './operations.ts';

/** All that the observer reads of a queue. */
export interface Sight extends Record<JobState | 'completed', JobInfo[]> {
  /** The job counts, with the other metrics if the seed reads them. */
  readonly counts: JobCounts;
  readonly schedules: readonly ScheduleInfo[];
  readonly isPaused: boolean;
  readonly limits: WorkLimits;
  /** The wall clock time before the first read. */
  readonly atMs: number;
  /** The times of the history, before the first read and after the last. */
  readonly nowMs: number;
  readonly endMs: number;
}

export const tokenOf = (info: JobInfo): string => identityOf(info).token;

/** A job with the id that it was added with. A failed job changes only its id when it gives it up. */
const asAdded = ({ originalId, ...info }: JobInfo) => ({ ...info, id: originalId ?? info.id });

export const pendingIn = ({ waiting, delayed, active }: Sight) => [
  ...waiting,
  ...delayed,
  ...active,
];

/** Whether the job has replaced a running job, and is waiting for it. */
export const isHeir = (info: JobInfo, { active }: Sight): boolean =>
  active.some((one) => one.id === info.id && tokenOf(one) !== tokenOf(info));

/** Whether the round called a matching method. An `add` with `replace` counts as `replace`. */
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
  /** A job that was added during a `clear` may be placed later than its order implies. */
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

/** Describes what went wrong in the round between two rests, if anything. */
export function faultOf(
  history: History,
  [before, after]: readonly Sight[],
  { seen, mayTrim },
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
    after[state].some((one) => shown(asAdded(one)) === shown(asAdded(info)));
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
  const dropped = before.failed.find((info) => isLost(info) && !mayTrim(info));
  if (dropped) return `the failed job ${tokenOf(dropped)} was removed within the retention limits`;
  if (hasCalled(round, /schedule$|cancel/)) return undefined;
  return before.schedules.map((one) => scheduleFault(one, [before, after], seen)).find(Boolean);
}

/**
 * Whether an abandoned call of the previous round may have taken effect after the observer's read.
 */
function mayChangeLate({ rounds }: History, id: string): boolean {
  const idOf = ({ method, args, options }: Made['call']) =>
    options?.replace ? options.id : /remove|retry/.test(method) && args[0];
  return rounds
    .at(-2)
    .calls.some(({ call, outcome }) => outcome?.kind === 'unknown' && idOf(call) === id);
}

/**
 * Checks that the first due time got a job, unless skipped. Later ones may share it if no worker
 * ran.
 */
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
  // A job that took the previous job's id counts as that job. The previous due time's job may also
  // have been added between two of the observer's reads.
  const isBusy =
    pendingIn(before).some((info) => identityOf(info).key.startsWith(`${name}@`)) ||
    nextAt - periodsMs[cron] > before.atMs - 1_000;
  if (overlap && isBusy) return undefined;
  return now.nextAt > nextAt && !seen.has(`${name}@${nextAt}`)
    ? `${name} has no job for ${nextAt}`
    : undefined;
}
