/**
 * Checks the guarantees of groups: the grace period for aborted handlers, priorities, and fairness
 * to ungrouped jobs.
 */
import type { History } from '../history.ts';
import type { Attempt } from './operations.ts';
import { hasCalled, isHeir, type Sight, tokenOf } from './rests.ts';
import type { Fault, Past } from './rules.ts';

/** How long a group waits for a handler whose job was canceled or has timed out. */
const graceMs = 5_000;
/** Without a fault, all workers know of a commit after this time. */
const momentMs = 150;

/** Returns the time until which a run's group waits for it after its signal is aborted. */
export function graceEndOf({ start, stop, exit }: Attempt): number {
  const hasGrace = start.group && /^RAFT_(?:TIMEOUT|JOB_CANCELLED)$/.test(stop?.how);
  return hasGrace ? Math.min(exit?.atMs ?? Infinity, stop.atMs + graceMs) : -Infinity;
}

export function faultOfGroups({ history, runs, sights }: Past): Fault | undefined {
  const ordered = [...runs.values()].sort((a, b) => a.start.atMs - b.start.atMs);
  for (const at of ordered.keys()) {
    for (const check of [ofGrace, ofPriority, ofFairness]) {
      const text = check(ordered.slice(at), history, sights);
      if (text) return { text, atMs: ordered[at].stop?.atMs ?? ordered[at].start.atMs };
    }
  }
}

function isCalm(history: History, [sinceMs, untilMs]: number[], methods: RegExp): boolean {
  const rounds = history.roundsAt({ sinceMs, untilMs });
  return !rounds.some((round) => round.hasFaults || hasCalled(round, methods));
}

/** Returns the jobs that were waiting, unchanged, at the rests before and after an interval. */
function waitingAround(sights: readonly Sight[], [sinceMs, untilMs]: number[]) {
  const before = sights.findLast(({ endMs }) => endMs < sinceMs);
  const after = sights.find(({ nowMs }) => nowMs > untilMs);
  const stays = (info) =>
    !isHeir(info, before) &&
    after?.waiting.some((one) => tokenOf(one) === tokenOf(info) && one.dueAt === info.dueAt);
  return { jobs: before?.waiting.filter(stays) ?? [], after };
}

const priorityOf = ({ start }: Attempt) => start.options?.priority ?? 0;

function ofGrace([run, ...later]: Attempt[], history: History) {
  const next = later.find(({ start }) => start.group === run.start.group);
  // `finish` frees the group, and so does a `close` that waits no longer.
  if (!next || run.finishing?.atMs <= run.stop?.atMs || run.worker.slots === 0) return;
  const endMs = Math.min(graceEndOf(run), run.stop?.atMs + graceMs - momentMs - run.worker.lagMs);
  const isEarly = next.start.atMs < endMs && isCalm(history, [run.start.atMs, endMs], /clear/);
  return isEarly && `${next.start.handle} has started while ${run.start.handle} still cleans up`;
}

/** Checks that a group's slot doesn't go to a job of lower priority than the group's next job. */
function ofPriority([run, ...later]: Attempt[], history: History, sights: readonly Sight[]) {
  const { group } = run.start;
  const next = later.find(({ worker }) => worker === run.worker);
  const hasEnded = run.completed || run.failed?.state === 'failed';
  if (!group || !next || !hasEnded || run.worker.concurrency > 1) return;
  const span = [run.stop.atMs, next.start.atMs];
  const { jobs, after } = waitingAround(sights, span);
  if (!after || !isCalm(history, span, /clear|remove|cancel|retry|replace|close/)) return;
  if (later.some(({ start }) => start.group === group && start.atMs < after.endMs)) return;
  const line = [...after.active, ...after.waiting].filter((info) => info.group === group);
  const first = line[0] && jobs.find((info) => tokenOf(info) === tokenOf(line[0]));
  const isPassed = first?.priority > priorityOf(next) && !line.some((one) => isHeir(one, after));
  return isPassed && `${next.start.token} has taken the slot of the urgent ${tokenOf(first)}`;
}

/**
 * Checks that no group starts three jobs in a row while an ungrouped job of equal priority waits.
 */
function ofFairness(runs: Attempt[], history: History, sights: readonly Sight[]) {
  const row = runs.slice(0, 3);
  const { group, atMs } = row[0].start;
  const isOfRow = (run) => run.start.group === group && priorityOf(run) === priorityOf(row[0]);
  if (!group || new Set(row.filter(isOfRow).map(({ start }) => start.token)).size < 3) return;
  const span = [atMs, row[2].start.atMs];
  if (!isCalm(history, span, /clear|remove|cancel|retry|close/)) return;
  const { jobs } = waitingAround(sights, span);
  const passed = jobs.find((info) => !info.group && info.priority === priorityOf(row[0]));
  return passed && `the group ${group} has started three jobs while ${tokenOf(passed)} waits`;
}
