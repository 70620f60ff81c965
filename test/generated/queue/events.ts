/** Checks each worker event, and the results that the job model does not cover. */
import { type History, lineOf, type Made, type Round, shown } from '../history.ts';
import { isExcused } from '../rounds.ts';
import { graceEndOf } from './groups.ts';
import { queueName, resultOfFinish } from './handlers.ts';
import { codesOfResults } from './model.ts';
import type { Attempt, Runs } from './operations.ts';
import { hasCalled, type Sight, tokenOf } from './rests.ts';

/** After `finish`, a handler may still throw, time out, or be interrupted. */
const codesOfHandlers = ['thrown', 'permanent', 'RAFT_TIMEOUT', 'RAFT_STOPPED'];

const mayLose = (round: Round) => round.hasFaults || hasCalled(round, /clear/);

/**
 * Whether the job may have been taken away from this run before the run could commit its outcome.
 */
function mayBeTaken({ start, stop }: Attempt, { rounds }: History): boolean {
  const count = Math.max(2, rounds.filter(({ endMs }) => endMs > stop?.atMs).length);
  const isCancel = ({ call }: Made) => call.method === 'queue.cancel' && call.args[0] === start.id;
  return (
    rounds.slice(-count - 1).some((round) => round.calls.some(isCancel)) ||
    rounds.slice(-count).some(mayLose)
  );
}

/** Whether a call failed with the abort reason of a run that had already been stopped. */
const isOver = ({ stop }: Attempt, { code, endMs }) => stop?.atMs <= endMs && code === stop.how;

function faultOfEnd(run: Attempt, history: History): string | false {
  const { start, stop, failed, completed, finishing, finished } = run;
  const { how, result } = stop;
  const isFinished = finished?.outcome.kind === 'ok';
  if (failed && completed) return 'has both events';
  if (failed)
    return (isFinished || failed.code !== how) && `has an event failed with ${failed.code}`;
  if (completed) {
    const hasReturned = how === 'returned';
    if (!hasReturned && !finishing) return 'has an event completed';
    const expected = hasReturned ? result : resultOfFinish(start.handle);
    if (completed.result !== expected) return 'has an event completed with another result';
    const isTold = ({ type, code }) => type === 'error' && code === codesOfResults[result];
    const isLost =
      codesOfResults[result] &&
      start.options?.keepMs &&
      !finishing?.next &&
      !history.calls.some(({ call }) => call.options?.replace && call.options.id === start.id);
    return (
      isLost &&
      !mayBeTaken(run, history) &&
      !history.events.some(isTold) &&
      'loses its result in silence'
    );
  }
  const isUnsure =
    finished?.outcome.kind === 'unknown' || (finishing && !(finished?.atMs <= stop.atMs));
  if (isUnsure || mayBeTaken(run, history)) return false;
  if (how === 'returned' || isFinished) return 'has no event completed';
  return how !== 'snoozed' && 'has no event failed';
}

/**
 * For each event type, a function that describes what is wrong with the handler's run, if anything.
 */
const faults = {
  start({ worker, beside }) {
    if (!worker) return 'starts after close';
    return beside >= worker.concurrency && 'exceeds the concurrency';
  },
  finished(run, { round, event: { outcome } }) {
    const isExpected =
      isOver(run, outcome) ||
      outcome.code === 'thrown' ||
      isExcused(run.finishing.options, outcome, round);
    return !isExpected && `cannot finish: ${shown(outcome)}`;
  },
  progressed(run, { round, history, event: { serial, outcome } }) {
    if (isOver(run, outcome)) return false;
    if (run.progress[serial - 1].isLate) return `is not refused its late progress ${serial}`;
    const isTaken = outcome.code === 'RAFT_JOB_CANCELLED' && mayBeTaken(run, history);
    return (
      !isTaken && !isExcused({}, outcome, round) && `cannot store its progress: ${shown(outcome)}`
    );
  },
  stop(run, { round, history }) {
    const {
      start,
      stop: { how, atMs },
      worker,
    } = run;
    if (how === 'RAFT_LEASE_ENDED') return !mayLose(round) && 'has lost its job without a fault';
    if (how === 'RAFT_JOB_CANCELLED') {
      const isCause = ({ call }: Made) =>
        call.method === 'queue.cancel' && call.args[0] === start.id;
      return !history.calls.some(isCause) && 'is cancelled without a call';
    }
    if (how === 'RAFT_STOPPED' && worker.slots > 0 && !round.hasFaults)
      return 'is interrupted without a close';
    const isLate = atMs + 2 + worker.lagMs >= start.atMs + start.options?.timeoutMs;
    if (how === 'RAFT_TIMEOUT' && !isLate) return 'times out early';
    return faultOfEnd(run, history);
  },
};

/** An idle worker may notice a `clear` only in a later round, and then reports it once. */
function isEventOfClear(event, { rounds, events }: History): boolean {
  const clear = rounds
    .at(-3)
    ?.calls.findLast(
      ({ call, outcome }) => call.method === 'queue.clear' && outcome?.kind !== 'rejected',
    );
  const isNewer = rounds
    .at(-2)
    .calls.some(({ call }) => call.method === 'queue.work' && call.handle === event.handle);
  const first = events.find(
    ({ type, handle, atMs }) => type === 'error' && handle === event.handle && atMs > clear?.sentMs,
  );
  return event === first && !isNewer && event.code === 'RAFT_LEASE_ENDED';
}

/** Checks the previous round, whose events have all arrived by now. */
export function faultOfRound(history: History, runs: Runs): string | undefined {
  const round = history.rounds.at(-2);
  const isInRound = ({ atMs }) => atMs >= round?.beginMs && atMs < round.endMs;
  const unstored = [...runs.values()].map(
    ({ start, stop }) => start.options?.keepMs && codesOfResults[stop?.result],
  );
  // An attempt's outcome is stored only after its grace period.
  const isDue = ({ type, handle, atMs }) =>
    isInRound({ atMs: type === 'stop' ? Math.max(atMs, graceEndOf(runs.get(handle))) : atMs });
  for (const event of history.events.filter(isDue)) {
    const { type, handle, code } = event;
    if (
      type === 'error' &&
      !mayLose(round) &&
      !isEventOfClear(event, history) &&
      ![...codesOfHandlers, ...unstored.filter(Boolean)].includes(code)
    ) {
      return `a worker reports an error without a fault: ${shown(event)}`;
    }
    if (type === 'taken' && (event.event !== 'failed' || code !== 'RAFT_LEASE_ENDED')) {
      return `a job that has not run here has this event: ${shown(event)}`;
    }
    const fault = runs.has(handle) && faults[type]?.(runs.get(handle), { round, history, event });
    if (fault) return `${handle} ${fault}: ${shown(runs.get(handle))}`;
  }
  const wrong = round?.calls.find((made) => made.outcome?.kind === 'ok' && !isPlausible(made));
  return wrong && `this result cannot be: ${lineOf(wrong)}`;
}

/**
 * Checks the takeover of a round whose only fault was a crash. Each attempt that has died must
 * cause an event. A last attempt that ran beside another job is repeated instead.
 */
export function faultOfCrash(history: History, runs: Runs, { active }: Sight): string | undefined {
  const { round, events } = history;
  const own = events.filter(({ atMs }) => atMs >= round.beginMs);
  const [crash, ...others] = own.filter(({ type }) => type === 'crash');
  if (!crash || others.length > 0 || round.hasOutages) return undefined;
  if (hasCalled(round, /clear|remove|cancel|replace/)) return undefined;
  const dead = [...runs.values()].filter(
    ({ crashMs, finishing }) => crashMs === crash.atMs && !finishing,
  );
  for (const { start } of dead) {
    const event = own.find(({ type, token }) => type === 'taken' && token === start.token);
    if (start.attempt >= Math.max(3, start.attemptsMax)) {
      if (dead.length > 1 && event?.state === 'failed')
        return `${start.handle} has failed for good, but did not die alone`;
    } else if (!event && !active.some((info) => tokenOf(info) === start.token)) {
      return `${start.handle} has died without an event failed`;
    }
  }
}

/** A loose check, because reads of several jobs aren't atomic. `stallsOf` is exact at a rest. */
function isPlausible({ call: { method, args, options }, outcome: { result } }: Made): boolean {
  if (method === 'queue.counts' || method === 'queue.metrics') {
    return Object.values(result).every((count) => Number.isInteger(count) && count >= 0);
  }
  if (method === 'queue.jobs') {
    const { limit = 100 } = options;
    const isOfState = result.jobs.every(({ state }) => state === args[0]);
    return isOfState && (result.next ? result.jobs.length === limit : result.jobs.length <= limit);
  }
  if (method === 'queue.add') return result.id === (options.id ?? result.id);
  if (method === 'queue.addMany') return new Set(result).size === args[0].length;
  if (method === 'listQueues') return result.every((name) => name === queueName);
  return method !== 'queuePrometheus' || !/ (?:-|NaN)/.test(result);
}
